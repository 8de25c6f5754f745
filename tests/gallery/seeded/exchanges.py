"""Requests with every outcome, a consumer's workers, and a message that is lost between servers."""

import asyncio
import contextlib

import nats.errors

from natslab.runtime.lab import Lab
from tests.gallery.recording import fetch, store, subscribe, system


@system("requests", "sequence", "events", "journey", "queue")
async def requesters(lab, names):
    async def reply(message):
        await message.respond(b"ok")

    async def reply_late(message):
        await asyncio.sleep(0.15)
        await message.respond(b"ok")

    served, slow, unserved, group = names.subject(), names.subject(), names.subject(), names.name()
    for subject, queue, callback in [(served, group, reply)] * names.random.randint(1, 4) + [
        (slow, "", reply_late)
    ]:
        responder = await lab.connect(names.name())
        await responder.subscribe(subject, queue=queue, cb=callback)
        await responder.flush()
    clients = [await lab.connect(names.name()) for _ in range(names.random.randint(1, 4))]
    for i, subject in enumerate(
        [served, unserved, *names.random.sample([served, served, slow, unserved], 4)]
    ):
        with contextlib.suppress(nats.errors.NoRespondersError, nats.errors.TimeoutError):
            await clients[i % len(clients)].request(subject, b"7", timeout=0.1)
        await asyncio.sleep(0.1)


@system("queue", "sequence", "events")
async def workers(lab, names):
    stream, subject, consumer = names.stream(), names.subject(), names.name()
    manager = (publisher := await lab.connect(names.name())).jetstream()
    await manager.add_stream(name=stream, subjects=[subject])
    await manager.add_consumer(stream, durable_name=consumer, ack_wait=0.3)
    await store(publisher, subject, count := names.random.choice([6, 40]))
    await fetch(await lab.connect(crashing := names.name()), stream, consumer, 1, ack=False)
    lab.run(f"natslab kill {crashing}")
    for _ in range(2):
        await fetch(await lab.connect(names.name()), stream, consumer, count // 2)


def start_leafnodes(names):
    hub, *edges = (f"{names.name(is_ascii=True)[:23]}{i}" for i in range(3))  # a lab allows no longer ones
    return Lab.leafnodes(hub, edges)


@system("journey", "events", "queue", "sequence", start=start_leafnodes)
async def leafnodes(lab, names):
    (hub, near, far), subject, group = lab.servers, names.subject(), names.name()
    await subscribe(lab, names.name(), subject, group, servers=lab.server(hub).url)
    await subscribe(lab, names.name(), subject, group, servers=lab.server(near).url)
    await subscribe(lab, names.name(), subject, servers=lab.server(hub).url)
    await subscribe(lab, names.name(), subject, servers=lab.server(far).url)
    publisher = await lab.connect(names.name(), servers=lab.server(near).url)
    await asyncio.sleep(0.3)
    lab.run(f"natslab cut {hub} {far}")
    await asyncio.sleep(0.3)
    await publisher.publish(subject, b"7")
    await publisher.flush()
