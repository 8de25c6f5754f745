"""A tape's events in causal order, which is the order in which views show them.

The tape itself keeps the order of arrival, so what a program has read from it never changes. Here the same
numbers are given out again, as positions. A late event can still change the newest positions.
"""

from __future__ import annotations

import bisect
import functools
import itertools
import math
import operator
import threading
import weakref
import zlib
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, NamedTuple

import msgspec
from msgspec.structs import replace

from natslab._util.interrupts import defer_interrupts
from natslab.tape.causes import MAX_DELAY, Entry, Intake, sort_entries
from natslab.tape.event import Event
from natslab.tape.unsettled import find_unsettled

if TYPE_CHECKING:
    from natslab.tape.tape import Tape

MAX_OPEN = 4_000  # events that can still move
BLOCK_SIZE = 250  # events whose positions become final together
CACHED_BLOCKS = 8

_number = operator.attrgetter("n")
_arrival = operator.attrgetter("event.n")
_last = operator.attrgetter("last")
_position = operator.attrgetter("position")


class Position(int):
    """A position in the causal order, where an argument could also be the number of an event."""


class _Block(NamedTuple):
    """The final order up to position `last`."""

    last: int
    highest: int  # the highest number of an event in this block or an earlier one
    rows: bytes  # compressed; see `_unpack`


class _Row(msgspec.Struct, gc=False):
    """A position, with its event's number on the tape and the `latest` and `joined` of its Entry."""

    position: int
    n: int
    latest: float
    joined: bool


class Reader:
    """Something that has read the order. Its positions up to `valid` have not changed since it set that."""

    valid: float = math.inf


