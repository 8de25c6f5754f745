"""The check of "In your application": it reads only the tape, so it serves every language."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from natslab._util.text import format_int
from natslab.tape.event import Ack, Conn, Deliver, End, Event, Many, Pub, Recv, Store

_ACKS = {"ack": "acks", "nak": "naks", "term": "terms", "wpi": "in-progress acks"}
_REQUESTS = {"answered": "answered requests", "no responders": "requests without responders"}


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
            if (count := counts[label]) != (expected := self.counts.get(label, 0)):
                return Verdict(
                    False, f"The number of {label} is {format_int(count)}, but {expected} in the example."
                )
        return Verdict(True, f"✓ {self.claim}")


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
                yield f"{_REQUESTS[event.outcome]} on {subjects[event.id]}"
            case Store() if event.code:
                yield "messages rejected"
            case Store() if not event.duplicate and (event.stream, event.seq) not in stored:
                stored.add((event.stream, event.seq))
                yield "messages stored"
            case Deliver():
                yield f"deliveries of message {event.seq}"
            case Ack() if event.verb in _ACKS:
                yield f"{'delayed ' * bool(event.delay)}{_ACKS[event.verb]} of message {event.seq}"
