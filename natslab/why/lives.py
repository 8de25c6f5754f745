"""Collect the ledger entries of each consumer since its creation, or its latest reset or rollback."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field

from natslab.tape.event import Event, Server
from natslab.tape.ledger.fold import apply_event, find_stream
from natslab.tape.ledger.records import NEW_LIFE, Ledger


@dataclass
class Life:
    """A consumer's life, which began at position `n`.

    Attributes
    ----------
    events: the first event behind each of the ledger's entries, by kind and stream sequence.
    """

    n: int
    events: dict[str, dict[int, Event]] = field(default_factory=dict)

    def list_seqs(self, *kinds: str, since: int = 0) -> set[int]:
        """Return the messages that got an entry of one of these kinds after position `since`."""
        return {seq for kind in kinds for seq, event in self.events.get(kind, {}).items() if event.n > since}


def read_lives(events: Iterable[Event], stream: str) -> tuple[Ledger, dict[str, Life]]:
    """Return a stream's ledger after these events, and the latest life of each consumer that it has had."""
    ledger, lives = Ledger((stream,)), dict[str, Life]()
    for event in events:
        if type(event) is Server or find_stream(event) == stream:
            for entry in apply_event(ledger, event):
                if entry.kind in NEW_LIFE:
                    lives[entry.consumer] = Life(event.n)
                elif entry.seq:
                    lives[entry.consumer].events.setdefault(entry.kind, {}).setdefault(entry.seq, event)
    return ledger, lives
