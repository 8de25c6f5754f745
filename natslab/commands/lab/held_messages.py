"""`%natslab ack`, `nak`, `wpi`, `term`, `held`: settle the messages that `consumer next --hold` keeps."""

from __future__ import annotations

import json
import time
from typing import Any

import click

from natslab._util.escaping import one_line
from natslab._util.text import command, format_ns
from natslab.clients.jsapi import Api, JetStreamError
from natslab.commands.common.context import Context
from natslab.commands.common.flags import COUNT, DURATION, flag
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Rows, Text, format_message
from natslab.commands.jetstream.consumer_lookup import NO_CONSUMER, NO_STREAM
from natslab.commands.jobs.pull import StreamMessage, send_ack
from natslab.errors import ClientError, CommandError
from natslab.runtime.lab import Lab
from natslab.tape.event import Ack, Deliver

_ACK_TIMEOUT = 1.0  # seconds for the server to confirm; it needs well below a millisecond


def _message_arguments(function: Any) -> Any:
    """Decorate a command function with the arguments STREAM, CONSUMER and SEQ."""
    for argument in (click.argument("seq", type=COUNT), click.argument("consumer"), click.argument("stream")):
        function = argument(function)
    return function


@NATSLAB.verb("ack", example="%natslab ack ORDERS billing 7")
@_message_arguments
async def ack(context: Context, stream: str, consumer: str, seq: int) -> Text:
    """Acknowledge a message fetched with --hold, marking it as processed."""
    return await _acknowledge(context, "ack", b"", stream, consumer, seq)


@NATSLAB.verb("nak", example="%natslab nak ORDERS billing 7 --delay 5s")
@_message_arguments
@flag("--delay", type=DURATION, help="wait this long before redelivering")
async def nak(context: Context, stream: str, consumer: str, seq: int, delay: float | None) -> Text:
    """Negatively acknowledge a message fetched with --hold, so that the consumer redelivers it."""
    body = b"-NAK"
    if delay:
        body += b" " + json.dumps({"delay": round(delay * 1e9)}).encode()
    return await _acknowledge(context, "nak", body, stream, consumer, seq, delay=delay or 0.0)


@NATSLAB.verb("wpi", example="%natslab wpi ORDERS billing 7")
@_message_arguments
async def wpi(context: Context, stream: str, consumer: str, seq: int) -> Text:
    """Send an in-progress ack for a message fetched with --hold, which restarts its ack wait."""
    return await _acknowledge(context, "wpi", b"+WPI", stream, consumer, seq)


async def term_message(context: Context, stream: str, consumer: str, seq: int, reason: str | None) -> Text:
    """Send +TERM, with an optional reason, for a held message, so that it is not redelivered.

    Returns a Text that reports the outcome.
    """
    body = f"+TERM {reason}" if reason else "+TERM"
    return await _acknowledge(context, "term", body.encode("utf-8", "surrogateescape"), stream, consumer, seq)


@NATSLAB.verb("held", example="%natslab held", records="")
def held(context: Context) -> Rows:
    """List the messages fetched with --hold that are still waiting for an ack, nak or term."""
    entries = sorted(context.lab.held.items())
    rows = [
        [stream, consumer, str(seq), str(m.attempt), one_line(m.subject), format_message(m)]
        for (stream, consumer, seq), m in entries
    ]
    columns = ["Stream", "Consumer", "Seq", "Attempt", "Subject", "Message"]
    return Rows("" if rows else "Nothing is held.", columns, rows, [m.facts() for _, m in entries])


async def _acknowledge(
    context: Context, kind: str, body: bytes, stream: str, consumer: str, seq: int, delay: float = 0.0
) -> Text:
    """Send the ack, nak, wpi or term in `body` for a held message, and return a Text about its effect.

    The message is no longer held afterwards, except after wpi. A wpi restarts its `at` time. With ack policy
    "all", an ack or term also releases the consumer's earlier held messages. Raises CommandError if it is not
    held, and ClientError if its client, consumer or delivery is gone.
    """
    lab = context.lab
    message = lab.held.get((stream, consumer, seq))
    if message is None:
        raise _not_held_error(lab, stream, consumer, seq)
    context.require_running()
    name = f"{one_line(stream)} {seq} of {one_line(consumer)}"
    api = Api(message.client if not message.client.is_closed else await lab.client("you"))
    before = await _fetch_consumer(api, lab, message)
    if message.client.is_closed:
        del lab.held[(stream, consumer, seq)]
        raise ClientError(
            f"The client that held {name} has disconnected, so the message is no longer held.",
            "The consumer will redeliver the message when the ack wait expires.",
        )
    confirmed = await send_ack(message, body, _ACK_TIMEOUT)
    after = await _fetch_consumer(api, lab, message)
    age = time.time() - message.at
    if kind != "wpi" or not confirmed:
        lab.held.pop((stream, consumer, seq), None)
    else:
        message.at = time.time()
    if not confirmed:
        raise ClientError(
            f"The server no longer has a record of delivering {name}, so it did not accept the {kind}.",
            "Either the consumer was reset, or the server was killed before it saved the delivery. Fetch "
            "the message again.",
        )
    config = after["config"]
    outcome = _OUTCOMES[kind] + (f", not before {format_ns(round(delay * 1e9))} from now" if delay else "")
    is_last_delivery = 0 < config.get("max_deliver", -1) <= message.attempt
    if kind == "nak" and is_last_delivery:
        outcome = "negatively acknowledged; it has reached max_deliver, so it will not be redelivered"
    wire = body.decode("utf-8", "replace")
    result = Text(f"{name}: {outcome}", stream=stream, consumer=consumer, seq=seq, verb=kind, wire=wire)
    wait = _ack_wait(config, message.attempt)
    cumulative = config["ack_policy"] == "all"
    floor = before["ack_floor"]
    if cumulative and kind != "wpi" and seq > floor["stream_seq"] and message.cseq <= floor["consumer_seq"]:
        result.words = f"{name}: the server discarded the {kind}"
        result.notes.append(_DISCARDED_NOTE.format(seq=seq, cseq=message.cseq, floor=floor["consumer_seq"]))
        return result
    if cumulative and kind in ("ack", "term"):
        freed = [k for k in lab.held if k[:2] == (stream, consumer) and k[2] < seq]
        for key in freed:
            del lab.held[key]
        settled = "up to" if kind == "ack" else "before"
        result.notes.append(f"the consumer's ack policy is all: everything {settled} {seq} is acknowledged.")
    if floor["stream_seq"] >= seq or _had_no_effect(kind, before, after):
        result.words = f"{name}: too late for the {kind}"
        has_limits = (await api.call(f"STREAM.INFO.{stream}"))["config"].get(
            "retention", "limits"
        ) == "limits"
        result.notes.append(
            (_NO_EFFECT_NOTE if has_limits else _REMOVED_NOTE).format(seq=seq, stream=one_line(stream))
        )
    elif wait and age > wait and not is_last_delivery:
        result.notes.append(
            f"the ack wait ({format_ns(round(wait * 1e9))}) had expired, so the message was or was about "
            f"to be redelivered. This {kind} also applies to that delivery."
        )
    return result


