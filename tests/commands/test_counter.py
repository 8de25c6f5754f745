"""Counter commands on a real server."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from natslab.clients.js_publish import PubAck
from natslab.clients.jsapi import Api
from natslab.errors import ClientError, CommandError, NoResponders
from natslab.loop import run
from natslab.runtime.lab import Lab
from tests.kit.refusals import assert_message, cases, raises
from tests.kit.streams import Bench


def create_stream(lab: Lab, name: str, **config: Any) -> None:
    async def call() -> None:
        subjects = {} if "sources" in config else {"subjects": [f"{name.lower()}.>"]}
        api = Api(await lab.client("maker"))
        await api.call(f"STREAM.CREATE.{name}", {"name": name, "storage": "memory", **subjects, **config})

    run(call())


@pytest.fixture(autouse=True)
def counter(lab: Lab) -> None:
    """The counter stream C of the subjects c.>."""
    create_stream(lab, "C", allow_msg_counter=True)


def test_increment_and_decrement(go: Bench) -> None:
    up = go("counter incr c.hits 10")
    assert repr(up) == "10" and (up.value, up.stream, up.seq) == (10, "C", 1)
    assert go("counter increment c.hits -- -3").value == 7
    assert repr(go("counter decr c.hits 20")) == "-13"
    assert int(go("counter get c.hits")) == -13
    assert go("counter d c.hits +1").value == -14


def test_values_have_arbitrary_precision(go: Bench) -> None:
    big = 10**60
    assert go(f"counter incr c.big {big}").value == big
    assert go(f"counter decr c.big {big - 1}").value == 1
    assert go("counter i c.big 9_000").value == 9001


def test_concurrent_increments_are_all_counted(go: Bench, lab: Lab) -> None:
    async def all_of_them() -> list[PubAck]:
        clients = [await lab.client(f"w{i}") for i in range(5)]
        adds = (clients[i % 5].store("c.many", headers={"Nats-Incr": "+1"}) for i in range(100))
        return await asyncio.gather(*adds)

    values = lab.run_coroutine(all_of_them())
    assert sorted(int(ack.val) for ack in values) == list(range(1, 101))
    assert go("counter get c.many").value == 100
    with ThreadPoolExecutor(8) as threads:
        lines = list(threads.map(go, ["counter incr c.lines 1"] * 40))
    assert sorted(r.value for r in lines) == list(range(1, 41))


def test_view_and_list(go: Bench, lab: Lab, wait_for: Callable[..., float], snapshot) -> None:
    assert_message(repr(go("counter ls")), snapshot)
    go("counter incr c.b 2")
    go("counter incr c.a 1")
    go("counter incr c.a 5")
    table = go("counter ls")
    assert repr(table).splitlines() == ["Counter  Value", "c.a          6", "c.b          2"]
    assert go("counter ls c.b --stream C").facts == [{"subject": "c.b", "value": "2"}]
    assert repr(go("counter view c.a")).splitlines() == [
        "Counter c.a",
        "",
        "      Value: 6",
        "  Increment: +5",
        "     Stream: C",
    ]
    create_stream(lab, "SUM", allow_msg_counter=True, sources=[{"name": "C"}])
    wait_for(lambda: len(go("counter ls --stream SUM")) == 2)
    viewed = go("counter view c.a --stream SUM")
    assert viewed.value == 6
    assert viewed.sources == {"C": {"c.a": "6"}}
    assert "C c.a: 6" in repr(viewed)


@cases(
    "line, error, facts",
    [
        ("counter get c.never", ClientError, "c.never"),
        ("counter get nowhere", ClientError, "nowhere"),
        ("counter incr nowhere 1", NoResponders, "nowhere"),
        ("counter incr c.a 1.5", CommandError, "1.5"),
        ("counter incr c.a many", CommandError, "many"),
        ("counter incr c.a", CommandError),
        ("counter get 'c.*'", CommandError, "wildcard"),
        ("counter get c.a --stream NO", ClientError, "NO"),
        ("counter get c.a --stream 'a b'", CommandError, "a b"),
    ],
)
def test_invalid_counter_commands_are_refused(
    go: Bench, line: str, error: type[Exception], facts, snapshot
) -> None:
    with raises(error, snapshot, *facts) as caught:
        go(line)
    assert caught.value.hint  # type: ignore[attr-defined]


def test_non_counter_stream_is_refused(go: Bench, lab: Lab, snapshot) -> None:
    create_stream(lab, "PLAIN")
    go("pub plain.a x -J")
    for line in ("counter incr plain.a 1", "counter get plain.a", "counter ls plain.a"):
        with raises(ClientError, snapshot, "PLAIN"):
            go(line)
    create_stream(lab, "MORE", allow_msg_counter=True)
    with raises(CommandError, snapshot):
        go("counter ls")


def test_publish_needs_the_nats_incr_header(go: Bench, snapshot) -> None:
    with pytest.raises(ClientError, match="10169"):
        go("pub c.a x -J")
    published = go("pub c.a '' -J -H Nats-Incr:+4")
    assert_message(repr(published), snapshot, 1, 4)
