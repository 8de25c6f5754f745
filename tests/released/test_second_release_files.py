"""Files written by commit 5f1054a open without loss. The samples are in `tests/data/released/5f1054a`."""

import json
import shutil
from pathlib import Path

import pytest

from tests.kit.streams import go
from tests.kit.wording import mentions
from tests.released.checks import (
    RELEASED,
    read_json,
    restricted_to,
    terminal,
)

SAMPLES = RELEASED / "5f1054a"


@pytest.fixture(autouse=True)
def samples(tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(SAMPLES, tmp_path / "samples"))


@pytest.mark.slow
def test_course_folder_keeps_its_selection_and_the_learners_work():
    edited, added = Path("course/01-publish-subscribe.ipynb"), Path("course/30-parking-garage.ipynb")
    work = edited.read_bytes()
    added.unlink()  # it must be restored from the author's edition
    terminal("lessons", "course")
    assert sorted(Path("course").glob("*.ipynb")) == [edited, added]
    assert edited.read_bytes() == work


@pytest.mark.slow
def test_progress_file_is_reported():
    Path("ann").mkdir()
    shutil.copy("course/natslab-progress.jsonl", "ann")
    question = "How many copies leave the server?"
    assert mentions(terminal("progress", "ann"), "copies", "radio", question)


@pytest.mark.slow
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


@pytest.mark.slow
def test_saved_class_has_the_released_header(lab):
    """Only users' own programs read this file, so a new one must look like the sample."""
    go("natslab class open")
    try:
        go("natslab class save new.json")
    finally:
        go("natslab class close")
    header = {**read_json("votes.json"), "votes": {}}
    assert restricted_to(read_json("new.json"), header) == header
