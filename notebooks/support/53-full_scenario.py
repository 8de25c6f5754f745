"""One charge must be recorded exactly once, and one poison message must become exactly one dead letter."""

import asyncio
import sqlite3
from contextlib import closing, suppress
from pathlib import Path

import nats
from nats.aio.client import Client

FAULTS = ["kill", "drop", "sigterm", "restart", "delete-consumer", "freeze", "delay", "lose", "late"]


async def setup(nc: Client, folder: Path) -> None:
    """Do nothing, because the service creates its own streams."""


async def workload(nc: Client, folder: Path) -> None:
    """Publish a poison message and a charge."""
    for payload in b"five euros", b'{"id": "a", "cents": 500}':
        while True:
            with suppress(nats.errors.Error):  # the server may be down
                await nc.jetstream().publish("charges", payload, headers={"Nats-Msg-Id": payload.hex()}, timeout=1)
                break
            await asyncio.sleep(0.1)


async def invariant(nc: Client, folder: Path) -> None:
    """Check the ledger and the dead-letter queue."""
    assert (folder / "ledger.db").exists(), "nothing was recorded"
    with closing(sqlite3.connect(folder / "ledger.db")) as db:
        rows = db.execute("SELECT id, cents FROM ledger").fetchall()
    assert rows == [("a", 500)], f"the ledger contains {rows}"
    dead = (await nc.jetstream().stream_info("CHARGES_DLQ")).state.messages
    assert dead == 1, f"there are {dead} dead letters"
