"""Publishing to a stream: what the server answers (PubAck), typed, and told to the hub."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from typing import Any, Protocol, TypeVar, runtime_checkable

import msgspec
import nats.errors
from nats.aio.client import Client as NatsClient
from nats.aio.msg import Msg

from natslab.clients import records
from natslab.clients.in_flight import PendingRequest, asking
from natslab.clients.jsapi import JetStreamError, refusal
from natslab.clients.publish_errors import explain
from natslab.errors import ClientError, NoResponders, Timeout


@runtime_checkable
class Tells(Protocol):
    """A client of a lab, which tells its hub what streams answer."""

    def tell_stored(self, ask: PendingRequest, subject: str, size: int, ack: PubAck) -> None:
        """A stream has the message of `ask`, of `size` bytes."""

    def tell_refused(self, ask: PendingRequest, stream: str, code: int, error: str) -> None:
        """A stream refused it, with the server's code and words."""


class PubAck(msgspec.Struct, frozen=True, omit_defaults=True):
    """What a stream answers to a publish.

    `val` is the value of a counter; `batch` and `count` are those of a committed batch.
    """

    stream: str
    seq: int = 0
    duplicate: bool = False
    domain: str = ""
    val: str = ""
    batch: str = ""
    count: int = 0


class _Answer(msgspec.Struct):
    """The same, or an error, as it is on the wire."""

    stream: str = ""
    seq: int = 0
    duplicate: bool = False
    domain: str = ""
    val: str = ""
    batch: str = ""
    count: int = 0
    error: dict[str, Any] | None = None


T = TypeVar("T")
FEW = 100  # messages of which each waits for the answer to the one before
AT_ONCE = 100  # of more than these, so many are on their way together

Heard = Callable[[str, bytes, bytes], None]  # subject, payload, answer

DECODER = msgspec.json.Decoder(_Answer)
_HEEDED = ("nats-", "kv-operation")  # what the headers that a stream heeds begin with


def stored(
    told: records.Published,
    stream: str,
    seq: int,
    *,
    duplicate: bool = False,
    code: int = 0,
    error: str = "",
) -> records.Stored:
    """The report of a stream's answer, which came now, to a message that was told as `told`."""
    return records.Stored(
        at=time.time(),
        client=told.client,
        id=told.id,
        stream=stream,
        subject=told.subject,
        seq=seq,
        size=told.size,
        payload=told.payload,
        headers=tuple((k, v) for k, v in told.headers if k.lower().startswith(_HEEDED)),
        duplicate=duplicate,
        code=code,
        error=error,
    )


async def store(
    client: NatsClient,
    subject: str,
    payload: bytes = b"",
    headers: dict[str, str] | None = None,
    timeout: float = 5.0,
    heard: Heard | None = None,
) -> PubAck:
    """As `Client.store`, for any client; the answers of a lab's client are told.

    `heard` is told subject, payload and answer as they were on the wire.
    """
    ask = PendingRequest(stored=True)
    answer = await _ask(client, ask, subject, payload, headers, timeout)
    if heard is not None:
        heard(subject, payload, answer.data)
    ack = _read(client, ask, subject, headers or {}, answer.data)
    if isinstance(client, Tells):
        client.tell_stored(ask, subject, len(payload), ack)
    return ack


