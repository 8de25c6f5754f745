"""A worker for the challenge "Work queue"."""

import asyncio
import hashlib
import json
import os

import nats
import nats.errors
from nats.aio.msg import Msg
from nats.js import JetStreamContext


async def handle(js: JetStreamContext, msg: Msg) -> None:
    """Process one job."""
    print("received", msg.data)
    # your code here
    await msg.ack()


async def main() -> None:
    """Fetch jobs one at a time, forever."""
    nc = await nats.connect(os.environ["NATS_URL"], max_reconnect_attempts=-1, reconnect_time_wait=0.2)
    js = nc.jetstream()
    jobs = await js.pull_subscribe_bind("workers", "JOBS")
    while True:
        try:
            (msg,) = await jobs.fetch(1, timeout=2)
        except (TimeoutError, nats.errors.Error):  # no job, or no leader at the moment
            await asyncio.sleep(0.05)
            continue
        await handle(js, msg)


asyncio.run(main())
