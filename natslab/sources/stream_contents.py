"""The sequences that a stream is believed to hold, as runs of similar messages."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Iterator
from operator import attrgetter

import msgspec
from msgspec.structs import replace

MAX_RUNS = 5_000  # beyond this number, the oldest runs are merged and lose their details

_last = attrgetter("last")


class Run(msgspec.Struct, frozen=True, gc=False):
    """The consecutive messages from `first` to `last`, and what is known about all of them."""

    first: int
    last: int
    since: float  # they were stored between these unix times
    until: float
    subject: str = ""  # "" if it is unknown
    length: int = 0  # the bytes of each, as max_bytes counts them; 0 if unknown
    ttl: float | None = None  # seconds; 0 without a TTL, -1 for "never", None if the headers are unknown
    is_marker: bool = False
    was_kept: bool = False  # the stream did not discard them on arrival
    is_assumed: bool = False  # only the stream's last sequence implies them, so they may never have existed
    is_doubtful: bool = False  # some may be among removals of which only the number is known

    @property
    def count(self) -> int:
        """The number of sequences."""
        return self.last - self.first + 1

    def cut(self, first: int, last: int) -> Run:
        """Return the part of the run that lies from `first` to `last`."""
        if first <= self.first and self.last <= last:
            return self
        return replace(self, first=max(first, self.first), last=min(last, self.last))

    def split(self, starts: Iterable[int]) -> Iterator[Run]:
        """Yield the run in parts, of which a new one begins at each of these sequences."""
        first = self.first
        for start in sorted({seq for seq in starts if self.first < seq <= self.last}):
            yield self.cut(first, start - 1)
            first = start
        yield self.cut(first, self.last)


class Contents:
    """The runs of one stream in order, with their totals and an index by subject."""

    def __init__(self) -> None:
        self.runs: list[Run] = []
        self.bytes = 0  # of the messages whose length is known
        self.unmeasured = 0  # sequences whose length is unknown
        self.unindexed = 0  # sequences that are missing from `subjects`
        self.doubtful = 0  # sequences in doubtful runs
        #: The sequences of single messages that are not doubtful, in order.
        self.subjects: dict[str, dict[int, None]] = {}
        #: The sequences in the runs, less the removals among them of which only the number is known.
        self.messages = 0
        self.sequences = 0

    def append(self, run: Run) -> None:
        """Add messages after all others."""
        self.runs.append(run)
        self._count(run, 1)
        self.messages += run.count

    def find_from(self, seq: int) -> Run | None:
        """Return the first run that ends at or after `seq`; None if there is none."""
        index = bisect_left(self.runs, seq, key=_last)
        return self.runs[index] if index < len(self.runs) else None

    def list_within(self, first: int, last: int) -> list[Run]:
        """Return the parts of the runs that lie from `first` to `last`."""
        return [run.cut(first, last) for run in self.runs[self._locate(first, last)]]

    def count_until(self, last: int) -> int:
        """Return the number of messages up to the sequence `last`."""
        newer = self.runs[bisect_left(self.runs, last + 1, key=_last) :]
        return self.messages - sum(run.last - max(last, run.first - 1) for run in newer)

    def take(self, first: int, last: int) -> list[Run]:
        """Remove and return the runs from `first` to `last`. Doubtful ones leave `messages` unchanged."""
        taken = self._replace(first, last, None)
        for run in taken:
            self.messages -= 0 if run.is_doubtful else run.count
        return taken

    def update(self, first: int, last: int, **changes: float | None) -> None:
        """Set fields of the runs from `first` to `last`."""
        runs = self.runs[self._locate(first, last)]
        if any(getattr(run, name) != value for run in runs for name, value in changes.items()):
            self._replace(first, last, changes)  # this sorts the subject's whole index again

    def shrink(self) -> None:
        """Merge the oldest runs into one if there are more than MAX_RUNS."""
        if len(self.runs) <= MAX_RUNS:
            return
        old = self.runs[: len(self.runs) - MAX_RUNS * 9 // 10 + 1]
        first, last = old[0].first, old[-1].last
        has_gaps = sum(run.count for run in old) <= last - first
        merged = Run(
            first,
            last,
            min(run.since for run in old),
            max(run.until for run in old),
            old[0].subject if all(run.subject == old[0].subject for run in old) else "",
            old[0].length if all(run.length == old[0].length for run in old) else 0,
            old[0].ttl if all(run.ttl == old[0].ttl for run in old) else None,
            was_kept=all(run.was_kept for run in old),
            is_assumed=any(run.is_assumed for run in old),
            is_doubtful=has_gaps or any(run.is_doubtful for run in old),
        )
        for run in old:
            self._count(run, -1)
        self.runs[: len(old)] = [merged]
        self._count(merged, 1)

    def _locate(self, first: int, last: int) -> slice:
        """Return the slice of the runs that overlap the sequences from `first` to `last`."""
        start = bisect_left(self.runs, first, key=_last)
        if last < first:
            return slice(start, start)
        end = bisect_left(self.runs, last, start, key=_last)
        return slice(start, end + (end < len(self.runs) and self.runs[end].first <= last))

    def _replace(self, first: int, last: int, changes: dict[str, float | None] | None) -> list[Run]:
        """Change the runs from `first` to `last`, or with None remove them; return them as they were."""
        place = self._locate(first, last)
        old = self.runs[place]
        if not old:
            return []
        inside = [run.cut(first, last) for run in old]
        new = [] if changes is None else [replace(run, **changes) for run in inside]
        if old[0].first < first:
            new.insert(0, old[0].cut(0, first - 1))
        if old[-1].last > last:
            new.append(old[-1].cut(last + 1, old[-1].last))
        for run in old:
            self._count(run, -1)
        self.runs[place] = new
        for run in new:
            self._count(run, 1)
        return inside

    def _count(self, run: Run, sign: int) -> None:
        """Add a run to the totals and the index, or with `sign` -1 take it out."""
        count = sign * run.count
        self.sequences += count
        self.bytes += count * run.length
        self.unmeasured += 0 if run.length else count
        self.doubtful += count if run.is_doubtful else 0
        if count != sign or not run.subject or run.is_doubtful:
            self.unindexed += count
        elif sign > 0:
            seqs = self.subjects.setdefault(run.subject, {})
            is_in_order = not seqs or next(reversed(seqs)) < run.first
            seqs[run.first] = None
            if not is_in_order:
                self.subjects[run.subject] = dict.fromkeys(sorted(seqs))
        else:
            del self.subjects[run.subject][run.first]
            if not self.subjects[run.subject]:
                del self.subjects[run.subject]
