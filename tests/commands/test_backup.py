"""`stream backup` and `stream restore`: everything is restored, and no existing data is lost."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from natslab.clients.jsapi import Api
from natslab.commands.stream.backup import DATA, META
from natslab.errors import CommandError, ServerError
from natslab.runtime.lab import Lab
from tests.kit.refusals import assert_message
from tests.kit.streams import Bench, refusal
from tests.kit.waiting import TIMEOUT


@pytest.fixture
def orders(go: Bench, lab: Lab, wait_for) -> None:
    """A stream of 1,000 messages with headers and gaps, and a consumer with pending acks."""
    go("js stream add ORDERS --subjects 'orders.>' --max-age 1d --metadata a:b")
    go("pub 'orders.{{Count}}' 'order {{Count}}' --count 1000 -H 'No:{{Count}}' -H Region:eu")

    async def consume() -> None:
        client = await lab.client("you")
        api = Api(client)
        config = {"name": "W", "durable_name": "W", "ack_policy": "explicit", "filter_subject": "orders.*"}
        await api.call("CONSUMER.CREATE.ORDERS.W", {"stream_name": "ORDERS", "config": config})
        sub = await client.jetstream().pull_subscribe_bind("W", "ORDERS")
        for n, message in enumerate(await sub.fetch(10, timeout=TIMEOUT)):
            if n < 7:
                await message.ack_sync(timeout=TIMEOUT)

    wait_for(lambda: go("js stream state ORDERS").messages == 1000)
    lab.run_coroutine(consume())
    for seq in (5, 6, 500):
        go(f"js stream rmm ORDERS {seq} -f")


def consumer_state(lab: Lab) -> dict[str, Any]:
    async def ask() -> dict[str, Any]:
        return await Api(await lab.client("you")).call("CONSUMER.INFO.ORDERS.W")

    info = lab.run_coroutine(ask())
    fields = ("delivered", "ack_floor", "num_ack_pending", "num_pending")
    out = {k: info[k] for k in fields}
    for k in ("delivered", "ack_floor"):
        out[k] = {a: b for a, b in out[k].items() if a != "last_active"}
    return out | {"config": {k: v for k, v in info["config"].items() if k != "metadata"}}


@pytest.mark.usefixtures("orders")
def test_restore_recovers_all_messages_and_consumers(go: Bench, lab: Lab, tmp_path: Path, snapshot) -> None:
    before, worker = go("js stream view ORDERS 2000"), consumer_state(lab)
    config = go("js stream info ORDERS").facts["config"]
    gaps = [(g.first, g.last) for g in go("js stream gaps ORDERS")]
    made = go(f"js stream backup ORDERS {tmp_path / 'b'} --check")
    assert (made.messages, made.consumers, made.stream) == (997, 1, "ORDERS")
    assert_message(repr(made), snapshot, "ORDERS")
    assert {p.name for p in (tmp_path / "b").iterdir()} == {META, DATA}
    assert json.loads((tmp_path / "b" / META).read_text())["config"]["name"] == "ORDERS"

    go("js stream rm ORDERS -f")
    back = go(f"js stream restore {tmp_path / 'b'}")
    assert back.state.messages == 997
    assert_message(repr(back), snapshot, "ORDERS")
    after = go("js stream view ORDERS 2000")
    assert len(after) == 997
    assert [m.facts() for m in after] == [m.facts() for m in before]
    assert after[900].headers["Region"] == "eu"
    assert [(g.first, g.last) for g in go("js stream gaps ORDERS")] == gaps
    assert go("js stream info ORDERS").facts["config"] == config
    assert consumer_state(lab) == worker


@pytest.mark.usefixtures("orders")
def test_backup_no_consumers_omits_consumers(go: Bench, tmp_path: Path) -> None:
    go(f"js stream backup ORDERS {tmp_path / 'b'} --no-consumers")
    go("js stream rm ORDERS -f")
    assert go(f"js stream restore {tmp_path / 'b'}").state.consumer_count == 0


@pytest.mark.usefixtures("orders")
def test_backup_with_small_chunks_is_complete(go: Bench, tmp_path: Path) -> None:
    go(f"js stream backup ORDERS {tmp_path / 'b'} --chunk-size 1KB --window-size 4KB")
    go("js stream rm ORDERS -f")
    assert go(f"js stream restore {tmp_path / 'b'} --no-progress").state.messages == 997


@pytest.mark.usefixtures("orders")
def test_backup_overwrites_nothing(go: Bench, tmp_path: Path, snapshot) -> None:
    target = tmp_path / "b"
    go(f"js stream backup ORDERS {target}")
    go("js stream edit ORDERS --description new")
    held = {p.name: p.read_bytes() for p in target.iterdir()}
    for line in (f"js stream backup ORDERS {target}", f"backup stream ORDERS {target} --force"):
        assert isinstance(refusal(line), CommandError)
    go("js stream add OTHER --subjects other")
    error = refusal(f"js stream backup OTHER {target}")
    assert isinstance(error, CommandError)
    assert_message(error, snapshot, "backup")
    assert {p.name: p.read_bytes() for p in target.iterdir()} == held
    error = refusal(f"js stream restore {target}")
    assert_message(error, snapshot, "ORDERS")
    assert go("js stream state ORDERS").messages == 997
    (tmp_path / "file").write_text("mine")
    assert_message(refusal(f"js stream backup ORDERS {tmp_path / 'file'}"), snapshot)
    assert (tmp_path / "file").read_text() == "mine"
    (tmp_path / "empty").mkdir()
    go(f"js stream backup ORDERS {tmp_path / 'empty'}")
    assert sorted(p.name for p in tmp_path.iterdir()) == ["b", "empty", "file"]


@pytest.mark.usefixtures("orders")
def test_restore_refuses_a_corrupt_backup(go: Bench, tmp_path: Path, snapshot) -> None:
    target = tmp_path / "b"
    go(f"js stream backup ORDERS {target}")
    go("js stream rm ORDERS -f")
    whole = (target / DATA).read_bytes()
    for data in (whole[: len(whole) // 2], b"hello", whole[:10] + bytes(50) + whole[60:]):
        (target / DATA).write_bytes(data)
        error = refusal(f"js stream restore {target}")
        assert_message(error, snapshot, 10062, volatile=[r"restore failed: .*(?= \(error)"])
        assert go("js stream ls").names == []
    (target / DATA).write_bytes(b"")
    assert_message(refusal(f"js stream restore {target}"), snapshot, "stream.tar.s2")
    for text in ("{", "[]", '{"config": 3}', '{"config": {}, "state": {}}'):
        (target / META).write_text(text)
        refusal(f"js stream restore {target}")
    (target / META).unlink()
    assert_message(refusal(f"js stream restore {target}"), snapshot)
    assert_message(refusal(f"js stream restore {tmp_path / 'none'}"), snapshot)
    assert go("js stream ls").names == []


@pytest.mark.usefixtures("orders")
def test_restore_with_replicas_and_config_overrides(go: Bench, tmp_path: Path, snapshot) -> None:
    go(f"js stream backup ORDERS {tmp_path / 'b'}")
    go("js stream rm ORDERS -f")
    assert_message(refusal(f"js stream restore {tmp_path / 'b'} --replicas 3"), snapshot)
    (tmp_path / "c.yaml").write_text("description: restored\n")
    back = go(f"js stream restore {tmp_path / 'b'} --replicas 1 --config {tmp_path / 'c.yaml'}")
    assert (back.config.description, back.state.messages) == ("restored", 997)


@pytest.mark.slow
@pytest.mark.usefixtures("orders")
def test_backup_from_a_frozen_server_leaves_no_files(go: Bench, lab: Lab, tmp_path: Path) -> None:
    lab.server("n1").freeze()
    try:
        error = refusal(f"js stream backup ORDERS {tmp_path / 'b'} --timeout 300ms")
        assert isinstance(error, ServerError)
    finally:
        lab.server("n1").thaw()
    assert list(tmp_path.iterdir()) == []
    assert go("js stream state ORDERS").messages == 997


def test_backup_of_an_unknown_stream_leaves_no_files(go: Bench, tmp_path: Path, snapshot) -> None:
    assert_message(refusal(f"js stream backup NOPE {tmp_path / 'b'}"), snapshot, "NOPE")
    assert list(tmp_path.iterdir()) == []


def test_info_counts_what_the_stream_held(go: Bench, orders, tmp_path: Path) -> None:
    for size in (20, 200, 5_000, 200_000):  # S2 has an encoding for each length of a repetition
        go("pub orders.long -J", "ab" * size)
    state = go(f"backup stream ORDERS {tmp_path}").json()["state"]
    report = go(f"backup info {tmp_path} --subjects").json()
    for field in ("messages", "bytes", "first_seq", "last_seq", "num_subjects"):
        assert report[field] == state[field]
    assert (report["consumers"], report["subjects"]["orders.long"]) == (["W"], 4)


def test_validate_finds_any_damage(go: Bench, tmp_path: Path) -> None:
    go("stream add SMALL --subjects small")
    go("pub small hello -J --count 3")
    go(f"backup stream SMALL {tmp_path}")
    assert go(f"backup validate {tmp_path}").json()["messages"] == 3
    intact = (tmp_path / DATA).read_bytes()
    for at in range(0, len(intact), 7):
        for damaged in (intact[:at], intact[:at] + bytes([intact[at] ^ 0x55]) + intact[at + 1 :]):
            (tmp_path / DATA).write_bytes(damaged)
            assert isinstance(refusal(f"backup validate {tmp_path}"), CommandError)


def test_archive_with_the_name_of_the_cli_is_read(go: Bench, tmp_path: Path) -> None:
    go("stream add SMALL --subjects small")
    go("pub small hello -J")
    go(f"backup stream SMALL {tmp_path}")
    (tmp_path / DATA).rename(tmp_path / "stream.arc.s2")
    assert go(f"backup info {tmp_path}").messages == 1
    (tmp_path / DATA).touch()
    assert DATA in refusal(f"backup info {tmp_path}").what
