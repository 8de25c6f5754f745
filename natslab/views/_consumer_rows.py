"""The state of each message at a consumer, in the words that the flow, acks and stream views share."""

from __future__ import annotations

import math
from collections.abc import Iterable
from typing import NamedTuple

from natslab._util.text import format_int
from natslab.drawing.text import short_name
from natslab.tape.event import COPYING_CONSUMERS
from natslab.tape.ledger.records import Consumer, last_per_subject
from natslab.views._contract import ViewState

#: The words for each of the ledger's states of a message at a consumer. Without an ack on the tape, a message
#: that the consumer has settled may also have been terminated.
_WORDS = {
    "stored": "pending", "flight": "ack pending", "nak": "due again", "expired": "due again",
    "acked": "acked", "settled": "done", "terminated": "terminated", "exhausted": "reached max_deliver",
    "removed": "removed",
}  # fmt: skip
COLOURS = {
    "pending": "stored", "ack pending": "flight", "due again": "retry", "acked": "done", "done": "done",
    "delivered": "done", "terminated": "dead", "reached max_deliver": "dead", "removed": "ghost",
}  # fmt: skip

Entry = tuple[str, str]  # of a legend: a colour and its words


class Status(NamedTuple):
    """A message's state at one consumer. `words` is "" if it is not known to be for that consumer."""

    words: str
    span: tuple[float, float] | None = None  # the wait before it can be delivered again, in tape seconds

    @property
    def colour(self) -> str:
        """The colour of its dot."""
        return COLOURS[self.words]

    def describe(self, message: str, consumer: Consumer) -> str:
        """Return a sentence about it, which begins with `message`."""
        verb = "has" if self.words.startswith("reached") else "is"
        return f"{message} {verb} {self.words} at {short_name(consumer.name)}."


def list_consumers(state: ViewState, stream: str) -> list[Consumer]:
    """Return a stream's consumers, except those through which the server feeds a mirror or source."""
    return [each for each in state.ledger.of_stream(stream) if not each.name.startswith(COPYING_CONSUMERS)]


def is_abandoned(state: ViewState, consumer: Consumer, seq: int) -> bool:
    """Return whether a view's story says that a message's latest worker has gone without answering it."""
    stream = state.observed.context.streams.get(consumer.stream) if state.observed else None
    record = stream.consumers.get(consumer.name) if stream else None
    return record is not None and record.fates.get(seq) == "gone"


def find_status(state: ViewState, consumer: Consumer, seq: int, has_worker_left: bool) -> Status:
    """Return a message's state at a consumer. It is due again as soon as its worker has left."""
    cell = consumer.cells.get(seq)
    words = _WORDS.get(consumer.shown(cell, state.now) if cell else state.ledger.status(consumer, seq), "")
    if words == "done" and not state.ledger.streams[consumer.stream].holds(seq):
        return Status("removed")  # perhaps by a purge, before any delivery
    if consumer.ack == "none" and words in ("acked", "done"):
        return Status("delivered")
    if cell is None:
        return Status(words)
    if words == "due again" and consumer.last_chance(cell):
        return Status("reached max_deliver")
    last, due = cell.last, consumer.due(cell)
    if last is None or due is None or due <= state.now:
        return Status(words)
    if has_worker_left and not consumer.last_chance(cell) and consumer.outlasts_wait(cell):
        words = "due again"
    return Status(words, (last.ended if cell.state == "nak" else last.since, due))


def is_excluded(state: ViewState, consumer: Consumer, seq: int) -> bool:
    """Return whether a message is known not to be for a consumer, because of its filter or its start."""
    subjects = state.ledger.streams[consumer.stream].subjects
    if seq in subjects and not consumer.wants(subjects[seq]):
        return True
    newest = last_per_subject(state.ledger, consumer) if consumer.newest and seq in subjects else ()
    is_replaced = any(other > seq and subjects[other] == subjects[seq] for other in newest)
    return is_replaced or seq < consumer.first


def count_progress(state: ViewState, consumers: list[Consumer]) -> dict[str, str]:
    """Return the totals of num_ack_pending and num_pending as text, with "≈" before an estimate."""
    ledger, exact = state.ledger, [state.ledger.find_undelivered(each) for each in consumers]
    pending = sum(
        ledger.count_undelivered(each) if count is None else count
        for each, count in zip(consumers, exact, strict=True)
    )
    return {
        "ack pending": format_int(sum(map(ledger.count_unacked, consumers))),
        "pending": "≈" * (None in exact) + format_int(pending),
    }


def list_exceptions(statuses: Iterable[Status], now: float) -> list[Entry]:
    """Return a legend's entries for the rarer states among these dots, with the earliest redelivery."""
    entries, statuses = [], list(statuses)
    if due := [each.span[1] if each.span else 0 for each in statuses if each.words == "due again"]:
        wait = f" in {format_int(math.ceil(min(due) - now))} s" if min(due) else ""
        entries.append(("retry", f"due again{wait}"))
    ended = dict.fromkeys(each.words for each in statuses if COLOURS.get(each.words) == "dead")
    return entries + [("dead", words) for words in ended]
