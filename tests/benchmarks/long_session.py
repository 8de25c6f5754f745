"""Benchmark a long session on three servers with a view open: its memory, and how soon a replay begins.

The traffic is that of an hour's light use, without the pauses. Memory is read from /proc, so it needs Linux.
"""

from __future__ import annotations

import asyncio
import json
import mmap
import queue
import statistics
import sys
import time
from pathlib import Path
from typing import Any

import natslab
from tests.benchmarks.measure import Row, at_most, child

EVENTS = 200_000  # at which replays are timed; memory is then watched for as many again
SAMPLES = 20
VIEWS = ("routing", "acks")


async def _work(lab: natslab.Lab, until: int) -> list[tuple[int, float]]:
    """Request, store and acknowledge messages up to event `until`; return samples of (events, MB)."""
    shop, worker = await lab.connect("shop"), await lab.connect("worker")

    async def reply(message: Any) -> None:
        await message.respond(b"42")

    await worker.subscribe("prices", "pricing", reply)
    orders = await worker.jetstream().pull_subscribe("orders.*", "billing")
    samples = []
    for goal in range(until, lab.tape.head, -EVENTS // SAMPLES)[::-1]:
        while lab.tape.head < goal:
            await shop.request("prices", b"tea", timeout=30)
            await shop.jetstream().publish("orders.new", b"order %d" % lab.tape.head, timeout=30)
            for order in await orders.fetch(1, timeout=30):
                await order.ack()
            await asyncio.sleep(0.005)  # faster traffic would only be counted
        pages = int(Path("/proc/self/statm").read_text().split()[1])  # noqa: ASYNC240
        samples.append((lab.tape.head, pages * mmap.PAGESIZE / 1e6))
    await shop.close()
    await worker.close()
    return samples


def _measure(name: str) -> dict[str, Any]:
    """Return one session's "memory" samples, and its "replays" as (seconds, CPU seconds)."""
    replies: queue.Queue[dict[str, Any]] = queue.Queue()
    with natslab.Lab.up(3) as lab:
        lab.run("stream add ORDERS --subjects orders.* --replicas 3 --defaults")
        view = lab.view(name)
        frames = view.frames(lambda message: replies.put(message) if message["op"] == "steps" else None)
        frames.receive({"op": "hello", "simple": True, "width": 540})

        def replay() -> tuple[float, float]:
            view.describe()
            started, spent = time.perf_counter(), time.process_time()
            frames.receive({"op": "replay"})
            assert replies.get(timeout=300)["steps"]
            frames.receive({"op": "end-replay"})
            return time.perf_counter() - started, time.process_time() - spent

        asyncio.run(_work(lab, EVENTS))
        replays = {"no earlier picture": replay()}
        view.picture()
        asyncio.run(_work(lab, lab.tape.head + 500))
        replays["a picture 500 events earlier"] = replay()
        memory = asyncio.run(_work(lab, 2 * EVENTS))
        frames.close()
    return {"memory": memory, "replays": replays}


def run() -> list[Row]:
    """Run the benchmark and return its result rows."""
    rows = []
    for name in VIEWS:
        result = child("long_session", name, timeout=580)
        events, sizes = zip(*result["memory"], strict=True)
        growth = statistics.linear_regression(events, sizes).slope * 100_000
        what = f"memory per 100,000 events after {EVENTS:,}, {name}"
        rows.append(at_most(what, growth, 2, "MB", ours=f"{sizes[-1]:.0f} MB", samples={"MB": list(sizes)}))
        for case, (seconds, spent) in result["replays"].items():
            what = f"replay begins after {EVENTS:,} events, {name}, {case}"
            rows.append(at_most(what, seconds, 1, "s", note=f"by processor time {spent:.2f}"))
    return rows


if __name__ == "__main__":
    print(json.dumps(_measure(sys.argv[1])))
