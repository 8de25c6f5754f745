"""Each order earns its points once."""

import json
from pathlib import Path

import nats
from nats.js.errors import KeyNotFoundError

FAULTS = ["kill"]
EVENTS = [(1, "ann", 25), (2, "ann", 5), (3, "ben", 8), (4, "ann", 5), (2, "ann", 5)]  # the last is a repeat


async def setup(nc: nats.NATS, folder: Path) -> None:
    await nc.jetstream().add_stream(name="ORDERS", subjects=["orders.*"])
    await nc.jetstream().create_key_value(bucket="POINTS")


async def workload(nc: nats.NATS, folder: Path) -> None:
    for version, customer, euros in EVENTS:
        event = {"version": version, "customer": customer, "euros": euros}
        await nc.jetstream().publish("orders.placed", json.dumps(event).encode())


async def invariant(nc: nats.NATS, folder: Path) -> None:
    bucket = await nc.jetstream().key_value("POINTS")
    for customer, earned in ("ann", 35), ("ben", 8):
        try:
            points = json.loads((await bucket.get(customer)).value)["points"]
        except KeyNotFoundError:
            points = 0
        assert points == earned, f"{customer.title()} earned {earned} points, but has {points}"
