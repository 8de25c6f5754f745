"""A three-replica stream keeps every acknowledged message despite server and link faults.

Publishers with and without message ids and retries, and a consumer, run while servers are killed, stopped,
frozen, isolated and asked to step down at random. Afterwards every acknowledged message is stored exactly
once and in order, and the views match the leaders' reports. The tape explains every unacknowledged publish:
its outcome, the fault at that time, and whether it was stored anyway.
"""

from __future__ import annotations

import asyncio
import os
from collections import Counter

import nats.errors
import pytest

from natslab.errors import NatslabError
from natslab.loop import loop, run
from natslab.runtime.lab import Lab
from natslab.tape.event import End, Event, Leader, Link, Mark, Server, Store
from tests.chaos.chaos import Chaos
from tests.chaos.history import Publisher, contents, explained, judge
from tests.kit.clusters import agrees, ask, events, led, rejoined, told_once

pytestmark = pytest.mark.lab(servers=3, fresh=True)

SEED = int(os.environ.get("NATSLAB_SEED", "20"))
# Seconds for which a fault may have effects after it ends; up to 18 were measured after a cut.
AFTER = 20.0


async def work(lab: Lab, going: asyncio.Event) -> None:
    """Fetch and ack messages until `going` is cleared, without waiting for the acks to be confirmed."""
    client = await lab.client("worker")
    while going.is_set():
        try:
            sub = await client.jetstream().pull_subscribe_bind("worker", stream="ORDERS")
            while going.is_set():
                for msg in await sub.fetch(20, timeout=1):
                    await msg.ack()
        except (NatslabError, nats.errors.Error, OSError):
            await asyncio.sleep(0.1)


def fault_intervals(told: list[Event]) -> list[tuple[float, float]]:
    """Return the (start, end) tape times of each server outage, link fault and leader change."""
    out: list[tuple[float, float]] = []
    since: dict[str, float] = {}
    for e in told:
        what, bad = "", False
        if isinstance(e, Server):
            what, bad = e.name, e.state != "up"
        elif isinstance(e, Link):
            what, bad = f"{e.a} {e.b}", e.state != "open" or not e.connected
        elif isinstance(e, Leader):
            out.append((e.t - 1.0, e.t + 1.0))  # a leader change
            what, bad = e.group, not e.leader
        if bad:
            since.setdefault(what, e.t)
        elif what in since:
            out.append((since.pop(what), e.t + AFTER))
    return out + [(t, float("inf")) for t in since.values()]


@pytest.mark.slow
@pytest.mark.timeout(420)
@pytest.mark.parametrize(
    ("seconds", "seed"),
    [(30, SEED), *(pytest.param(180, SEED + n, marks=pytest.mark.soak) for n in (1, 2))],
)
def test_acknowledged_messages_survive_random_faults(lab: Lab, seconds: float, seed: int) -> None:
    body = {"name": "ORDERS", "subjects": ["orders.>"], "num_replicas": 3}
    ask(lab, "STREAM.CREATE.ORDERS", body)
    config = {"durable_name": "worker", "ack_policy": "explicit", "ack_wait": int(5e9)}
    ask(lab, "CONSUMER.CREATE.ORDERS.worker", {"stream_name": "ORDERS", "config": config})
    led(lab, "ORDERS", "worker")
    publishers = [
        Publisher("steady", "n1", ids=True, again=True),
        Publisher("sure", "n2", ids=True, again=True),
        Publisher("once", "n3", ids=False, again=False),
        Publisher("twice", "n1", ids=False, again=True),
    ]
    going = asyncio.Event()
    going.set()
    pause = 0.01 * max(1.0, seconds / 30)
    for one in publishers:
        run(one.connect(lab))
    tasks = [
        asyncio.run_coroutine_threadsafe(one.run("orders", going, pause), loop().asyncio)
        for one in publishers
    ]
    run(lab.client("worker"))
    working = asyncio.run_coroutine_threadsafe(work(lab, going), loop().asyncio)
    chaos = Chaos(lab, "ORDERS", seed)
    chaos.run(seconds)
    chaos.mend()
    led(lab, "ORDERS")
    loop().asyncio.call_soon_threadsafe(going.clear)
    for task in (*tasks, working):
        task.result(60)

    said = f"seed {seed}: {'; '.join(chaos.said)}"
    led(lab, "ORDERS", "worker")
    agrees(lab, "ORDERS", "worker", timeout=30)
    told_once(lab, "ORDERS", acks_too=False)
    told = events(lab)
    rejoined(lab, "ORDERS")
    there = run(contents(lab, "ORDERS"))
    read = {e.seq: e.payload for e in told if isinstance(e, Store) and not e.client and e.stream == "ORDERS"}
    assert read == there, said
    bad = fault_intervals(told)
    total: Counter[str] = Counter()
    for one in publishers:
        judge(one, there)
        total.update(explained(one, told))
    print(f"{dict(total)}, {len(there)} stored; {said}")
    assert total["stored"] > 10 * seconds, f"{dict(total)}; {said}"
    labels = {one.client.label for one in publishers}
    for end in [e for e in told if isinstance(e, End) and e.of == "request" and e.client in labels]:
        near = any(a <= end.t and end.t - end.took <= b for a, b in bad)
        assert near, f"nothing explains {end}; {said}"
    assert not [e for e in told if isinstance(e, Mark) and not e.ok]
