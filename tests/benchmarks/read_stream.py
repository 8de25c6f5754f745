"""`nats sub --stream`, in a cell and in a terminal, against an ordered consumer of nats-py."""

from __future__ import annotations

import asyncio
import subprocess
import sys
import time

import nats
from nats.aio.msg import Msg

import natslab
from tests.benchmarks.measure import Row, at_least, environment, interleaved, middle, ratio
from tests.benchmarks.shell import cell, shell

MESSAGES = 100_000
REPEATS = 5
LINE = f"sub --stream benchstream --all --count {MESSAGES}"


async def _bare(lab: natslab.Lab) -> float:
    kept: list[Msg] = []
    done = asyncio.Event()

    async def keep(msg: Msg) -> None:
        kept.append(msg)
        if len(kept) == MESSAGES:
            done.set()

    began = time.perf_counter()
    async with await nats.connect(**lab.login) as client:
        await client.jetstream().subscribe("stored", cb=keep, ordered_consumer=True)
        await asyncio.wait_for(done.wait(), 60)
        return MESSAGES / (time.perf_counter() - began)


def _terminal(lab: natslab.Lab) -> float:
    env = {**environment(), "NATS_URL": lab.url}
    began = time.perf_counter()
    printed = subprocess.check_output([sys.executable, "-m", "natslab", "nats", *LINE.split()], env=env)
    took = time.perf_counter() - began
    assert printed.count(b"\n") == MESSAGES
    return MESSAGES / took


def run() -> list[Row]:
    """Run the benchmark and return its result rows."""
    ip = shell()
    cell(ip, "%load_ext natslab")
    cell(ip, "%natslab up")
    lab = natslab.current()

    def magic() -> float:
        began = time.perf_counter()
        cell(ip, f"x = %nats {LINE} --wait 60s")
        took = time.perf_counter() - began
        assert ip.user_ns.pop("x").count == MESSAGES
        return MESSAGES / took

    try:
        cell(ip, f"x = %nats bench js pub async stored --create --msgs {MESSAGES} --no-progress")
        found = interleaved(
            REPEATS, cell=magic, terminal=lambda: _terminal(lab), bare=lambda: asyncio.run(_bare(lab))
        )
    finally:
        cell(ip, "%natslab down")
    return [
        at_least(
            f"nats sub --stream / nats-py, in a {name}", ratio(found[name], found["bare"]), 1.0,
            ours=f"{middle(found[name]):,.0f}/s", bare=f"{middle(found['bare']):,.0f}/s",
            samples={k: found[k] for k in (name, "bare")},
        )
        for name in ("cell", "terminal")
    ]  # fmt: skip
