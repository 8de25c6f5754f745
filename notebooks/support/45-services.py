"""Validate orders, and start the services of a saga."""

import asyncio
import re
import sys
from collections.abc import Awaitable, Callable

import worker
from nats.aio.client import Client
from nats.aio.msg import Msg

NUMBERS = ("euros", "lamps", "parcels", "timeout")  # the timeout is in seconds


def parse_order(msg: Msg) -> dict:
    """Return the known fields of the order in a message. Raise InvalidMessage if one is invalid."""
    order = worker.parse_json(msg, id=str, **dict.fromkeys(NUMBERS, int))
    if not re.fullmatch(r"[\w-]{1,64}", order["id"], re.ASCII):  # it becomes a key and part of a subject
        raise worker.InvalidMessage("the id must be 1 to 64 letters, digits, hyphens or underscores")
    if not all(0 <= order[name] <= 10**8 for name in NUMBERS):
        raise worker.InvalidMessage("a number is negative or too large")
    return {name: order[name] for name in ("id", *NUMBERS)}


def run(services: dict[str, Callable[[Client, str], Awaitable[None]]]) -> None:
    """Run the services that are named on the command line, or else all of them."""
    names = sys.argv[1:] or list(services)

    async def start(nc: Client) -> None:
        await asyncio.gather(*(services[name](nc, name) for name in names))

    worker.run("-".join(names), start)
