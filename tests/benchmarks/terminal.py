"""Benchmark a whole `natslab nats pub` process against a process that only imports nats-py."""

from __future__ import annotations

import subprocess
import sys
import time

from natslab.runtime.lab import Lab
from tests.benchmarks.measure import Row, at_most, environment, interleaved, middle, ratio

REPEATS = 15


def run() -> list[Row]:
    """Run the benchmark and return its result rows."""
    with Lab.up(watch=False) as lab:
        env = {**environment(), "NATS_URL": lab.url}

        def one(*words: str) -> float:
            began = time.perf_counter()
            subprocess.run([sys.executable, *words], env=env, stdout=subprocess.DEVNULL, check=True)
            return (time.perf_counter() - began) * 1000

        def pub() -> float:
            return one("-m", "natslab", "nats", "pub", "orders.new", "hello")

        def bare() -> float:
            # Block aiohttp, which would double the baseline and flatter natslab.
            return one("-c", "import sys; sys.modules['aiohttp'] = None; import nats")

        pub(), bare()  # compiles the modules
        found = interleaved(REPEATS, natslab=pub, nats=bare)
    ours, bare_one = middle(found["natslab"]), middle(found["nats"])
    return [
        at_most(
            "natslab nats pub / import nats, as processes", ratio(found["natslab"], found["nats"]), 1.2,
            ours=f"{ours:.0f} ms", bare=f"{bare_one:.0f} ms", samples=found,
        )
    ]  # fmt: skip