_OUTCOMES = {
    "ack": "acknowledged",
    "nak": "negatively acknowledged; it will be redelivered",
    "wpi": "in progress; its ack wait has restarted",
    "term": "terminated; it will not be redelivered",
}
_PAST_TENSE = {"ack": "acknowledged", "nak": "negatively acknowledged", "term": "terminated"}
_SETTLED_REASONS = (
    "it had been acknowledged, terminated or removed from the stream, or had reached max_deliver"
)
_NO_EFFECT_NOTE = f"this had no effect because {{seq}} was no longer awaiting an ack ({_SETTLED_REASONS})."
_DISCARDED_NOTE = (
    "with ack policy all, only deliveries above the ack floor (consumer sequence {floor}) can be "
    "acknowledged, and this one has consumer sequence {cseq}. If {seq} is still pending, respond to "
    "its next delivery."
)
_REMOVED_NOTE = (
    f"{{seq}} was no longer awaiting an ack ({_SETTLED_REASONS}). {{stream}} removes acknowledged "
    f"messages, so it removes {{seq}} if it still has it."
)


def _had_no_effect(kind: str, before: dict[str, Any], after: dict[str, Any]) -> bool:
    """Return whether an ack or term left the consumer's ack-pending and delivered counts unchanged."""
    return (
        kind in ("ack", "term")
        and before["num_ack_pending"] == after["num_ack_pending"]
        and before["delivered"]["consumer_seq"] == after["delivered"]["consumer_seq"]
    )


def _ack_wait(config: dict[str, Any], attempt: int) -> float:
    """Return the consumer's ack wait in seconds for this delivery attempt, taking backoff into account."""
    steps = config.get("backoff") or [config.get("ack_wait", 0)]
    return float(steps[min(attempt, len(steps)) - 1]) / 1e9


async def _fetch_consumer(api: Api, lab: Lab, message: StreamMessage) -> dict[str, Any]:
    """Return the CONSUMER.INFO of the message's consumer.

    If the consumer or its stream is gone, drop all of its held messages and raise ClientError.
    """
    try:
        return await api.call(f"CONSUMER.INFO.{message.stream}.{message.consumer}")
    except JetStreamError as e:
        if e.code not in (NO_CONSUMER, NO_STREAM):
            raise
        for key in [k for k in lab.held if k[:2] == (message.stream, message.consumer)]:
            del lab.held[key]
        noun = "consumer" if e.code == NO_CONSUMER else "stream"
        name = message.consumer if e.code == NO_CONSUMER else message.stream
        raise ClientError(
            f"The {noun} {name} no longer exists, so its messages cannot be acknowledged.",
            "Its held messages have been released.",
        ) from None


def _not_held_error(lab: Lab, stream: str, consumer: str, seq: int) -> CommandError:
    """Return the error for a message that is not held, with a hint that lists those that are.

    If it has been acked or terminated, the error says that instead.
    """
    events = reversed(lab.tape.between(0, lab.tape.head))
    key = stream, consumer, seq
    last = next(
        (e for e in events if isinstance(e, Ack | Deliver) and (e.stream, e.consumer, e.seq) == key), None
    )
    stream, consumer = one_line(stream, 60), one_line(consumer, 60)
    if isinstance(last, Ack) and last.verb in _PAST_TENSE and not last.ignored:
        return CommandError(
            f"Message {seq} in stream {stream} was already {_PAST_TENSE[last.verb]} for consumer {consumer}.",
            "A delivery takes only one ack, nak or term. To list the messages that still need one, run: "
            "%natslab held",
        )
    keys = sorted(lab.held)
    listing = ", ".join(f"{s} {c} {n}" for s, c, n in keys[:10]) + (", …" if len(keys) > 10 else "")
    return CommandError(
        f"Message {seq} in stream {stream} is not being held for consumer {consumer}.",
        f"These messages are currently held: {listing}."
        if keys
        else (
            "No messages are held. To fetch and hold one, run: "
            f"{command('%js consumer next', stream, consumer, flags='--hold')}"
        ),
    )
