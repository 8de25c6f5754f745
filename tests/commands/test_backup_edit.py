"""`backup edit` and `lookup`: the server restores the copy, and no existing file is replaced."""

import json
import sys
from pathlib import Path

import pytest

from natslab.commands.stream.backup import DATA
from natslab.errors import CommandError
from tests.kit.refusals import refused
from tests.kit.streams import go


@pytest.fixture(autouse=True)
def orders(lab, tmp_path, monkeypatch):
    """The backup `orders` in the working directory, of a stream that no longer exists."""
    monkeypatch.chdir(tmp_path)
    go("stream add ORDERS --subjects 'orders.>' --description confidential")
    for region in ("europe", "america"):
        go(f"pub orders.{region} 'invoice {{{{Count}}}}' -J --count 3 -H Customer:globex")
    go("consumer add ORDERS billing --pull --filter orders.america")
    go("consumer next ORDERS billing")
    go("backup stream ORDERS orders")
    go("stream rm ORDERS -f")


def list_files():
    return {str(path): path.is_file() and path.read_bytes() for path in Path().rglob("*")}


@pytest.mark.parametrize(
    ("flags", "sequences", "consumers"),
    [
        ("--subject '*.america'", [4, 5, 6], 1),
        ("--last-per-subject 1 --exclude-payload-match 3", [2, 5], 1),
        ("--last-per-subject 1 --exclude-payload-match '[^[:^digit:]0-24-9]'", [2, 5], 1),
        ("--first-seq 5 --after 1h --renumber", [1, 2], 0),
        ("--header Customer:acme", [], 1),
    ],
)
def test_server_restores_the_selected_messages(flags, sequences, consumers):
    before = list_files()
    planned = go(f"backup edit orders copy {flags} --dry-run").json()["state"]
    assert list_files() == before
    assert go(f"backup edit orders copy {flags}").json()["state"] == planned
    state = go("backup restore stream copy").json()["state"]
    assert planned == {field: state[field] for field in planned}
    assert [message.seq for message in go("stream view ORDERS")] == sequences
    assert state["consumer_count"] == consumers


def test_obfuscated_copy_works_without_the_original_names():
    name = go("backup edit orders copy --obfuscate").json()["config"]["name"]
    content = b"".join(path.read_bytes() for path in Path("copy").iterdir()).lower()
    for word in b"orders europe america invoice globex billing confidential".split():
        assert word not in content
    assert sys.platform == "win32" or Path("copy.keys.json").stat().st_mode & 0o077 == 0
    go("backup restore stream copy")
    (consumer,) = go(f"consumer ls {name}").names
    (message,) = go(f"consumer next {name} {consumer}")
    assert message.data == b"0" * len("invoice 2")
    hashed = f"{name} {consumer} {message.subject} {message.headers['Customer']}"
    originals = go(f"backup lookup copy.keys.json {hashed}").json()["originals"]
    assert originals == ["ORDERS", "billing", "orders.america", "globex"]
    assert go("backup edit orders other --obfuscate").json()["config"]["name"] != name


def test_dropped_delete_marker_is_reported():
    go("kv add CONFIG --history 5")
    go("kv put CONFIG colour red")
    go("kv del CONFIG colour -f")
    go("backup stream KV_CONFIG bucket")
    go("kv rm CONFIG -f")
    assert not go("backup edit bucket compact --kv-compact").notes
    assert go("backup edit bucket copy --payload-match red").notes
    go("backup restore stream copy")
    assert go("kv get CONFIG colour").value == b"red"


def test_refused_edit_changes_no_file():
    go("backup edit orders cut")
    Path("cut", DATA).write_bytes(Path("cut", DATA).read_bytes()[:-20])
    go("backup edit orders hidden --obfuscate")
    keys = json.loads(Path("hidden.keys.json").read_text(encoding="utf-8"))
    Path("copy.keys.json").write_text(json.dumps(keys | {"map": {"a": "b"}}), encoding="utf-8")
    before = list_files()
    for arguments, fact in {
        "orders orders": "orders",
        "cut copy": DATA,
        "missing copy": "missing",
        "orders copy --obfuscate": "copy.keys.json",
        "orders new --obfuscate --obfuscation-key copy.keys.json": "copy.keys.json",
        "orders copy --obfuscation-key hidden.keys.json": "--obfuscate",
        "orders copy --kv-compact": "ORDERS",
        "orders copy --kv-compact --last-per-subject 1": "--kv-compact",
        "orders copy --first-seq 3 --last-seq 2": "--last-seq",
        "orders copy --after 1h --before 2h": "--before",
        "orders copy --after yesterday": "yesterday",
        "orders copy --subject a..b": "a..b",
        "orders copy --exclude-header a:b": "a:b",
        "orders copy --payload-match '('": "--payload-match",
    }.items():
        refused(f"backup edit {arguments}", CommandError, fact)
    refused("backup lookup orders/backup.json a", CommandError, "backup.json")
    assert list_files() == before
