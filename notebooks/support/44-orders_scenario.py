"""The stream contains exactly the orders that are in the database."""

import asyncio
import json
import sqlite3
from contextlib import closing, suppress
from pathlib import Path

import nats

FAULTS = ["kill", "drop", "sigterm", "restart", "freeze", "delay", "lose", "late"]  # it has no consumer


async def setup(nc: nats.NATS, folder: Path) -> None:
    await nc.jetstream().add_stream(name="ORDERS", subjects=["orders.*"])


async def workload(nc: nats.NATS, folder: Path) -> None:
    for order_id in "AB":
        order = json.dumps({"id": order_id, "customer": "ann", "item": "lamp", "euros": 30}).encode()
        while True:
            with suppress(nats.errors.Error):  # repeat it with the same ID
                await nc.request("place", order, timeout=0.5)
                break
            await asyncio.sleep(0.1)


async def invariant(nc: nats.NATS, folder: Path) -> None:
    with closing(sqlite3.connect(folder / "orders.db")) as db:
        waiting = db.execute("SELECT id FROM outbox").fetchall()
        orders = [order_id for (order_id,) in db.execute("SELECT id FROM orders ORDER BY version")]
    assert not waiting, f"the outbox still contains {waiting}"
    js = nc.jetstream()
    count = (await js.stream_info("ORDERS")).state.messages
    events = [json.loads((await js.get_msg("ORDERS", seq + 1)).data)["id"] for seq in range(count)]
    assert events == orders == ["A", "B"], f"the database has {orders}, and the stream has {events}"
