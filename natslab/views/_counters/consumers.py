"""Consumer sheets built from counters: position in the stream, backlog and exhausted messages."""

from __future__ import annotations

from natslab._util.text import format_int, pluralize
from natslab.drawing.text import first_fitting, short_name
from natslab.tape.counters import Consumer, Stream, base_name, parent_name
from natslab.views._counters.sheet import (
    DEAD,
    DONE,
    FLIGHT,
    FREE,
    KEPT,
    RETRY,
    Row,
    Sheet,
    empty_sheet,
    join_parts,
)
from natslab.views._counters.state import State, matches_name

LEGEND = {
    DONE: "acked or skipped",
    FLIGHT: "range with pending acks",
    KEPT: "not yet delivered",
    DEAD: "reached max_deliver",
}


def acks_sheet(state: State) -> Sheet:
    """Return the sheet of the acks view: each consumer's ack floor, last delivery and backlog."""
    consumers, missing = state.chosen(), _missing_note(state)
    if not consumers:
        return empty_sheet("consumer", state.of, missing)
    ack_pending, pending = sum(c.num_ack_pending for c in consumers), sum(c.num_pending for c in consumers)
    note = "Counters do not show which messages are ack pending, which clients have them, or which got a nak."
    sheet = Sheet("", missing or note, legend=LEGEND)
    add_rows(state, consumers, sheet)
    backlog, many = (
        f"{format_int(ack_pending)} ack pending, {format_int(pending)} pending",
        len(consumers) > 1,
    )
    order = many and "sorted by problems first, then by backlog"
    sheet.total = join_parts(pluralize(len(consumers), "consumer"), backlog, order)
    first = min(consumers, key=lambda consumer: _urgency(state, consumer))
    name = short_name(base_name(first.name))
    headline = f"{f'{format_int(len(consumers))} consumers have' if many else f'{name} has'} {backlog}."
    if leaderless := sum(not c.leader for c in consumers):
        sheet.sentence = (
            f"No leader is responding for {name}{' and other consumers' if leaderless > 1 else ''}."
        )
    elif _is_blocked(first):
        sheet.sentence = (
            f"{name} has reached max_ack_pending and delivers no new messages until one is acked."
        )
    else:
        sheet.sentence = first_fitting(headline, f"{backlog}.")
    return sheet


def add_rows(state: State, consumers: list[Consumer], sheet: Sheet) -> None:
    """Append a position row for each consumer to `sheet`, most urgent first.

    Consumers beyond MAX_LISTED are only counted in `sheet.unlisted`.
    """
    sheet.add_ranked(
        consumers, lambda consumer: _urgency(state, consumer), lambda consumer: _position_row(state, consumer)
    )


def _missing_note(state: State) -> str:
    """Return a note if the selected streams have consumers that were not reported, else ""."""
    streams = [stream for name, stream in state.streams.items() if matches_name(name, state.of[:1])]
    complete = sum(stream.consumer_count for stream in streams) <= len(state.consumers)
    if complete and all(stream.counted for stream in streams):
        return ""
    return "Some streams have not reported all of their consumers."


def _is_blocked(consumer: Consumer) -> bool:
    """Return whether an unpaused consumer is at max_ack_pending while more messages wait."""
    return (
        0 < consumer.max_ack_pending <= consumer.num_ack_pending
        and consumer.num_pending > 0
        and not consumer.paused
    )


def _urgency(state: State, consumer: Consumer) -> tuple[bool, bool, bool, int, str]:
    """Return a consumer's sort key: leaderless first, then blocked, with a finding, largest backlog."""
    backlog = consumer.num_pending + consumer.num_ack_pending
    healthy = consumer.name not in state.problems
    return bool(consumer.leader), not _is_blocked(consumer), healthy, -backlog, consumer.name


def _base_row(state: State, consumer: Consumer) -> Row:
    """Return a row with only the consumer's key, name, stream and paused status filled in."""
    stream = parent_name(consumer.name)
    kind = join_parts(consumer.paused and "paused", f"on {base_name(stream)} {state.where(stream)}".strip())
    return Row(f"consumer/{consumer.name}", base_name(consumer.name), kind)


