"""Observe a consumer's deliveries, their acknowledgements, and fetches that get nothing."""

from __future__ import annotations

from collections.abc import Iterator

import msgspec

from natslab._util.text import format_ns, pluralize
from natslab.tape.client_reports import EmptyFetch, ProgramChange
from natslab.tape.event import SKIPPED_WAIT, Ack, Conn, Deliver, End, Pub, Snap
from natslab.tape.ledger import records
from natslab.tape.observations.context import Consumer, Context, Stream, credit, remember
from natslab.tape.observations.observation import (
    Handlers,
    Observation,
    clip,
    format_seqs,
    is_user,
    merge_ranges,
    quote,
)
from natslab.tape.observations.settings import format_setting
from natslab.tape.observations.texts.kinds import DETAIL, NOTABLE
from natslab.tape.reports import StateFile, decode_report

MAX_AWAITED = 32  # open requests
MAX_NAK_PAYLOAD = 20  # characters; naks repeat

#: How a consumer's life began -> the reason why it repeats what was acked before
_NEW_LIVES = {"created": "new consumer", "recreated": "new consumer", "reset": "reset"}
_SINGLE_KINDS = "redelivered,acked,nak,terminated,in progress,ack wait expired"
_ABSENCES = {"killed": "been killed", "exited": "exited", "closed": "disconnected"}


def format_ack_wait(consumer: Consumer) -> str:
    """Return a consumer's ack wait; "" if it is unknown, or differs between attempts."""
    is_known = consumer.exists and "backoff" not in consumer.config
    return format_setting(consumer.config, "ack_wait") if is_known else ""


def _describe(kind: str, event: Deliver | Ack) -> Observation:
    return Observation(kind, event.stream, event.consumer, credit(event.client), [(event.seq, event.seq)])


def on_deliver(context: Context, event: Deliver) -> Iterator[Observation]:
    """Observe a delivery, and why it repeats an earlier one."""
    consumer = context.ensure_consumer(event.stream, event.consumer)
    record, entries = context.find_record(event.stream, event.consumer), context.ledger.entries
    observation, config = _describe("delivered", event), consumer.config
    is_copied = record.push and context.members.get(f"{config.get('deliver_subject')} ", 0) > 1
    if event.attempt == 1 and is_copied and "deliver_group" not in config:
        observation.reason = "no deliver group"
    if event.client:
        remember(consumer.served, event.client, event.t)
    if (kind := entries[-1].kind if entries else "") not in ("delivered", "redelivered"):
        if kind == "attributed":
            observation.kind, observation.detail = "actor", "delivered,redelivered,repeated"
        if kind == "attributed" or (kind == "shared" and event.attempt == 1):
            yield observation
        return
    consumer.counted, consumer.is_unattended = max(consumer.counted, event.cseq), False
    if consumer.pinned == "" and event.client:
        consumer.pinned = event.client
        names = event.stream, event.consumer, credit(event.client)
        yield Observation("pinned", *names, detail=event.client, reason="only pinned")
    fate, stream = consumer.fates.pop(event.seq, ""), context.streams[event.stream]
    if event.attempt > 1:
        observation.kind, observation.attempt = "redelivered", event.attempt
        cell = record.cells.get(event.seq)
        if cell and cell.attempts[1:] and (previous := cell.attempts[-2]).n == event.attempt - 1:
            observation.others = (cell.acked_by if previous.end == "acked" else previous.client,)
            observation.reason, observation.evidence = _explain_redelivery(consumer, record, cell, fate)
        if observation.reason == "ack lost":
            stream.acked.pop(event.seq, None)
    elif void := _take_void_ack(stream, record, event):
        observation.kind, observation.others = "redelivered", (void[1],)
        observation.reason, observation.evidence = "void ack", clip(void[0])
    elif event.seq in stream.acked:
        observation.reason, observation.evidence = _explain_repeat(stream, consumer, record, event)
        observation.kind = "repeated" if observation.reason else "delivered"
        if observation.reason == "other consumer":
            observation.kind = "also delivered"
    elif event.stream.startswith("KV_") and event.seq <= consumer.created_after:
        is_watch = record.newest and config.get("filter_subject", ">").endswith(">")
        observation.reason = "initial" if is_watch else ""
    yield observation
    if event.how == "observed" and not event.pending:
        consumer.is_limited = False
    elif event.how == "observed" and event.attempt == 1 and not consumer.is_limited:
        limit = config.get("max_ack_pending")
        if limit and record.pending == limit == len(record.find_held()):
            consumer.is_limited = True
            yield Observation("at limit", event.stream, event.consumer, detail=str(limit))


