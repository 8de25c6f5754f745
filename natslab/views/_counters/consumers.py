"""Consumers from counters: where each stands in its stream, its backlog, and what it has given up."""

from __future__ import annotations

from natslab._util.text import amount, count_of
from natslab.drawing.text import fitting, short_name
from natslab.tape.counters import Consumer, Stream, own, parent
from natslab.views._counters.sheet import (
    DEAD,
    DONE,
    FLIGHT,
    KEPT,
    RETRY,
    ROOM,
    Row,
    Sheet,
    phrase,
    unreported,
)
from natslab.views._counters.state import State, named

LEGEND = {
    DONE: "settled or passed",
    FLIGHT: "acks are pending in here",
    KEPT: "not reached yet",
    DEAD: "given up",
}


def acks(state: State) -> Sheet:
    """Ack floor, last delivery and backlog of each consumer."""
    found, unseen = state.chosen(), _unseen(state)
    if not found:
        return unreported("consumer", state.of, unseen)
    pending, due = sum(one.num_ack_pending for one in found), sum(one.num_pending for one in found)
    note = "Counters do not tell which messages are pending, who has them, or what was a nak."
    sheet = Sheet("", unseen or note, legend=LEGEND)
    add(state, found, sheet)
    waits, many = f"{count_of(pending, 'ack')} pending, {amount(due)} unprocessed", len(found) > 1
    order = many and "those in trouble first, then by backlog"
    sheet.total = phrase(count_of(len(found), "consumer"), waits, order)
    first = min(found, key=lambda consumer: _urgency(state, consumer))
    name = short_name(own(first.name))
    said = f"{f'{amount(len(found))} consumers have' if many else f'{name} has'} {waits}."
    if unled := sum(not one.leader for one in found):
        sheet.sentence = f"No leader answers for {name}{' and others' if unled > 1 else ''}."
    elif _blocked(first):
        sheet.sentence = f"{name} is at max_ack_pending: nothing new goes out until an ack comes."
    else:
        sheet.sentence = fitting(said, f"{waits}.")
    return sheet


def add(state: State, found: list[Consumer], sheet: Sheet) -> None:
    """Rows for these consumers, the most urgent first."""
    sheet.rank(found, lambda consumer: _urgency(state, consumer), lambda one: _position(state, one))


def _unseen(state: State) -> str:
    streams = [one for name, one in state.streams.items() if named(name, state.of[:1])]
    known = sum(one.consumer_count for one in streams) <= len(state.consumers)
    if known and all(one.counted for one in streams):
        return ""
    return "Not every stream has told of all its consumers."


def _blocked(one: Consumer) -> bool:
    return 0 < one.max_ack_pending <= one.num_ack_pending and one.num_pending > 0 and not one.paused


def _urgency(state: State, consumer: Consumer) -> tuple[bool, bool, bool, int, str]:
    backlog = consumer.num_pending + consumer.num_ack_pending
    healthy = consumer.name not in state.troubles
    return bool(consumer.leader), not _blocked(consumer), healthy, -backlog, consumer.name


def _row(state: State, one: Consumer) -> Row:
    stream = parent(one.name)
    kind = phrase(one.paused and "paused", f"on {own(stream)} {state.where(stream)}".strip())
    return Row(f"consumer/{one.name}", own(one.name), kind)


def _position(state: State, one: Consumer) -> Row:
    stream = state.streams.get(parent(one.name)) or Stream(name="")  # a tape may be cut within a round
    floor, delivered = one.position or (stream.last_seq, stream.last_seq)
    begin = max(0, stream.first_seq - 1)
    reached = max(begin, delivered)
    settled = max(begin, floor) if one.num_ack_pending else reached
    row, dead = _row(state, one), _given_up(one)
    row.bar = [
        (settled - begin - dead, DONE),
        (dead, DEAD),
        (reached - settled, FLIGHT),
        (max(one.num_pending, stream.last_seq - reached), KEPT if one.num_pending else ROOM),
    ]
    row.left = f"ack floor {amount(floor)} · delivered {amount(delivered)}"
    if dead:
        row.right = f"at least {amount(dead)} given up"
    elif one.num_redelivered:
        row.right = f"{amount(one.num_redelivered)} redelivered"
    elif one.last_ack:
        row.timed = f"last ack {state.since(one.last_ack)} ago"
    row.alarm = _blocked(one)
    row.figure = f"{amount(one.num_pending)} unprocessed"
    if one.num_ack_pending and one.max_ack_pending:
        row.gauge = one.num_ack_pending / one.max_ack_pending
        row.more = f"{amount(one.num_ack_pending)} of {count_of(one.max_ack_pending, 'ack')} pending"
    elif one.num_ack_pending:
        row.more = f"{count_of(one.num_ack_pending, 'ack')} pending"
    elif not one.num_pending:
        row.figure = "caught up"
    return row.dated(state, one)


def deadletters(state: State) -> Sheet:
    """Consumers that can give up, or that deliver again."""
    note = "There may be more: only advisories name what is given up or terminated, and they are not read."
    found = [one for one in state.chosen() if one.max_deliver or one.num_redelivered]
    if not found:
        return unreported("redelivery and no max_deliver", state.of, _unseen(state) or note)
    dead, most = sum(map(_given_up, found)), max(one.num_redelivered for one in found)
    least = f"{count_of(dead, 'message')} given up"
    sheet = Sheet(
        f"The counters show at least {least}." if dead else "The counters prove no dead letter.", note
    )
    sheet.total = phrase(
        f"{count_of(len(found), 'consumer')} with max_deliver or redeliveries", dead and f"at least {least}"
    )
    sheet.legend = {DEAD: "given up", RETRY: "redelivered, and not acked"}
    sheet.rank(
        found,
        lambda one: (-_given_up(one), -one.num_redelivered, one.name),
        lambda one: _letters(state, one, most),
    )
    return sheet


def _given_up(one: Consumer) -> int:
    """A lower bound: what is given up stays in num_redelivered, and leaves num_ack_pending."""
    return max(0, one.num_redelivered - one.num_ack_pending) if one.max_deliver else 0


def _letters(state: State, one: Consumer, most: int) -> Row:
    row, dead = _row(state, one), _given_up(one)
    row.bar = [(dead, DEAD), (one.num_redelivered - dead, RETRY), (most - one.num_redelivered, "")]
    row.left = f"{amount(one.num_redelivered)} redelivered · {count_of(one.num_ack_pending, 'ack')} pending"
    row.figure = f"at least {amount(dead)} given up" if dead else "none proven"
    if one.max_deliver:
        row.more = f"max_deliver {one.max_deliver}"
    else:
        row.more = "no max_deliver: never gives up" if one.configured else "limits are not known yet"
    return row.dated(state, one)
