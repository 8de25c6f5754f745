"""The service for the challenge "Financial ledger"."""

import asyncio
import json
import os
from collections import Counter
from typing import Any

import nats
import nats.errors
from nats.aio.msg import Msg
from nats.js import JetStreamContext
from nats.js.errors import APIError

WRONG_LAST_SEQUENCE = (10071, 10164)  # JetStream's error codes for a failed expectation


class Ledger:
    """The state of the accounts. Its methods are called one at a time."""

    def __init__(self, js: JetStreamContext) -> None:
        self.js = js
        self.balances: Counter[str] = Counter()
        # your code here

    async def transfer(self, entry: dict[str, Any]) -> dict[str, Any]:
        """Return the reply to a transfer."""
        # your code here
        return {"status": "rejected"}

    async def balance(self, request: dict[str, Any]) -> dict[str, Any]:
        """Return the reply to a balance request."""
        # your code here
        return {"balance": self.balances[request["account"]]}


async def main() -> None:
    """Answer requests, forever."""
    nc = await nats.connect(os.environ["NATS_URL"], max_reconnect_attempts=-1, reconnect_time_wait=0.2)
    ledger = Ledger(nc.jetstream(timeout=1))

    async def answer(msg: Msg) -> None:
        method = ledger.transfer if msg.subject == "ledger.transfer" else ledger.balance
        try:
            await msg.respond(json.dumps(await method(json.loads(msg.data))).encode())
        except (TimeoutError, nats.errors.Error) as error:
            print("no reply, so the client will try again:", repr(error))

    await nc.subscribe("ledger.*", queue="ledger", cb=answer)
    await asyncio.Event().wait()


asyncio.run(main())
