"""Handles orders concurrently: reserves all items in parallel, charges, stores the outcome, and only then undoes a rejected order."""

import asyncio
import json
import os

import nats
import nats.errors
from nats.aio.client import Client
from nats.aio.msg import Msg


async def call(nc: Client, subject: str, **request: object) -> bool:
    """Send a request to the stock or payment service, and return whether it succeeded."""
    reply = await nc.request(subject, json.dumps(request).encode(), timeout=2)
    return bool(json.loads(reply.data)["ok"])


async def check_out(nc: Client, msg: Msg) -> None:
    """Process and acknowledge one order. Every step can be repeated with the same result."""
    js = nc.jetstream(timeout=2)
    order = json.loads(msg.data)
    order_id, items = order["id"], order["items"]
    keys = [f"{order_id}/{index}" for index in range(len(items))]
    prices = await js.key_value("PRICES")
    entries = await asyncio.gather(*(prices.get(item["sku"]) for item in items))
    total = sum(int(entry.value) * item["quantity"] for entry, item in zip(entries, items))
    reserved = await asyncio.gather(*(call(nc, "stock.reserve", key=key, order=order_id, **item) for key, item in zip(keys, items)))
    # The charge shares its key with the first reservation, because each service has its own database.
    confirmed = all(reserved) and await call(nc, "payment.charge", key=keys[0], order=order_id, customer=order["customer"], amount=total)
    outcome = {"id": order_id, "status": "confirmed" if confirmed else "rejected"}
    await js.publish(f"outcomes.{order_id}", json.dumps(outcome).encode(), headers={"Nats-Msg-Id": order_id})
    if not confirmed:
        await asyncio.gather(*(call(nc, "stock.release", key=key) for key in keys))
    await msg.ack()


async def main() -> None:
    """Fetch batches of orders, forever. After an error, the ack wait redelivers the order."""
    nc = await nats.connect(os.environ["NATS_URL"], max_reconnect_attempts=-1, reconnect_time_wait=0.2)
    orders = await nc.jetstream().pull_subscribe_bind("checkout", "ORDERS")
    while True:
        try:
            batch = await orders.fetch(5, timeout=1)
        except (TimeoutError, nats.errors.Error):
            await asyncio.sleep(0.05)
            continue
        for error in await asyncio.gather(*(check_out(nc, msg) for msg in batch), return_exceptions=True):
            if error:
                print("an order will be redelivered:", repr(error), flush=True)


asyncio.run(main())