def _explain_redelivery(
    consumer: Consumer, record: records.Consumer, cell: records.Cell, fate: str
) -> tuple[str, str]:
    """Return the reason and the evidence for a cell's latest delivery. `fate` is its previous holder's."""
    previous, current = cell.attempts[-2:]
    if previous.by == SKIPPED_WAIT:
        return "skipped", ""
    if previous.end == "nak":
        return _explain_nak(record, previous, current.t)
    if cell.acked_attempt and (previous.end == "acked" or cell.acked_attempt == previous.n):
        is_late = previous.timed_out_at or any(each.is_overdue for each in cell.attempts[:-2])
        if is_late:
            return "ack too late", format_ack_wait(consumer)
        return "" if current.inferred else "ack lost", ""  # an inferred delivery may predate that ack
    if record.is_fast or not previous.is_overdue:
        return "", ""
    if fate:
        return f"holder {fate}", format_ack_wait(consumer)
    if record.backoff:
        return "backoff", _format_delay(record.wait(previous.n))
    return "expired", format_ack_wait(consumer)


def _explain_nak(record: records.Consumer, previous: records.Attempt, t: float) -> tuple[str, str]:
    """Return the reason and the evidence for a delivery at `t` that follows a nak."""
    delay = _format_delay(previous.delay)
    if record.backoff and not previous.delay:
        return "plain nak", ""
    # The server backdates the delivery by the first step, but then waits for the current one.
    extra = record.wait(previous.n) - record.wait(1)
    if extra > 0 and t - previous.ended >= previous.delay + 0.9 * extra:
        return "nak with backoff", f"{delay}, to which the backoff added {_format_delay(extra)}"
    return "nak", delay


def _take_void_ack(stream: Stream, record: records.Consumer, event: Deliver) -> tuple[str, str] | None:
    """Return the deleted consumer and the client of an ack without effect that a first delivery follows."""
    if stream.config.get("retention") == "workqueue" and event.seq in stream.acked:
        # It would have removed the message, so a deletion has overtaken an ack that was sent in time.
        name, client, n = stream.acked[event.seq]
        if record.life[0] in ("created", "recreated") and record.life[1] > n:
            del stream.acked[event.seq]
            return name, client
    name, client = stream.void_acks.get(event.seq, ("", ""))
    if name == event.consumer or _is_same_client(client, event.client):
        return stream.void_acks.pop(event.seq, None)
    return None


def _explain_repeat(
    stream: Stream, consumer: Consumer, record: records.Consumer, event: Deliver
) -> tuple[str, str]:
    """Return why an acked message has a first delivery; no reason if another application simply reads it."""
    name, client, n = stream.acked[event.seq]
    if name == event.consumer:
        return _NEW_LIVES.get(record.life[0], "") if record.life[1] > n else "", ""
    earlier = stream.consumers.get(name, Consumer())
    if not consumer.exists or consumer.config.get("ack_policy") == "none":
        return "", ""
    if "durable_name" not in consumer.config and "durable_name" not in earlier.config:
        return "ephemeral", ""
    is_same_client = _is_same_client(client, event.client)
    if is_same_client and not earlier.exists:
        return "new consumer", ""
    return ("other consumer", clip(name)) if is_same_client else ("", "")


def _is_same_client(a: str, b: str) -> bool:
    """Return whether two labels belong to one application. The user's commands are none."""
    return a.partition("#")[0] == b.partition("#")[0] not in ("", "you", "hold")


def _format_delay(seconds: float) -> str:
    return format_ns(round(seconds * 1000) * 10**6) if seconds else ""


