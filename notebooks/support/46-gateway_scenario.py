"""The gateway ends up with the last valid configuration."""

import asyncio
import json
from contextlib import suppress
from pathlib import Path

import nats

FAULTS = ["kill", "drop", "sigterm", "restart", "delete-consumer", "freeze", "delay", "lose", "late"]


async def setup(nc: nats.NATS, folder: Path) -> None:
    await nc.jetstream().create_key_value(bucket="CONFIG", history=64)


async def workload(nc: nats.NATS, folder: Path) -> None:
    for value in b'{"rate": 500}', b'{"rate": "fast"}':
        while True:
            with suppress(nats.errors.Error):  # the server may be down
                await nc.jetstream().publish("$KV.CONFIG.limits", value, timeout=1)
                break
            await asyncio.sleep(0.1)


async def invariant(nc: nats.NATS, folder: Path) -> None:
    config = await nc.jetstream().key_value("CONFIG")
    status = json.loads((await config.get("status.east")).value)
    assert status["seen"] == (await config.get("limits")).revision, "the last revision was not reported"
    assert status["rate"] == 500, f"the gateway uses {status['rate']}"
