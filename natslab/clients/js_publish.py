"""Publish to a stream, parse its PubAck, and report that to the client registry."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from typing import Any, Protocol, TypeVar, runtime_checkable

import msgspec
import nats.errors
from nats.aio.client import Client as NatsClient
from nats.aio.msg import Msg

from natslab.clients.in_flight import PendingRequest, current_request
from natslab.clients.jsapi import JetStreamError, make_api_error
from natslab.clients.publish_errors import explain
from natslab.errors import ClientError, NoResponders, Timeout


@runtime_checkable
class AckReporter(Protocol):
    """A lab's client, which reports the streams' replies to its registry."""

    def tell_stored(self, ask: PendingRequest, subject: str, size: int, ack: PubAck) -> None:
        """Report that a stream acknowledged the publish `ask`, whose payload had `size` bytes."""

    def tell_refused(self, ask: PendingRequest, stream: str, code: int, error: str) -> None:
        """Report that a stream refused the publish `ask`, with the server's code and description."""


class PubAck(msgspec.Struct, frozen=True, omit_defaults=True):
    """A stream's acknowledgement of a publish.

    `val` is the value of a counter; `batch` and `count` are the ID and size of a committed batch.
    """

    stream: str
    seq: int = 0
    duplicate: bool = False
    domain: str = ""
    val: str = ""
    batch: str = ""
    count: int = 0


class _PublishReply(msgspec.Struct):
    """The JSON reply to a stream publish: the fields of a PubAck, or an `error`."""

    stream: str = ""
    seq: int = 0
    duplicate: bool = False
    domain: str = ""
    val: str = ""
    batch: str = ""
    count: int = 0
    error: dict[str, Any] | None = None


T = TypeVar("T")
MAX_SEQUENTIAL = 100  # up to this many messages, each waits for the previous reply
MAX_IN_FLIGHT = 100  # with more messages, this many are sent together

ExchangeCallback = Callable[[str, bytes, bytes], None]  # subject, payload, reply

DECODER = msgspec.json.Decoder(_PublishReply)


async def store(
    client: NatsClient,
    subject: str,
    payload: bytes = b"",
    headers: dict[str, str] | None = None,
    timeout: float = 5.0,
    on_exchange: ExchangeCallback | None = None,
) -> PubAck:
    """Publish to a stream with any client and return the PubAck; a lab's client also reports it.

    `on_exchange` receives the raw subject, payload and reply. Raises as `Client.store` does.
    """
    request = PendingRequest(stored=True)
    reply = await _request(client, request, subject, payload, headers, timeout)
    if on_exchange is not None:
        on_exchange(subject, payload, reply.data)
    ack = _parse_reply(client, request, subject, headers or {}, reply.data)
    if isinstance(client, AckReporter):
        client.tell_stored(request, subject, len(payload), ack)
    return ack


async def store_batch(
    client: NatsClient,
    messages: Sequence[tuple[str, bytes, dict[str, str]]],
    batch: str,
    timeout: float = 5.0,
    on_exchange: ExchangeCallback | None = None,
) -> PubAck:
    """Publish (subject, payload, headers) messages as an atomic batch, and return the commit's PubAck.

    A stream stores all of them or none (ADR-50). `batch` is an ID of at most 64 characters. Raises as `store`
    does, and then nothing is stored. A lab's client also reports each message as stored.
    """
    requests = [PendingRequest(stored=True) for _ in messages]

    async def send(number: int) -> PubAck | None:
        """Send message `number` of the batch; return the PubAck if it is the last, else None."""
        last = number == len(messages) - 1
        subject, payload, headers = messages[number]
        all_headers = {**headers, "Nats-Batch-Id": batch, "Nats-Batch-Sequence": str(number + 1)}
        if last:
            all_headers["Nats-Batch-Commit"] = "1"
        reply = await _request(client, requests[number], subject, payload, all_headers, timeout)
        if on_exchange is not None:
            on_exchange(subject, payload, reply.data)
        # For all but the last message, the stream replies with an empty message or an error.
        if not (last or reply.data):
            return None
        ack = _parse_reply(client, requests[number], subject, all_headers, reply.data)
        if last:
            return ack
        raise ClientError(
            f"Stream {ack.stream} does not support atomic batches, so it stored message {number + 1} as an "
            "ordinary message.",
            "Publish without --atomic.",
        )

    ack = None
    async for replies in send_in_groups(send, len(messages)):
        for reply in replies:
            if isinstance(reply, BaseException):
                raise reply
            ack = reply
    assert ack is not None
    if isinstance(client, AckReporter):
        for seq, request, (subject, payload, _) in zip(
            range(ack.seq - len(requests) + 1, ack.seq + 1), requests, messages, strict=True
        ):
            client.tell_stored(request, subject, len(payload), PubAck(ack.stream, seq))
    return ack


