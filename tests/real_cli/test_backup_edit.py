"""`backup edit` and `lookup` give the same results as under the real CLI, from the same backup and key."""

import json
import shlex
import subprocess

import pytest

from natslab.commands.backup.archive import format_time, open_archive
from natslab.commands.stream.backup import META, find_archive
from tests.kit.streams import go
from tests.plugins.missing_programs import require
from tests.real_cli.outcomes import flatten
from tests.real_cli.setting import home_variables

pytestmark = pytest.mark.slow

SETUP = f"""
stream add ORIGIN --subjects 'origin.>'
stream add ORDERS --subjects 'orders.>' --source ORIGIN --first-sequence 11 --description Secret \
  --republish-source 'orders.*.*' --republish-destination 'seen.{{{{wildcard(2)}}}}.{{{{wildcard(1)}}}}'
pub orders.eu.new 'order {{{{Count}}}}' -J --count 4 -H Region:eu -H 'Nats-Msg-Id:{{{{Count}}}}'
pub orders.us.new 'größe {{{{Count}}}}' -J --count 3 -H Region:us
pub orders.us.{"long" * 30} '{{{{Random 100000 100000}}}}' -J
pub orders.eu.paid '' -J
stream rmm ORDERS 12 -f
consumer add ORDERS billing --pull --filter 'orders.eu.*' --description Secret
consumer next ORDERS billing
consumer add ORDERS audit --target audit.orders --deliver-group auditors
kv add CONFIG --history 5
kv put CONFIG colour red
kv put CONFIG colour blue
kv put CONFIG gone soon
kv del CONFIG gone -f
stream add HITS --subjects "hits.>" --allow-counter
pub hits.home "" -J -H Nats-Incr:+7
"""
EDITS = (
    "ORDERS --subject 'orders.eu.*' --subject 'orders.*.new' --exclude-subject '*.*.paid' --last-seq 16",
    "ORDERS --after {time} --header region:eu --header Missing --renumber",
    "ORDERS --before {time}",
    "ORDERS --exclude-payload-match '^[[:alpha:]]+e'",
    "ORDERS --payload-match '^gr..e' --exclude-payload-match 3 --exclude-header nats-msg-id",
    "ORDERS --last-per-subject 2 --first-seq 13",
    "ORDERS --subject nothing",
    "ORDERS --obfuscate --obfuscation-key {key}",
    "KV_CONFIG --kv-compact --renumber --obfuscate --obfuscation-key {key}",
    "HITS --obfuscate --obfuscation-key {key}",
)


def nats(home, line):
    command = [require("nats-cli"), *shlex.split(line)]
    return subprocess.check_output(command, env=home_variables(home), encoding="utf-8")


def describe(backup):
    """Return a backup's content. Go and Python differ in the empty fields that they write."""
    meta = json.loads((backup / META).read_text(encoding="utf-8"))
    del meta["edit"]["version"]
    meta["config"].pop("compression", None)
    with open_archive(find_archive(backup)) as (state, consumers, messages):
        return dict(flatten([meta, state, consumers], now=0)), list(messages)


def test_edits_equal_those_of_the_cli(lab, tmp_path):
    for line in SETUP.strip().splitlines():
        go(line)
    go(f"backup account {tmp_path} -f")
    nats(tmp_path, f"backup edit {tmp_path}/HITS {tmp_path}/first --obfuscate --no-progress")
    with open_archive(find_archive(tmp_path / "ORDERS")) as archive:
        time = format_time(list(archive.messages)[2].nanoseconds)
    for number, edit in enumerate(EDITS):
        stream, flags = edit.format(time=time, key=tmp_path / "first.keys.json").split(" ", 1)
        theirs, ours = tmp_path / f"cli{number}", tmp_path / f"natslab{number}"
        nats(tmp_path, f"backup edit {tmp_path / stream} {theirs} {flags} --no-progress")
        go(f"backup edit {tmp_path / stream} {ours} {flags}")
        assert describe(ours) == describe(theirs), edit
        nats(tmp_path, f"backup validate {ours} --no-progress")
        if "--obfuscate" in flags:
            config = go(f"backup info {ours}").json()["config"]
            hashed = shlex.join([config["name"], *config["subjects"], "unknown"])
            originals = go(f"backup lookup {theirs}.keys.json {hashed}").text().split()
            assert originals == nats(tmp_path, f"backup lookup {ours}.keys.json {hashed}").split()
            assert originals[0] == stream
