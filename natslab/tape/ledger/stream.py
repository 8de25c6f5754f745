"""The one record of each stream: which messages it holds, how many have left, and why.

A stream assigns its sequences in order, and a sequence that has no message never gets one again. The number
of such vacant sequences therefore only grows. The server's reports and the Drop events each give a lower
bound for it, whichever comes first, and the record uses the higher one. It never infers a cause.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter

import msgspec

from natslab.tape.event import ABSENT, LOST, SKIPPED, Drop, Store
from natslab.tape.reports import StreamCounters, StreamReport

MAX_GAPS = 2_000  # ranges of vacant sequences that are listed; further ones are only counted
LAG = 0.5  # seconds by which a report may be older than the events before it
LONG_AGO = -9.0  # a tape time that precedes every event by more than any lag


class Stream(msgspec.Struct, omit_defaults=True):
    """One stream, and which sequences it holds."""

    name: str
    first: int = 1  # no earlier sequence has a message
    last: int = 0  # the highest sequence assigned
    start: int = 1  # its initial sequence
    memory: bool = False
    retention: str = "limits"
    is_mirror: bool = False  # now or before its promotion, so it may have skipped sequences
    may_have_jumped: bool = False  # a report found it empty at a new sequence, as a purge can leave it
    is_read: bool = True  # natslab reads its messages from its files, in order
    subjects: dict[int, str] = {}  # of the newest sequences
    gaps: list[list[int]] = []  # sorted [first, last] ranges of vacant sequences after `first`
    gap_size: int = 0  # the sequences in `gaps`
    drops: dict[str, int] = {}  # `Drop.why` -> the sequences that such events have accounted for
    reused: int = 0  # sequences that were taken back after a crash, to be assigned again
    reported_vacant: int = 0
    disproved: int = 0  # vacant sequences that events have claimed beyond those of a later report
    reported: StreamCounters = msgspec.field(default_factory=StreamCounters)
    reported_at: float = -1.0  # tape seconds of the latest report; negative if there is none
    doubted: int = 0  # up to this sequence, messages have left of which only the number is known
    active: float = 0.0  # tape seconds of the newest event
    dropped: float = LONG_AGO  # tape seconds of the newest removal
    has_new_filter: bool = False  # a consumer's filter has changed

    @property
    def _claimed(self) -> int:
        """The number of vacant sequences according to the gaps or the Drop events."""
        return max(self.first - self.start + self.gap_size, sum(self.drops.values()) - self.reused)

    @property
    def _vacant(self) -> int:
        return max(self.reported_vacant, self._claimed - self.disproved)

    @property
    def messages(self) -> int:
        """The number of stored messages: the server's latest count, and the changes seen since."""
        return max(0, self.last - self.start + 1 - self._vacant)

    @property
    def is_report_current(self) -> bool:
        """Whether `reported` still applies, because nothing was stored or removed since."""
        messages = self.messages
        return self.reported.messages == messages and (self.reported.last_seq >= self.last or not messages)

    @property
    def unlocated(self) -> int:
        """The number of sequences for which `holds` is True, although they have no message."""
        return max(0, self.within(self.first, self.last) - self.messages)

    @property
    def removals(self) -> Counter[str]:
        """The number of removed messages for each cause; the cause is "" if it is unknown."""
        causes = Counter({why: n for why, n in self.drops.items() if why not in (SKIPPED, ABSENT)})
        if (unexplained := self._count_unexplained()) < 0:  # some cause is wrong, and it may be any
            causes = Counter({"": causes.total() + unexplained})
        elif not (self.is_mirror or self.may_have_jumped):
            causes[""] += unexplained
        return +causes

    @property
    def removed(self) -> int:
        """The number of removed messages; a lower bound unless `is_complete`."""
        return self.removals.total()

    @property
    def received(self) -> int:
        """The number of messages ever stored; a lower bound unless `is_complete`."""
        return self.messages + self.removed

    @property
    def is_complete(self) -> bool:
        """Whether it is known of every vacant sequence whether it ever had a message."""
        may_skip = self.is_mirror or self.may_have_jumped
        return not (self.drops.get(ABSENT) or (may_skip and self._count_unexplained()))

    def _count_unexplained(self) -> int:
        return self._vacant + self.reused - sum(self.drops.values())

    def within(self, a: int, b: int) -> int:
        """Return the number of sequences from `a` to `b`, inclusive, for which `holds` is True."""
        a, b = max(a, self.first), min(b, self.last)
        if b < a:
            return 0
        if (a, b) == (self.first, self.last):
            return b - a + 1 - self.gap_size
        touching = self.gaps[max(0, bisect_left(self.gaps, [a]) - 1) : bisect_left(self.gaps, [b + 1])]
        return b - a + 1 - sum(max(0, min(b, y) - max(a, x) + 1) for x, y in touching)

    def holds(self, seq: int) -> bool:
        """Return whether a sequence was assigned, and is not known to be vacant."""
        i = bisect_left(self.gaps, [seq + 1])
        return self.first <= seq <= self.last and not (i and seq <= self.gaps[i - 1][1])

    def surely_holds(self, seq: int) -> bool:
        """Return whether it `holds` a sequence that cannot be among removals which were only counted."""
        return seq > self.doubted and self.holds(seq)

    def apply_store(self, event: Store) -> bool:
        """Record that messages were stored, and return whether that is news: several sources report each."""
        if event.seq <= self.last:
            return False
        # Only the next report can tell that a mirror has stored those in between. It sends no PubAcks.
        if self.is_mirror and not event.client:
            self.reported_vacant = self._vacant + max(0, event.seq - event.count - self.last)
            if self.is_read and event.count == 1:
                self.vacate(self.last + 1, event.seq - 1)
        self.last = event.seq
        return True

    def apply_drop(self, event: Drop) -> None:
        """Record that sequences have become vacant, or that a crash has taken them back."""
        self.active = self.dropped = event.t
        last = max(event.seq, event.last)
        if 0 < last < self.start:
            return
        self.drops[event.why] = self.drops.get(event.why, 0) + event.count
        if event.why == LOST:
            self.reused += last - event.seq + 1
            self._roll_back(event.seq - 1)
        elif event.seq:
            self.vacate(event.seq, last)
        else:
            self.doubted = self.last
        self.may_have_jumped = self.may_have_jumped and self._count_unexplained() > 0
        if self._count_unexplained() <= 0:  # while earlier Drops are late, `unlocated` can be too low
            self._clear_doubt()

    def apply_report(self, report: StreamReport, t: float) -> None:
        """Apply the server's report of tape time `t`. A current one overrides the events' totals."""
        config, counters, unlocated = report.config, report.state, self.unlocated
        self.memory, self.retention = config.storage == "memory", config.retention
        self.is_mirror, self.is_read = self.is_mirror or bool(config.mirror), report.kept != "events"
        self.start = max(1, config.first_seq)
        self.first = max(self.first, self.start)
        if t - self.active >= LAG and counters.last_seq < self.last:
            self._roll_back(counters.last_seq)
        self.may_have_jumped |= not counters.messages and counters.last_seq > max(self.last, self.start - 1)
        self.last = max(self.last, counters.last_seq)
        if counters.last_seq:
            self.vacate(self.first, counters.first_seq - 1 if counters.messages else counters.last_seq)
        self.reported_vacant = max(0, counters.last_seq - self.start + 1 - counters.messages)
        self.reported, self.reported_at = counters, t
        is_current = t - self.dropped >= LAG and self.last == counters.last_seq
        surplus = max(0, self._claimed - self.reported_vacant)
        self.disproved = surplus if is_current else min(self.disproved, surplus)
        if self.doubted and self.unlocated > unlocated:
            self.doubted = self.last
        if t - self.dropped >= LAG or self._count_unexplained() <= 0:
            self._clear_doubt()

    def _clear_doubt(self) -> None:
        if self.doubted and (self.doubted < self.first or not self.unlocated):
            self.doubted = 0

    def _roll_back(self, last: int) -> None:
        self.last, self.doubted = last, min(self.doubted, last)
        self.first = max(self.start, min(self.first, last + 1))
        self.gaps = [[a, min(b, last)] for a, b in self.gaps if a <= last]
        self.gap_size, self.reported_vacant = sum(b - a + 1 for a, b in self.gaps), 0

    def vacate(self, a: int, b: int) -> None:
        """Record that the sequences `a` to `b` have no messages."""
        a, gaps = max(a, self.first), self.gaps
        if b < a:
            return
        self.last = max(self.last, b)
        self.gap_size += self.within(a, b)
        start, end = bisect_left(gaps, [a]), bisect_left(gaps, [b + 2])
        if start and gaps[start - 1][1] >= a - 1:
            start -= 1
        if start < end:  # those gaps touch the new one
            a, b = min(a, gaps[start][0]), max(b, gaps[end - 1][1])
        gaps[start:end] = [[a, b]]
        if a == self.first or len(gaps) > MAX_GAPS:
            a, b = gaps.pop(0)
            self.gap_size -= b - a + 1
            if a == self.first:
                self.first = b + 1
            else:
                self.doubted = max(self.doubted, b)
