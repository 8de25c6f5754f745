"""The same with nats-py, as an ordinary Python program does it: what a result can be compared with."""

from __future__ import annotations

import asyncio
import sys
from collections.abc import AsyncIterator, Callable
from typing import Any

from natslab.bench.meter import Meter
from natslab.bench.raw_client import now

LONGEST = 2.0  # seconds: enough for a rate

#: Connected, and told the job: yields how many messages were done each time.
Doing = Callable[[Any, dict[str, Any]], AsyncIterator[int]]


def measure(job: dict[str, Any], meter: Meter) -> None:
    """Do the job, or as much of it as a short time allows."""
    sys.path += job["beside"]  # where nats-py is: these processes begin without it
    asyncio.run(_measure(job, meter))


async def _measure(job: dict[str, Any], meter: Meter) -> None:
    import nats

    from natslab.bench.login import tls_context

    login = {"pass": "password", "auth_token": "token"}
    options = {login.get(k, k): v for k, v in job["login"].items()}
    if (tls := options.get("tls")) is not None:
        options |= {"tls": tls_context(tls), "tls_handshake_first": bool(tls.get("first"))}
    host = f"[{job['host']}]" if ":" in job["host"] else job["host"]
    client = await nats.connect(f"nats://{host}:{job['port']}", **options)
    end = now() + int(LONGEST * 1e9)
    meter.began = now()
    async for count in RUNS[job["run"]](client, job):
        meter.add(now(), count, count * len(job["payload"]))
        if meter.count >= job["msgs"] or now() > end:
            break
    await client.flush()
    meter.ended = now()


async def _publish(client: Any, job: dict[str, Any]) -> AsyncIterator[int]:
    while True:
        for _ in range(100):
            await client.publish(job["subject"], job["payload"])
        yield 100


async def _store(client: Any, job: dict[str, Any]) -> AsyncIterator[int]:
    stream = client.jetstream(prefix=job["api"])
    while True:
        await stream.publish(job["subject"], job["payload"])
        yield 1


async def _store_many(client: Any, job: dict[str, Any]) -> AsyncIterator[int]:
    stream = client.jetstream(prefix=job["api"])
    while True:
        for _ in range(job["batch"]):
            await stream.publish_async(job["subject"], job["payload"])
        await stream.publish_async_completed()
        yield job["batch"]


async def _fetch(client: Any, job: dict[str, Any]) -> AsyncIterator[int]:
    consumer = await client.jetstream(prefix=job["api"]).pull_subscribe_bind(
        consumer=job["consumer"], stream=job["stream"]
    )
    while True:
        messages = await consumer.fetch(job["batch"])
        for message in messages:
            await message.ack()
        yield len(messages)


async def _put(client: Any, job: dict[str, Any]) -> AsyncIterator[int]:
    bucket = await client.jetstream(prefix=job["api"]).key_value(job["bucket"])
    for key in range(job["msgs"]):
        await bucket.put(str(key), job["payload"])
        yield 1


async def _get(client: Any, job: dict[str, Any]) -> AsyncIterator[int]:
    bucket = await client.jetstream(prefix=job["api"]).key_value(job["bucket"])
    for key in range(job["msgs"]):
        await bucket.get(str(key))
        yield 1


async def _request(client: Any, job: dict[str, Any]) -> AsyncIterator[int]:
    while True:
        await client.request(job["subject"], job["payload"])
        yield 1


RUNS: dict[str, Doing] = {
    "pub": _publish,
    "js-pub-sync": _store,
    "js-pub-async": _store_many,
    "js-fetch": _fetch,
    "kv-put": _put,
    "kv-get": _get,
    "request": _request,
}
