"""The check of "In your application": it reads only the tape, so it serves every language."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from natslab._util.text import pluralize
from natslab.course.lessons.languages import read_sections
from natslab.tape.event import Ack, Conn, Deliver, End, Event, Many, Pub, Recv, Store

_ACKS = {
    "ack": "acked",
    "nak": "sent back with a nak",
    "term": "terminated",
    "wpi": "reported as in progress",
}
_REQUESTS = {"answered": "answered", "no responders": "left without responders"}


@dataclass(frozen=True)
class Verdict:
    """Whether a run did what its section expects, and the sentence that reports it."""

    holds: bool
    text: str


@dataclass(frozen=True)
class TapeCheck:
    """The `counts` that a section's program causes, by label, and the `claim` that follows from them."""

    claim: str
    counts: Mapping[str, int]

    def judge(self, events: Sequence[Event]) -> Verdict | None:
        """Return the verdict on the clients that connected in `events`; None if a burst hides their messages.

        It names only the first difference, in the order of `counts`.
        """
        clients = {e.client for e in events if isinstance(e, Conn) and e.state == "open"} - {""}
        own = [e for e in events if getattr(e, "client", "") in clients]
        if any(isinstance(e, Many) or (isinstance(e, Store) and e.count > 1) for e in own):
            return None
        counts = Counter(_list_labels(own))
        for label in (*self.counts, *counts):
            if counts[label] != (expected := self.counts.get(label, 0)):
                return Verdict(False, f"Unlike in the example, {_describe(label, counts[label], expected)}.")
        return Verdict(True, f"✓ {self.claim}")


def list_checks() -> dict[str, TapeCheck]:
    """Return the check of each section that has one, by the id of the section's first cell."""
    sections = (section for section in read_sections().values() if "claim" in section)
    return {section["cell"]: TapeCheck(section["claim"], section["counts"]) for section in sections}


def _describe(label: str, count: int, expected: int) -> str:
    """Return a clause for the count of a label such as "message 1 acked" or "messages stored"."""
    if match := re.fullmatch(r"(message \d+) (.*)", label):
        times = f" {count} times" if count > 1 else " only once" * (count == 1 < expected)
        return f"{match[1]} was {'not ' * (not count)}{match[2]}{times}"
    noun, _, action = label.partition("s ")
    return f"{pluralize(count, f'{noun} was', f'{noun}s were') if count else f'no {noun} was'} {action}"


def _list_labels(events: Sequence[Event]) -> Iterator[str]:
    """Yield a label for each event that does not depend on a library's inboxes and API calls."""
    subjects = {e.id: e.subject for e in events if isinstance(e, Pub) and e.subject[:1] not in "$_"}
    stored = set()
    for event in events:
        match event:
            case Pub() if event.id in subjects:
                yield f"messages published on {event.subject}"
            case Recv() if event.pattern[:1] not in "$_" and not event.reply.startswith("$JS.ACK."):
                yield f"messages received on {event.subject}"
            case End(of="request") if event.id in subjects and event.outcome in _REQUESTS:
                yield f"requests {_REQUESTS[event.outcome]} on {subjects[event.id]}"
            case Store() if event.code:
                yield "messages rejected"
            case Store() if not event.duplicate and (event.stream, event.seq) not in stored:
                stored.add((event.stream, event.seq))
                yield "messages stored"
            case Deliver():
                yield f"message {event.seq} delivered"
            case Ack() if event.verb in _ACKS:
                yield f"message {event.seq} {'postponed with a nak' if event.delay else _ACKS[event.verb]}"
