"""A burst is counted exactly, at any speed and even if a client leaves during it.

The reference values are what the client was given, nats-py's delivery count, and the server's counters.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Awaitable, Iterator
from typing import Any

import msgspec
import pytest

import natslab
from natslab.clients.client import Client
from natslab.loop import loop
from natslab.playback.scene_diff import MAX_DELTA_SIZE, MAX_SCENE_SIZE
from natslab.playback.stage_protocol import PERIOD, FrameSender
from natslab.tape.event import Hop, Many, Pub, Recv, Sub
from natslab.views import _contract
from tests.kit.waiting import until
from tests.views.routings import Story

pytestmark = pytest.mark.lab(fresh=True)

BURST = 20_000
DEEP: dict[str, Any] = {"pending_msgs_limit": -1, "pending_bytes_limit": -1}


class LiveViews:
    """Keeps every view open, folding and drawing during the burst."""

    def __init__(self, lab: natslab.Lab) -> None:
        self.sent: dict[str, list[dict[str, Any]]] = {name: [] for name in _contract.list_views()}
        self.frames = [FrameSender(lab.view(n).player, sent.append) for n, sent in self.sent.items()]
        for frames in self.frames:
            frames.receive({"op": "hello"})

    def close(self) -> None:
        for frames in self.frames:
            loop().post(frames.close)


@pytest.fixture
def wall(lab: natslab.Lab) -> Iterator[LiveViews]:
    opened = LiveViews(lab)
    yield opened
    opened.close()


def on_tape(lab: natslab.Lab, client: str, way: str) -> tuple[int, int]:
    """Return a client's message and byte counts on the tape, from single and aggregated events."""
    count = size = 0
    for event in lab.tape.between(0, lab.tape.head):
        if isinstance(event, Many) and (event.client, event.way) == (client, way):
            count, size = count + event.count, size + event.bytes
        elif isinstance(event, Pub if way == "pub" else Recv) and event.client == client:
            count, size = count + 1, size + event.size
    return count, size


