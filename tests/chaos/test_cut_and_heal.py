"""Links are cut and healed repeatedly: no connection bypasses the proxy, and nothing leaks."""

from __future__ import annotations

import asyncio
import gc
import os
import random
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path

import pytest

from natslab.loop import loop, run
from natslab.runtime.lab import Lab
from tests.kit.clusters import Group, agrees, led, tcp_ports
from tests.kit.waiting import TIMEOUT

pytestmark = pytest.mark.lab(servers=3, fresh=True)

WaitFor = Callable[..., float]

MB = 1024 * 1024


def routes(lab: Lab, name: str) -> set[str]:
    """Return the server's route peers by name. A route that bypasses the proxy also shows its port."""
    said = run(lab.fleet.query(name, "routez")).get("routes") or []
    # The proxy's listening ports, and the local ports of its outgoing connections.
    ours = tcp_ports(lab.fleet.wiring.carrier.pid)
    return {
        str(r["remote_name"]) if r["port"] in ours else f"{r['remote_name']} at {r['port']}" for r in said
    }


def open_files(pid: int | None) -> int:
    return len(list(Path(f"/proc/{pid}/fd").iterdir()))


def resource_counts(lab: Lab) -> dict[str, int]:
    """Return the numbers of tasks and open files, which must not grow."""

    async def tasks() -> int:
        return len(asyncio.all_tasks())

    gc.collect()
    counts = {"tasks": run(tasks())}
    if Path("/proc/self/fd").is_dir():
        counts["files"] = open_files(os.getpid())
        counts["files of wires"] = open_files(lab.fleet.wiring.carrier.pid)
        counts |= {f"files of {name}": open_files(one.pid) for name, one in lab.fleet.servers.items()}
    return counts


def memory(lab: Lab) -> int:
    """Return the resident bytes of this process and the proxy process, or 0 if unavailable."""
    pids = (os.getpid(), lab.fleet.wiring.carrier.pid)
    try:
        return sum(int(Path(f"/proc/{pid}/statm").read_text().split()[1]) * 4096 for pid in pids)
    except OSError:
        return 0


@pytest.mark.slow
@pytest.mark.timeout(400)
@pytest.mark.parametrize("rounds", [6, pytest.param(50, marks=pytest.mark.soak)])
def test_repeated_cut_and_heal_leaks_nothing(lab: Lab, wait_for: WaitFor, rounds: int) -> None:
    go = Group(lab, f"CUT{rounds}")
    go.make("c")
    go.fill_with(3)
    dice = random.Random(rounds)
    names = list(lab.servers)
    whole = {name: {other for other in names if other != name} for name in names}

    def become(wanted: dict[str, set[str]]) -> None:
        """Wait until the routes equal `wanted` and all pass through the proxy."""
        end = time.monotonic() + TIMEOUT
        while (found := {name: routes(lab, name) for name in names}) != wanted:
            assert time.monotonic() < end, found
            time.sleep(0.02)

    before: dict[str, int] = {}
    used = 0
    for n in range(rounds):
        alone = dice.choice(names)
        if n % 2:
            lab.isolate(alone)
            left = {name: set() if name == alone else whole[name] - {alone} for name in names}
        else:
            far = dice.choice(sorted(whole[alone]))
            lab.cut(alone, far)
            left = {name: whole[name] - ({alone, far} if name in (alone, far) else set()) for name in names}
        become(left)
        lab.heal()
        become(whole)
        if n == 2:  # pools and caches are warm by now
            time.sleep(1)
            before, used = resource_counts(lab), memory(lab)
    time.sleep(1)
    wait_for(lambda: all(n <= before[what] + 2 for what, n in resource_counts(lab).items()))
    assert memory(lab) - used < rounds * MB + 20 * MB
    led(lab, go.stream, "c")
    go.fill_with(3)
    go("con next {S} c --count 4 --ack")
    agrees(lab, go.stream, "c")


@pytest.mark.slow
def test_stopped_cluster_leaves_no_tasks_or_open_files() -> None:
    """Everything that a three-server lab opened is closed when it stops."""

    async def tasks() -> Counter[str]:
        others = asyncio.all_tasks() - {asyncio.current_task()}
        return Counter(getattr(task.get_coro(), "__qualname__", "") for task in others)

    def left() -> Counter[str]:
        gc.collect()
        return run(tasks())

    before = left()
    files = len(list(Path("/proc/self/fd").iterdir())) if Path("/proc/self/fd").is_dir() else 0
    with Lab.up(servers=3, name="gone") as lab:
        lab.isolate("n2")
        lab.heal()
    end = time.monotonic() + TIMEOUT
    while left() - before and time.monotonic() < end:
        time.sleep(0.05)
    assert not left() - before
    if files:
        assert len(list(Path("/proc/self/fd").iterdir())) <= files + 2
    assert loop().asyncio.is_running()
