"""Performs the experiment that its argument names with nats-py. A result is a line that begins with "="."""

import asyncio
import os
import sys
import time

import nats

SERVER, USER, PASSWORD = (os.environ[name] for name in ("SERVER", "NATS_USER", "NATS_PASSWORD"))


async def connect(**options):
    return await nats.connect(SERVER, user=USER, password=PASSWORD, **options)


async def ignore(_):
    pass


async def reconnect():
    closed = asyncio.Event()

    async def on_closed():
        closed.set()

    await connect(reconnect_time_wait=0.001, closed_cb=on_closed, error_cb=ignore)
    print("= ready")
    await closed.wait()


async def first_connect():
    try:
        await connect()
        print("= connected")
    except (OSError, nats.errors.Error):
        print("= error")


async def url_login():
    await nats.connect(SERVER.replace("//", "//ann:secret@"))


async def pending():
    nc = await connect(error_cb=ignore)
    flood, sync = await nc.subscribe("flood"), await nc.subscribe("sync")
    async for message in sync.messages:
        await message.respond(b"")
        if message.data:
            print("=", flood.pending_msgs)


async def request_timeout():
    nc = await connect()
    await nc.subscribe("silent")
    while True:
        start = time.monotonic()
        try:
            await nc.request("silent")
        except TimeoutError:
            print("=", time.monotonic() - start)


async def auto_ack():
    nc = await connect()
    js, received = nc.jetstream(), asyncio.Queue()
    subscription = await js.pull_subscribe_bind("pull", "JOBS")
    for _ in range(2):
        await subscription.fetch(timeout=60)
    await js.subscribe("jobs", durable="push", cb=received.put)
    await received.get()
    await received.get()
    await nc.drain()
    print("= pull\n= push")


async def drain():
    nc, started, finished = await connect(), asyncio.Event(), asyncio.Event()

    async def handle(_):
        started.set()
        await asyncio.sleep(3)
        finished.set()

    await nc.subscribe("work", cb=handle)
    await nc.publish("work")
    await started.wait()
    await nc.drain()
    print("=", "yes" if finished.is_set() else "no")


async def ack_wait():
    await (await connect()).jetstream().add_consumer("JOBS", durable_name="number", ack_wait=5000)


async def consume():
    subscription = await (await connect()).jetstream().pull_subscribe_bind("pull", "JOBS")
    if not hasattr(subscription, "consume"):
        print("= no such call")


asyncio.run(globals()[sys.argv[1]]())
