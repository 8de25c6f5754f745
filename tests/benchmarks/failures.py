"""Benchmark how long commands, elections and cleanup take after something has failed."""

from __future__ import annotations

import contextlib
import os
import signal
import tempfile
import time
from pathlib import Path

import psutil

from natslab import Lab
from natslab.errors import NatslabError
from natslab.loop import run as run_coroutine
from natslab.servers.config.topology import cluster
from natslab.tape.event import Raft
from tests.benchmarks.measure import Row, at_most, middle
from tests.kit.lost_quorum import lose_quorum
from tests.kit.waiting import wait_until
from tests.magics.test_kernel_death import start_kernel_with_lab
from tests.sources.rafting import rafting

KERNELS = 20


def _time_commands_without_quorum() -> Row:
    """Time each command with a short --timeout. One that ignores it takes the default of 5 s."""
    seconds = {}
    with tempfile.TemporaryDirectory() as folder, Lab.start(3) as lab:
        lab.run("js stream add ORDERS --subjects 'orders.>' --replicas 3 --defaults")
        for command in lose_quorum(lab, Path(folder)):
            began = time.perf_counter()
            with contextlib.suppress(NatslabError):
                lab.run(f"{command} --on n1 --timeout 700ms")
            seconds[command] = time.perf_counter() - began
    slowest = max(seconds, key=seconds.__getitem__)
    what = "slowest command without a quorum, --timeout 700ms"
    return at_most(what, seconds[slowest], 4.9, "s", note=slowest, samples={"s": list(seconds.values())})


def _time_stop() -> Row:
    """Time stopping a server that cannot react to SIGTERM."""
    with Lab.start() as lab:
        server = lab.fleet.servers["n1"]
        run_coroutine(server.freeze())
        server.state = "up"  # so that stop does not wake it
        began = time.perf_counter()
        run_coroutine(server.stop())
        return at_most("stop a server that ignores SIGTERM", time.perf_counter() - began, 4, "s")


async def _time_election() -> list[Row]:
    """Kill a stream's leader, and time the election by the events on the tape."""
    async with rafting(cluster(3)) as lab:
        group = await lab.stream()
        await lab.rest()
        old, head = lab.leader(group), lab.tape.head
        await lab.fleet.servers[old].kill()
        killed = lab.tape.now()
        await lab.until(lambda: lab.leader(group) not in (old, ""))
        lab.raft.flush()
        new = lab.leader(group)
        request = lab.all(Raft, head, group=group, what="vote")[0]
        vote = lab.all(Raft, head, group=group, what="voted", ok=True, b=new)[0]
        append = lab.all(Raft, head, group=group, what="append", a=new)[0]
    return [
        at_most("leader killed to first vote request", request.t - killed, 12, "s"),
        at_most("winning vote to first append", append.t - vote.t, 3, "s"),
    ]


def _time_cleanup() -> float:
    """Kill a kernel, and return the seconds until its server and its lab's folder are gone."""
    manager, client, (kernel, server, _, folder) = start_kernel_with_lab()
    client.stop_channels()
    try:
        os.kill(int(kernel), signal.SIGKILL)
        began = time.perf_counter()
        wait_until(lambda: not psutil.pid_exists(int(server)) and not Path(folder).exists())
        return time.perf_counter() - began
    finally:
        manager.shutdown_kernel(now=True)


def run() -> list[Row]:
    """Run the benchmark and return its result rows."""
    rows = [_time_commands_without_quorum(), _time_stop(), *run_coroutine(_time_election())]
    seconds = [_time_cleanup() for _ in range(KERNELS)]
    return [*rows, at_most("cleanup after a killed kernel", middle(seconds), 1, "s", samples={"s": seconds})]
