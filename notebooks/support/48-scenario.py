"""Every job has exactly one result, whatever happens to the worker."""

import asyncio
import os
from contextlib import suppress
from pathlib import Path

import nats
from nats import NATS

FAULTS = ["kill", "drop", "sigterm", "restart", "delete-consumer", "freeze", "delay", "lose", "late"]


async def setup(nc: NATS, folder: Path) -> None:
    """Create the streams and the consumer."""
    js, replicas = nc.jetstream(), int(os.environ.get("REPLICAS", 1))
    await js.add_stream(name="JOBS", subjects=["jobs"], retention="workqueue", num_replicas=replicas)
    await js.add_stream(name="DONE", subjects=["done"], num_replicas=replicas)
    await js.add_consumer("JOBS", durable_name="workers", ack_policy="explicit")


async def ready(nc: NATS, folder: Path) -> bool:
    """Return whether a worker is pulling. The autoscaler connects before its first worker has started."""
    return (await nc.jetstream().consumer_info("JOBS", "workers")).num_waiting > 0


async def workload(nc: NATS, folder: Path) -> None:
    """Publish two jobs."""
    for job in b'{"id": 1}', b'{"id": 2}':
        while True:
            with suppress(nats.errors.Error):  # the server may be down
                await nc.jetstream().publish("jobs", job, timeout=1)
                break
            await asyncio.sleep(0.1)


async def invariant(nc: NATS, folder: Path) -> None:
    """DONE has one result for each job."""
    js = nc.jetstream()
    count = (await js.stream_info("DONE")).state.messages
    results = sorted([(await js.get_msg("DONE", seq + 1)).data for seq in range(count)])
    assert results == [b"1", b"2"], f"results: {results}"
