"""Sampling of RAFT's busy traffic: of a run of like messages the kernel gets the last one, and their number.

To read each of them would take a quarter of the interpreter in which a cell publishes. Only ordinary appends
and the answers that say "stored" form runs; anything else ends them first, so the order of events is kept.
The offsets are those of `natslab.sources.raft.codec`.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable

WINDOW = 0.1  # seconds
RATE = 20  # messages on one subject and way in a window that are passed on singly

_ENTRIES, _FIRST_TYPE = slice(40, 42), slice(46, 47)  # in an append
_ANSWER = 25  # bytes of the answer to an append

_Way = tuple[int, int, bytes]  # direction, link, protocol line without the size


class Sampler:
    """Gives messages to `out(direction, link, at, line, body, count)`, at once or at the next `flush`."""

    def __init__(self, out: Callable[[int, int, float, bytes, bytes, int], None]) -> None:
        self._out = out
        self._since = 0.0
        self._seen: Counter[_Way] = Counter()  # in this window
        self._busy: set[_Way] = set()  # in the one before
        #: The last message of each run and the run's length, in the order of those messages.
        self.runs: dict[tuple[_Way, bytes], tuple[float, bytes, bytes, int]] = {}

    def add(self, direction: int, link: int, at: float, line: bytes, body: bytes) -> None:
        """One message more."""
        if not 0 <= at - self._since < WINDOW:
            recent = at - self._since < 2 * WINDOW
            self._busy = {way for way, seen in self._seen.items() if recent and seen > RATE}
            self._since, self._seen = at, Counter()
        if likeness := _likeness(line, body):
            way = (direction, link, line.rpartition(b" ")[0])
            self._seen[way] += 1
            if way in self._busy or self._seen[way] > RATE:
                before = self.runs.pop((way, likeness), None)
                self.runs[way, likeness] = (at, line, body, before[3] + 1 if before else 1)
                return
        self.flush()
        self._out(direction, link, at, line, body, 1)

    def flush(self) -> None:
        """End all runs."""
        for ((direction, link, _), _), last in self.runs.items():
            self._out(direction, link, *last)
        self.runs.clear()


def _likeness(line: bytes, body: bytes) -> bytes:
    """What the messages of a run share: sender, term, whether they have entries. Empty: it stands alone."""
    if len(body) == _ANSWER:
        return body[:8] + body[16:] if body[-1] == 1 and b"$NRG.R." in line else b""
    if b" $NRG.AE." not in line:
        return b""
    if body[_ENTRIES] == b"\0\0":
        return body[:16]
    return body[:16] + b"+" if body[_FIRST_TYPE] == b"\0" else b""
