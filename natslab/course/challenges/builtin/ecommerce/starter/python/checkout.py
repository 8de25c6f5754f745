"""The checkout service for the challenge "E-commerce"."""

import asyncio
import json
import os
from typing import Any

import nats
import nats.errors
from nats.aio.client import Client


async def call(nc: Client, subject: str, **request: object) -> bool:
    """Send a request to the stock or payment service, and return whether it succeeded."""
    reply = await nc.request(subject, json.dumps(request).encode(), timeout=1)
    return bool(json.loads(reply.data)["ok"])


async def check_out(nc: Client, order: dict[str, Any]) -> None:
    """Process one order."""
    print("received", order)
    # your code here


async def main() -> None:
    """Fetch orders one at a time, forever."""
    nc = await nats.connect(os.environ["NATS_URL"], max_reconnect_attempts=-1, reconnect_time_wait=0.2)
    orders = await nc.jetstream().pull_subscribe_bind("checkout", "ORDERS")
    while True:
        try:
            (msg,) = await orders.fetch(1, timeout=2)
        except (TimeoutError, nats.errors.Error):  # no order, or no leader at the moment
            await asyncio.sleep(0.05)
            continue
        try:
            await check_out(nc, json.loads(msg.data))
        except (TimeoutError, nats.errors.Error) as error:
            print("will try again:", repr(error))
            await msg.nak(delay=0.3)
        else:
            await msg.ack()


asyncio.run(main())
