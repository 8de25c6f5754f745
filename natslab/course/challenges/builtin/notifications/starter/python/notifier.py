"""The service for the challenge "Notifications"."""

import asyncio
import json
import os
from typing import Any

import nats
import nats.errors
from nats.aio.client import Client
from nats.aio.msg import Msg
from nats.js.errors import KeyNotFoundError, NotFoundError


async def prepare(nc: Client) -> None:
    """Create the service's storage, and subscribe to its requests."""
    # your code here


async def notify(nc: Client, event: dict[str, Any]) -> None:
    """Notify the recipients of one event."""
    print("received", event)
    # your code here


async def main() -> None:
    """Fetch events one at a time, forever."""
    nc = await nats.connect(os.environ["NATS_URL"], max_reconnect_attempts=-1, reconnect_time_wait=0.2)
    await prepare(nc)
    events = await nc.jetstream().pull_subscribe_bind("notifier", "EVENTS")
    while True:
        try:
            (msg,) = await events.fetch(1, timeout=2)
        except (TimeoutError, nats.errors.Error):  # no event, or no leader at the moment
            await asyncio.sleep(0.05)
            continue
        try:
            await notify(nc, json.loads(msg.data))
        except (TimeoutError, nats.errors.Error) as error:
            print("will try again:", repr(error))
            await msg.nak(delay=0.3)
        else:
            await msg.ack()


asyncio.run(main())
