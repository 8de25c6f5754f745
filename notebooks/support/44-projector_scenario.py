"""Both read models count each order once."""

import asyncio
import json
import sqlite3
from contextlib import closing, suppress
from pathlib import Path

import nats

FAULTS = ["kill", "drop", "sigterm", "restart", "delete-consumer", "freeze", "delay", "lose", "late"]
SERVERS = 1


async def setup(nc: nats.NATS, folder: Path) -> None:
    await nc.jetstream().add_stream(name="ORDERS", subjects=["orders.*"], num_replicas=SERVERS)
    await nc.jetstream().create_key_value(bucket="TOTALS-v1", replicas=SERVERS)


async def workload(nc: nats.NATS, folder: Path) -> None:
    for order_id, version, euros in ("A", 1, 30), ("B", 2, 5):
        event = {"id": order_id, "version": version, "customer": "ann", "item": "lamp", "euros": euros}
        while True:
            with suppress(nats.errors.Error):  # the server may be down
                await nc.jetstream().publish("orders.placed", json.dumps(event).encode(), timeout=1)
                break
            await asyncio.sleep(0.1)


async def wait_for_consumers(nc: nats.NATS, *streams: str) -> None:
    """Wait up to 15 seconds for unfinished work, which may resume only a while after an election."""
    js = nc.jetstream(timeout=1)
    with suppress(TimeoutError):
        async with asyncio.timeout(15):
            while True:
                with suppress(nats.errors.Error):
                    infos = [info for stream in streams for info in await js.consumers_info(stream)]
                    if infos and not any(info.num_pending or info.num_ack_pending for info in infos):
                        return
                await asyncio.sleep(0.25)


async def invariant(nc: nats.NATS, folder: Path) -> None:
    await wait_for_consumers(nc, "ORDERS")
    totals = await nc.jetstream().key_value("TOTALS-v1")
    total = json.loads((await totals.get("ann")).value)["euros"]
    with closing(sqlite3.connect(folder / "sales-v1.db")) as db:
        (sold,) = db.execute("SELECT sum(euros) FROM sales").fetchone()
    assert total == sold == 35, f"Ann spent 35 euros, but her total is {total} and the sales are {sold}"
