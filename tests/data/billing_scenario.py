"""The full scenario of lesson 53, for the workers whose ledger is a key-value bucket."""

import asyncio
from contextlib import suppress

import nats

FAULTS = ["kill", "drop", "sigterm", "restart", "delete-consumer", "freeze", "delay", "lose", "late"]


async def setup(nc, folder):
    """Do nothing, because the worker creates its own streams."""


async def workload(nc, folder):
    for payload in b"five euros", b'{"id": "a", "cents": 500}':
        while True:
            with suppress(nats.errors.Error):  # the server may be down
                await nc.jetstream().publish("charges", payload, headers={"Nats-Msg-Id": payload.hex()}, timeout=1)
                break
            await asyncio.sleep(0.1)


async def invariant(nc, folder):
    js = nc.jetstream()
    counts = [(await js.stream_info(name)).state.messages for name in ("CHARGES", "CHARGES_DLQ", "KV_ledger")]
    assert counts == [0, 1, 1], f"waiting, dead and recorded: {counts}"
    assert (await js.get_last_msg("KV_ledger", "$KV.ledger.a")).data == b"500"
