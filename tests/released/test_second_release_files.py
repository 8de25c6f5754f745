"""Files written by commit 5f1054a open without loss. The samples are in `tests/data/released/5f1054a`."""

import json
import shutil
import subprocess
import sys
from pathlib import Path

import msgspec
import pytest

import natslab
from tests.kit.streams import go
from tests.kit.wording import mentions

SAMPLES = Path(__file__).parents[1] / "data" / "released" / "5f1054a"
#: For each tape, its number of events and whether each view's table has rows.
TAPES = json.loads((SAMPLES / "facts.json").read_text(encoding="utf-8"))


@pytest.fixture(autouse=True)
def samples(tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(SAMPLES, tmp_path / "samples"))


def read_json(path):
    return json.loads(Path(path).read_text(encoding="utf-8"))


def terminal(*arguments):
    done = subprocess.run([sys.executable, "-m", "natslab", *arguments], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done.stdout


def restricted_to(current, stored):
    """`current` without the keys that `stored` lacks, at every depth: later releases may add fields."""
    if isinstance(current, dict) and isinstance(stored, dict):
        return {key: restricted_to(value, stored[key]) for key, value in current.items() if key in stored}
    return current


@pytest.mark.parametrize("name", TAPES)
def test_tape_keeps_every_event_and_field(name):
    recording = natslab.open(name)
    stored = [json.loads(line) for line in Path(name).read_bytes().splitlines()[1:-1]]
    loaded = json.loads(msgspec.json.encode(recording.events))
    assert len(stored) == TAPES[name]["events"]
    assert [restricted_to(new, old) for new, old in zip(loaded, stored, strict=True)] == stored
    assert natslab.open(recording.save("saved-again")).events == recording.events


@pytest.mark.parametrize("name", TAPES)
def test_every_view_draws_the_tape(name):
    recording = natslab.open(name)
    for view, has_rows in TAPES[name]["views"].items():
        assert "<svg" in recording.view(view).svg()
        assert recording.view(view).table().rows or not has_rows, view


def test_course_folder_keeps_its_selection_and_the_learners_work():
    edited, added = Path("course/01-publish-subscribe.ipynb"), Path("course/30-parking-garage.ipynb")
    work = edited.read_bytes()
    added.unlink()  # it must be restored from the author's edition
    terminal("lessons", "course")
    assert sorted(Path("course").glob("*.ipynb")) == [edited, added]
    assert edited.read_bytes() == work


def test_progress_file_is_reported():
    Path("ann").mkdir()
    shutil.copy("course/natslab-progress.jsonl", "ann")
    question = "How many copies leave the server?"
    assert mentions(terminal("progress", "ann"), "copies", "radio", question)


def test_selected_context_has_all_its_fields(monkeypatch):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(Path("config").resolve()))
    stored = {key: value for key, value in read_json("config/nats/context/shop.json").items() if value}
    assert len(stored) >= 4
    assert restricted_to(json.loads(terminal("nats", "context", "info", "--json")), stored) == stored


def test_audit_archive_is_analyzed():
    outcomes = {result["check"]["code"]: result["outcome_string"] for result in go("audit analyze audit.zip")}
    assert (outcomes["SERVER_001"], outcomes["JETSTREAM_003"]) == ("PASS", "WARN")
    assert '"n1"' in str(go("server list --archive audit.zip --json"))


def test_account_backup_restores_stream_bucket_and_objects(lab):
    go("account restore account-backup")
    state = go("stream info ORDERS").state
    assert (state.messages, state.last_seq, state.consumer_count) == (4, 5, 1)
    assert go("stream get ORDERS 5").data == b"order 5"
    assert go("kv get CFG colour").value == b"blue"
    go("object get FILES menu.txt")
    assert Path("menu.txt").read_bytes() == b"tea"


def test_saved_class_has_the_released_header(lab):
    """Only users' own programs read this file, so a new one must look like the sample."""
    go("natslab class open")
    try:
        go("natslab class save new.json")
    finally:
        go("natslab class close")
    header = {**read_json("votes.json"), "votes": {}}
    assert restricted_to(read_json("new.json"), header) == header
