"""natslab's own connections to a lab's servers."""

import asyncio
import gc

import pytest

from natslab.loop import run
from natslab.runtime.lab import Lab
from natslab.servers.cluster import system_connections
from natslab.servers.cluster.system_connections import STARTUP_TIMEOUT, SystemConnections
from natslab.sources import cluster_subscription


@pytest.mark.slow
def test_refused_connect_can_be_cancelled_at_any_moment(lab):
    login = lab.fleet.login("sys") | {"password": "wrong"}

    async def is_cancellable_after(iterations):
        connections = SystemConnections(lambda role, servers: login)
        task = asyncio.create_task(connections.get("sys", lab.fleet.servers))
        for _ in range(iterations):
            await asyncio.sleep(0)
        task.cancel()
        ended, _ = await asyncio.wait([task], timeout=STARTUP_TIMEOUT / 2)
        task.cancel()
        return bool(ended) and task.cancelled()

    for iterations in range(40):
        assert run(is_cancellable_after(iterations)), iterations
    gc.collect()  # nats-py leaves the socket of a cancelled connect open


@pytest.mark.slow
def test_a_cluster_starts_although_its_short_timeouts_expire(monkeypatch):
    """As they do on a busy machine."""
    monkeypatch.setattr(system_connections, "REQUEST_TIMEOUT", 0)
    monkeypatch.setattr(cluster_subscription, "TIMEOUT", 0)
    with Lab.start(3) as lab:
        monkeypatch.undo()
        assert lab.running and not lab.fleet.connections.is_starting
