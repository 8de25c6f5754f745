"""Each saga ends, and only the completed one has taken money, stock and a place in the van."""

import asyncio
import json
import sqlite3
from contextlib import closing, suppress
from pathlib import Path

import nats

FAULTS = ["kill", "drop", "sigterm", "restart", "delete-consumer", "freeze", "delay", "lose", "late"]
SERVERS = 1


async def setup(nc: nats.NATS, folder: Path) -> None:
    js, subjects = nc.jetstream(), ["order.*", "payment.*", "stock.*", "shipping.*", "timer.*"]
    await js.add_stream(name="SHOP", subjects=subjects, allow_msg_schedules=True, num_replicas=SERVERS)
    await js.create_key_value(bucket="SAGAS", replicas=SERVERS)


async def workload(nc: nats.NATS, folder: Path) -> None:
    for order_id, euros, lamps in ("A", 30, 1), ("B", 60, 4):
        order = json.dumps({"id": order_id, "euros": euros, "lamps": lamps, "parcels": 1, "timeout": 600})
        while True:
            with suppress(nats.errors.Error):  # the server may be down
                headers = {"Nats-Msg-Id": order_id}
                await nc.jetstream().publish("order.placed", order.encode(), timeout=1, headers=headers)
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
    await wait_for_consumers(nc, "SHOP")
    sagas = await nc.jetstream().key_value("SAGAS")
    outcomes = [(await sagas.get(order_id)).value.decode() for order_id in "AB"]
    assert outcomes == ["completed", "cancelled"], f"the outcomes are {outcomes}"
    for step, initial, taken in ("payment", 100, 30), ("stock", 3, 1), ("shipping", 5, 1):
        with closing(sqlite3.connect(folder / f"{step}.db")) as db:
            (available,) = db.execute("SELECT available FROM balance").fetchone()
        assert available + taken == initial, f"{step} has {available} of {initial}, but A took {taken}"
