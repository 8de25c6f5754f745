"""`nats publish`: to core NATS, to a stream, as an atomic batch, or on a schedule."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterator
from typing import Any

import click
from nats.aio.client import Client
from nats.nuid import NUID

from natslab.clients.barrier import sync
from natslab.clients.client import Client as LabClient
from natslab.clients.js_publish import (
    MAX_SEQUENTIAL,
    ExchangeCallback,
    PubAck,
    send_in_groups,
    store,
    store_batch,
)
from natslab.clients.subject import check_subject
from natslab.commands.common.context import Context, new_error_since
from natslab.commands.common.flags import COUNT, DURATION, flag, switch
from natslab.commands.common.protocol_lines import INBOX
from natslab.commands.common.registry import NATS
from natslab.commands.common.results import Ack, Published, one_line
from natslab.commands.core.message import (
    HEADER,
    Outgoing,
    check_force_stdin,
    message_wire_lines,
    parse_header,
)
from natslab.commands.core.schedule import Schedule
from natslab.commands.core.trace import trace_message
from natslab.errors import ClientError, CommandError, NatslabError
from natslab.tape.subject import matches

_MAX_BATCH = 100_000  # a batch stays in memory until it is stored; most servers allow 1,000
BULK_THRESHOLD = 2000  # above this many, messages are sent at full speed and only counted


#: The `--explain` paragraph for each way of publishing.
_WHY = {
    "plain": (
        "The client hands the server a subject and a payload. The server copies the message to every "
        "subscription that matches the subject, and to one member of each queue group. Nobody answers: when "
        "nobody listens, the message is gone (at most once)."
    ),
    "stored": (
        "A JetStream publish is a request: the stream that captures the subject stores the message and "
        "answers with its sequence, the PubAck. Without such a stream the server says at once that nobody "
        "is there."
    ),
    "batch": (
        "Each message says to which batch it belongs and which one it is; the stream keeps them aside and "
        "answers with an empty message. The last one says commit: then all of them are stored at once, with "
        "consecutive sequences, or, when anything is wrong, none."
    ),
    "planned": (
        "The message is stored like any other, and its headers tell the stream when to publish it, and to "
        "which of its own subjects. What the stream publishes then goes into the stream and from there to "
        "consumers; a plain subscription does not hear it. One schedule is kept for each subject."
    ),
}


def _publish_why(context: Context) -> str:
    """Return the `--explain` paragraph for a plain, JetStream, atomic or scheduled publish."""
    scheduled = Schedule.from_flags(context.values["subject"], context.values) is not None
    if context.values["atomic"]:
        return _WHY["batch"]
    if scheduled:
        return _WHY["planned"]
    return _WHY["stored" if context.values["jetstream"] else "plain"]


def _publish_wire(context: Context) -> list[str]:
    """Return the protocol lines of the first message that `publish` would send, for `--explain`."""
    values = context.values
    schedule = Schedule.from_flags(values["subject"], values)
    headers = [parse_header(h) for h in schedule.header] if schedule is not None else []
    if values["atomic"]:
        headers += [("Nats-Batch-Id", "…"), ("Nats-Batch-Sequence", "1"), ("Nats-Batch-Commit", "1")]
    to_stream = values["jetstream"] or values["atomic"] or schedule is not None
    return message_wire_lines(context, INBOX if to_stream else values["reply"] or "", headers)


@NATS.verb(
    "publish",
    "pub",
    example="%nats pub orders.new 'order {{Count}}' --count 3 -H Region:eu",
    takes_body=True,
    why=_publish_why,
    wire=_publish_wire,
)
@click.argument("subject")
@click.argument("body", required=False)
@flag("--reply", help="subject for answers")
@HEADER
@switch("--atomic", help="all messages or none: one batch of a stream; implies -J")
@flag("--count", type=COUNT, default=1, show_default=True, help="so many messages")
@switch("--force-stdin", help="take the payload from the cell body")
@switch("--jetstream", "-J", help="wait for the stream's acknowledgement")
@switch("--quiet", "-q", help="show nothing")
@flag("--schedule-after", help="the stream publishes it after so long: 30s; implies -J")
@flag("--schedule-at", help="… at this time: 2026-12-31T23:59:59Z")
@flag("--schedule-cron", help="… by six cron fields, seconds first ('0 30 9 * * *'), or @hourly")
@flag("--schedule-dest", help="the subject to which the stream publishes it; one of the stream's own")
@flag("--schedule-every", help="… again and again: 5s; 1s at least")
@flag("--schedule-source", help="publish the last message of this subject instead of the payload")
@flag("--schedule-ttl", help="what it publishes lives so long")
@flag(
    "--send-on", type=click.Choice(["newline", "eof"]), default="eof", show_default=True,
    help="newline: each line of the cell body is a message",
)  # fmt: skip
@flag("--sleep", type=DURATION, help="pause between messages")
@switch("--templates", default=True, help="fill in {{Count}}, {{Time}}, {{ID}}, {{Random 1 9}} and so on")
@switch("--dry-run", help="let the server route it without delivering it, and show the way")
async def publish(
    context: Context,
    subject: str,
    body: str | None,
    reply: str | None,
    header: tuple[str, ...],
    atomic: bool,
    count: int,
    force_stdin: bool,
    jetstream: bool,
    send_on: str,
    sleep: float | None,
    templates: bool,
    dry_run: bool,
    **schedule: Any,
) -> Published:
    """Publish messages.

    The payload is the argument or the cell body (%%nats pub SUBJECT), byte for byte. Templates in
    subject, payload and headers: {{Count}} {{Time}} {{TimeStamp}} {{Unix}} {{UnixNano}} {{ID}}
    {{Random 10 100}}.

    With -J a stream must take the message and say so. It heeds the headers Nats-Msg-Id (the same id
    again is a duplicate), Nats-Expected-Last-Sequence, Nats-Expected-Last-Subject-Sequence,
    Nats-Expected-Last-Msg-Id and Nats-Expected-Stream.
    """
    planned = Schedule.from_flags(subject, schedule)
    if atomic and planned is not None:
        raise CommandError("A batch cannot be scheduled.", "Use --atomic or a --schedule flag, not both.")
    if atomic and sleep:
        raise CommandError("A batch waits for nothing between its messages.", "Leave out --sleep.")
    check_force_stdin(context, force_stdin, body)
    extra = () if planned is None else planned.header
    outgoing = Outgoing(context, subject, body, (*header, *extra), templates=templates, send_on=send_on)
    if reply:
        check_subject(reply)
        if jetstream or atomic or planned is not None:
            raise CommandError(
                "The stream answers to the reply subject, so it cannot be given with -J.",
                "Leave out --reply.",
            )
    total = count * outgoing.body_count
    if atomic and total > _MAX_BATCH:
        raise CommandError(
            f"{total:,} messages are too many for one batch.",
            f"Send {_MAX_BATCH:,} at most, or leave out --atomic.",
        )
    async with context.client() as client:
        before = client.last_error
        if dry_run:
            target, payload, headers = next(outgoing.messages(1))
            preview = await trace_message(context, client, target, payload, headers, deliver=False)
            result = Published(target, 0, 0, preview=preview)
        elif atomic:
            result = await _publish_batch(context, client, outgoing, subject, count)
            result.notes += await _no_interest_notes(context, client, result)
        elif jetstream or planned is not None:
            result = await _publish_jetstream(context, client, outgoing, subject, count, sleep)
            result.plan = planned.summary if planned is not None else ""
            result.notes += await _no_interest_notes(context, client, result)
        else:
            sent = await _publish_core(client, outgoing, count, total, reply or "", sleep)
            async with asyncio.timeout(context.timeout):
                await sync(client)
            if (error := new_error_since(client, before)) is not None:
                raise error
            result = Published(subject, total, sent)
    result.notes += outgoing.notes
    return result


async def _publish_core(
    client: Client, outgoing: Outgoing, count: int, total: int, reply: str, sleep: float | None
) -> int:
    """Publish the `total` messages without acks, and return the sum of their payload sizes in bytes.

    `sleep` is the pause between messages, in seconds. The client is not flushed. Above 2,000 messages, a lab
    client sends them in bulk if there is no pause and only the payload varies.
    """
    size = 0
    headers = outgoing.constant_headers
    if (
        total > BULK_THRESHOLD
        and not sleep
        and isinstance(client, LabClient)
        and outgoing.constant_subject
        and headers is not None
    ):
        constant = outgoing.constant_payload
        if constant is not None:
            await client.publish_many(outgoing.subject, constant, count, reply, headers or None)
            return len(constant) * count

        def counted_payloads() -> Iterator[bytes]:
            """Yield each payload, adding its length to `size`."""
            nonlocal size
            for payload in outgoing.payloads(count):
                size += len(payload)
                yield payload

        await client.publish_many(outgoing.subject, counted_payloads(), total, reply, headers or None)
        return size
    for n, (subject, payload, msg_headers) in enumerate(outgoing.messages(count), 1):
        await client.publish(subject, payload, reply=reply, headers=msg_headers or None)
        size += len(payload)
        if sleep and n < total:
            await asyncio.sleep(sleep)
        elif n % 500 == 0:
            await asyncio.sleep(0)
    return size


async def _publish_jetstream(
    context: Context, client: Client, outgoing: Outgoing, subject: str, count: int, sleep: float | None
) -> Published:
    """Publish the messages to JetStream, and return a Published with their acks.

    Raises the first error; a ClientError's hint then says how many messages were stored.
    """
    acks: list[Ack] = []
    size = 0
    messages = outgoing.messages(count)

    async def send(number: int) -> PubAck:
        """Publish the next message, after any --sleep, add its length to `size`, and return its PubAck."""
        nonlocal size
        target, payload, headers = next(messages)
        if number and sleep:
            await asyncio.sleep(sleep)
        ack = await store(
            client, target, payload, headers or None, context.timeout, _make_trace_callback(context)
        )
        size += len(payload)
        return ack

    async for outcomes in send_in_groups(send, count * outgoing.body_count, sequential=bool(sleep)):
        acks += [_to_ack(outcome) for outcome in outcomes if isinstance(outcome, PubAck)]
        for error in outcomes:
            if isinstance(error, ClientError):
                raise _add_stored_count(error, len(acks))
            if isinstance(error, BaseException):
                raise error
    return Published(subject, len(acks), size, acks)


async def _publish_batch(
    context: Context, client: Client, outgoing: Outgoing, subject: str, count: int
) -> Published:
    """Publish all messages as one atomic batch, and return a Published with the commit's ack."""
    messages = list(outgoing.messages(count))
    ack = await store_batch(
        client, messages, NUID().next().decode(), context.timeout, _make_trace_callback(context)
    )
    size = sum(len(payload) for _, payload, _ in messages)
    return Published(subject, len(messages), size, [_to_ack(ack)], batch=ack.batch)