def _position_row(state: State, consumer: Consumer) -> Row:
    """Return a consumer's row, with a bar of its settled, exhausted, in-flight and remaining messages."""
    stream = state.streams.get(parent_name(consumer.name)) or Stream(name="")  # a tape may be cut mid-round
    floor, delivered = consumer.position or (stream.last_seq, stream.last_seq)
    begin = max(0, stream.first_seq - 1)
    reached = max(begin, delivered)
    settled = max(begin, floor) if consumer.num_ack_pending else reached
    row, dead = _base_row(state, consumer), _count_exhausted(consumer)
    row.bar = [
        (settled - begin - dead, DONE),
        (dead, DEAD),
        (reached - settled, FLIGHT),
        (max(consumer.num_pending, stream.last_seq - reached), KEPT if consumer.num_pending else FREE),
    ]
    row.left = f"ack floor {format_int(floor)} · delivered {format_int(delivered)}"
    if dead:
        row.right = f"{format_int(dead)}+ reached max_deliver"
    elif consumer.num_redelivered:
        row.right = f"{format_int(consumer.num_redelivered)} redelivered"
    elif consumer.last_ack:
        row.timed = f"last ack {state.since(consumer.last_ack)} ago"
    row.alarm = _is_blocked(consumer)
    row.figure = f"{format_int(consumer.num_pending)} pending"
    if consumer.num_ack_pending and consumer.max_ack_pending:
        row.gauge = consumer.num_ack_pending / consumer.max_ack_pending
        row.detail = (
            f"{format_int(consumer.num_ack_pending)} of {pluralize(consumer.max_ack_pending, 'ack')} pending"
        )
    elif consumer.num_ack_pending:
        row.detail = f"{pluralize(consumer.num_ack_pending, 'ack')} pending"
    elif not consumer.num_pending:
        row.figure = "caught up"
    return row.annotate(state, consumer)


def deadletters_sheet(state: State) -> Sheet:
    """Return the sheet of the deadletters view: consumers that have max_deliver or redeliveries."""
    note = (
        "There may be more: only advisories identify messages that were terminated or reached "
        "max_deliver, and none are read."
    )
    consumers = [c for c in state.chosen() if c.max_deliver or c.num_redelivered]
    if not consumers:
        return empty_sheet(
            "consumer with redeliveries or max_deliver", state.of, _missing_note(state) or note
        )
    dead, scale = sum(map(_count_exhausted, consumers)), max(c.num_redelivered for c in consumers)
    given_up = f"{pluralize(dead, 'message')} reached max_deliver"
    sheet = Sheet(
        f"The counters show that at least {given_up}."
        if dead
        else "The counters show no evidence of dead letters.",
        note,
    )
    sheet.total = join_parts(
        f"{pluralize(len(consumers), 'consumer')} with max_deliver or redeliveries",
        dead and f"at least {given_up}",
    )
    sheet.legend = {DEAD: "reached max_deliver", RETRY: "redelivered, not yet acked"}
    sheet.add_ranked(
        consumers,
        lambda c: (-_count_exhausted(c), -c.num_redelivered, c.name),
        lambda c: _deadletter_row(state, c, scale),
    )
    return sheet


def _count_exhausted(consumer: Consumer) -> int:
    """Return a lower bound on the messages that reached max_deliver; 0 if there is no such limit.

    An exhausted message stays in num_redelivered but leaves num_ack_pending.
    """
    return max(0, consumer.num_redelivered - consumer.num_ack_pending) if consumer.max_deliver else 0


def _deadletter_row(state: State, consumer: Consumer, scale: int) -> Row:
    """Return a consumer's row with a bar of exhausted and redelivered messages; `scale` fills the bar."""
    row, dead = _base_row(state, consumer), _count_exhausted(consumer)
    row.bar = [(dead, DEAD), (consumer.num_redelivered - dead, RETRY), (scale - consumer.num_redelivered, "")]
    pending = pluralize(consumer.num_ack_pending, "ack")
    row.left = f"{format_int(consumer.num_redelivered)} redelivered · {pending} pending"
    row.figure = f"at least {format_int(dead)} reached max_deliver" if dead else "none confirmed"
    if consumer.max_deliver:
        row.detail = f"max_deliver {consumer.max_deliver}"
    else:
        row.detail = (
            "no max_deliver: unlimited attempts" if consumer.configured else "limits not yet reported"
        )
    return row.annotate(state, consumer)
