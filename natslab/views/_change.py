"""The latest visible change in a view of messages, from which the view names the steps of a replay."""

from __future__ import annotations

import msgspec

from natslab._util.text import format_int

BURST = 1.0  # seconds within which similar events count as one change


class Change(msgspec.Struct, omit_defaults=True):
    """A burst of similar events. Each view defines its own kinds."""

    kind: str = ""
    owner: str = ""  # the stream, consumer or client of the latest event
    first: int = 0  # the first of the consecutive sequences that end at `last`
    last: int = 0
    count: int = 0  # events in the burst
    t: float = 0.0  # tape seconds of the latest event

    def is_recent(self, t: float, *kinds: str) -> bool:
        """Return whether the change is of one of these kinds, and still going on at tape time `t`."""
        return self.kind in kinds and t - self.t < BURST

    def record(self, kind: str, owner: str, t: float, seq: int = 0, messages: int = 1) -> None:
        """Extend the burst by an event about the `messages` up to `seq`, or begin a new burst with it."""
        same, first = self.is_recent(t, kind), seq - messages + 1
        if not (same and owner == self.owner and first == self.last + 1):
            self.first = first
        self.count = self.count + 1 if same else 1
        self.kind, self.owner, self.last, self.t = kind, owner, seq, max(t, self.t)

    @property
    def messages(self) -> str:
        """The latest consecutive messages as text: "message 3", "messages 3 and 4" or "messages 3 to 9"."""
        if self.first == self.last:
            return f"message {format_int(self.last)}"
        word = "and" if self.last == self.first + 1 else "to"
        return f"messages {format_int(self.first)} {word} {format_int(self.last)}"
