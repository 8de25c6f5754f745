"""A result folder holds one run, and saving into it never costs the user a file."""

import pytest

import natslab
from natslab import LabError
from natslab.commands.lab.explore import save_finding
from natslab.playback.recording import Recording
from natslab.playback.result_folder import save_result
from natslab.tape.tape import Tape
from tests.kit.systems import needs_links
from tests.testing.test_fixture import run_pytest


def save(folder, run, log="output.log", views=("sequence",)):
    save_result(folder, "run", Recording(Tape(run)), list(views), {log: run})


def contents(folder):
    return {path.name: path.read_bytes() for path in folder.iterdir()}


def test_run_replaces_all_of_the_earlier_one_and_nothing_else(tmp_path):
    assert not save_finding(None, tmp_path, force=False)
    save(tmp_path, "first-run", "program-a.log")
    (tmp_path / "program-notes.log").write_text("mine")
    save(tmp_path, "second-run", "program-b.log")
    files = contents(tmp_path)
    assert files.pop("program-notes.log") == b"mine"
    assert len(files) == 3 and all(b"second-run" in content for content in files.values())
    assert str(tmp_path) in save_finding(None, tmp_path, force=False)[0]


def test_failure_leaves_the_earlier_run_whole(tmp_path):
    save(tmp_path, "first-run")
    before = contents(tmp_path)
    with pytest.raises(LabError):
        save(tmp_path, "second-run", views=())
    assert contents(tmp_path) == before


@pytest.mark.parametrize("name", ["output.log", "run.tape", "run.html"])
@pytest.mark.parametrize("kind", ["own", "edited", pytest.param("link", marks=needs_links)])
def test_file_of_the_user_is_not_replaced(tmp_path, name, kind):
    path = tmp_path / name
    if kind != "own":
        save(tmp_path, "first-run")
    if kind == "link":
        path.symlink_to(path.rename(tmp_path / "moved"))
    else:
        with path.open("a") as file:
            file.write("mine")
    before = contents(tmp_path)
    with pytest.raises(LabError):
        save(tmp_path, "second-run")
    assert contents(tmp_path) == before


def test_result_without_digests_is_replaced_only_with_force(tmp_path):
    recording = Recording(Tape("first-run"))
    recording.save(tmp_path / "run.tape")
    recording.export(tmp_path / "run.html", ["sequence"])
    (tmp_path / "output.log").write_text("first-run, with my notes")
    with pytest.raises(LabError, match=r"output\.log"):
        save(tmp_path, "second-run")
    assert "my notes" in (tmp_path / "output.log").read_text()
    save_result(tmp_path, "run", recording, ["sequence"], {"output.log": "second-run"}, force=True)
    assert (tmp_path / "output.log").read_text() == "second-run"


@pytest.mark.slow
def test_fixture_that_fails_in_teardown_leaves_a_recording(tmp_path):
    (tmp_path / "test_mine.py").write_text(
        "import pytest\n"
        "@pytest.fixture\n"
        "def shop(nats_lab):\n"
        "    yield\n"
        "    nats_lab.run('pub shop.closed x')\n"
        "    1 / 0\n"
        "def test(shop): pass\n"
    )
    output = run_pytest(tmp_path, "--natslab-artifacts=kept")
    (folder,) = (tmp_path / "kept").iterdir()
    assert str(folder / "lab.html") in output and (folder / "server-n1.log").read_text()
    assert natslab.open(folder / "lab.tape").view("routing").state.last.subject == "shop.closed"
