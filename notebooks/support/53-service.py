"""A JetStream worker in plain nats-py: it reconnects, retries, keeps dead letters and stops gracefully."""

import asyncio
import json
import logging
import os
import random
import signal
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from urllib.parse import quote

import nats
from nats.aio.client import Client
from nats.aio.msg import Msg
from nats.js import JetStreamContext
from nats.js.errors import BadRequestError, NotFoundError

# Times are in seconds. The random wait keeps all copies from reconnecting at the same moment.
RECONNECT_WAIT = float(os.environ.get("RECONNECT_WAIT", random.uniform(1, 5)))
ACK_WAIT = float(os.environ.get("ACK_WAIT", 30))  # for new consumers
RETRY_DELAY = float(os.environ.get("RETRY_DELAY", 1))  # after the first failure; it grows to 60 times that
JOB_TIMEOUT = float(os.environ.get("JOB_TIMEOUT", 600))
REPLICAS = int(os.environ.get("REPLICAS", 1))  # for new streams; use 3 in a cluster
MAX_ATTEMPTS = 10

Handler = Callable[[Msg], Awaitable[None]]
Start = Callable[[Client], Awaitable[None]]
log = logging.getLogger("worker")
stopping = asyncio.Event()

# nats-py 2.17 takes any message with a header called Status for a notice from the server, so that `fetch`
# fails on it again and again. Unlike those notices, a real message has a reply subject for its ack.
JetStreamContext.is_status_msg = staticmethod(
    lambda msg: None if msg is None or msg.reply else (msg.headers or {}).get("Status")
)


async def connect(name): ...


async def serve(nc): ...


async def main(name, start): ...


def run(name: str, start: Start) -> None:
    """Run a service. `start` subscribes and returns, or works until `stopping` is set, as `serve` does."""
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(message)s")
    asyncio.run(main(name, start))


# The billing service
import sqlite3
from contextlib import closing


def record(charge): ...


async def handle(msg): ...


async def start(nc): ...


if __name__ == "__main__":
    run("billing", start)
