"""`nats publish`: to core NATS, to a stream, as an atomic batch, or on a schedule."""

from __future__ import annotations

import asyncio
import contextlib
import random
import re
from collections.abc import Callable, Iterator
from typing import Any

import click
from nats.aio.client import Client
from nats.nuid import NUID

from natslab._util.escaping import one_line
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
from natslab.clients.jsapi import Api
from natslab.clients.server_features import lacks_field, require_release
from natslab.clients.subject import check_subject
from natslab.commands.common.context import Context, new_error_since
from natslab.commands.common.flags import COUNT, DURATION, flag, switch, templates_flag
from natslab.commands.common.protocol_lines import INBOX
from natslab.commands.common.registry import NATS
from natslab.commands.common.results import Ack, Published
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
        "The client sends the server a subject and a payload. The server delivers a copy to every "
        "matching subscription, and to one member of each queue group. The publisher gets no "
        "confirmation, and if there are no subscribers, the message is discarded (at-most-once delivery)."
    ),
    "stored": (
        "A JetStream publish is a request. The stream that captures the subject stores the message and "
        "replies with a publish acknowledgement (PubAck) containing its sequence number. If no stream "
        "captures the subject, the server immediately reports no responders."
    ),
    "batch": (
        "Each message carries the batch ID and its position in the batch. The stream stages the messages "
        "and confirms with an empty reply. The last message commits the batch: all the messages are then "
        "stored together with consecutive sequence numbers or, if anything is wrong, none of them is."
    ),
    "planned": (
        "The message is stored like any other. Its headers specify when the stream should publish it, and "
        "to which of the stream's own subjects. The scheduled message is written to the stream and "
        "reaches its consumers, but core NATS subscribers do not receive it. Each subject can hold one "
        "schedule."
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
@flag("--reply", help="reply subject")
@HEADER
@switch("--atomic", help="store the messages as one atomic batch, all or nothing; implies -J")
@flag("--count", type=COUNT, default=1, show_default=True, help="number of messages to publish")
@switch("--force-stdin", help="read the payload from the cell body")
@switch("--jetstream", "-J", help="wait for the stream's acknowledgement")
@switch("--quiet", "-q", help="suppress the output")
@flag(
    "--schedule-after", help="have the stream publish the message after this delay, such as 30s; implies -J"
)
@flag("--schedule-at", help="have the stream publish the message at this time, such as 2026-12-31T23:59:59Z")
@flag(
    "--schedule-cron",
    help="publish on a cron schedule with six fields, seconds first ('0 30 9 * * *'), or @hourly",
)
@flag(
    "--schedule-dest", help="subject to publish the scheduled message to; it must belong to the same stream"
)
@flag("--schedule-every", help="publish repeatedly at this interval, such as 5s (at least 1s)")
@flag(
    "--schedule-source",
    help="have the schedule publish the last message on this subject instead of the payload",
)
@flag("--schedule-ttl", help="time to live for the messages that the schedule publishes")
@flag(
    "--send-on", type=click.Choice(["newline", "eof"]), default="eof", show_default=True,
    help="with newline, send each line of the cell body as a separate message",
)  # fmt: skip
@flag("--sleep", type=DURATION, help="pause between messages")
@flag("--jitter", type=DURATION, help="add a random time, up to this long, to each pause")
@templates_flag
@switch("--dry-run", help="show how the message would be routed, without delivering it")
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
    jitter: float | None,
    templates: bool,
    dry_run: bool,
    **schedule: Any,
) -> Published:
    """Publish messages.

    The payload is taken from the argument or the cell body (%%nats pub SUBJECT) and is sent byte for byte.
    The subject, payload and headers can contain these templates: {{Count}} {{Time}} {{TimeStamp}} {{Unix}}
    {{UnixNano}} {{ID}} {{Random 10 100}}.

    With -J, the command waits for a stream to store and acknowledge the message, and fails if none does. The
    stream honours the headers Nats-Msg-Id (a repeated ID is treated as a duplicate),
    Nats-Expected-Last-Sequence, Nats-Expected-Last-Subject-Sequence, Nats-Expected-Last-Msg-Id and
    Nats-Expected-Stream.
    """
    planned = Schedule.from_flags(subject, schedule)
    if atomic and planned is not None:
        raise CommandError(
            "An atomic batch cannot be scheduled.", "Use --atomic or a --schedule flag, not both."
        )
    if atomic and sleep:
        raise CommandError("--sleep cannot be used when publishing an atomic batch.", "Omit --sleep.")
    pause = (lambda: (sleep or 0) + random.uniform(0, jitter or 0)) if sleep or jitter else None
    check_force_stdin(context, force_stdin, body)
    extra = () if planned is None else planned.header
    outgoing = Outgoing(context, subject, body, (*header, *extra), templates=templates, send_on=send_on)
    if reply:
        check_subject(reply)
        if jetstream or atomic or planned is not None:
            raise CommandError(
                "--reply cannot be used with -J, because the stream sends its acknowledgement to the "
                "reply subject.",
                "Omit --reply.",
            )
    total = count * outgoing.body_count
    if atomic and total > _MAX_BATCH:
        raise CommandError(
            f"{total:,} messages are too many for one atomic batch.",
            f"Send at most {_MAX_BATCH:,} messages, or omit --atomic.",
        )
    async with context.client() as client:
        if (planned or (atomic and total > 1)) and not dry_run:
            await _require_support(context.make_api(client), subject, atomic)
        before = client.last_error
        if dry_run:
            target, payload, headers = next(outgoing.messages(1))
            preview = await trace_message(context, client, target, payload, headers, deliver=False)
            result = Published(target, 0, 0, preview=preview)
        elif atomic:
            result = await _publish_batch(context, client, outgoing, subject, count)
            result.notes += await _no_interest_notes(context, client, result)
        elif jetstream or planned is not None:
            result = await _publish_jetstream(context, client, outgoing, subject, count, pause)
            result.plan = planned.summary if planned is not None else ""
            result.notes += await _no_interest_notes(context, client, result)
        else:
            sent = await _publish_core(client, outgoing, count, total, reply or "", pause)
            async with asyncio.timeout(context.timeout):
                await sync(client, context.timeout)
            if (error := new_error_since(client, before)) is not None:
                raise error
            result = Published(subject, total, sent)
    result.notes += outgoing.notes
    return result


