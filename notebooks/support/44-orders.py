"""Take orders, and publish an event for each through an outbox. Run one copy per database."""

import asyncio
import json
import sqlite3
from contextlib import suppress

import nats
import worker
from messages import parse_order
from nats.aio.msg import Msg

db = sqlite3.connect("orders.db")
# SQLite has one writer at a time, so versions commit in order. In PostgreSQL or MySQL, they may not.
db.executescript("""
    CREATE TABLE IF NOT EXISTS orders (
        version INTEGER PRIMARY KEY AUTOINCREMENT, id TEXT UNIQUE, customer TEXT, item TEXT, euros INTEGER);
    CREATE TABLE IF NOT EXISTS outbox (version INTEGER PRIMARY KEY, id TEXT, data BLOB);
""")


def place(order: dict) -> int:
    """Store an order with its event, unless it exists already, and return its version."""
    with db:  # one transaction
        if known := db.execute("SELECT * FROM orders WHERE id = :id", order).fetchone():
            if known[2:] != (order["customer"], order["item"], order["euros"]):
                raise worker.InvalidMessage("a different order has this id")
            return known[0]
        insert = "INSERT INTO orders VALUES (NULL, :id, :customer, :item, :euros)"
        version = db.execute(insert, order).lastrowid
        event = json.dumps({**order, "version": version}).encode()
        db.execute("INSERT INTO outbox VALUES (?, ?, ?)", (version, order["id"], event))
    return version


async def start(nc: nats.NATS) -> None:
    """Serve commands, and relay the outbox in order until the service stops."""
    js, changed = nc.jetstream(timeout=2), asyncio.Event()

    async def handle(msg: Msg) -> None:
        try:
            reply = {"version": place(parse_order(msg))}
        except worker.InvalidMessage as error:
            reply = {"error": str(error)}
        changed.set()
        await nc.publish(msg.reply, json.dumps(reply).encode())

    await nc.subscribe("place", cb=handle)
    while not worker.stopping.is_set():
        changed.clear()
        if row := db.execute("SELECT * FROM outbox ORDER BY version LIMIT 1").fetchone():
            version, order_id, event = row
            try:
                await js.publish("orders.placed", event, headers={"Nats-Msg-Id": f"placed-{order_id}"})
            except nats.errors.Error as error:
                worker.log.warning("event %s stays in the outbox: %r", version, error)
                await asyncio.sleep(worker.RETRY_DELAY)
            else:
                with db:
                    db.execute("DELETE FROM outbox WHERE version = ?", (version,))
        else:
            with suppress(TimeoutError):
                await asyncio.wait_for(changed.wait(), 1)


worker.run("orders", start)
