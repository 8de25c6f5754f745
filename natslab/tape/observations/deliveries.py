"""Observe a consumer's deliveries, their acknowledgements, and fetches that get nothing."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from natslab._util.text import format_ns, pluralize
from natslab.tape.event import SKIPPED_WAIT, Ack, Conn, Deliver, End, Pub, Snap
from natslab.tape.observations.context import Consumer, Context, Delivery, Stream, credit, remember
from natslab.tape.observations.observation import (
    Handlers,
    Observation,
    clip,
    format_seqs,
    is_user,
    merge_ranges,
    quote,
)
from natslab.tape.observations.settings import format_setting, get_setting
from natslab.tape.observations.texts.kinds import DETAIL, NOTABLE

MAX_HELD = 1_000  # deliveries of one consumer; the default max_ack_pending
MAX_DONE = 32
MAX_NAK_PAYLOAD = 20  # characters; naks repeat

_ABSENCES = {"killed": "been killed", "exited": "exited", "closed": "disconnected"}


def format_ack_wait(consumer: Consumer) -> str:
    """Return a consumer's ack wait; "" if it is unknown, or differs between attempts."""
    is_known = consumer.exists and "backoff" not in consumer.config
    return format_setting(consumer.config, "ack_wait") if is_known else ""


def _has_expired(consumer: Consumer, delivery: Delivery, t: float) -> bool:
    """Return whether a delivery's ack wait had ended by `t`. It begins a little before the receipt."""
    waits = consumer.config.get("backoff") or [get_setting(consumer.config, "ack_wait")]
    wait: float = waits[min(delivery.attempt, len(waits)) - 1] / 1e9
    return delivery.end == "expired" or (consumer.exists and t - delivery.t >= 0.9 * wait)


def _describe(kind: str, event: Deliver | Ack) -> Observation:
    return Observation(kind, event.stream, event.consumer, credit(event.client), [(event.seq, event.seq)])


def on_deliver(context: Context, event: Deliver) -> Iterator[Observation]:
    """Observe a delivery, and why it repeats an earlier one."""
    consumer = context.ensure_consumer(event.stream, event.consumer)
    previous = consumer.held.get(event.seq) or consumer.done.get(event.seq)
    observation = _describe("delivered", event)
    if event.attempt == 1 and context.members.get(f"{consumer.config.get('deliver_subject', '')} ", 0) > 1:
        observation.reason = "no deliver group" * ("deliver_group" not in consumer.config)
    if event.client:
        remember(consumer.served, event.client, event.t)
    if previous and previous.attempt >= event.attempt and event.cseq <= consumer.last:
        if event.client and not previous.client:  # it was inferred first
            previous.client = event.client
            observation.kind, observation.detail = "actor", "delivered,redelivered,repeated"
            yield observation
        elif event.client not in ("", previous.client) and previous.attempt == 1:
            yield observation  # another subscriber of a push consumer
        return
    consumer.last, consumer.is_unattended = max(consumer.last, event.cseq), False
    consumer.pending = event.pending if event.how == "observed" else -1
    if consumer.pinned == "" and event.client:
        consumer.pinned = event.client
        names = event.stream, event.consumer, credit(event.client)
        yield Observation("pinned", *names, detail=event.client, reason="only pinned")
    delivery = Delivery(event.client, event.attempt, event.t, received=event.t if event.client else 0.0)
    if event.attempt > 1:
        observation.kind, observation.attempt = "redelivered", event.attempt
        if previous and previous.attempt == event.attempt - 1:
            observation.others = (previous.client,)
            observation.reason, observation.evidence = _explain_redelivery(consumer, previous, event.t)
            is_overdue = previous.end in ("", "expired") and bool(observation.reason)
            delivery.overdue, delivery.acked = previous.overdue or is_overdue, previous.acked
    elif event.seq in (stream := context.streams[event.stream]).acked:
        observation.reason, observation.evidence = _explain_repeat(stream, consumer, event)
        observation.kind = "repeated" if observation.reason else "delivered"
        if observation.reason == "other consumer":
            observation.kind = "also delivered"
    elif event.stream.startswith("KV_") and event.seq <= consumer.created_after:
        is_watch = consumer.config.get("deliver_policy") == "last_per_subject"
        observation.reason = "initial" * (
            is_watch and consumer.config.get("filter_subject", ">").endswith(">")
        )
    if consumer.config.get("ack_policy") == "none" or consumer.is_fast or delivery.acked:
        remember(consumer.done, event.seq, delivery, MAX_DONE)
    else:
        remember(consumer.held, event.seq, delivery, MAX_HELD)
    yield observation
    is_full = not previous and len(consumer.held) == consumer.config.get("max_ack_pending")
    if consumer.pending == 0:
        consumer.is_limited = False
    elif consumer.pending > 0 and is_full and not consumer.is_limited:
        consumer.is_limited = True
        yield Observation("at limit", event.stream, event.consumer, detail=str(len(consumer.held)))


