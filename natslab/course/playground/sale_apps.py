"""The sale's packers and billing, as ordinary nats-py code. The playground runs it, and shows it."""

import asyncio
import contextlib
from dataclasses import dataclass

import nats.errors
from nats.aio.client import Client
from nats.aio.msg import Msg

import natslab


@dataclass
class Worker:
    """Where a packer, or billing, gets its orders, and when it acks them."""

    job: str  # "pack" or "bill"
    queue: str = ""
    stream: str = ""
    consumer: str = ""  # without one, it subscribes to the subject
    ack: str = "after"  # or "before", or "progress"


async def serve(nc: Client, worker: Worker) -> None:
    """Handle orders until the connection closes."""
    while not nc.is_closed:
        # No order, no consumer, no server, or a reply that is not JetStream's.
        with contextlib.suppress(TimeoutError, nats.errors.Error, ValueError, TypeError):
            await (read_consumer if worker.consumer else read_subject)(nc, worker)
        await asyncio.sleep(0.5)


async def read_subject(nc: Client, worker: Worker) -> None:
    """Handle the orders that are published from now on. Core NATS has no acks."""
    subscription = await nc.subscribe("orders.new", worker.queue)
    async for order in subscription.messages:
        await work_on(order, worker)


async def read_consumer(nc: Client, worker: Worker) -> None:
    """Handle a consumer's orders, one at a time."""
    js = nc.jetstream()
    config = (await js.consumer_info(worker.stream, worker.consumer)).config
    if config.deliver_subject:  # a push consumer
        pushed = await js.subscribe_bind(worker.stream, config, worker.consumer)
        async for order in pushed.messages:
            await handle(order, worker)
        return
    orders = await js.pull_subscribe_bind(worker.consumer, worker.stream)
    try:
        while True:
            [order] = await orders.fetch(1, timeout=30)
            await handle(order, worker)
    finally:
        await orders.unsubscribe()


async def handle(order: Msg, worker: Worker) -> None:
    """Work on an order, and ack it, which tells the server not to deliver it again."""
    if worker.ack == "before":
        await order.ack()
        await work_on(order, worker)
    elif worker.ack == "after":
        await work_on(order, worker)
        await order.ack()
    else:
        reporter = asyncio.create_task(report_progress(order))
        try:
            await work_on(order, worker)
        finally:
            reporter.cancel()
        await order.ack()


async def report_progress(order: Msg) -> None:
    """Start an order's ack wait again and again."""
    with contextlib.suppress(nats.errors.Error):
        while True:
            await asyncio.sleep(0.25)
            await order.in_progress()


async def work_on(order: Msg, worker: Worker) -> None:
    """Pack an order, which takes 0.6 to 1.4 s, or bill it, which is quick."""
    number = int(order.data[:9]) if order.data.isdigit() else 0
    seconds = 0.6 + (number - 1) * 7 % 9 / 10 if worker.job == "pack" else 0.05
    with natslab.working(order, seconds, number=number):  # only for the picture and the score
        await asyncio.sleep(seconds)
