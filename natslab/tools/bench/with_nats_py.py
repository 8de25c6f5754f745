"""The benchmarks with nats-py, as an ordinary Python program would run them, for comparison."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from typing import Any

from natslab.tools.bench.meter import Meter
from natslab.tools.bench.raw_client import now

MAX_DURATION = 2.0  # seconds; enough to measure a rate

#: Takes a connected client and the job, and yields the number of messages after each step.
Workload = Callable[[Any, dict[str, Any]], AsyncIterator[int]]


def measure(job: dict[str, Any], meter: Meter) -> None:
    """Run the job with nats-py for at most MAX_DURATION seconds, recording into `meter`."""
    asyncio.run(_measure(job, meter))


async def _measure(job: dict[str, Any], meter: Meter) -> None:
    """Connect with nats-py, and run the job's workload until it is done or MAX_DURATION has passed.

    It records the counts and times in `meter`, and leaves the connection open.
    """
    import nats

    from natslab.tools.bench.login import tls_context

    renames = {"pass": "password", "auth_token": "token"}
    options = {renames.get(k, k): v for k, v in job["login"].items()}
    if (tls := options.get("tls")) is not None:
        options |= {"tls": tls_context(tls), "tls_handshake_first": bool(tls.get("first"))}
    host = f"[{job['host']}]" if ":" in job["host"] else job["host"]
    client = await nats.connect(f"nats://{host}:{job['port']}", **options)
    deadline = now() + int(MAX_DURATION * 1e9)
    meter.began = now()
    async for count in RUNS[job["run"]](client, job):
        meter.add(now(), count, count * len(job["payload"]))
        if meter.count >= job["msgs"] or now() > deadline:
            break
    await client.flush()
    meter.ended = now()


async def _publish(client: Any, job: dict[str, Any]) -> AsyncIterator[int]:
    """Publish forever, yielding 100 after every 100 messages."""
    while True:
        for _ in range(100):
            await client.publish(job["subject"], job["payload"])
        yield 100


async def _publish_sync(client: Any, job: dict[str, Any]) -> AsyncIterator[int]:
    """Publish to a stream forever, yielding 1 after each ack."""
    js = client.jetstream(prefix=job["api"])
    while True:
        await js.publish(job["subject"], job["payload"])
        yield 1


async def _publish_async(client: Any, job: dict[str, Any]) -> AsyncIterator[int]:
    """Publish batches to a stream forever, yielding the batch size once a batch is acked."""
    js = client.jetstream(prefix=job["api"])
    while True:
        for _ in range(job["batch"]):
            await js.publish_async(job["subject"], job["payload"])
        await js.publish_async_completed()
        yield job["batch"]


async def _fetch(client: Any, job: dict[str, Any]) -> AsyncIterator[int]:
    """Fetch and ack batches from the job's consumer forever, yielding the size of each."""
    consumer = await client.jetstream(prefix=job["api"]).pull_subscribe_bind(
        consumer=job["consumer"], stream=job["stream"]
    )
    while True:
        messages = await consumer.fetch(job["batch"])
        for message in messages:
            await message.ack()
        yield len(messages)


async def _put(client: Any, job: dict[str, Any]) -> AsyncIterator[int]:
    """Put the job's numbered keys into its bucket, yielding 1 after each."""
    bucket = await client.jetstream(prefix=job["api"]).key_value(job["bucket"])
    for key in range(job["msgs"]):
        await bucket.put(str(key), job["payload"])
        yield 1


async def _get(client: Any, job: dict[str, Any]) -> AsyncIterator[int]:
    """Get the job's numbered keys from its bucket, yielding 1 after each."""
    bucket = await client.jetstream(prefix=job["api"]).key_value(job["bucket"])
    for key in range(job["msgs"]):
        await bucket.get(str(key))
        yield 1


async def _request(client: Any, job: dict[str, Any]) -> AsyncIterator[int]:
    """Send requests forever, yielding 1 after each reply."""
    while True:
        await client.request(job["subject"], job["payload"])
        yield 1


RUNS: dict[str, Workload] = {
    "pub": _publish,
    "js-pub-sync": _publish_sync,
    "js-pub-async": _publish_async,
    "js-fetch": _fetch,
    "kv-put": _put,
    "kv-get": _get,
    "request": _request,
}
