"""The setup and the failover for the challenge "Cross-region replication"."""

import asyncio
import contextlib
import json
import os
from collections.abc import Awaitable, Callable

import nats
import nats.errors
from nats.js import JetStreamContext
from nats.js.api import Placement, StreamSource

REGIONS = ("east", "west")


# your code here
async def set_up(js: JetStreamContext) -> None:
    """Create the streams, unless they exist."""
    print("setting up")
    # your code here


async def fail_over(js: JetStreamContext, lost: str) -> None:
    """Make the surviving region accept the orders of the region `lost`."""
    print("failing over from", lost)
    # your code here


async def main() -> None:
    """Serve the requests one at a time, forever."""
    nc = await nats.connect(os.environ["NATS_URL"], max_reconnect_attempts=-1)
    js = nc.jetstream(timeout=3)
    requests = await nc.subscribe("regions.*")
    async for msg in requests.messages:
        reply = {}
        try:
            if msg.subject == "regions.setup":
                await set_up(js)
            elif msg.subject == "regions.failover":
                await fail_over(js, json.loads(msg.data)["lost"])
        except (TimeoutError, nats.errors.Error) as error:
            reply = {"error": str(error)}
        await msg.respond(json.dumps(reply).encode())


asyncio.run(main())