def on_ack(context: Context, event: Ack) -> Iterator[Observation]:
    """Observe how a delivery ends."""
    consumer, verb = context.ensure_consumer(event.stream, event.consumer), event.verb
    record, entries = context.find_record(event.stream, event.consumer), context.ledger.entries
    if not entries or entries[-1].seq != event.seq or event.client == SKIPPED_WAIT:
        return
    if entries[-1].kind == "unconfirmed":
        return
    cell = record.cells.get(event.seq) or records.Cell(event.seq)
    attempts = cell.attempts or [records.Attempt(event.attempt, event.t, event.client, inferred=True)]
    observation, last = _describe("acked", event), attempts[-1]
    if entries[-1].kind == "void":
        observation.kind, observation.reason = "void ack", "no consumer"
        remember(context.streams[event.stream].void_acks, event.seq, (event.consumer, event.client))
    elif verb == "ack":
        _classify_ack(consumer, attempts, entries, event, observation)
        if not last.inferred and last.client == event.client != "":
            observation.held = event.t - last.t
        if record.ack != "none":  # otherwise the consumer ignores it
            remember(context.streams[event.stream].acked, event.seq, (event.consumer, event.client, event.n))
    elif verb == "expired":
        if cell.acked_attempt:
            return
        observation.kind, observation.detail = "ack wait expired", format_ack_wait(consumer)
        observation.actors = credit(last.client)
    elif verb == "nak":
        observation.kind, observation.detail = "nak", _format_delay(event.delay)
        for client, subject, t in context.awaited.values():
            if client == event.client and t >= last.since:
                observation.reason, observation.subjects = "awaits reply", (subject,)
    elif verb == "wpi":
        observation.kind, observation.reason = "in progress", "restarts wait"
        observation.evidence = format_ack_wait(consumer)
    elif verb == "term":
        observation.kind, observation.detail = "terminated", clip(event.reason, 50)
        observation.reason = "final"
        observation.qualified = int(
            sum(c.exists for c in context.streams[event.stream].consumers.values()) > 1
        )
    else:
        observation.kind, observation.reason = "max_deliver reached", "max_deliver"
        observation.evidence = format_setting(consumer.config, "max_deliver")
    if verb in ("nak", "term", "exhausted"):
        payload = context.streams[event.stream].payloads.get(event.seq, "")
        observation.payloads = (payload if verb != "nak" or len(payload) <= MAX_NAK_PAYLOAD else "",)
    yield observation


def _classify_ack(
    consumer: Consumer,
    attempts: list[records.Attempt],
    entries: list[records.Entry],
    event: Ack,
    observation: Observation,
) -> None:
    """Refine the observation of an ack that is repeated, late or cumulative."""
    last = attempts[-1]
    if (earlier := entries[-1].earlier) is not None:
        is_slow = any(each.is_overdue and each.n < last.n for each in attempts)
        observation.kind, observation.attempt = "acked again", max(last.n, event.attempt)
        observation.reason, observation.evidence = "slow ack" if is_slow else "", format_ack_wait(consumer)
        observation.others = (earlier,)
    elif event.attempt < last.n and any(each.is_overdue for each in attempts):
        observation.kind, observation.detail = "late ack", format_ack_wait(consumer)
        observation.reason, observation.others = "delivered again", (last.client,)
    elif last.is_overdue and entries[-1].kind == "ack":
        observation.kind, observation.detail = "late ack", format_ack_wait(consumer)
        observation.significance = NOTABLE
    if entries[0].kind == "covered":
        observation.reason = observation.reason or "ack all"


def on_state_file(context: Context, event: Snap) -> Iterator[Observation]:
    """Observe that a consumer has become too fast for its earlier observations to be totals."""
    if isinstance(report := decode_report(event), StateFile):
        stream = context.streams.get(report.stream)
        consumer = stream.consumers.get(report.consumer) if stream else None
        if consumer and consumer.is_fast == report.singly:
            consumer.is_fast = not report.singly
            yield Observation("actor", report.stream, report.consumer, detail=_SINGLE_KINDS, is_sampled=True)


def on_announcements(context: Context, event: Snap) -> Iterator[Observation]:
    """Observe the terms of a consumer that is too fast for an event per attempt."""
    if terms := [entry for entry in context.ledger.entries if entry.kind == "term"]:
        names, seqs = (terms[0].stream, terms[0].consumer), [(entry.seq, entry.seq) for entry in terms]
        yield Observation("terminated", *names, seqs=merge_ranges(seqs), count=len(terms), reason="final")
        yield Observation("actor", *names, detail="terminated", is_sampled=True)


def observe_backlogs(context: Context, stream: str, absences: tuple[str, ...]) -> Iterator[Observation]:
    """Observe, once each, a stream's durable consumers with a backlog whose clients have these absences."""
    for name, consumer in context.streams[stream].consumers.items():
        if consumer.is_unattended or "durable_name" not in consumer.config:
            continue
        fates = {context.absent.get(client, "") for client in consumer.served}
        is_left = fates and fates.issubset(absences) and not any(map(is_user, consumer.served))
        if is_left and not context.find_record(stream, name).pending and context.find_backlog(stream, name):
            consumer.is_unattended, fate = True, _ABSENCES[fates.pop()] if len(fates) == 1 else "gone"
            yield Observation("unattended", stream, name, dict.fromkeys(consumer.served, 1), detail=fate)


def on_connection(context: Context, event: Conn) -> Iterator[Observation]:
    """Observe that a consumer's last client leaves a backlog behind."""
    for stream in context.streams if event.state == "closed" else ():
        yield from observe_backlogs(context, stream, tuple(_ABSENCES))