async def _no_interest_notes(context: Context, client: Client, sent: Published) -> list[str]:
    """Return, in a list, a note if an interest stream acked the message but has no consumer for it; else [].

    Requests the stream's info and consumers, in a lab only. Returns [] if that fails, or if the stream
    transforms subjects.
    """
    if context.is_external:  # an external user may not be allowed to request stream info
        return []
    api = context.make_api(client)
    api.on_exchange = None
    with contextlib.suppress(NatslabError):
        config = (await api.call(f"STREAM.INFO.{sent.stream}"))["config"]
        if config.get("retention") != "interest" or config.get("subject_transform"):
            return []
        for consumer in await api.list_all(f"CONSUMER.LIST.{sent.stream}", "consumers"):
            filters = consumer["config"].get("filter_subjects") or [
                consumer["config"].get("filter_subject") or ">"
            ]
            if any(matches(subject, sent.subject) for subject in filters):
                return []
        reason = f"no consumer takes {one_line(sent.subject)}"
        return [f"nothing is kept: {sent.stream} keeps messages by interest, and {reason}."]
    return []


def _make_trace_callback(context: Context) -> ExchangeCallback | None:
    """Return a callback that appends each publish's subject and reply to the trace; None without --trace."""

    def record(subject: str, _payload: bytes, reply: bytes) -> None:
        """Append the publish's subject and its reply to the context's trace."""
        context.trace.extend([f">>> {subject}", f"<<< {one_line(reply)}"])

    return record if context.tracing else None


def _add_stored_count(error: ClientError, stored: int) -> ClientError:
    """Append to the error's hint how many messages were stored, if any were, and return the error."""
    if stored:
        count = f"{stored} message{'s' if stored != 1 else ''}"
        progress = (
            f"{count}{' before it' if stored <= MAX_SEQUENTIAL else ''} "
            f"{'are' if stored != 1 else 'is'} stored."
        )
        error.hint = f"{error.hint} {progress}".strip()
        error.args = (error.what, error.hint)
    return error


def _to_ack(ack: PubAck) -> Ack:
    """Convert a PubAck to the Ack that a result exposes."""
    return Ack(ack.stream, ack.seq, ack.duplicate, ack.domain, ack.val)
