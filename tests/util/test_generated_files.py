"""Where natslab chooses a file's name, it replaces only what it wrote, and follows no link."""

import json

import pytest
from click.testing import CliRunner

from natslab import CommandError, Session
from natslab._util.generated import add_checksum, choose_path
from natslab.cli import main
from natslab.cli.export import prepare_run
from natslab.commands import parse
from natslab.commands.common import stored_context
from natslab.commands.common.folders import write_files
from natslab.course.challenges.definition import find_challenge
from natslab.operations.metrics import folder as metrics_folder
from tests.kit.systems import needs_links


@pytest.fixture
def mine(tmp_path, monkeypatch):
    """A file of the user in the working directory, which must survive the test."""
    monkeypatch.chdir(tmp_path)
    path = tmp_path / "mine.txt"
    path.write_text("mine")
    yield path
    assert path.read_text() == "mine"


def natslab(*words):
    result = CliRunner().invoke(main, words)
    assert result.exit_code == 0, result.output
    return result.output


@needs_links
def test_only_an_unchanged_generated_file_is_reused(tmp_path):
    page = add_checksum(b"<p>a</p>\n")
    (tmp_path / "a.html").write_bytes(page.replace(b">a<", b">edited<"))
    (tmp_path / "a-2.html").symlink_to("a-5.html")
    (tmp_path / "a-3.html").symlink_to("missing")
    (tmp_path / "a-4.html").touch()
    (tmp_path / "a-5.html").write_bytes(page)
    assert choose_path(tmp_path / "a.html").name == "a-5.html"


def test_default_page_name_spares_the_users_file(mine, tmp_path):
    (tmp_path / "summary.html").write_text("report")
    for _ in range(2):
        assert "summary-2.html" in natslab("summary", "01")
    assert (tmp_path / "summary.html").read_text() == "report"
    natslab("summary", "01", "-o", "summary.html", "--force")
    assert (tmp_path / "summary.html").read_text() == (tmp_path / "summary-2.html").read_text()


def test_page_of_a_notebook_spares_the_users_file(mine, tmp_path, monkeypatch):
    monkeypatch.setattr("natslab.frontend.use", lambda _: None)
    (tmp_path / "index.ipynb").write_text("{}")
    (tmp_path / "index.html").write_text("home page")
    assert prepare_run(tmp_path / "index.ipynb", None)[1].name == "index-2.html"


@needs_links
def test_cheat_sheets_spare_the_users_own(mine, tmp_path):
    (tmp_path / "kv").symlink_to(mine)
    for _ in range(2):
        assert "kv-2" in parse("cheat --save .").run().text()
    assert [path.name for path in tmp_path.glob("*-[23]")] == ["kv-2"]


def test_force_replaces_a_link_but_not_its_target(mine, tmp_path):
    (tmp_path / "n1.conf").symlink_to(mine)
    write_files({"n1.conf": "new"}, tmp_path, force=True)
    assert (tmp_path / "n1.conf").read_text() == "new"


@needs_links
def test_links_in_a_folder_are_not_taken_for_natslabs_files(mine, tmp_path):
    natslab("lessons", "course", "--only", "01")
    (lesson,) = (tmp_path / "course").glob("01-*")
    lesson.symlink_to(lesson.rename(tmp_path / "moved.ipynb"))
    natslab("lessons", "course", "--only", "02")
    for name in ("worker.py", "prometheus.yml"):
        (tmp_path / name).symlink_to("unmounted")
    with pytest.raises(CommandError, match=r"worker\.py"):
        find_challenge("work-queue", tmp_path).copy_starter(tmp_path, "python")
    with pytest.raises(CommandError, match=r"prometheus\.yml"):
        metrics_folder.write_files(tmp_path, 1, "token", "")
    assert lesson.is_symlink() and not (tmp_path / "unmounted").exists()


def test_dump_replaces_only_an_earlier_dump(mine, tmp_path, nats_lab):
    job = nats_lab.run("sub a --dump out --count 1")
    nats_lab.run("pub a x")
    job.wait(count=1)
    assert not job.notes and nats_lab.run("sub a --dump out").notes
    (tmp_path / "out" / "7.json").write_text('{"order": 7}')
    with pytest.raises(CommandError, match=r"7\.json"):
        nats_lab.run("sub a --dump out")


@pytest.mark.slow
@pytest.mark.parametrize(
    "edit", [{}, {"password": "own"}, {"url": "nats://shop:4222", "natslab_checksum": None}]
)
def test_context_of_a_dead_lab_is_removed_unless_it_was_edited(tmp_path, monkeypatch, edit):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    path, session = stored_context.path_of("natslab"), Session()
    with session.activate():
        parse("natslab up").run()
        left = json.dumps(json.loads(path.read_text()) | edit)
        parse("natslab down").run()
        path.write_text(left)
        parse("natslab up").run()
        is_kept = path.read_text() == left
        session.close()
    assert is_kept == bool(edit)
