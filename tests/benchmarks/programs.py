"""The user's own programs: the client proxy against a direct connection, the explorer, and the fixture."""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import natslab
from natslab.tools.explorer.result import Exploration
from tests.benchmarks.measure import Row, at_least, at_most, environment, interleaved, middle, ratio
from tests.kit.sample_programs import PAIRS

REPEATS = 5
REPLAYS = 20  # of each schedule
FAILING = {
    "ack-before-effect": "kill after ack 1",
    "effect-twice": "kill before ack 1",
    "lock-without-fencing": "freeze answer directory 1",
    "no-progress-ack": "late answer render 1",
    "retry-without-id": "lose answer orders 1",
}

_TESTS = """
import pytest
@pytest.mark.parametrize("n", range({}))
def test(nats_lab, n):
    nats_lab.run("rtt")
"""

# One nats-py client publishes to itself, so every message crosses the proxy twice.
_TRAFFIC = """
import asyncio, sys, time, nats
async def main(url, kind):
    nc, done, count = await nats.connect(url), asyncio.Event(), 300_000 if kind == "publish" else 5_000
    received = 0
    async def receive(msg):
        nonlocal received
        received += 1
        if msg.reply:
            await msg.respond(b"")
        if received == count:
            done.set()
    await nc.subscribe("a", cb=receive)
    began = time.perf_counter()
    for n in range(count):
        await getattr(nc, kind)("a", b"x" * (100 + n % 50))
    await done.wait()
    print(count / (time.perf_counter() - began))
asyncio.run(main(*sys.argv[1:]))
"""


def _python(*arguments: str, cwd: str | None = None) -> str:
    argv = [sys.executable, *arguments]
    return subprocess.run(argv, cwd=cwd, env=environment(), capture_output=True, text=True, check=True).stdout


def _throughput(kind: str) -> tuple[float, dict[str, str], dict[str, list[float]]]:
    with natslab.Lab.start() as lab:
        url = lab.program("bench").url
        found = interleaved(
            REPEATS,
            proxy=lambda: float(_python("-c", _TRAFFIC, url, kind)),
            direct=lambda: float(_python("-c", _TRAFFIC, lab.url, kind)),
        )
    rates = {"ours": f"{middle(found['proxy']):,.0f}/s", "bare": f"{middle(found['direct']):,.0f}/s"}
    return ratio(found["proxy"], found["direct"]), rates, found


def _explore(pair: str, twin: str, **options: object) -> tuple[Exploration, float]:
    began = time.perf_counter()
    result = natslab.explore(
        PAIRS / pair / "scenario.py", [sys.executable, PAIRS / pair / f"{twin}.py"], **options
    )
    return result, time.perf_counter() - began


def _one_fault(what: str, env: dict[str, str]) -> Row:
    """Return the mean time of a run, beside that of the two starts which any kill costs the worker."""

    def explore() -> float:
        # The other faults wait on purpose.
        held, seconds = _explore("effect-twice", "correct", faults=["kill", "drop"], env=env)
        assert held
        return seconds / (held.total + 1)

    def start_twice() -> float:
        began = time.perf_counter()
        for _ in range(2):
            subprocess.run([sys.executable, "-c", "import sqlite3, nats"], env=os.environ | env, check=True)
        return time.perf_counter() - began

    start_twice()  # compiles the modules
    found = interleaved(3, ours=explore, bare=start_twice)
    note = f"{ratio(found['ours'], found['bare']):.2f} x two starts of the worker alone"
    return at_most(
        what, middle(found["ours"]), 1, "s", bare=f"{middle(found['bare']):.2f} s", note=note, samples=found
    )


def measure_kills() -> list[Row]:
    """Return the rows on the cost of one kill or drop."""
    with tempfile.TemporaryDirectory() as folder:  # nats-py imports aiohttp wherever it is installed
        Path(folder, "aiohttp.py").write_text("raise ImportError")
        return [
            _one_fault("explore: one kill or drop", {}),
            _one_fault("explore: one kill or drop, without aiohttp", {"PYTHONPATH": folder}),
        ]


def _explorer() -> list[Row]:
    found, first = _explore("effect-twice", "buggy")
    stalled, stall = _explore("pull-lost-on-reconnect", "buggy")
    assert found.failures and stalled.failures
    replays = [
        _explore(pair, "buggy", only=only)[0] for pair, only in FAILING.items() for _ in range(REPLAYS)
    ]
    return [
        at_most("explore: first failure, with its repeats", first, 10, "s"),
        at_most("explore: a stall", stall, 25, "s"),
        *measure_kills(),
        at_least("explore: replays that fail again", sum(bool(r.failures) for r in replays), 95, "of 100"),
    ]


def _pytest() -> list[Row]:
    with tempfile.TemporaryDirectory() as folder:
        for name, text in {
            "one": _TESTS.format(1),
            "many": _TESTS.format(51),
            "none": "def test(): pass",
        }.items():
            Path(folder, f"test_{name}.py").write_text(text)

        def measure(*arguments: str) -> float:
            began = time.perf_counter()
            _python("-m", "pytest", *arguments, cwd=folder)
            return (time.perf_counter() - began) * 1000

        measure("test_one.py")  # compiles the modules
        used = interleaved(3, one=lambda: measure("test_one.py"), many=lambda: measure("test_many.py"))
        idle = interleaved(
            15, on=lambda: measure("test_none.py"), off=lambda: measure("test_none.py", "-p", "no:natslab")
        )
    overhead = min(idle["on"]) - min(idle["off"])  # a whole pytest run varies by more than the target
    return [
        at_most(
            "nats_lab, after the first test", (middle(used["many"]) - middle(used["one"])) / 50, 100, "ms"
        ),
        at_most("the plugin, unused", overhead, 20, "ms", samples=idle),
    ]


def run() -> list[Row]:
    """Run the benchmark and return its result rows."""
    value, rates, samples = _throughput("publish")
    rows = [at_least("publishes through the client proxy", value, 0.7, **rates, samples=samples)]
    value, rates, samples = _throughput("request")
    rows.append(
        Row("requests, one at a time, through the client proxy", value, "", None, **rates, samples=samples)
    )
    return [*rows, *_pytest(), *_explorer()]
