"""The shop and its receivers, as ordinary nats-py code. The playground runs it, and shows it to learners."""

import asyncio
import contextlib
from dataclasses import dataclass, field

import nats.errors
from nats.aio.client import Client
from nats.aio.msg import Msg
from nats.aio.subscription import Subscription

import natslab


@dataclass
class Shop:
    """The shop's settings."""

    subjects: list[str]  # used in turn
    rate: float = 1  # orders a second
    sends_ids: bool = False


@dataclass
class Subscriber:
    """A subscriber's settings."""

    subject: str


@dataclass
class Packer:
    """A packer's settings."""

    seconds: float  # to pack one order
    queue: str = ""
    acks_first: bool = False
    hands: asyncio.Lock = field(default_factory=asyncio.Lock, init=False, repr=False)


async def publish_order(nc: Client, shop: Shop, number: int) -> None:
    """Publish an order. The shop never learns whether anyone has received it."""
    subject = shop.subjects[(number - 1) % len(shop.subjects)]
    with natslab.sending(nc, number):  # only for the picture
        await nc.publish(subject, str(number).encode())


async def store_order(nc: Client, shop: Shop, number: int) -> None:
    """Publish an order, and retry until the stream confirms that it is stored."""
    js, payload = nc.jetstream(timeout=2), str(number).encode()
    headers = {"Nats-Msg-Id": f"order-{number}"} if shop.sends_ids else None
    with natslab.sending(nc, number) as report_retry:  # only for the picture
        while True:
            if nc.is_connected:  # or every attempt would be buffered, and sent later
                with contextlib.suppress(nats.errors.Error):
                    await js.publish(shop.subjects[0], payload, headers=headers)
                    return
            report_retry()  # after a timeout, the order may be stored all the same
            await asyncio.sleep(0.5)


async def subscribe(nc: Client, subscriber: Subscriber) -> Subscription:
    """Receive the orders whose subject matches, from now on."""
    return await nc.subscribe(subscriber.subject, cb=read_order)


async def read_order(order: Msg) -> None:
    """Handle an order. Your application's code goes here."""


async def join_group(nc: Client, packer: Packer) -> Subscription:
    """Share the orders with the packer's queue group; without one, receive them all."""

    async def on_order(order: Msg) -> None:
        await pack(order, packer)

    # Up to 20 orders wait in this client's buffer. nats-py drops any more.
    return await nc.subscribe("orders.new", packer.queue, on_order, pending_msgs_limit=20)


async def pull_orders(nc: Client, packer: Packer) -> None:
    """Fetch one order at a time and pack it. An ack tells the server not to deliver it again."""
    orders = await nc.jetstream().pull_subscribe_bind("packers", "ORDERS")
    while not nc.is_closed:
        try:
            [order] = await orders.fetch(1, timeout=3)
        except (TimeoutError, nats.errors.Error):  # no order, or no server
            await asyncio.sleep(0.2)
            continue
        if packer.acks_first:
            await order.ack()
            await pack(order, packer)  # a crash here loses the order
        else:
            await pack(order, packer)  # after a crash here, it is delivered again
            await order.ack()


async def pack(order: Msg, packer: Packer) -> None:
    """Pack an order, which takes time."""
    async with packer.hands:  # one order at a time
        with natslab.working(order, packer.seconds):  # only for the picture
            await asyncio.sleep(packer.seconds)
