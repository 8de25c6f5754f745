"""Helpers for challenge scenarios: random IDs, and NATS calls that retry while a server is unavailable."""

from __future__ import annotations

import asyncio
import contextlib
import json
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from random import Random
from typing import Any, TypeVar

import nats.errors
from nats.aio.client import Client
from nats.aio.msg import Msg
from nats.js.errors import NotFoundError

from natslab._util.files import load_json

T = TypeVar("T")

RETRY_TIMEOUT = 25.0  # seconds; longer than an election


def random_ids(random: Random, prefix: str, count: int) -> list[str]:
    """Return `count` different IDs such as "job-4f2a"."""
    return [f"{prefix}-{number:04x}" for number in random.sample(range(0x1000, 0x10000), count)]


async def retry(call: Callable[[], Awaitable[T]], timeout: float = RETRY_TIMEOUT) -> T:
    """Return the result of `call()`, repeating it after timeouts and NATS errors for `timeout` seconds."""
    deadline = time.monotonic() + timeout
    while True:
        try:
            return await call()
        except NotFoundError:
            raise
        except (TimeoutError, nats.errors.Error):
            if time.monotonic() > deadline:
                raise
            await asyncio.sleep(0.2)


async def store(nc: Client, subject: str, payload: object, message_id: str) -> None:
    """Store a message in its stream exactly once; `payload` is sent as JSON unless it is bytes."""
    data = payload if isinstance(payload, bytes) else json.dumps(payload).encode()
    await retry(lambda: nc.jetstream().publish(subject, data, timeout=2, headers={"Nats-Msg-Id": message_id}))


async def request(nc: Client, subject: str, fields: dict[str, Any], timeout: float) -> Msg:
    """Send the program a JSON request, and return the first reply to any attempt.

    The request is repeated every 2 s, or sooner if there are no responders. Raises AssertionError after
    `timeout` seconds.
    """
    payload, deadline = json.dumps(fields), time.monotonic() + timeout
    attempts: set[asyncio.Task[Msg]] = set()
    try:
        while time.monotonic() < deadline:
            attempts.add(asyncio.create_task(nc.request(subject, payload.encode(), timeout=timeout)))
            ended, attempts = await asyncio.wait(attempts, timeout=2, return_when=asyncio.FIRST_COMPLETED)
            for attempt in ended:
                with contextlib.suppress(TimeoutError, nats.errors.Error):
                    return attempt.result()
            if ended:
                await asyncio.sleep(0.2)
    finally:
        for attempt in attempts:
            attempt.cancel()
    raise AssertionError(f"Replies: {payload} on {subject} got no reply within {timeout:g} s.")


def quote(data: bytes) -> str:
    """Return the start of a payload as text, for the message of a failed assertion."""
    return data[:120].decode(errors="replace") or "an empty payload"


def parse_object(data: bytes) -> dict[str, Any]:
    """Return the JSON object in a program's message; {} if it is anything else."""
    try:
        value = load_json(data)
    except ValueError:
        return {}
    return value if isinstance(value, dict) else {}


@dataclass(frozen=True)
class Stored:
    """A message in a stream."""

    sequence: int
    subject: str
    data: bytes
    headers: dict[str, str]

    @property
    def fields(self) -> dict[str, Any]:
        """The JSON object in its payload; {} if that is anything else."""
        return parse_object(self.data)

    def __str__(self) -> str:
        return f"{quote(self.data)} (sequence {self.sequence} on {self.subject})"


async def read_stream(nc: Client, stream: str) -> list[Stored]:
    """Return a stream's messages in order, without using a consumer. Raises AssertionError if it is gone."""
    js = nc.jetstream(timeout=2)

    async def read() -> list[Stored]:
        try:
            state = (await js.stream_info(stream)).state
        except NotFoundError:
            raise AssertionError(f"The stream {stream} does not exist.") from None
        messages = []
        for sequence in range(max(state.first_seq, 1), state.last_seq + 1):
            try:
                msg = await js.get_msg(stream, sequence)
            except NotFoundError:  # it was deleted
                continue
            messages.append(Stored(sequence, msg.subject or "", msg.data or b"", msg.headers or {}))
        return messages

    return await retry(read)
