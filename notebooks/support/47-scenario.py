"""One sale is counted exactly once in each of its windows, whatever fails."""

import asyncio
import json
import os
from contextlib import suppress
from pathlib import Path

import nats
import processor
from nats import NATS

FAULTS = ["kill", "drop", "sigterm", "restart", "delete-consumer", "freeze", "delay", "lose", "late"]
EVENTS = {
    "cafe.price": b'{"time": 0, "product": "tea", "cents": 300}',
    "cafe.sale": b'{"time": 10, "product": "tea"}',
    "cafe.tick": b'{"time": 90}',
}


async def setup(nc: NATS, folder: Path) -> None:
    """Create the streams, the consumer and the checkpoint."""
    js, replicas = nc.jetstream(), int(os.environ.get("REPLICAS", 1))
    await js.add_stream(name="SALES", subjects=["cafe.*"], num_replicas=replicas)
    await js.add_consumer("SALES", durable_name="windows", ack_policy="explicit", max_ack_pending=1)
    await processor.deploy(js, max_results=10, replicas=replicas)


async def workload(nc: NATS, folder: Path) -> None:
    """Publish a price, a sale, and a tick that closes the first minute."""
    for subject, event in EVENTS.items():
        while True:
            with suppress(nats.errors.Error):  # the server may be down
                await nc.jetstream().publish(subject, event, headers={"Nats-Msg-Id": subject}, timeout=1)
                break
            await asyncio.sleep(0.1)


async def invariant(nc: NATS, folder: Path) -> None:
    """RESULTS has the two windows that end at 60, and nothing else."""
    js = nc.jetstream()
    count = (await js.stream_info("RESULTS")).state.messages
    stored = [await js.get_msg("RESULTS", seq + 1) for seq in range(count)]
    results = [(msg.subject, json.loads(msg.data)) for msg in stored]
    window = {"end": 60, "sales": 1, "cents": 300}
    assert results == [("results.tumbling", window), ("results.sliding", window)], f"results: {results}"
