"""Workloads that cause real problems on an `ExternalNats` server, each with a healthy lookalike."""

import asyncio
import contextlib
import json
import socket

import nats.micro

from natslab.clients.workload import ignore
from tests.kit.external_nats import PASSWORD
from tests.kit.waiting import TIMEOUT


async def _worker(shop, stream, name, handle, **config):
    js = (await shop.connect(name)).jetstream()
    await js.add_consumer(stream, durable_name=name, **config)
    sub = await js.pull_subscribe_bind(name, stream)

    async def work():
        for msg in await sub.fetch(1, timeout=1):
            await handle(msg)

    shop.repeat(work, 0.01)


async def _stream(shop, name, messages=20, flowing=False, **config):
    js = (await shop.connect(f"{name.lower()}-writer")).jetstream()
    subject = f"shop.{name.lower()}"
    await js.add_stream(name=name, subjects=[subject], **{"max_msgs": 10**6, **config})
    for _ in range(messages):
        with contextlib.suppress(nats.js.errors.APIError):
            await js.publish(subject, b"x" * 100)
    if flowing:
        shop.repeat(lambda: js.publish(subject, b"x" * 100))
    return js


async def _answer(msg):
    await msg.respond(b"ok")


async def never_acks(shop, **config):
    await _stream(shop, "ORDERS")
    await _worker(shop, "ORDERS", "billing", ignore, ack_wait=0.3, max_ack_pending=5, **config)
    await _worker(shop, "ORDERS", "long-job", ignore, ack_wait=600, max_ack_pending=5)


async def nak_loop(shop):
    await _stream(shop, "MAIL", 3)
    await _worker(shop, "MAIL", "mailer", lambda m: m.nak(), max_ack_pending=2)
    await _worker(shop, "MAIL", "retries", lambda m: m.ack() if m.metadata.num_delivered > 1 else m.nak())


async def redelivers(shop):
    await _stream(shop, "PDF", flowing=True)

    async def late(msg):
        if msg.metadata.num_delivered > 1:
            await msg.ack()

    await _worker(shop, "PDF", "render", late, ack_wait=0.1)
    await _worker(shop, "PDF", "index", lambda m: m.ack())


async def slow_member(shop):
    async def slowly(msg):
        await asyncio.sleep(0.3)
        await msg.respond(b"ok")

    for name, cb in (("price-1", _answer), ("price-2", slowly), ("price-3", _answer)):
        await (await shop.connect(name)).subscribe("shop.price", "prices", cb)
    asker = await shop.connect("cart")
    await asker.subscribe("_INBOX.cart", cb=ignore)
    shop.repeat(lambda: asker.publish("shop.price", reply="_INBOX.cart"), 0.02)


async def slow_consumer(shop):
    """Needs a server with a short `write_deadline`."""
    await (await shop.connect("quick")).subscribe("shop.other", cb=ignore)
    feed = await shop.connect("feed")
    login = json.dumps({"name": "dashboard", "user": "app", "pass": PASSWORD, "verbose": False})
    with contextlib.ExitStack() as stack:
        for _ in range(3):
            deaf = stack.enter_context(socket.create_connection(("127.0.0.1", shop.ports["e1"])))
            deaf.sendall(f"CONNECT {login}\r\nSUB shop.ticks 1\r\n".encode())
        for _ in range(500):
            if (
                len(
                    {
                        line.split("cid:")[1].split()[0]
                        for line in shop.log().splitlines()
                        if "Slow Con" in line
                    }
                )
                == 3
            ):
                return
            await feed.publish("shop.ticks", b"x" * 500_000)
            await feed.flush()


async def full(shop):
    await _stream(shop, "EXPORTS", max_bytes=1000, discard="new")
    await _stream(shop, "LOGS", max_bytes=1000, flowing=True)


async def filling(shop):
    await _stream(shop, "EVENTS", max_bytes=300_000, discard="new", flowing=True)
    await _stream(shop, "ROOMY", max_bytes=10**8, discard="new", flowing=True)


async def no_limits(shop):
    await _stream(shop, "AUDIT", max_msgs=-1, flowing=True)
    await _stream(shop, "ARCHIVE", max_msgs=-1)


async def service_errors(shop):
    async def broken(request):
        raise RuntimeError("the database is gone")

    client = await shop.connect("services")
    for name, handler in (("stock", broken), ("tax", _answer)):
        service = await nats.micro.add_service(client, name=name, version="1.0.0")
        await service.add_endpoint(name=name, subject=f"shop.{name}", handler=handler)
        for _ in range(20):
            await client.request(f"shop.{name}", timeout=TIMEOUT)


async def reconnects(shop):
    for _ in range(8):
        await (await shop.connect("cron")).close()
        await asyncio.sleep(0.02)
    for redeployed in [await shop.connect("web") for _ in range(10)]:
        await redeployed.close()


async def never_answered(shop):
    listener = await shop.connect("inventory")
    await listener.subscribe("shop.reserve.*", cb=_answer)
    await listener.subscribe("shop.alarm", cb=ignore)
    await listener.subscribe("shop.count", cb=_answer)
    checkout, report = await shop.connect("checkout"), await shop.connect("report")
    shop.repeat(lambda: checkout.request("shop.resreve.eu", timeout=0.05))
    shop.repeat(lambda: report.request("shop.count"))


async def nobody_hears(shop):
    await _stream(shop, "KEPT", flowing=True)
    client = await shop.connect("tracker")
    shop.repeat(lambda: client.publish("shop.clicks"))