def on_program(context: Context, event: Snap) -> Iterator[Observation]:
    """Observe that a worker restarts with nothing to do, although the stream still has its messages."""
    report = msgspec.convert(event.data, ProgramChange)
    for stream_name, stream in context.streams.items() if report.state == "started" else ():
        for name, consumer in stream.consumers.items():
            is_done = (
                context.ledger.count_messages(stream_name) > 0
                and context.find_backlog(stream_name, name) == 0
            )
            is_done = is_done and not context.ledger.count_unacked(context.find_record(stream_name, name))
            if is_done and report.client in consumer.served and "durable_name" in consumer.config:
                yield Observation("position kept", stream_name, name)


def on_request(context: Context, event: Pub | End) -> Iterator[Observation]:
    """Record which requests are open. A program's own timeout has no event, but its nak follows."""
    if isinstance(event, End):
        if event.of == "request":
            context.awaited.pop(event.id, None)
    elif event.timeout and not event.dry:
        remember(context.awaited, event.id, (event.client, event.subject, event.t), MAX_AWAITED)
    yield from ()


def on_ignored_reply(_: Context, event: Snap) -> Iterator[Observation]:
    """Observe a reply to a delivery that is no acknowledgement."""
    payloads = (quote(str(event.data["payload"]).encode()),)
    yield Observation("not an ack", actors=credit(str(event.data["client"])), payloads=payloads)


def on_empty_fetch(context: Context, event: Snap) -> Iterator[Observation]:
    """Observe a fetch that got nothing, and why."""
    report = msgspec.convert(event.data, EmptyFetch)
    stream, name, client = report.stream, report.consumer, report.client
    consumer = context.ensure_consumer(stream, name)
    if consumer.served.get(client, -1e9) >= event.t - report.waited:
        return  # the status ends a batch that is not full
    reason, evidence, others = _explain_empty_fetch(context, consumer, report, event.t)
    observation = Observation("empty fetch", stream, name, credit(client), reason=reason, evidence=evidence)
    observation.others, observation.is_sampled = others, report.sampled
    if reason in ("", "nothing pending", "nak delay", "all held"):
        # That is how every worker's loop ends.
        observation.significance = DETAIL if client in consumer.served and client != "you" else NOTABLE
    yield observation


def _explain_empty_fetch(
    context: Context, consumer: Consumer, report: EmptyFetch, t: float
) -> tuple[str, str, tuple[str, ...]]:
    """Return the reason, the evidence and the other clients for an empty fetch that ended at `t`."""
    if report.code not in (404, 408):
        return "error", "no responders" if report.code == 503 else str(report.error or report.code), ()
    if consumer.paused:
        return "paused", "", ()
    if (record := context.ledger.find(report.stream, report.consumer)) is None:
        return "", "", ()
    backlog, unacked = context.find_backlog(record.stream, record.name), context.ledger.count_unacked(record)
    held = {seq: each for seq, each in record.find_held().items() if not each.end}
    naks = [each for each in record.find_held().values() if each.end == "nak"]
    holders = tuple(dict.fromkeys(each.client for each in held.values()))
    if backlog != 0 and consumer.pinned and consumer.pinned != report.client:
        return "pinned", "", (consumer.pinned,)
    if backlog != 0 and 0 < record.limit <= unacked:
        return "full with naks" if naks else "max_ack_pending", pluralize(unacked, "message"), holders
    counts = {"min_pending": backlog or 0, "min_ack_pending": unacked}
    limits = {key: limit for key in counts if (limit := getattr(report, key))}
    if backlog and limits and all(counts[key] < limit for key, limit in limits.items()):
        return "threshold", " and ".join(f"{key} of {limit}" for key, limit in limits.items()), ()
    if backlog != 0:
        return "", "", ()
    if held:
        messages = format_seqs(merge_ranges([(seq, seq) for seq in held])) or pluralize(len(held), "message")
        wait = format_ack_wait(consumer)
        reason = "abandoned" if held.keys() <= consumer.fates.keys() else "all held"
        return reason, f"{messages}, within the ack wait of {wait}" if wait else messages, holders
    if any(each.ended + each.delay > t for each in naks):
        return "nak delay", "", ()
    return "" if unacked else "nothing pending", "", ()


HANDLERS: Handlers = {
    Deliver: on_deliver,
    Ack: on_ack,
    Pub: on_request,
    End: on_request,
    Conn: on_connection,
    "pending": on_state_file,
    "announced": on_announcements,
    "program": on_program,
    "empty fetch": on_empty_fetch,
    "reply ignored": on_ignored_reply,
}
