"""Benchmark the CPU time of a three-server lab that nobody uses, beside three plain servers.

The lab runs in a real kernel, and its figure includes the kernel, the proxy, the supervisor and the servers.
The plain servers have the same configuration, direct routes and no connection, and run at the same time.
"""

from __future__ import annotations

import time

import psutil

from natslab.clients.activity import IDLE_AFTER
from natslab.loop import run as run_on_loop
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config.topology import cluster
from tests.benchmarks.kernels import run_everywhere, running_kernels
from tests.benchmarks.measure import Row, at_most

SECONDS = 60.0


def _percent_of_core(groups: dict[str, list[psutil.Process]], seconds: float) -> dict[str, float]:
    """Sleep for `seconds`, and return the CPU time of each group of processes in percent of one core."""

    def cpu_seconds() -> dict[str, float]:
        return {name: sum(sum(process.cpu_times()[:2]) for process in groups[name]) for name in groups}

    before, began = cpu_seconds(), time.monotonic()
    time.sleep(seconds)
    after, took = cpu_seconds(), time.monotonic() - began
    return {name: 100 * (after[name] - before[name]) / took for name in groups}


def run() -> list[Row]:
    """Run the benchmark and return its result rows."""
    with running_kernels(1) as kernels:
        run_everywhere(kernels, "%load_ext natslab\n%natslab up --servers 3")
        lab = psutil.Process().children(recursive=True)
        plain = run_on_loop(Fleet.start(cluster(3, wires=False)))
        try:
            groups = {
                "lab": lab,
                "servers": [process for process in lab if process.name() == "nats-server"],
                "plain": [psutil.Process(server.pid) for server in plain.servers.values()],
            }
            assert len(groups["servers"]) == 3
            at_first = _percent_of_core(groups, IDLE_AFTER)
            idle = _percent_of_core(groups, SECONDS)
            run_on_loop(plain.wait_ready())  # the baseline was a working cluster
        finally:
            run_on_loop(plain.stop())

    def columns(percent: dict[str, float]) -> dict[str, str]:
        return {
            "ours": f"{percent['lab']:.2f}%",
            "bare": f"{percent['plain']:.2f}%",
            "note": f"the lab's servers: {percent['servers']:.2f}%",
        }

    first = f"the same in the first {IDLE_AFTER:g} s after `up`"
    return [
        at_most("an idle lab of three servers", idle["lab"], 2, "% of a core", **columns(idle)),
        Row(first, at_first["lab"], "-", None, **columns(at_first)),
    ]