async def store_batch(
    client: NatsClient,
    messages: Sequence[tuple[str, bytes, dict[str, str]]],
    batch: str,
    timeout: float = 5.0,
    heard: Heard | None = None,
) -> PubAck:
    """Publish subjects, payloads and headers as one batch: a stream takes all of them, or none (ADR-50).

    `batch` is an id of at most 64 characters. Returns the answer to the last, which commits; raises as
    `store`, and then nothing is stored.
    """
    asks = [PendingRequest(stored=True) for _ in messages]

    async def send(number: int) -> PubAck | None:
        last = number == len(messages) - 1
        subject, payload, headers = messages[number]
        said = {**headers, "Nats-Batch-Id": batch, "Nats-Batch-Sequence": str(number + 1)}
        if last:
            said["Nats-Batch-Commit"] = "1"
        answer = await _ask(client, asks[number], subject, payload, said, timeout)
        if heard is not None:
            heard(subject, payload, answer.data)
        # To all but the last the stream answers with an empty message, or with a refusal.
        if not (last or answer.data):
            return None
        ack = _read(client, asks[number], subject, said, answer.data)
        if last:
            return ack
        raise ClientError(
            f"The stream {ack.stream} knows no batches: it stored message {number + 1} by itself.",
            "Publish without --atomic.",
        )

    ack = None
    async for answers in in_turn(send, len(messages)):
        for answer in answers:
            if isinstance(answer, BaseException):
                raise answer
            ack = answer
    assert ack is not None
    if isinstance(client, Tells):
        for seq, one, (subject, payload, _) in zip(
            range(ack.seq - len(asks) + 1, ack.seq + 1), asks, messages, strict=True
        ):
            client.tell_stored(one, subject, len(payload), PubAck(ack.stream, seq))
    return ack


async def in_turn(
    send: Callable[[int], Awaitable[T]], count: int, alone: bool = False
) -> AsyncIterator[list[T | BaseException]]:
    """What the messages 0 to count - 1 are answered, or why not, in order, part by part.

    The first goes alone, and so do all of a few; of many some are on their way before answers are waited
    for, unless each is to go `alone`.
    """
    done = 0
    while done < count:
        some = 1 if not done or alone or count <= FEW else min(AT_ONCE, count - done)
        tasks = [asyncio.ensure_future(send(number)) for number in range(done, done + some)]
        yield await asyncio.gather(*tasks, return_exceptions=True)
        done += some


async def _ask(
    client: NatsClient,
    ask: PendingRequest,
    subject: str,
    payload: bytes,
    headers: dict[str, str] | None,
    timeout: float,
) -> Msg:
    token = asking.set(ask)
    try:
        return await client.request(subject, payload, timeout=timeout, headers=headers)
    except nats.errors.NoRespondersError:
        raise NoResponders(
            f"No stream takes messages on {subject}.",
            "Make a stream with that subject (%js stream add), or publish without waiting for one.",
            subject,
        ) from None
    except nats.errors.TimeoutError:
        raise Timeout(
            f"No stream acknowledged the message to {subject} within {timeout:g} s.",
            "Somebody subscribes there, and no stream takes it; or the server is frozen.",
            subject,
        ) from None
    finally:
        asking.reset(token)


def _read(
    client: NatsClient, ask: PendingRequest, subject: str, headers: dict[str, str], data: bytes
) -> PubAck:
    try:
        said = DECODER.decode(data)
        if said.error is None and not said.stream:
            raise ValueError
    except (msgspec.MsgspecError, ValueError, RecursionError):
        raise ClientError(
            f"What answered on {subject} is no stream: {data[:60]!r}.",
            "A subscriber answers there. Publish without -J.",
        ) from None
    if said.error is not None:
        error = refused(subject, headers, said.error, said.stream)
        if isinstance(client, Tells):
            client.tell_refused(ask, said.stream, error.code, error.description)
        raise error
    return PubAck(said.stream, said.seq, said.duplicate, said.domain, said.val, said.batch, said.count)


def refused(subject: str, headers: dict[str, str], error: dict[str, Any], stream: str) -> JetStreamError:
    """The exception for the `error` that `stream` answered with to a message with these headers."""
    made = refusal(subject, dict(headers), error)
    sentence = explain(made.code, subject, headers, made.description)
    if sentence is None:
        # The general sentences know no name.
        sentence = made.what, made.hint.replace(" NAME ", f" {stream} ") if stream else made.hint
    made.what, made.hint = made.args = sentence
    return made