def _explain_redelivery(consumer: Consumer, previous: Delivery, t: float) -> tuple[str, str]:
    """Return the reason and the evidence for the delivery that follows `previous`."""
    if previous.end == "nak":
        return _explain_nak(consumer, previous, t)
    if previous.end == "ack" and previous.overdue:
        return "ack too late", format_ack_wait(consumer)
    if previous.end in ("ack", "skipped"):
        return "ack lost" if previous.end == "ack" else "skipped", ""
    if consumer.is_fast or not _has_expired(consumer, previous, t):
        return "", ""
    if previous.fate:
        return f"holder {previous.fate}", format_ack_wait(consumer)
    if waits := consumer.config.get("backoff"):
        return "backoff", format_ns(waits[min(previous.attempt, len(waits)) - 1])
    return "expired", format_ack_wait(consumer)


def _explain_nak(consumer: Consumer, previous: Delivery, t: float) -> tuple[str, str]:
    """Return the reason and the evidence for a delivery at `t` that follows a nak."""
    delay = _format_delay(previous.delay)
    if waits := consumer.config.get("backoff"):
        if not previous.delay:
            return "plain nak", ""
        # The server backdates the delivery by the first step, but then waits for the current one.
        extra = (waits[min(previous.attempt, len(waits)) - 1] - waits[0]) / 1e9
        if extra > 0 and t - previous.t >= previous.delay + 0.9 * extra:
            return "nak with backoff", f"{delay}, to which the backoff added {_format_delay(extra)}"
    return "nak", delay


def _explain_repeat(stream: Stream, consumer: Consumer, event: Deliver) -> tuple[str, str]:
    """Return why an acked message has a first delivery; no reason if another application simply reads it."""
    name, client = stream.acked[event.seq]
    if name == event.consumer:
        if consumer.is_reset:
            return "reset", ""
        # A recreation clears this state, so the one that got the ack has it still, or has counted further.
        is_recreated = event.seq not in consumer.done and event.cseq >= consumer.last
        return "new consumer" if is_recreated else "", ""
    earlier = stream.consumers.get(name, Consumer())
    if not consumer.exists or consumer.config.get("ack_policy") == "none":
        return "", ""
    if "durable_name" not in consumer.config and "durable_name" not in earlier.config:
        return "ephemeral", ""
    is_same_client = client.partition("#")[0] == event.client.partition("#")[0] not in ("", "you", "hold")
    if is_same_client and not earlier.exists:
        return "new consumer", ""
    return ("other consumer", clip(name)) if is_same_client else ("", "")


def _format_delay(seconds: float) -> str:
    return format_ns(round(seconds * 1000) * 10**6) if seconds else ""