async def send_in_groups(
    send: Callable[[int], Awaitable[T]], count: int, sequential: bool = False
) -> AsyncIterator[list[T | BaseException]]:
    """Call `send(i)` for i below `count` in groups, and yield each group's results or exceptions in order.

    The first message is sent alone. So is every other if `sequential` or `count` is at most 100; otherwise
    groups of 100 are sent concurrently.
    """
    sent = 0
    while sent < count:
        size = 1 if not sent or sequential or count <= MAX_SEQUENTIAL else min(MAX_IN_FLIGHT, count - sent)
        tasks = [asyncio.ensure_future(send(number)) for number in range(sent, sent + size)]
        yield await asyncio.gather(*tasks, return_exceptions=True)
        sent += size


async def _request(
    client: NatsClient,
    ask: PendingRequest,
    subject: str,
    payload: bytes,
    headers: dict[str, str] | None,
    timeout: float,
) -> Msg:
    """Send a stream publish, tracked by `ask`, and return the reply. Raises NoResponders or Timeout."""
    token = current_request.set(ask)
    try:
        return await client.request(subject, payload, timeout=timeout, headers=headers)
    except nats.errors.NoRespondersError:
        raise NoResponders(
            f"No stream captures the subject {subject}.",
            "Create a stream for that subject (%js stream add), or publish without waiting for an "
            "acknowledgement.",
            subject,
        ) from None
    except nats.errors.TimeoutError:
        raise Timeout(
            f"No stream acknowledged the message on {subject} within {timeout:g} s.",
            "Either the subject has a subscriber but no stream, or the server is frozen.",
            subject,
        ) from None
    finally:
        current_request.reset(token)


def _parse_reply(
    client: NatsClient, request: PendingRequest, subject: str, headers: dict[str, str], data: bytes
) -> PubAck:
    """Parse a stream's reply `data` into a PubAck.

    Reports a refusal and raises JetStreamError for it. Raises ClientError if the reply is not a stream's.
    """
    try:
        reply = DECODER.decode(data)
        if reply.error is None and not reply.stream:
            raise ValueError
    except (msgspec.MsgspecError, ValueError, RecursionError):
        raise ClientError(
            f"The reply on {subject} did not come from a stream: {data[:60]!r}.",
            "An ordinary subscriber is replying on that subject. To publish without expecting a JetStream "
            "acknowledgement, omit -J.",
        ) from None
    if reply.error is not None:
        error = make_publish_error(subject, headers, reply.error, reply.stream)
        if isinstance(client, AckReporter):
            client.tell_refused(request, reply.stream, error.code, error.description)
        raise error
    return PubAck(reply.stream, reply.seq, reply.duplicate, reply.domain, reply.val, reply.batch, reply.count)


def make_publish_error(
    subject: str, headers: dict[str, str], error: dict[str, Any], stream: str
) -> JetStreamError:
    """Return the JetStreamError for the `error` with which `stream` refused a message with these headers."""
    exc = make_api_error(subject, dict(headers), error)
    explanation = explain(exc.code, subject, headers, exc.description)
    if explanation is None:
        # The generic hints have a placeholder for the stream's name.
        explanation = (exc.what, exc.hint.replace(" NAME ", f" {stream} ") if stream else exc.hint)
    exc.what, exc.hint = exc.args = explanation
    return exc
