"""A forwarder for the challenge "Throughput"."""

import asyncio
import json
import os

import nats
import nats.errors
import nats.js.errors
from nats.aio.msg import Msg
from nats.js import JetStreamContext


# your code here
async def main() -> None:
    """Receive the readings in order, forever."""
    nc = await nats.connect(os.environ["NATS_URL"], max_reconnect_attempts=-1)
    cloud = nc.jetstream(domain="cloud", timeout=2)
    readings = await nc.jetstream().subscribe("readings.*", ordered_consumer=True)
    # your code here
    async with asyncio.TaskGroup() as tasks:  # an error in one of its tasks ends the program
        async for msg in readings.messages:
            print("received", msg.data[:80])
            # your code here


asyncio.run(main())