def on_ack(context: Context, event: Ack) -> Iterator[Observation]:
    """Observe how a delivery ends."""
    consumer, verb = context.ensure_consumer(event.stream, event.consumer), event.verb
    delivery = consumer.held.get(event.seq) or consumer.done.get(event.seq)
    delivery = delivery or Delivery(event.client, event.attempt, event.t)
    is_settled = delivery.end in ("ack", "term")
    if event.ignored or (is_settled and (verb != "ack" or delivery.acked in (0, event.attempt))):
        return
    observation = _describe("acked", event)
    if verb == "ack":
        _classify_ack(consumer, delivery, event, observation)
        if delivery.received and delivery.client == event.client:
            observation.held = event.t - delivery.received
        remember(context.streams[event.stream].acked, event.seq, (event.consumer, event.client))
        delivery.acked, delivery.client = event.attempt, event.client
    elif event.client == SKIPPED_WAIT:
        delivery.end = "skipped"
        return
    elif verb == "expired":
        if event.attempt < delivery.attempt or delivery.end or delivery.acked:
            return
        observation.kind, observation.detail = "ack wait expired", format_ack_wait(consumer)
        observation.actors = credit(delivery.client)
    elif verb == "nak":
        observation.kind, observation.detail = "nak", _format_delay(event.delay)
        for client, subject, t in context.awaited.values():
            if client == event.client and t >= delivery.t:
                observation.reason, observation.subjects = "awaits reply", (subject,)
        delivery.t, delivery.delay = event.t, event.delay
    elif verb == "wpi":
        observation.kind, observation.reason = "in progress", "restarts wait"
        observation.evidence, delivery.t = format_ack_wait(consumer), event.t
    elif verb == "term":
        observation.kind, observation.detail = "terminated", clip(event.reason, 50)
        observation.reason = "final"
    else:
        observation.kind, observation.reason = "max_deliver reached", "max_deliver"
        observation.evidence = format_setting(consumer.config, "max_deliver")
    if verb in ("nak", "term", "exhausted"):
        payload = context.streams[event.stream].payloads.get(event.seq, "")
        observation.payloads = (payload * (verb != "nak" or len(payload) <= MAX_NAK_PAYLOAD),)
    delivery.end = "" if verb == "wpi" else verb
    if verb in ("ack", "term", "exhausted"):
        consumer.held.pop(event.seq, None)
        consumer.unacked = 0
        remember(consumer.done, event.seq, delivery, MAX_DONE)
    if not event.removed:
        yield observation


def _classify_ack(consumer: Consumer, delivery: Delivery, event: Ack, observation: Observation) -> None:
    """Refine the observation of an ack that is repeated, late or cumulative; the last settles others."""
    delivery.overdue |= delivery.end == "expired"
    if delivery.acked not in (0, event.attempt):
        observation.kind, observation.attempt = "acked again", max(delivery.attempt, event.attempt)
        observation.reason, observation.evidence = "slow ack" * delivery.overdue, format_ack_wait(consumer)
        observation.others = (delivery.client,)
    elif delivery.overdue and event.attempt < delivery.attempt:
        observation.kind, observation.detail = "late ack", format_ack_wait(consumer)
        observation.reason, observation.others = "delivered again", (delivery.client,)
    elif delivery.end == "expired":
        observation.kind, observation.detail = "late ack", format_ack_wait(consumer)
        observation.significance = NOTABLE
    if consumer.config.get("ack_policy") == "all":
        for seq in [seq for seq in consumer.held if seq < event.seq]:
            del consumer.held[seq]
            observation.reason = observation.reason or "ack all"


def observe_backlogs(context: Context, stream: str, absences: tuple[str, ...]) -> Iterator[Observation]:
    """Observe, once each, a stream's durable consumers with a backlog whose clients have these absences."""
    for name, consumer in context.streams[stream].consumers.items():
        if consumer.pending <= 0 or consumer.is_unattended or "durable_name" not in consumer.config:
            continue
        fates = {context.absent.get(client, "") for client in consumer.served}
        if fates and fates.issubset(absences) and not (consumer.held or any(map(is_user, consumer.served))):
            consumer.is_unattended, fate = True, _ABSENCES[fates.pop()] if len(fates) == 1 else "gone"
            yield Observation("unattended", stream, name, dict.fromkeys(consumer.served, 1), detail=fate)


def on_connection(context: Context, event: Conn) -> Iterator[Observation]:
    """Observe that a consumer's last client leaves a backlog behind."""
    for stream in context.streams if event.state == "closed" else ():
        yield from observe_backlogs(context, stream, tuple(_ABSENCES))


def on_program(context: Context, event: Snap) -> Iterator[Observation]:
    """Observe that a worker restarts with nothing to do, although the stream still has its messages."""
    for stream_name, stream in context.streams.items() if event.data["state"] == "started" else ():
        for name, consumer in stream.consumers.items():
            is_done = stream.messages > 0 and not (consumer.pending or consumer.held or consumer.unacked)
            if is_done and event.data["client"] in consumer.served and "durable_name" in consumer.config:
                yield Observation("position kept", stream_name, name)


