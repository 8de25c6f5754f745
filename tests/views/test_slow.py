"""The slow view, checked against the counts of message handlers and the server."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

import nats
import pytest

from natslab.runtime.lab import Lab
from natslab.tape.event import Server, Snap
from natslab.views import slow
from tests.kit.streams import Bench
from tests.kit.wording import mentions
from tests.views.pictures import check, keyed


def checked_state(lab: Lab, *of: str) -> Any:
    state = lab.view("slow", *of).state
    check(slow, state)
    return state


@pytest.mark.parametrize(
    ("name", "limits", "count", "ceiling"),
    [
        ("few", {"pending_msgs_limit": 10}, 50, "pending_msgs_limit 10"),
        ("many", {"pending_msgs_limit": 10}, 5000, "pending_msgs_limit 10"),
        ("large", {"pending_bytes_limit": 100}, 50, "pending_bytes_limit 100 B"),
    ],
)
def test_a_burst_between_two_readings(go: Bench, name: str, limits: Any, count: int, ceiling: str) -> None:
    handled, errors = [], []

    async def handle(msg: Any) -> None:
        handled.append(msg)

    async def note(error: Exception) -> None:
        errors.append(error)

    async def burst() -> None:
        client = await go.lab.connect(name, error_cb=note)
        await client.subscribe("orders", cb=handle, **limits)
        await client.sync()
        go(f"nats pub orders 123456789 --count {count}")
        await client.drain()

    asyncio.run(burst())
    state = checked_state(go.lab, name)
    lane = state.lane(name)
    assert (lane.sent, lane.taken, lane.lost, lane.waiting) == (count, len(handled), len(errors), 0)
    assert lane.peak >= 10 and ceiling in slow.table(state).text()
    # A report may catch the burst in the server too, which is a second lane.
    assert mentions(slow.describe(state)[0], name, len(errors))


def test_pending_messages_are_lost_on_close(go: Bench, wait_for: Callable[..., float], snapshot) -> None:
    async def leave() -> None:
        client = await go.lab.connect("idle")
        await client.subscribe("jobs")
        await client.sync()
        go("nats pub jobs x --count 7")
        await client.sync()
        wait_for(lambda: [lane.waiting for lane in checked_state(go.lab, "jobs").lanes.values()] == [7])
        assert slow.describe(checked_state(go.lab, "jobs"))[0] == snapshot
        await client.close()

    asyncio.run(leave())
    state = checked_state(go.lab, "jobs")
    assert state.lane("idle").lost == 7
    assert slow.describe(state)[0] == snapshot


@pytest.mark.parametrize("name", ["own", "stranger"])
def test_slow_consumer_disconnect_is_recorded_once(
    go: Bench, name: str, wait_for: Callable[..., float]
) -> None:
    lab, n1 = go.lab, go.lab.server("n1")
    camera = lab.run_coroutine(lab.client("camera"))

    async def stand_still() -> None:
        client = await (lab.connect(name) if name == "own" else nats.connect(**lab.login, name=name))
        await client.subscribe(name)
        await client.flush()
        await client.flush()
        lab.run_coroutine(camera.publish_many(name, bytes(10**6), 30))
        lab.settle()
        lane = checked_state(lab, name).lane(name)
        assert 10**6 < lane.waiting < lane.limit == n1.report("varz")["max_pending"] and not lane.cut

        alone = slow.start(())  # built from the server's report alone
        slow.fold(alone, Snap(place="n1", what="connz", data=n1.report("connz")))
        check(slow, alone)
        assert alone.lane(name).sent == 30 and not alone.lane(name).limit

        lab.run_coroutine(camera.publish_many(name, bytes(10**6), 70))
        wait_for(lambda: checked_state(lab, name).lane(name).cut)
        await client.close()

    asyncio.run(stand_still())
    (said,) = [c for c in n1.report("connz", state=1)["connections"] if c.get("name") == name]
    (lane,) = [lane for lane in checked_state(lab, name).lanes.values() if lane.where == "server"]
    assert (lane.cut, lane.waiting, lane.sent) == (said["reason"], said["pending_bytes"], said["out_msgs"])


def test_consumer_backlog_matches_the_server(go: Bench) -> None:
    go("js stream add JOBS --subjects work --max-msgs 20 --defaults")
    go("js consumer add JOBS ledger --pull --defaults")
    go("nats pub work x -J --count 9")
    go("js consumer next JOBS ledger --count 2 --hold")
    lane = checked_state(go.lab, "JOBS").lane("ledger")
    assert (lane.waiting, lane.unacked, lane.limit) == (7, 2, 20)
    go("js stream rm JOBS -f")
    assert not checked_state(go.lab, "JOBS").lanes


def test_many_readers_with_long_names_over_a_long_time() -> None:
    state = slow.start(())
    slow.fold(state, Snap(place="n1", what="varz", data={"max_pending": 2**26}))
    for n in range(400):
        rows = [
            {"cid": cid, "name": f"<b>\n{'W' * 40}{cid}", "pending_bytes": 5000 * n * cid, "out_msgs": 10**10}
            for cid in range(1, 21)
        ]
        slow.fold(state, Snap(t=n + n // 150 * 3600, place="n1", what="connz", data={"connections": rows}))
    assert mentions(keyed(check(slow, state))["more"].runs[0][0], 15)
    slow.fold(state, Server(t=9000, name="n1", state="down"))
    check(slow, state)
    assert all(lane.ended for lane in state.lanes.values())
