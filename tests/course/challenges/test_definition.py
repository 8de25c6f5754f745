"""Finding a challenge, reading its definition, and copying its starter."""

import shutil
import subprocess
import sys

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from natslab._system.commands import split_line
from natslab.commands import parse
from natslab.course.challenges import definition
from natslab.errors import CommandError
from natslab.servers.programs.messages import Fault
from natslab.tools.explorer.schedules import most_varied
from tests.kit.capstones import DATA
from tests.kit.systems import posix_only
from tests.kit.wording import mentions

MANIFEST = (DATA / "doubler" / "challenge.toml").read_text()


@pytest.mark.parametrize("name", ["doubler", "70", "challenges/doubler", "challenges/doubler/"])
def test_added_challenge_is_found_by_name_number_or_folder(doubler, tmp_path, name):
    challenge = definition.find_challenge(name, tmp_path)
    assert (challenge.name, challenge.folder, challenge.number) == ("doubler", doubler, "70")
    assert challenge.find_stage("2") is challenge.find_stage("crashes") is challenge.stages[1]


def test_misspelled_name_gets_a_suggestion(tmp_path):
    with pytest.raises(CommandError) as error:
        definition.find_challenge("workqueue", tmp_path)
    assert "work-queue" in error.value.hint


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_definition_saved_on_windows_is_read(doubler, encoding):
    (doubler / "challenge.toml").write_bytes(MANIFEST.replace("\n", "\r\n").encode(encoding))
    assert len(definition.read_challenge(doubler).stages) == 3


@pytest.mark.parametrize(
    ("old", "new", "named"),
    [
        ("format = 1", "format = 2", "newer"),
        ('title = "Doubler"', "title = Doubler", "line 2"),
        ("limit = 2", "limt = 2", "limt"),
        ("limit = 2", "copies = 0", "copies"),
        ('name = "crashes"', 'name = "doubles"', "doubles"),
        ('["kill"]', '["kil"]', "kil"),
        ('["kill"]', '["leader"]', "three"),
        ("starters.python", "starters.go", "starter/go"),
        ("starters.python", 'starters."../.."', "starters"),
        ("limit = 2", 'view = "nowhere"', "nowhere"),
    ],
)
def test_invalid_definition_is_explained_and_does_not_hide_the_others(doubler, old, new, named):
    (doubler / "challenge.toml").write_text(MANIFEST.replace(old, new))
    with pytest.raises(CommandError) as error:
        definition.read_challenge(doubler)
    assert named in error.value.what and "challenge.toml" in error.value.what
    listed = parse("natslab challenge ls").run()
    assert "work-queue" in [entry["name"] for entry in listed]
    assert listed.exit_status and mentions(listed.notes, "challenge.toml")


def test_damaged_definition_never_causes_a_traceback(doubler):
    @settings(max_examples=60, derandomize=True, database=None, deadline=None)
    @given(st.integers(0, len(MANIFEST)), st.integers(0, 30), st.binary(max_size=4))
    def read_damaged(start, length, inserted):
        data = MANIFEST.encode()
        (doubler / "challenge.toml").write_bytes(data[:start] + inserted + data[start + length :])
        problems = []
        names = [challenge.name for challenge in definition.list_challenges(doubler.parents[1], problems)]
        assert ("doubler" in names) != bool(problems)

    read_damaged()


def test_start_copies_the_brief_and_one_starter_and_never_overwrites(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    start = "natslab challenge start work-queue 'my queue/new' --language node"
    folder = tmp_path / "my queue" / "new"
    assert mentions(parse(start).run().text(), "npm", "worker.mjs")
    assert {path.name for path in folder.iterdir()} == {"README.md", "package.json", "worker.mjs"}
    parse(start).run()  # nothing has changed, so running a cell twice is harmless
    (folder / "worker.mjs").write_text("my work")
    (folder / "README.md").unlink()
    with pytest.raises(CommandError, match=r"worker\.mjs"):
        parse(start).run()
    assert (folder / "worker.mjs").read_text() == "my work" and not (folder / "README.md").exists()


@pytest.mark.parametrize(
    ("arguments", "named"),
    [
        ("file", "file"),
        ("new --language cobol", "cobol"),
        pytest.param("~no-such-user/new", "home folder", marks=posix_only),
    ],
)
def test_start_refuses_a_file_or_an_unknown_language(tmp_path, monkeypatch, arguments, named):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "file").write_text("kept")
    with pytest.raises(CommandError, match=named) as error:
        parse(f"natslab challenge start work-queue {arguments}").run()
    assert "bug" not in error.value.hint
    assert [path.read_text() for path in tmp_path.iterdir()] == ["kept"]


def test_limit_tries_each_sort_of_fault_before_a_repeat():
    publishes = [(Fault("kill after", "publish", f"results.job-{count}", 1),) for count in (1, 2, 3)]
    others = [(Fault("kill after", "ack", "", 1),), (Fault("drop", "ack", "", 1),)]
    assert most_varied(publishes + others, 3) == [publishes[0], *others]
    assert most_varied(publishes + others, 2) == [publishes[0], others[1]]
    assert most_varied(publishes + others, 9) == publishes + others


@pytest.mark.parametrize(("here", "target"), [(".", "mine"), (".", "OUTSIDE"), ("challenges", "OUTSIDE")])
def test_start_prints_a_name_that_works_in_the_new_folder(
    doubler, tmp_path_factory, monkeypatch, here, target
):
    target = target.replace("OUTSIDE", str(tmp_path_factory.mktemp("outside")))
    monkeypatch.chdir(here)
    reference = split_line(parse(f"natslab challenge start doubler {target}").run().text().split("\n")[-1])[3]
    assert (reference == "doubler") == (target == "mine")
    monkeypatch.chdir(target)
    assert parse(f"natslab challenge start {reference} .").run().json()["challenge"] == "doubler"


def test_challenges_that_share_a_number_are_reported(doubler):
    shutil.copytree(doubler, doubler.with_name("tripler"))
    assert mentions(parse("natslab challenge ls").run().notes, "doubler", "tripler", "70")


def test_starter_cannot_replace_the_brief(doubler):
    (doubler / "starter" / "python" / "README.md").write_text("How to install it")
    with pytest.raises(CommandError, match="starter/python/README"):
        definition.read_challenge(doubler)


@pytest.mark.parametrize("command", ["challenge ls", "progress"])
@posix_only
def test_deleted_working_directory_is_explained(tmp_path, monkeypatch, command):
    monkeypatch.chdir(tmp_path)
    tmp_path.rmdir()
    with pytest.raises(CommandError, match="current folder"):
        parse(f"natslab {command}").run()


@pytest.mark.slow
def test_predictions_and_tasks_do_not_import_the_explorer():
    explorer = "natslab.tools.explorer.explorer"
    code = f"import sys, natslab.course.commands.lessons; sys.exit({explorer!r} in sys.modules)"
    subprocess.run([sys.executable, "-c", code], check=True)
