"""Follows the journal with an ordered consumer, appends with an expected sequence, and replies through the services framework."""

import asyncio
import json
import os
from collections import Counter
from typing import Any

import nats
import nats.errors
import nats.micro
from nats.aio.msg import Msg
from nats.js import JetStreamContext
from nats.js.errors import APIError
from nats.micro.request import Request

WRONG_LAST_SEQUENCE = (10071, 10164)


class Ledger:
    """The balances, as of the last journal entry that this copy has received."""

    def __init__(self, js: JetStreamContext) -> None:
        self.js = js
        self.balances: Counter[str] = Counter()
        self.booked: set[str] = set()
        self.sequence = 0
        self.changed = asyncio.Condition()

    async def apply_entry(self, msg: Msg) -> None:
        """Add the next journal entry to the balances."""
        if msg.metadata.sequence.stream != self.sequence + 1:
            return
        entry = json.loads(msg.data)
        self.balances[entry["from"]] -= entry["amount"]
        self.balances[entry["to"]] += entry["amount"]
        self.booked.add(entry["id"])
        self.sequence += 1
        async with self.changed:
            self.changed.notify_all()

    async def catch_up(self) -> None:
        """Wait until every entry that is now in the journal has been applied."""
        last = (await self.js.stream_info("JOURNAL")).state.last_seq
        async with asyncio.timeout(1), self.changed:
            await self.changed.wait_for(lambda: self.sequence >= last)

    async def transfer(self, entry: dict[str, Any]) -> dict[str, Any]:
        """Book a transfer if it is new and covered, and return the reply."""
        while True:
            await self.catch_up()
            if entry["id"] in self.booked:
                return {"status": "accepted"}
            if self.balances[entry["from"]] < entry["amount"]:
                return {"status": "rejected"}
            headers = {"Nats-Expected-Last-Sequence": str(self.sequence)}
            try:
                await self.js.publish("journal.entries", json.dumps(entry).encode(), headers=headers)
            except APIError as error:
                if error.err_code not in WRONG_LAST_SEQUENCE:
                    raise
            else:
                return {"status": "accepted"}

    async def balance(self, request: dict[str, Any]) -> dict[str, Any]:
        """Return the reply to a balance request."""
        await self.catch_up()
        return {"balance": self.balances[request["account"]]}


async def main() -> None:
    """Answer requests, forever."""
    nc = await nats.connect(os.environ["NATS_URL"], max_reconnect_attempts=-1, reconnect_time_wait=0.2)
    ledger = Ledger(nc.jetstream(timeout=1))
    while True:
        try:
            await ledger.js.subscribe(
                "journal.entries", stream="JOURNAL", cb=ledger.apply_entry, ordered_consumer=True, idle_heartbeat=1
            )
            break
        except (TimeoutError, nats.errors.Error):
            await asyncio.sleep(0.2)

    async def answer(request: Request) -> None:
        method = ledger.transfer if request.subject == "ledger.transfer" else ledger.balance
        try:
            await request.respond(json.dumps(await method(json.loads(request.data))).encode())
        except (TimeoutError, nats.errors.Error) as error:
            print("no reply, so the client will try again:", repr(error), flush=True)

    service = await nats.micro.add_service(nc, name="ledger", version="1.0.0")
    for name in ("transfer", "balance"):
        await service.add_endpoint(name=name, subject=f"ledger.{name}", handler=answer)
    await asyncio.Event().wait()


asyncio.run(main())
