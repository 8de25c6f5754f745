"""Wait until the tape has caught up with the servers' JetStream state."""

from __future__ import annotations

import asyncio
import time

import nats.errors

from natslab.errors import NatslabError
from natslab.servers.cluster.fleet import Fleet
from natslab.sources.acks import AckSource
from natslab.sources.advisories import AdvisorySource
from natslab.sources.monitor import Monitor
from natslab.sources.streams import StreamSource

POLL_INTERVAL = 0.02  # seconds; a consumer's state file lags by up to 0.1


async def wait_until_settled(
    fleet: Fleet,
    monitor: Monitor,
    streams: StreamSource,
    acks: AckSource,
    advisories: AdvisorySource,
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
            async with asyncio.timeout(max(POLL_INTERVAL, end - time.monotonic())):
                await advisories.sync()  # receive the advisories sent so far
                if not monitor.may_have_streams:
                    return True
                advisories.flush()
                acks.flush()
                replied = await monitor.poll()
        except (NatslabError, nats.errors.Error, TimeoutError, OSError):
            return False
        acks.read_state_files()
        streams.catch_up(grace=0.0)
        if replied and streams.is_settled() and acks.is_settled():
            return True
        if time.monotonic() >= end:
            return False
        await asyncio.sleep(POLL_INTERVAL)
