"""Find or create a stream, and wait for replicas to catch up after a create, an update or a publish."""

from __future__ import annotations

import asyncio
import time
from typing import Any

from natslab.clients.jsapi import Api, JetStreamError
from natslab.clients.reports import Asset, ClusterInfo, decode
from natslab.commands.jetstream.leadership import MAX_PROBE_TIMEOUT, MIN_PROBE_TIMEOUT, POLL_INTERVAL
from natslab.errors import NoResponders, Timeout

CREATE_WAIT = 3.0  # seconds for the replicas of a new stream or consumer to come up
PUBLISH_WAIT = 0.5  # seconds for them to store a new message
_MAX_SILENCE = 2e9  # nanoseconds; a replica silent for longer is not merely catching up


async def wait_for_replicas(
    api: Api, subject: str, info: dict[str, Any], timeout: float, replicas: int = 0
) -> dict[str, Any]:
    """Request `info` again from `subject` until its replicas have caught up, and return the latest.

    `replicas` is the expected count, if it has just changed. After `timeout` seconds the info is returned as
    it is.
    """
    deadline = time.monotonic() + timeout
    wait = MIN_PROBE_TIMEOUT
    while _is_catching_up(decode(Asset, info).cluster, replicas) and time.monotonic() < deadline:
        await asyncio.sleep(POLL_INTERVAL)
        try:
            latest = await api.call(subject, timeout=min(wait, api.timeout))
        except (Timeout, NoResponders, JetStreamError):
            wait = min(wait * 1.5, MAX_PROBE_TIMEOUT)
            continue
        info = {**info, **latest}
    return info


def _is_catching_up(cluster: ClusterInfo, expected: int) -> bool:
    """Return whether a group has no leader, a live replica that lags, or not yet `expected` replicas.

    Offline and long-silent replicas are ignored. `expected` 0 means any number.
    """
    if cluster.name and expected and (1 + len(cluster.replicas) != expected or cluster.desired):
        return True
    live = [peer for peer in cluster.replicas if not peer.offline and peer.active < _MAX_SILENCE]
    return bool(cluster.raft_group) and (not cluster.leader or any(p.lag or not p.current for p in live))


async def create_stream(api: Api, config: dict[str, Any]) -> dict[str, Any]:
    """Create a stream from `config`, wait up to 3 seconds for its replicas, and return its info."""
    name = config["name"]
    return await wait_for_replicas(
        api, f"STREAM.INFO.{name}", await api.call(f"STREAM.CREATE.{name}", config), CREATE_WAIT
    )


async def find_stream(api: Api, name: str) -> dict[str, Any] | None:
    """Fetch the raw info of stream `name`, or return None if it does not exist."""
    try:
        return await api.call(f"STREAM.INFO.{name}")
    except JetStreamError as e:
        if e.code == 10059:
            return None
        raise
