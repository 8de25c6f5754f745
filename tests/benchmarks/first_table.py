"""Benchmark the processor time of a view's first table, after consumers have acked many messages.

Each measurement uses a copy of the tape, so that it includes the causal ordering, which a lab's views share.
"""

from __future__ import annotations

import asyncio
import copy
import functools
import time
from contextlib import closing

import natslab
from natslab.playback.player import Player
from natslab.tape.event import Ack, Event
from natslab.tape.tape import Tape
from tests.benchmarks.measure import Row, at_most, interleaved, middle, ratio

VIEWS = ("acks", "flow", "stream", "queue", "routing")
CONSUMERS, MESSAGES = 20, 1_000
BATCH, PAUSE = 100, 0.15  # slow enough for every delivery and ack to have an event
AIM = 1.0  # seconds
REPEATS = 3


async def _consume(lab: natslab.Lab, name: str, messages: int, turn: asyncio.Lock) -> None:
    client = await lab.connect(f"worker-{name}")
    orders = await client.jetstream(timeout=20).pull_subscribe("orders", name)
    for _ in range(messages // BATCH):
        async with turn:
            for message in await orders.fetch(BATCH, timeout=20):
                await message.ack()
            await client.flush()
            await asyncio.sleep(PAUSE / 5)
        await asyncio.sleep(PAUSE)


async def record(consumers: int, messages: int) -> list[Event]:
    """Return the events of a lab in which each of the consumers has acked all the messages."""
    with natslab.Lab.start() as lab:
        lab.run("stream add ORDERS --subjects orders --defaults")
        lab.run(f"pub orders tea --count {messages} -J")
        turn = asyncio.Lock()
        await asyncio.gather(*(_consume(lab, f"c{i}", messages, turn) for i in range(consumers)))
        lab.settle(20)
        return lab.tape.between(0, lab.tape.head)


def _time_table(events: list[Event], view: str) -> float:
    """Return the processor seconds for the first table of a view of these events."""
    with closing(Tape()) as tape:
        for event in events:
            tape.append(copy.copy(event))
        started = time.process_time()
        Player(tape, view).table()
        return time.process_time() - started


def run() -> list[Row]:
    """Run the benchmark and return its result rows."""
    sizes = {
        "full": (CONSUMERS, MESSAGES),
        "messages": (CONSUMERS, MESSAGES // 10),
        "consumers": (CONSUMERS // 10, MESSAGES),
    }
    tapes = {name: asyncio.run(record(*size)) for name, size in sizes.items()}
    acks = sum(isinstance(event, Ack) for event in tapes["full"])
    note = f"{len(tapes['full']):,} events, with {acks:,} acks"
    rows = []
    for view in VIEWS:
        runs = {name: functools.partial(_time_table, events, view) for name, events in tapes.items()}
        samples = interleaved(REPEATS, **runs)
        what = f"first table of {view}, {CONSUMERS} consumers of {MESSAGES:,} messages"
        rows.append(at_most(what, middle(samples["full"]), AIM, "s", note=note, samples=samples))
        for name in ("messages", "consumers"):
            growth = ratio(samples["full"], samples[name])
            rows.append(at_most(f"first table of {view}, ten times the {name}", growth, 10))
    return rows
