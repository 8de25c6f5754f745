"""What the messages of a work queue or interest stream are waiting for."""

from __future__ import annotations

from collections import Counter
from typing import Literal

from natslab._util.text import format_int, pluralize
from natslab.tape.ledger.records import Consumer
from natslab.views.stream.state import Slot, Stream

#: "passed": its consumer started after it or has moved past it, and will not deliver it. "": not known.
Wait = Literal["ack", "pull", "delivery", "consumer", "exhausted", "passed", ""]

_AWAITED: dict[Wait, str] = {
    "ack": "for an ack",
    "pull": "for a pull",
    "delivery": "for delivery",
    "consumer": "for a consumer with a matching filter",
}


def _find_undelivered_wait(stream: Stream, consumer: Consumer) -> Wait:
    """Return "pull" if that is all that a consumer's undelivered messages need; else "delivery"."""
    is_leaderless = stream.ledger.reach.lacks_leader(consumer.key, consumer.place)
    return "delivery" if consumer.push or consumer.paused or is_leaderless else "pull"


def find_wait(stream: Stream, slot: Slot) -> Wait:
    """Return what a stored message is waiting for, at the first consumer that is not done with it."""
    consumers = stream.ledger.of_stream(stream.name)
    if any((cell := c.cells.get(slot.seq)) and cell.state == "exhausted" for c in consumers):
        return "exhausted"
    if any(c.awaits_ack(slot.seq) for c in consumers):
        return "ack"
    if not (wanting := [c for c in consumers if c.wants(slot.subject)]):
        return "consumer"
    for consumer in wanting:
        if slot.seq > max(consumer.delivered, consumer.passed, consumer.first - 1):
            return _find_undelivered_wait(stream, consumer)
    # A message without a cell may also have been acked a moment ago, or be one of too many to track.
    return "passed" if all(slot.seq < c.first or slot.seq <= c.passed for c in wanting) else ""


def count_waits(stream: Stream) -> Counter[Wait]:
    """Return how many of a work queue's messages wait for what. The consumers' counters come first."""
    counts: Counter[Wait] = Counter()
    for consumer in stream.ledger.of_stream(stream.name):
        counts["ack"] += stream.ledger.count_unacked(consumer)
        counts[_find_undelivered_wait(stream, consumer)] += stream.ledger.count_undelivered(consumer)
    if (rest := stream.messages - counts.total()) > 0:
        waits = (
            find_wait(stream, slot) for slot in stream.slots.values() if slot.seq > stream.record.doubted
        )
        others = Counter(wait for wait in waits if wait in ("consumer", "exhausted", "passed"))
        counts += others if others.total() <= rest else Counter()
        counts[""] = stream.messages - counts.total()
    return +counts


def describe_jobs(stream: Stream) -> str:
    """Return what a work queue's messages wait for, e.g. "1 message is waiting for an ack"."""
    counts = count_waits(stream)
    parts: list[tuple[int, str, str]] = []  # a number, and the predicates for one message and for several
    for wait, awaited in _AWAITED.items():
        if counts[wait]:
            verbs = ("", "") if parts else ("is waiting ", "are waiting ")
            parts.append((counts[wait], verbs[0] + awaited, verbs[1] + awaited))
    parts += [
        (counts["exhausted"], "reached max_deliver", "reached max_deliver"),
        (counts["passed"], "was skipped by its consumer", "were skipped by their consumer"),
        (counts[""], "is in an unknown state", "are in an unknown state"),
    ]
    return ", ".join(
        f"{format_int(n) if i else pluralize(n, 'message')} {singular if n == 1 else plural}"
        for i, (n, singular, plural) in enumerate(part for part in parts if part[0])
    )
