"""Sample busy RAFT traffic: the kernel gets only the last of a run of similar messages, and the count.

Decoding every message would take a quarter of the kernel's interpreter time while a cell publishes. Only
ordinary appends and their success responses form runs. Any other message ends the runs first, so the order of
events is kept. The offsets are those of `natslab.sources.raft.codec`.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable

WINDOW = 0.1  # seconds
MAX_PER_WINDOW = 20  # messages per subject, direction and window that are forwarded individually

_ENTRIES, _FIRST_TYPE = slice(40, 42), slice(46, 47)  # in an append
_RESPONSE_SIZE = 25  # bytes of an append response

_Flow = tuple[int, int, bytes]  # direction, link, protocol line without the size


class Sampler:
    """Passes messages to `emit(direction, link, at, line, body, count)`, at once or at the next `flush`."""

    def __init__(self, emit: Callable[[int, int, float, bytes, bytes, int], None]) -> None:
        self._emit = emit
        self._window_start = 0.0
        self._seen: Counter[_Flow] = Counter()  # in this window
        self._busy: set[_Flow] = set()  # flows above the limit in the previous window
        #: The last message of each run and the run's length, in the order of those messages.
        self.runs: dict[tuple[_Flow, bytes], tuple[float, bytes, bytes, int]] = {}

    def add(self, direction: int, link: int, at: float, line: bytes, body: bytes) -> None:
        """Add a message to a run if its flow is busy; otherwise flush all runs and emit it at once.

        A flow is busy above 20 messages in this or the previous 0.1 s window. Only ordinary RAFT appends and
        their success responses are counted and form runs.
        """
        if not 0 <= at - self._window_start < WINDOW:
            recent = at - self._window_start < 2 * WINDOW
            self._busy = {flow for flow, seen in self._seen.items() if recent and seen > MAX_PER_WINDOW}
            self._window_start, self._seen = at, Counter()
        if key := _run_key(line, body):
            flow = (direction, link, line.rpartition(b" ")[0])
            self._seen[flow] += 1
            if flow in self._busy or self._seen[flow] > MAX_PER_WINDOW:
                before = self.runs.pop((flow, key), None)
                self.runs[flow, key] = (at, line, body, before[3] + 1 if before else 1)
                return
        self.flush()
        self._emit(direction, link, at, line, body, 1)

    def flush(self) -> None:
        """Emit the last message and the count of each run, and clear the runs."""
        for ((direction, link, _), _), last in self.runs.items():
            self._emit(direction, link, *last)
        self.runs.clear()


def _run_key(line: bytes, body: bytes) -> bytes:
    """Return the key that a run's messages share (sender, term, whether they have entries).

    Returns b"" for a message that must not be sampled.
    """
    if len(body) == _RESPONSE_SIZE:
        return body[:8] + body[16:] if body[-1] == 1 and b"$NRG.R." in line else b""
    if b" $NRG.AE." not in line:
        return b""
    if body[_ENTRIES] == b"\0\0":
        return body[:16]
    return body[:16] + b"+" if body[_FIRST_TYPE] == b"\0" else b""
