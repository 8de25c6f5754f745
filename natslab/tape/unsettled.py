"""Find how much of a causal order new events can change, so that the rest is not sorted again."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterable

from natslab.tape.causes import Entry
from natslab.tape.event import Server


class _Tail:
    """The earliest time and the lowest sequences of the entries that will be sorted."""

    def __init__(self) -> None:
        self.start = math.inf
        self._numbers: dict[tuple[str, str], float] = defaultdict(lambda: math.inf)  # by stream or consumer
        self._delivered: dict[str, float] = defaultdict(lambda: math.inf)  # by stream

    def add(self, entries: Iterable[Entry]) -> None:
        for entry in entries:
            if entry.time < self.start:
                self.start = entry.time
            role, asset = entry.role, entry.asset
            if role == "deletion" or type(entry.event) is Server:
                self.start = -math.inf
            if role and (entry.number or role not in ("removal", "exhaustion")):
                # Only reports are independent of other entries with their number.
                number = entry.number if role in ("report", "state file") else entry.number - 0.5
                self._numbers[asset] = min(self._numbers[asset], number)
            if role == "delivery":
                self._delivered[asset[0]] = min(self._delivered[asset[0]], entry.event.seq)

    def depends_on(self, entry: Entry) -> bool:
        """Return whether an earlier JetStream entry may imply one of these, or renumber them."""
        role, event = entry.role, entry.event
        if entry.number > self._numbers[entry.asset] or role in ("deletion", "restart"):
            return True
        if role == "delivery":
            return self.has_message(entry.asset[0], event.seq)
        if role == "exhaustion":
            return bool(event.seq >= self._delivered[event.stream])
        if role == "removal":
            last = max(event.seq, event.last)
            return self.has_message(event.stream, last) or last >= self._delivered[event.stream]
        return False

    def has_message(self, stream: str, up_to: int) -> bool:
        """Return whether one of these entries is about a stream's message up to this sequence."""
        return up_to > self._numbers[stream, ""]


def find_unsettled(ordered: list[Entry], new: list[Entry]) -> int:
    """Return the index from which the `ordered` entries must be sorted together with the `new` ones."""
    tail, first = _Tail(), len(ordered)
    tail.add(new)
    existing: set[str] = set()  # streams that are known to exist when the tail begins
    replaced: set[str] = set()  # those of them whose deletion has been passed, so their numbers are others
    for i in reversed(range(first)):
        entry = ordered[i]
        role, (stream, consumer) = entry.role, entry.asset
        if role == "deletion" and not consumer and stream in existing:
            replaced.add(stream)
        if (
            entry.time >= tail.start
            or (role and stream not in replaced and tail.depends_on(entry))
            or (entry.original and tail.has_message(*entry.original))  # a copy implies its original
        ):
            if tail.start == -math.inf:
                return 0
            tail.add(ordered[i:first])
            first, existing, replaced = i, set(), set()
        elif role in ("message", "pub ack", "report") and not consumer:
            existing.add(stream)
    return first
