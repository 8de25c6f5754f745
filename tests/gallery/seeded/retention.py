"""Streams at their limits, a consumer whose workers fail, many consumers, and dead letters."""

import asyncio
import contextlib

from nats.js.errors import APIError

from tests.gallery.recording import fetch, store, system


@system("stream")
async def limits(lab, names):
    publisher, streams = await lab.connect(names.name()), [names.stream() for _ in range(3)]
    manager, prefixes = publisher.jetstream(), [names.subject(3) for _ in streams]
    settings = [
        {"max_msgs": 5, "max_msgs_per_subject": 2, "discard": "new"},
        {"retention": "workqueue"},
        {"retention": "interest", "max_age": 60},
    ]
    for stream, prefix, config in zip(streams, prefixes, settings, strict=True):
        await manager.add_stream(name=stream, subjects=[f"{prefix}.>"], **config)
        await manager.add_consumer(
            stream, durable_name=(consumer := names.name()), filter_subject=f"{prefix}.>"
        )
        for i in (0, 0, 1, 0, 1, 2, 3):
            with contextlib.suppress(APIError):
                await manager.publish(f"{prefix}.s{i}", b"order %d" % i)
        await fetch(await lab.connect(names.name()), stream, consumer, 2)
    for _ in range(2):
        await manager.publish(f"{prefixes[0]}.s1", b"again", headers={"Nats-Msg-Id": "a"})
    return [("stream", streams[0])]


@system("acks", "stream", "deadletters")
async def retries(lab, names):
    stream, parked, consumer, subject = names.stream(), names.stream(), names.name(), names.subject()
    manager = (publisher := await lab.connect(names.name())).jetstream()
    await manager.add_stream(name=stream, subjects=[subject])
    await manager.add_stream(name=parked, subjects=[copies := names.subject()])
    await manager.add_consumer(stream, durable_name=consumer, max_deliver=4)
    await store(publisher, subject, 8)
    workers = [await lab.connect(names.name()) for _ in range(2)]
    for delay in (0.1, 0.2, 0.4, 0):
        (message,) = await fetch(workers[0], stream, consumer, 1, ack=False)
        await (message.nak(delay=delay) if delay else message.term())
        await asyncio.sleep(delay + 0.02)
    await manager.publish(copies, message.data)
    for worker, seconds in zip(workers * 2, (0.01, 0.2) * 2, strict=True):
        (message,) = await fetch(worker, stream, consumer, 1, ack=False)
        await asyncio.sleep(seconds)
        await message.ack_sync()
    await manager.publish(subject, b"0")
    await (await fetch(workers[1], stream, consumer, 1, ack=False))[0].term()
    lab.run(f"js consumer next {stream} {consumer} --count 2 --hold")
    return [("acks", stream)]


@system("acks", "stream")
async def backlogs(lab, names):
    stream, subject, family = names.stream(), names.subject(), names.name()[:36]
    manager = (client := await lab.connect(names.name())).jetstream()
    await manager.add_stream(name=stream, subjects=[subject])
    await store(client, subject, 120)
    for i, name in enumerate([*(f"{family}-{n}" for n in range(4)), *(names.name() for _ in range(6))]):
        await manager.add_consumer(stream, durable_name=name)
        await fetch(client, stream, name, 120 - 11 * i, ack=i != 8)
