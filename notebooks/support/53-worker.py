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


async def connect(name: str) -> Client:
    """Connect to the comma-separated servers in NATS_URL. Keep trying, at the start and after an outage."""

    async def on_error(error: Exception) -> None:
        log.warning("connection error: %r", error)

    async def on_reconnect() -> None:
        log.info("reconnected")

    async def on_close() -> None:
        stopping.set()

    return await nats.connect(
        os.environ["NATS_URL"].split(","),
        name=name,  # identifies the service in the server's monitoring
        max_reconnect_attempts=-1,  # no limit
        reconnect_time_wait=RECONNECT_WAIT,
        ping_interval=10,  # detects a silent server in about 30 seconds instead of several minutes
        error_cb=on_error,
        reconnected_cb=on_reconnect,
        closed_cb=on_close,
    )


async def declare_stream(js: JetStreamContext, name: str, subjects: list[str], **config) -> None:
    """Create a stream. If it exists, leave it as it is."""
    try:
        await js.stream_info(name)
    except NotFoundError:
        await js.add_stream(name=name, subjects=subjects, num_replicas=REPLICAS, **config)


async def declare_consumer(js: JetStreamContext, stream: str, name: str, **config) -> float:
    """Create a durable consumer, or leave an existing one as it is. Return its ack wait in seconds."""
    try:
        info = await js.consumer_info(stream, name)
    except NotFoundError:
        info = await js.add_consumer(stream, durable_name=name, **{"ack_wait": ACK_WAIT, **config})
    if info.config.deliver_subject:
        raise ValueError(f"{name} is a push consumer, from which nothing can be fetched")
    return info.config.ack_wait


async def consume(nc: Client, stream: str, name: str, **config) -> AsyncIterator[tuple[Msg, float]]:
    """Yield each message of a durable consumer, with the consumer's ack wait, until `stopping` is set."""
    js, next_check = nc.jetstream(), 0.0
    subscription = await js.pull_subscribe_bind(name, stream)
    while not stopping.is_set():
        if not nc.is_connected:  # do not pile up pull requests in the reconnect buffer
            await asyncio.sleep(0.1)
            continue
        try:
            if time.monotonic() >= next_check:
                ack_wait = await declare_consumer(js, stream, name, **config)
                next_check = time.monotonic() + 60
            (msg,) = await subscription.fetch(1, timeout=1)
        except TimeoutError:  # no message arrived, or the connection dropped
            continue
        except (NotFoundError, BadRequestError):  # the stream is gone, or the configuration is invalid
            raise
        except nats.errors.Error as error:  # for example, the consumer is gone or has no leader
            log.warning("%s cannot fetch: %r", name, error)
            next_check = 0.0
            await asyncio.sleep(1)
        else:
            yield msg, ack_wait
    if not nc.is_closed:
        await subscription.unsubscribe()


async def attempt(msg: Msg, handle: Handler, ack_wait: float) -> None:
    """Handle a message once, sending in-progress acks. Raise TimeoutError after JOB_TIMEOUT."""

    async def report_progress() -> None:
        while True:
            await asyncio.sleep(ack_wait / 5)
            try:
                await msg.in_progress()
            except nats.errors.Error as error:
                log.warning("in-progress ack failed: %r", error)

    reporter = asyncio.create_task(report_progress())
    try:
        async with asyncio.timeout(JOB_TIMEOUT):
            await handle(msg)
    finally:
        reporter.cancel()


async def process(nc: Client, msg: Msg, handle: Handler, ack_wait: float, max_attempts: float) -> None:
    """Handle a message, and then send an ack, a nak or a term."""
    try:
        if msg.metadata.num_delivered > max_attempts:
            raise InvalidMessage(f"failed {max_attempts} times")
        await attempt(msg, handle, ack_wait)
    except InvalidMessage as error:
        await dead_letter(nc, msg, str(error))
    except Exception:
        log.exception("message %s failed, and will be retried", msg.metadata.sequence.stream)
        await msg.nak(delay=RETRY_DELAY * min(2 ** (msg.metadata.num_delivered - 1), 60))
    else:
        await msg.ack_sync(timeout=5)


class InvalidMessage(Exception):
    """The message that is being handled can never succeed, so it becomes a dead letter at once."""


def parse_json(msg: Msg, **fields: type) -> dict:
    """Return the JSON object in a message. Raise InvalidMessage unless it has these fields and types.

    Do not use this for a reply: a bad one says nothing about the message that is being handled.
    """
    try:
        value = json.loads(msg.data)
    except (ValueError, RecursionError):
        raise InvalidMessage("not JSON") from None
    if not isinstance(value, dict) or any(type(value.get(name)) is not kind for name, kind in fields.items()):
        raise InvalidMessage(f"not a JSON object with valid {', '.join(fields) or 'fields'}")
    return value


async def dead_letter(nc: Client, msg: Msg, reason: str) -> None:
    """Copy a message of the stream NAME to the stream NAME_DLQ, and then stop its redelivery."""
    js, meta, reason = nc.jetstream(), msg.metadata, reason.encode("unicode_escape").decode()[:200]
    log.error("message %s on %s is a dead letter: %s", meta.sequence.stream, msg.subject, reason)
    original = {}
    for key, value in (msg.headers or {}).items():
        # The server would act on Nats- headers again, and nats-py refuses to send some characters in a name.
        original[("Dead-" if key.startswith("Nats-") else "") + quote(key, safe="")] = value
    room = min(nc.max_payload - len(msg.data), 65535) - len("NATS/1.0\r\n\r\n")
    for headers in {**original, "Dead-Subject": msg.subject, "Dead-Reason": reason}, original, None:
        if not headers or sum(len(f"{k}: {v}\r\n".encode()) for k, v in headers.items()) <= room:
            break
    # Each message has a subject of its own, so a second copy replaces the first.
    await declare_stream(js, f"{meta.stream}_DLQ", [f"dead.{meta.stream}.>"], max_msgs_per_subject=1)
    subject = f"dead.{meta.stream}.{meta.consumer}.{meta.sequence.stream}.{meta.timestamp.timestamp():.0f}"
    await js.publish(subject, msg.data, headers=headers or None)
    await msg.term()


async def serve(nc: Client, stream: str, name: str, handle: Handler, max_attempts=MAX_ATTEMPTS, **config):
    """Pass each message of the durable consumer `name` to `handle`, until `stopping` is set."""
    async for msg, ack_wait in consume(nc, stream, name, **config):
        try:
            await process(nc, msg, handle, ack_wait, max_attempts)
        except nats.errors.Error as error:
            log.warning("message %s may be redelivered: %r", msg.metadata.sequence.stream, error)


async def main(name: str, start: Start) -> None:
    """Run a service until SIGTERM or SIGINT. Exit with an error if the connection is closed for good."""
    nc = await connect(name)
    loop = asyncio.get_running_loop()
    for signum in signal.SIGTERM, signal.SIGINT:  # on Windows, only SIGINT (Ctrl-C) can be handled
        signal.signal(signum, lambda *_: loop.call_soon_threadsafe(stopping.set))
    await start(nc)  # `serve` returns once its current job is finished
    await stopping.wait()
    if nc.is_closed:
        raise SystemExit(f"the connection to NATS was closed: {nc.last_error}")
    await (nc.drain() if nc.is_connected else nc.close())


def run(name: str, start: Start) -> None:
    """Run a service. `start` subscribes and returns, or works until `stopping` is set, as `serve` does."""
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(message)s")
    asyncio.run(main(name, start))
