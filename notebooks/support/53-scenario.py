"""Each charge must be recorded exactly once."""

import sqlite3
from contextlib import closing
from pathlib import Path

from nats.aio.client import Client

FAULTS = ["kill", "drop", "freeze", "lose"]


async def setup(nc: Client, folder: Path) -> None:
    """Do nothing, because the service creates its own streams."""


async def workload(nc: Client, folder: Path) -> None:
    """Publish two charges."""
    for payload in b'{"id": "a", "cents": 500}', b'{"id": "b", "cents": 500}':
        await nc.jetstream().publish("charges", payload)


async def invariant(nc: Client, folder: Path) -> None:
    """Check that the ledger contains each charge once."""
    assert (folder / "ledger.db").exists(), "nothing was recorded"
    with closing(sqlite3.connect(folder / "ledger.db")) as db:
        rows = db.execute("SELECT id, cents FROM ledger ORDER BY id").fetchall()
    assert rows == [("a", 500), ("b", 500)], f"the ledger contains {rows}"