async def _require_support(api: Api, subject: str, atomic: bool) -> None:
    """Raise ClientError if an older server would store a batch, or else a schedule, as ordinary messages."""
    field = "allow_atomic" if atomic else "allow_msg_schedules"
    if not lacks_field(api.local_version, field):
        return
    # During an upgrade, or beyond a leafnode connection, a newer server may store the stream.
    pattern = re.sub(r"[^.]*({{.*?}}[^.{]*)+", "*", subject)  # a template may expand to any token
    for info in await api.list_all("STREAM.LIST", "streams", {"subject": pattern}):
        if not info["config"].get(field):
            require_release(api.local_version, "2.12", "An atomic batch" if atomic else "A message schedule")


async def _publish_core(
    client: Client, outgoing: Outgoing, count: int, total: int, reply: str, pause: Callable[[], float] | None
) -> int:
    """Publish the `total` messages without acks, and return the sum of their payload sizes in bytes.

    `pause` returns the seconds between two messages. The client is not flushed. Above 2,000 messages, a lab
    client sends them in bulk if there is no pause and only the payload varies.
    """
    size = 0
    headers = outgoing.constant_headers
    if (
        total > BULK_THRESHOLD
        and not pause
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
        if pause and n < total:
            await asyncio.sleep(pause())
        elif n % 500 == 0:
            await asyncio.sleep(0)
    return size


async def _publish_jetstream(
    context: Context,
    client: Client,
    outgoing: Outgoing,
    subject: str,
    count: int,
    pause: Callable[[], float] | None,
) -> Published:
    """Publish the messages to JetStream, and return a Published with their acks.

    Raises the first error; a ClientError's hint then says how many messages were stored.
    """
    acks: list[Ack] = []
    size = 0
    messages = outgoing.messages(count)

    async def send(number: int) -> PubAck:
        """Publish the next message, after any pause, add its length to `size`, and return its PubAck."""
        nonlocal size
        target, payload, headers = next(messages)
        if number and pause:
            await asyncio.sleep(pause())
        ack = await store(
            client, target, payload, headers or None, context.timeout, _make_trace_callback(context)
        )
        size += len(payload)
        return ack

    async for outcomes in send_in_groups(send, count * outgoing.body_count, sequential=bool(pause)):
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
        reason = f"no consumer's filter matches {one_line(sent.subject)}"
        return [f"nothing was retained: {sent.stream} uses interest retention, and {reason}."]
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
            f"{count}{' before this one' if stored <= MAX_SEQUENTIAL else ''} "
            f"{'were' if stored != 1 else 'was'} stored."
        )
        error.hint = f"{error.hint} {progress}".strip()
        error.args = (error.what, error.hint)
    return error


def _to_ack(ack: PubAck) -> Ack:
    """Convert a PubAck to the Ack that a result exposes."""
    return Ack(ack.stream, ack.seq, ack.duplicate, ack.domain, ack.val)
