"""Wait until the tape has caught up with the servers' JetStream state."""

from __future__ import annotations

import asyncio
import time

import nats.errors

from natslab.errors import NatslabError
from natslab.servers.cluster.fleet import Fleet
from natslab.sources.acks import Acks
from natslab.sources.advisories import Advisories
from natslab.sources.monitor import Monitor
from natslab.sources.streams import Streams

STEP = 0.02  # seconds; a consumer's state file lags by up to 0.1


async def settled(
    fleet: Fleet,
    monitor: Monitor,
    streams: Streams,
    acks: Acks,
    advisories: Advisories,
    timeout: float,
) -> bool:
    """Poll and flush the sources until the tape matches every stream's and consumer's counters.

    Returns True once it does, and False after `timeout` seconds or if no server responds. The clients'
    reports must already be on the tape.
    """
    end = time.monotonic() + timeout
    while True:
        if not any(server.state in ("up", "lame duck") for server in fleet.servers.values()):
            return False
        try:
            async with asyncio.timeout(max(STEP, end - time.monotonic())):
                await advisories.heard()  # receive the advisories sent so far
                if not monitor.streaming:
                    return True
                advisories.flush()
                acks.flush()
                replied = await monitor.poll()
        except (NatslabError, nats.errors.Error, TimeoutError, OSError):
            return False
        acks.look()
        streams.catch_up(patience=0.0)
        if replied and streams.settled() and acks.settled():
            return True
        if time.monotonic() >= end:
            return False
        await asyncio.sleep(STEP)
