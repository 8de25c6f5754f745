"""No guest is lost."""

import asyncio
import json
import os
import sqlite3
from contextlib import closing, suppress
from pathlib import Path

import nats
from nats.aio.msg import Msg

FAULTS = ["kill", "drop", "sigterm", "restart", "delete-consumer", "freeze", "delay", "lose", "late"]
COPIES = 2
PAUSE = 2.5  # longer than the TTL


async def setup(nc: nats.NATS, folder: Path) -> None:
    async def look_up(msg: Msg) -> None:
        await msg.respond(json.dumps({"name": json.loads(msg.data).title()}).encode())

    await nc.subscribe("directory", cb=look_up)
    js, replicas = nc.jetstream(), int(os.environ.get("REPLICAS", 1))
    await js.add_stream(name="GUESTS", subjects=["guests.add"], num_replicas=replicas)
    await js.add_consumer("GUESTS", durable_name="workers", ack_policy="explicit")
    await js.create_key_value(bucket="LOCKS", ttl=1, replicas=replicas)


async def workload(nc: nats.NATS, folder: Path) -> None:
    for job in b'{"guest": "ann"}', b'{"guest": "ben"}':
        while True:
            with suppress(nats.errors.Error):  # the server may be down
                await nc.jetstream().publish("guests.add", job, timeout=1)
                break
            await asyncio.sleep(0.1)


async def invariant(nc: nats.NATS, folder: Path) -> None:
    with closing(sqlite3.connect(folder / "guests.db")) as db:
        names = json.loads(db.execute("SELECT names FROM list").fetchone()[0])
    assert names == ["Ann", "Ben"], f"the list is {names}"
