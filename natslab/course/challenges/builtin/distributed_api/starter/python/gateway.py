"""The gateway for the challenge "Distributed API"."""

import asyncio
import json
import os
import signal
import time

import nats
import nats.errors
from nats.aio.client import Client
from nats.aio.msg import Msg

ERROR = "Nats-Service-Error-Code"


class Gateway:
    """Answers requests on api.product."""

    def __init__(self, nc: Client) -> None:
        self.nc = nc
        # your code here

    async def reply_error(self, msg: Msg, code: str) -> None:
        """Reply with an error code."""
        await self.nc.publish(msg.reply, headers={ERROR: code})

    async def receive(self, msg: Msg) -> None:
        """Handle a request. nats-py calls this for one message at a time."""
        # your code here
        await self.reply_error(msg, "503")


async def main() -> None:
    """Answer requests until SIGTERM arrives."""
    nc = await nats.connect(os.environ["NATS_URL"], max_reconnect_attempts=-1, reconnect_time_wait=0.2)
    gateway, stopping = Gateway(nc), asyncio.Event()
    loop = asyncio.get_running_loop()
    for signum in signal.SIGTERM, signal.SIGINT:  # on Windows, only SIGINT (Ctrl-C) can be handled
        signal.signal(signum, lambda *_: loop.call_soon_threadsafe(stopping.set))
    requests = await nc.subscribe("api.product", queue="gateway", cb=gateway.receive)
    await stopping.wait()
    # your code here
    await nc.drain()


asyncio.run(main())