async def send(feeder: Client, count: int, before_last: Awaitable[None] | None = None) -> int:
    """Publish half of `count` one by one, slowly at first, and half in bulk. Return the payload bytes.

    The last quarter waits for `before_last`.
    """
    size = 0
    for i in range(count // 2):
        payload = b"x" * (i % 100)
        size += len(payload)
        await feeder.publish(f"burst.{i % 7}", payload)
        if i % 100 == 99:
            await asyncio.sleep(0.05 if i < 200 else 0)
    part = [b"y" * (i % 150) for i in range(count // 4)]
    assert await feeder.publish_many("burst.many", part) == len(part)
    if before_last:
        await before_last
    assert await feeder.publish_many("burst.same", b"z" * 33, count // 4) == count // 4
    await feeder.sync()
    return size + sum(map(len, part)) + 33 * (count // 4)


class CountingSubscriber:
    """A subscription that counts what reaches its handler."""

    def __init__(self) -> None:
        self.count = self.size = 0
        self.sub: Any = None

    async def subscribe(self, client: Client, queue: str = "") -> CountingSubscriber:
        self.sub = await client.subscribe("burst.>", queue, cb=self._take, **DEEP)
        await client.sync()
        return self

    async def _take(self, msg: Any) -> None:
        self.count += 1
        self.size += len(msg.data)


def server_counters(lab: natslab.Lab, name: str) -> tuple[int, int, int, int]:
    """Return the server's in_msgs, in_bytes, out_msgs and out_bytes for a connection."""
    connections = lab.server("n1").report("connz", acc="A", limit=1000)["connections"]
    one = next(c for c in connections if c.get("name") == name)
    return one["in_msgs"], one["in_bytes"], one["out_msgs"], one["out_bytes"]


@pytest.mark.slow
@pytest.mark.parametrize("trace", [True, False])
def test_a_burst_is_counted_exactly(lab: natslab.Lab, wall: LiveViews, trace: bool) -> None:
    lab.hub.trace = trace

    async def go() -> tuple[int, CountingSubscriber, list[CountingSubscriber]]:
        feeder, reader = await lab.connect("feeder"), await lab.connect("reader")
        workers = [await lab.connect(f"w{i}") for i in (1, 2)]
        all_, shares = (
            await CountingSubscriber().subscribe(reader),
            [await CountingSubscriber().subscribe(w, "w") for w in workers],
        )
        size = await send(feeder, BURST)
        await until(lambda: all_.count == BURST and sum(s.count for s in shares) == BURST)
        # The server counts a connection only while it is open.
        await asyncio.to_thread(look, size, all_, shares)
        for client in (feeder, reader, *workers):
            await client.close()
        return size, all_, shares

    def look(size: int, all_: CountingSubscriber, shares: list[CountingSubscriber]) -> None:
        came_in, bytes_in, *_ = server_counters(lab, "feeder")
        assert came_in == BURST
        # Trace headers are the only extra bytes.
        assert bytes_in == size if not trace else bytes_in >= size
        lab.settle()
        routing, queue = lab.view("routing").state, lab.view("queue").state
        assert routing.published == BURST
        assert routing.publishers["feeder"].count == BURST
        assert routing.received == {"reader": BURST, "w1": shares[0].count, "w2": shares[1].count}
        assert queue.groups["w"].members == {"w1": shares[0].count, "w2": shares[1].count}
        assert queue.groups["w"].total == queue.groups["w"].issued == BURST
        assert queue.groups["w"].losses == 0
        assert queue.plain == {"reader": BURST}

    size, all_, shares = asyncio.run(go())
    lab.settle()
    assert on_tape(lab, "feeder", "pub") == (BURST, size)
    assert on_tape(lab, "reader", "recv") == (BURST, size) == (all_.count, all_.size)
    for i, share in enumerate(shares, 1):
        assert on_tape(lab, f"w{i}", "recv") == (share.count, share.size)


def test_frames_stay_small_and_few(lab: natslab.Lab, wall: LiveViews) -> None:
    began = time.monotonic()

    async def go() -> None:
        feeder, reader = await lab.connect("feeder"), await lab.connect("reader")
        taker = await CountingSubscriber().subscribe(reader)
        await send(feeder, BURST)
        await until(lambda: taker.count == BURST)
        for client in (feeder, reader):
            await client.close()

    asyncio.run(go())
    seconds = time.monotonic() - began
    for name, sent in wall.sent.items():
        scenes = [f for f in sent if f["op"] in ("scene", "delta")]
        assert scenes, name
        assert len(scenes) <= seconds / PERIOD + 2, name
        for frame in sent:
            assert len(msgspec.json.encode(frame)) <= (
                MAX_SCENE_SIZE if frame["op"] == "scene" else MAX_DELTA_SIZE
            ), name


@pytest.mark.slow
@pytest.mark.parametrize("how", ["close", "drain", "unsubscribe", "auto"])
def test_subscriber_leaving_mid_burst_is_counted_exactly(lab: natslab.Lab, wall: LiveViews, how: str) -> None:
    async def go() -> tuple[int, CountingSubscriber, CountingSubscriber]:
        feeder, leaver, stayer = [await lab.connect(n) for n in ("feeder", "leaver", "stayer")]
        leaving, staying = (
            await CountingSubscriber().subscribe(leaver),
            await CountingSubscriber().subscribe(stayer),
        )
        if how == "auto":
            await leaving.sub.unsubscribe(BURST // 3)
            await leaver.sync()

        async def leave() -> None:
            await until(lambda: leaving.count > BURST // 4)
            if how == "unsubscribe":
                await leaving.sub.unsubscribe()
            elif how != "auto":
                await getattr(leaver, how)()

        size = await send(feeder, BURST, before_last=asyncio.create_task(leave()))
        await until(lambda: staying.count == BURST)
        if how == "auto":
            await until(lambda: leaving.count == BURST // 3)
        if how == "drain":
            await until(lambda: leaver.is_closed)
        for client in (feeder, stayer, leaver):
            with contextlib.suppress(Exception):
                await client.close()
        return size, leaving, staying

    size, leaving, staying = asyncio.run(go())
    lab.settle()
    count, told = on_tape(lab, "leaver", "recv")
    assert on_tape(lab, "feeder", "pub") == (BURST, size)
    assert on_tape(lab, "stayer", "recv") == (BURST, size) == (staying.count, staying.size)
    assert count == leaving.sub.delivered
    if how in ("drain", "auto"):
        # These leave only after the last handler has run.
        assert (count, told) == (leaving.count, leaving.size)
    if how == "auto":
        assert count == BURST // 3
    else:
        assert BURST // 4 < count < BURST
    assert lab.view("routing").state.received["leaver"] == count


def test_publisher_closing_immediately_is_counted_exactly(lab: natslab.Lab, wall: LiveViews) -> None:
    async def go() -> tuple[int, CountingSubscriber]:
        feeder, reader = await lab.connect("feeder"), await lab.connect("reader")
        taker = await CountingSubscriber().subscribe(reader)
        for _ in range(5_000):
            await feeder.publish("burst.short", b"0123456789")
        await feeder.publish_many("burst.short", b"0123456789", 5_000)
        await feeder.drain()
        await until(lambda: taker.count == 10_000)
        await reader.close()
        return 10_000, taker

    count, taker = asyncio.run(go())
    lab.settle()
    assert on_tape(lab, "feeder", "pub") == on_tape(lab, "reader", "recv") == (count, 10 * count)
    assert (taker.count, taker.size) == (count, 10 * count)
    assert lab.view("routing").state.published == count


def test_single_events_resume_after_a_burst(lab: natslab.Lab) -> None:
    async def rush(count: int) -> None:
        client = await lab.client("feeder")
        for _ in range(count):
            await client.publish("rush.a", b"x")

    lab.run_coroutine(rush(2_000))
    assert lab.view("routing").state.published == 2_000
    head = lab.tape.head
    lab.run_coroutine(rush(3))
    assert lab.view("routing").state.published == 2_003
    told = [e for e in lab.tape.between(head, lab.tape.head) if isinstance(e, Pub)]
    assert [e.traced for e in told] == [True] * 3


def test_subscription_after_a_burst_is_recorded_after_it(lab: natslab.Lab) -> None:
    async def go() -> None:
        client = await lab.client("feeder")
        for _ in range(3_000):
            await client.publish("rush.a", b"x")
        await client.sync()
        late = await lab.client("late")
        await late.subscribe("rush.*")
        await late.sync()

    lab.run_coroutine(go())
    lab.settle()
    events = lab.tape.between(0, lab.tape.head)
    came = next(e.n for e in events if isinstance(e, Sub) and e.client == "late")
    before = sum(1 for e in events if isinstance(e, Pub) and e.client == "feeder" and e.n < came)
    before += sum(e.count for e in events if isinstance(e, Many) and e.way == "pub" and e.n < came)
    assert before == 3_000


def test_late_traces_of_an_ended_subscription_are_not_counted_again():
    """On a busy machine, traces reach the tape long after the deliveries that they describe."""
    story = Story().sub("leaver", "a")
    story.add(Many(client="leaver", way="recv", sid=1, subject="a", count=100))
    story.unsub("leaver")
    story.pub("feeder", "a")
    story.add(Hop(id="c/9/1", step="in", client="feeder", subject="a"))
    story.add(Hop(id="c/9/1", step="egress", via="client", client="leaver", subject="a", sub="a"))
    assert (story.state.received, story.state.subscriptions) == ({"leaver": 100}, [])
