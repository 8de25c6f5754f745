"""Benchmark the throughput of a busy subject with a lesson's view open against no view open.

The publisher and the subscriber are lab clients on the caller's event loop, as in a learner's cell. The view
is updated on natslab's loop in the same process, and every frame is encoded as the kernel would encode it.
The rate is measured from the first publish to the last delivery.
"""

from __future__ import annotations

import asyncio
import time
from typing import Any

import natslab
from tests.benchmarks import browserless
from tests.benchmarks.measure import Row, at_least, interleaved, middle, ratio

MESSAGES = 150_000
BATCH = 1_000  # messages published before yielding to the subscriber
REPEATS = 9
PAYLOAD = b"x" * 64


async def _busy(lab: natslab.Lab, count: int) -> float:
    """Return the messages per second from one publisher to one subscriber."""
    feeder, reader = await lab.connect("feeder"), await lab.connect("reader")
    got = 0
    done = asyncio.Event()

    async def take(_: Any) -> None:
        nonlocal got
        got += 1
        if got == count:
            done.set()

    await reader.subscribe("busy.prices", cb=take, pending_msgs_limit=-1, pending_bytes_limit=-1)
    await reader.sync()
    began = time.perf_counter()
    for i in range(count):
        await feeder.publish("busy.prices", PAYLOAD)
        if i % BATCH == BATCH - 1:
            await feeder.flush()
    await asyncio.wait_for(done.wait(), 60)
    took = time.perf_counter() - began
    await feeder.close()
    await reader.close()
    return count / took


def run() -> list[Row]:
    """Run the benchmark and return its result rows."""
    browserless.install()
    updates: list[float] = []
    with natslab.Lab.up() as lab:
        # Wall-clock time is the result. CPU time is a cross-check for shared machines.
        spent: dict[str, list[float]] = {"none": [], "views": []}

        def busy(which: str) -> float:
            before = time.process_time()
            rate = asyncio.run(_busy(lab, MESSAGES))
            spent[which].append(time.process_time() - before)
            return rate

        def none() -> float:
            return busy("none")

        def with_view() -> float:
            window = browserless.Window(lab.view("routing"), simple=True)
            try:
                return busy("views")
            finally:
                first, *later = window.scenes
                updates.append(len(later) / (time.monotonic() - first.at))
                window.close()

        asyncio.run(_busy(lab, MESSAGES))  # warm up the interpreter and the server
        rates = interleaved(REPEATS, none=none, views=with_view)
    ours, bare = middle(rates["views"]), middle(rates["none"])
    return [
        at_least(
            "busy subject, routing view open / none",
            ratio(rates["views"], rates["none"]),
            0.9,
            ours=f"{ours:,.0f}/s",
            bare=f"{bare:,.0f}/s",
            note=f"by processor time {ratio(spent['none'], spent['views']):.2f}",
            samples=rates,
        ),
        at_least("updates a second of that view", middle(updates), 5),
    ]
