"""Each order is confirmed, and stored exactly once."""

import os
from pathlib import Path

import till
from nats import NATS

FAULTS = ["kill", "drop", "sigterm", "restart", "freeze", "delay", "lose", "late"]  # it has no consumer


async def setup(nc: NATS, folder: Path) -> None:
    replicas = int(os.environ.get("REPLICAS", 1))
    await nc.jetstream().add_stream(name="ORDERS", subjects=["orders"], num_replicas=replicas)


async def workload(nc: NATS, folder: Path) -> None:
    assert [await till.place(nc, order_id) for order_id in "ab"] == [1, 2]


async def invariant(nc: NATS, folder: Path) -> None:
    count = (await nc.jetstream().stream_info("ORDERS")).state.messages
    assert count == 2, f"{count} orders are stored"
