"""Service commands: discovery, statistics and requests, for services written with nats-py or in a cell."""

from __future__ import annotations

import pytest
from nats.micro import add_service
from nats.micro.request import Request

from natslab.runtime.lab import Lab
from tests.kit.refusals import assert_message, cases
from tests.kit.streams import Bench, refusal

ADD = "def handle(msg): return sum(msg.json())"


@pytest.fixture(scope="module")
def calc(shared: Lab):
    """Two instances of a service of natslab, and one written with nats-py."""
    go = Bench(shared, "CALC")
    handles = [go(f"service serve calc --endpoint add --as {name}", ADD) for name in ("one", "two")]

    async def own() -> None:
        service = await add_service(
            await shared.client("shop"), name="shop", version="2.1.0", metadata={"team": "a"}
        )

        async def sell(request: Request) -> None:
            await request.respond(b"sold " + request.data)

        await service.add_group(name="shop.v2").add_endpoint(name="sell", handler=sell)

    shared.run_coroutine(own())
    yield handles
    for handle in handles:
        handle.stop()


def test_ls_and_ping_find_all_instances(calc, go: Bench) -> None:
    listed = go("service ls")
    assert [row[:3] for row in listed.rows] == [["calc", "1.0.0", "2"], ["shop", "2.1.0", "1"]]
    assert listed.rows[1][3] == "", "no description, and not None"
    assert len({one["id"] for one in listed}) == 3
    assert all(one["id"] in listed.terminal() for one in listed)
    assert go("service ping calc").rows == [["calc", "2"]]


def test_instances_are_sorted_by_version(shared: Lab, go: Bench) -> None:
    async def start() -> None:
        for version in ("2.0.0", "1.0.0") * 3:
            await add_service(await shared.client("mixed"), name="mixed", version=version)

    shared.run_coroutine(start())
    listed = go("service ls mixed")
    assert [row[1:3] for row in listed.rows] == [["1.0.0", "3"], ["2.0.0", "3"]]
    assert [one["version"] for one in listed] == ["1.0.0"] * 3 + ["2.0.0"] * 3, (
        "not by their ids, which are chance"
    )


def test_requests_are_answered_and_counted(calc, go: Bench) -> None:
    answers = [go(f"micro request calc add '[1,{n}]' --raw").replies[0].text for n in range(8)]
    assert answers == [str(1 + n) for n in range(8)]
    assert go("service req shop sell 'a hat'").replies[0].text == "sold a hat"
    (row,) = go("service stats calc").rows
    assert row[:2] == ["add", "q"]
    assert int(row[3]) == sum(h.count for h in calc) >= 8


def test_handler_error_is_returned_and_counted(calc, go: Bench) -> None:
    before = int(go("service stats calc").rows[0][4])
    (reply,) = go("service request calc add oops").replies
    assert reply.headers["Nats-Service-Error-Code"] == "500"
    assert "JSONDecodeError" in reply.headers["Nats-Service-Error"]
    assert int(go("service stats calc").rows[0][4]) == before + 1


def test_info_shows_endpoints_and_metadata(calc, go: Bench, snapshot) -> None:
    shown = go("service info shop")
    assert shown.info["endpoints"][0]["subject"] == "shop.v2.sell"
    assert "team: a" in repr(shown)
    assert go("service info shop --endpoint '^x'").info["endpoints"] == []
    assert_message(go("service info calc").notes, snapshot, 2)


def test_an_echo_ends_with_its_handle(go: Bench, snapshot) -> None:
    handle = go("service serve demo -H by:me")
    (reply,) = go("service request demo echo hello").replies
    assert (reply.text, reply.headers["by"], handle.count) == ("hello", "me", 1)
    handle.stop()
    assert_message(refusal("service info demo"), snapshot, "demo")


@cases(
    "line, facts",
    [
        ("service serve 'a b'", "a b"),
        ("service request calc sub 1", "calc"),
        ("service info calc nope", "calc", "nope"),
        ("service info calc --endpoint '('", "("),
        ("service ls 'a b'", "$SRV.INFO.a b"),
    ],
)
def test_invalid_service_commands_are_refused(calc, line: str, facts, snapshot) -> None:
    assert_message(refusal(line), snapshot, *facts)