class CausalOrder:
    """The causal order of a tape, computed as far as it is read. Hold `lock` across related calls."""

    def __init__(self, tape: Tape) -> None:
        self.lock = threading.RLock()
        self.readers: weakref.WeakSet[Reader] = weakref.WeakSet()
        #: Returns the tape time of the oldest event that is known to be on its way. Set by a source.
        self.find_awaited: Callable[[], float] = lambda: math.inf
        self._tape = tape
        self._head = 0
        self._is_fixed = False  # the tape begins with a report that refers to the numbers of its events
        self._intake = Intake()
        self._arrived: list[Entry] = []  # those that can still move
        self._sorted: list[Entry] = []
        self._positions: list[int] = []  # of `_sorted`; they have gaps where the tape has
        self._numbers: list[int] = []  # of `_sorted` on the tape
        self._events: list[Event] = []  # `_sorted`, renumbered
        self._blocks = [_Block(0, 0, b"")]  # up to the first, events have their own numbers
        self._load_block = functools.lru_cache(CACHED_BLOCKS)(self._read_block)

    @property
    def final(self) -> int:
        """The last position that no late event can change."""
        return self._blocks[-1].last

    def update(self, to: float = math.inf) -> int:
        """Take in the tape's new events, as far as they can affect position `to`; return the tape's head."""
        with self.lock:
            tape = self._tape
            head, cut = tape.head, tape.cut
            if not self._head:
                self._is_fixed = any(getattr(event, "what", "") == "story" for event in tape.between(0, 1))
            if tape.foreign or self._is_fixed:  # attached servers have clocks of their own
                self._head, self._blocks = head, [_Block(head, head, b"")]
            while self._head < head and self.final < to:
                ends = [n for n in (cut, tape.first, *tuple(tape.pictures)) if n >= self._head]
                end = min(head, max(cut, self._head + MAX_OPEN), *(n for n in ends if n > self._head))
                with defer_interrupts():  # the lists of open events must agree
                    if self._head in ends:
                        self._close(len(self._sorted))
                    self._add(tape.between(self._head, end))
                    self._head = end
            dropped = bisect.bisect_right(self._blocks, cut, key=_last) - 1
            while dropped > 0 and self._blocks[dropped].highest != self._blocks[dropped].last:
                dropped -= 1
            del self._blocks[: max(0, dropped)]
            return head

    def _add(self, events: list[Event]) -> None:
        """Sort in new events, tell the readers what has changed, and make the oldest positions final."""
        for event in events:
            self._intake.add(event, self._arrived)
        self._positions += map(_number, events)
        before, new = self._sorted, self._arrived[len(self._sorted) :]
        settled = find_unsettled(before, new)
        self._sorted = before[:settled] + sort_entries(sorted(before[settled:], key=_arrival) + new)
        moved = itertools.compress(itertools.count(), map(operator.is_not, before, self._sorted))
        same = next(moved, len(before))
        for reader in self.readers if same < len(before) else ():
            reader.valid = min(reader.valid, self._positions[same] - 1)
        self._numbers[same:] = [entry.event.n for entry in self._sorted[same:]]
        self._events[same:] = [
            _move(entry.event, position, entry.latest)
            for entry, position in zip(self._sorted[same:], self._positions[same:], strict=True)
        ]
        oldest = self._intake.newest - MAX_DELAY
        aged = sum(1 for _ in itertools.takewhile(lambda entry: entry.time < oldest, self._sorted))
        if (count := max(aged, len(self._sorted) - MAX_OPEN)) >= BLOCK_SIZE:
            self._close(count)

    def _close(self, count: int) -> None:
        """Make the first `count` open positions final, and those that are joined to them."""
        start, entries = 0, self._sorted
        while start < count:
            end = min(count, start + BLOCK_SIZE)
            while end < len(entries) and entries[end].joined:
                end += 1
            rows = [self._open_row(i) for i in range(start, end)]
            highest = max(self._blocks[-1].highest, *(row.n for row in rows))
            self._blocks.append(_Block(rows[-1].position, highest, _pack(rows)))
            start = end
        for entry in entries[:start]:
            entry.is_final = True
        self._arrived = [entry for entry in self._arrived if not entry.is_final]
        del entries[:start], self._positions[:start], self._numbers[:start], self._events[:start]

    def _open_row(self, i: int) -> _Row:
        entry, moved = self._sorted[i], self._events[i]
        return _Row(moved.n, entry.event.n, moved.t if moved.t != entry.event.t else math.inf, entry.joined)

    def _read_block(self, block: _Block, cut: int) -> list[Event]:
        """Return the renumbered events of a block that the tape has; `cut` is for the cache."""
        rows = _unpack(block.rows)
        events = {e.n: e for e in self._tape.between(min(row.n for row in rows) - 1, block.highest)}
        return [_move(events[row.n], row.position, row.latest) for row in rows if row.n in events]

    def between(self, a: int, b: int) -> list[Event]:
        """Return the events at the positions a < n <= b. Each has its position as `n`."""
        with self.lock:
            self.update(b)
            return self.read(a, b)

    def read(self, a: int, b: int) -> list[Event]:
        """Like `between`, but as of the latest `update`."""
        first, last = (bisect.bisect_left(self._blocks, n, key=_last) for n in (a + 1, b))
        result = self._tape.between(a, min(b, self._blocks[0].last))
        blocks = self._blocks[max(1, first) : last + 1]
        for events in (*(self._load_block(block, self._tape.cut) for block in blocks), self._events):
            result += events[bisect.bisect(events, a, key=_number) : bisect.bisect(events, b, key=_number)]
        return result

    def find_step_end(self, position: int) -> int:
        """Return the first position from `position` on at which a frame is true, as of the last `update`."""
        index = bisect.bisect_left(self._blocks, position, key=_last)
        following: Iterator[_Row]
        if index == len(self._blocks):
            following = map(
                self._open_row, range(bisect.bisect(self._positions, position), len(self._sorted))
            )
        else:
            rows = _unpack(self._blocks[index].rows) if index else []
            following = iter(rows[bisect.bisect(rows, position, key=_position) :])
        for row in itertools.takewhile(lambda row: row.joined, following):
            position = row.position
        return position

    def find_complete(self) -> int:
        """Return the newest position before which no event is known to be missing."""
        with self.lock:
            awaited = self.find_awaited()
            if awaited == math.inf:
                return self._tape.head
            head = self.update()
            index = bisect.bisect(self._sorted, awaited, key=lambda entry: min(entry.time, entry.latest))
            return self._positions[index] - 1 if index < len(self._sorted) else head

    def locate(self, n: int) -> Position:
        """Return the position of event `n`, or `n` itself if both orders have the same events up to there."""
        if isinstance(n, Position):
            return n
        with self.lock:
            self.update(n + 2 * MAX_OPEN)
            first = max(1, bisect.bisect_left(self._blocks, n, key=operator.attrgetter("highest")))
            found, overtaken = 0, False
            for block in [*self._blocks[first:], None]:
                positions, numbers = self._positions, self._numbers
                if block is not None:
                    rows = _unpack(block.rows)
                    positions, numbers = [row.position for row in rows], [row.n for row in rows]
                overtaken |= max(numbers[: bisect.bisect(positions, n)], default=0) > n
                if n in numbers:
                    found = positions[numbers.index(n)]
                if positions and positions[-1] >= n and (found or not overtaken):
                    break
            return Position(found if found and overtaken else n)


def _move(event: Event, position: int, latest: float) -> Event:
    """Return the event as it is shown at `position`, dated no later than `latest`."""
    if event.n == position and event.t <= latest:
        return event
    return replace(event, n=position, t=min(event.t, latest))


def _pack(rows: list[_Row]) -> bytes:
    """Compress rows to about two bytes each."""
    small = [(row.position - i, row.n - row.position, row.latest, row.joined) for i, row in enumerate(rows)]
    return zlib.compress(msgspec.msgpack.encode(small), 1)


@functools.lru_cache(CACHED_BLOCKS)
def _unpack(data: bytes) -> list[_Row]:
    small = enumerate(msgspec.msgpack.decode(zlib.decompress(data)))
    return [_Row(base + i, base + i + shift, latest, joined) for i, (base, shift, latest, joined) in small]