def on_request(context: Context, event: Pub | End) -> Iterator[Observation]:
    """Record which requests are open. A program's own timeout has no event, but its nak follows."""
    if isinstance(event, End):
        if event.of == "request":
            context.awaited.pop(event.id, None)
    elif event.timeout and not event.dry:
        remember(context.awaited, event.id, (event.client, event.subject, event.t), MAX_DONE)
    yield from ()


def on_state_file(context: Context, event: Snap) -> Iterator[Observation]:
    """Record whether a consumer is too fast for its deliveries to be followed."""
    consumer = context.ensure_consumer(str(event.data["stream"]), str(event.data["consumer"]))
    consumer.is_fast = event.data.get("singly") is False
    if consumer.is_fast:
        consumer.held, consumer.pending = {}, -1
    yield from ()


def on_ignored_reply(_: Context, event: Snap) -> Iterator[Observation]:
    """Observe a reply to a delivery that is no acknowledgement."""
    payloads = (quote(str(event.data["payload"]).encode()),)
    yield Observation("not an ack", actors=credit(str(event.data["client"])), payloads=payloads)


def on_empty_fetch(context: Context, event: Snap) -> Iterator[Observation]:
    """Observe a fetch that got nothing, and why."""
    data = event.data
    stream, name, client = str(data["stream"]), str(data["consumer"]), str(data["client"])
    consumer = context.ensure_consumer(stream, name)
    if consumer.served.get(client, -1e9) >= event.t - data["waited"]:
        return  # the status ends a batch that is not full
    reason, evidence, others = _explain_empty_fetch(consumer, data, event.t)
    observation = Observation("empty fetch", stream, name, credit(client), reason=reason, evidence=evidence)
    observation.others, observation.is_sampled = others, "sampled" in data
    if reason in ("", "nothing pending", "nak delay", "all held"):
        # That is how every worker's loop ends.
        observation.significance = DETAIL if client in consumer.served and client != "you" else NOTABLE
    yield observation


def _explain_empty_fetch(
    consumer: Consumer, data: dict[str, Any], t: float
) -> tuple[str, str, tuple[str, ...]]:
    """Return the reason, the evidence and the other clients for an empty fetch that ended at `t`."""
    held = {seq: each for seq, each in consumer.held.items() if not each.end}
    holders = tuple(dict.fromkeys(each.client for each in held.values()))
    unacked = max(len(consumer.held), consumer.unacked)
    if data["code"] not in (404, 408):
        return "error", "no responders" if data["code"] == 503 else str(data["error"] or data["code"]), ()
    if consumer.paused:
        return "paused", "", ()
    if consumer.pending and consumer.pinned and consumer.pinned != data["client"]:
        return "pinned", "", (consumer.pinned,)
    if consumer.pending and 0 < get_setting(consumer.config, "max_ack_pending") <= unacked:
        has_nak = any(each.end == "nak" for each in consumer.held.values())
        return "full with naks" if has_nak else "max_ack_pending", pluralize(unacked, "message"), holders
    counts = {"min_pending": consumer.pending, "min_ack_pending": unacked}
    limits = {key: int(data[key]) for key in counts if key in data}
    if consumer.pending > 0 and limits and all(counts[key] < limit for key, limit in limits.items()):
        return "threshold", " and ".join(f"{key} of {limit}" for key, limit in limits.items()), ()
    if consumer.pending:
        return "", "", ()
    if held:
        messages = format_seqs(merge_ranges([(seq, seq) for seq in held])) or pluralize(len(held), "message")
        wait = format_ack_wait(consumer)
        reason = "abandoned" if all(each.fate for each in held.values()) else "all held"
        return reason, messages + f", within the ack wait of {wait}" * bool(wait), holders
    if any(each.t + each.delay > t for each in consumer.held.values()):
        return "nak delay", "", ()
    return "" if unacked else "nothing pending", "", ()


HANDLERS: Handlers = {
    Deliver: on_deliver,
    Ack: on_ack,
    Pub: on_request,
    End: on_request,
    Conn: on_connection,
    "program": on_program,
    "pending": on_state_file,
    "empty fetch": on_empty_fetch,
    "reply ignored": on_ignored_reply,
}
