"""Benchmark a large attached NATS: 5 servers, 500 streams, 5,000 consumers and 1,000 connections.

One stream in ten has three replicas, as do its consumers. Memory storage keeps the setup fast.
natslab runs in a separate process, with the two read-only users and every view open.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import resource
import socket
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

import msgspec
import nats

import natslab
from natslab import loop
from natslab.operations.survey.collector import CONFIG_TTL
from natslab.operations.survey.source import POLL_INTERVAL
from natslab.tape.journal import encode_event
from natslab.views._contract import list_views
from tests.benchmarks.measure import Row, at_most, child, middle
from tests.kit.external_nats import PASSWORD, ExternalNats

SERVERS, STREAMS = 5, 500
ROUNDS = 10  # polls in which every consumer changes; they fill the tape's memory
BATCH = 10  # polls per sample: a single poll is lost in the noise of the servers' GC


async def _fill(shop: ExternalNats, streams: int) -> None:
    js = (await shop.connect("maker")).jetstream(timeout=2)
    room = asyncio.Semaphore(16)

    async def make(n: int) -> None:
        async with room, asyncio.timeout(60):
            while True:  # until the meta group has a leader that knows its peers
                with contextlib.suppress(nats.errors.Error):
                    await js.add_stream(
                        name=f"S{n}", storage="memory", max_msgs=1000, num_replicas=1 if n % 10 else 3
                    )
                    for c in range(10):
                        await js.add_consumer(f"S{n}", durable_name=f"c{c}")
                    return
                await asyncio.sleep(0.2)

    await asyncio.gather(*map(make, range(streams)))


@contextlib.contextmanager
def large(streams: int) -> Iterator[ExternalNats]:
    """Run an external cluster with `streams` streams, each with ten consumers and two connections."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, 4096), hard))
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="natslab-bench-")))
        shop = stack.enter_context(ExternalNats(folder, SERVERS))
        loop.run(_fill(shop, streams))
        for n in range(2 * streams):
            address = ("127.0.0.1", shop.ports[f"e{n % SERVERS + 1}"])
            login = json.dumps({"user": "app", "pass": PASSWORD, "name": f"app{n}", "verbose": False})
            line = stack.enter_context(socket.create_connection(address))
            line.sendall(f"CONNECT {login}\r\nSUB shop.{n} 1\r\n".encode())
        yield shop


def _cpu(pids: list[int]) -> float:
    """Return the CPU seconds that the processes have used."""
    threads = (path for pid in pids for path in Path(f"/proc/{pid}/task").glob("*/schedstat"))
    return sum(int(path.read_text().split()[0]) for path in threads) / 1e9


def _round(there, pids: list[int], whole: bool) -> float:
    """Return the servers' CPU seconds for one poll, minus what they use when idle for the same time."""
    began, before = time.monotonic(), _cpu(pids)
    for _ in range(BATCH):
        loop.run(there.survey.poll(full=whole))
    time.sleep(-(time.monotonic() - began) % 1)  # heartbeats come every second
    took, after = time.monotonic() - began, _cpu(pids)
    time.sleep(took)
    return ((after - before) - (_cpu(pids) - after)) / BATCH


def _compile(viewer: str, watcher: str) -> None:
    """Compile the bytecode in advance, as in an installed package, so that it does not count as start-up
    time.
    """
    with natslab.attach(viewer, system=watcher) as there:
        for name in ("overview", "acks"):
            there.view(name).svg()


def _watch(viewer: str, watcher: str, app: str, streams: int, pids: list[int]) -> dict:
    began = time.perf_counter()
    there = natslab.attach(viewer, system=watcher, every=3600)
    there.view("overview").svg()
    first = time.perf_counter() - began
    while len(there.view("acks").state.consumers) < 10 * streams:
        assert time.perf_counter() - began < 60, there.survey.overview.gaps
        time.sleep(0.02)
    there.view("acks").svg()
    found = {"first": first, "acks": time.perf_counter() - began, "frame": (0, ""), "draw": (0, "")}
    js = loop.run(nats.connect(app)).jetstream(timeout=30)

    async def publish() -> None:
        await asyncio.gather(*(js.publish(f"S{n}", b"x") for n in range(streams)))

    def growth() -> int:
        head = there.tape.head
        loop.run(there.survey.poll(full=False))
        return sum(len(encode_event(event)) for event in there.tape.between(head, there.tape.head))

    found["idle"] = min(growth(), growth())
    for _ in range(ROUNDS):
        loop.run(publish())
        found["busy"] = max(found.get("busy", 0), growth())
        for name in list_views():
            scene = there.view(name).player.scene()
            found["frame"] = max(found["frame"], (len(msgspec.json.encode(scene)), name))
    for name in list_views():
        start = time.thread_time()
        there.view(name).player.scene()
        found["draw"] = max(found["draw"], (time.thread_time() - start, name))
    found["plain"] = [_round(there, pids, False) for _ in range(3)]
    found["whole"] = [_round(there, pids, True) for _ in range(3)]
    found["memory"] = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024
    there.detach()
    return found


def run(streams: int = STREAMS) -> list[Row]:
    if sys.platform != "linux":
        return [Row("attached", None, "", None, note="processor time is read from Linux's /proc")]
    with large(streams) as shop:
        pids = [process.pid for process in shop.processes.values()]
        urls = [shop.url(user) for user in ("viewer", "watcher", "app")]
        child("attached", "--compile", *urls[:2])
        got = child("attached", json.dumps([*urls, streams, pids]), timeout=500)
    plain, whole = middle(got["plain"]), middle(got["whole"])
    return [
        at_most("attach until the first picture", got["first"], 1, "s"),
        at_most("attach until the picture of all consumers", got["acks"], 1, "s"),
        at_most("attached: the largest picture", got["frame"][0] / 1000, 64, "KB", note=got["frame"][1]),
        at_most("attached: the slowest picture", 1000 * got["draw"][0], 100, "ms", note=got["draw"][1]),
        at_most("attached: peak memory, every view open", got["memory"], 300, "MB"),
        at_most("attached: tape of a round at rest", got["idle"] / 1000, 20, "KB"),
        at_most("attached: tape of a round in which all changed", got["busy"] / 1e6, 1.5, "MB"),
        at_most(
            "attached: processor time of all servers together",
            100 * (plain / POLL_INTERVAL + (whole - plain) / CONFIG_TTL),
            0.2,
            "% of a core",
            note=f"{1000 * plain:.0f} ms a round, {1000 * whole:.0f} ms with configuration",
            samples={"plain": got["plain"], "whole": got["whole"]},
        ),
    ]


if __name__ == "__main__":
    print(
        json.dumps(
            _compile(*sys.argv[2:]) if sys.argv[1] == "--compile" else _watch(*json.loads(sys.argv[1]))
        )
    )
