"""A benchmark's measurements: messages per tenth of a second, and a histogram of latencies."""

from __future__ import annotations

import math
from typing import Any

WINDOW = 100_000_000  # nanoseconds per entry of the series
BUCKETS_PER_DECADE = 200  # latency buckets per power of ten: 1.2 % each


class Meter:
    """The counts and latencies of one client or of several; `fields` is another meter's `to_dict`.

    The attribute names are also the JSON keys between the processes.
    """

    def __init__(self, fields: dict[str, Any] | None = None) -> None:
        self.count = 0
        self.bytes = 0
        #: The start and the end in nanoseconds, on the clock of `now`.
        self.began = 0
        self.ended = 0
        #: Messages that had already arrived at the start, so their duration is unknown.
        self.early = 0
        #: Message counts by window number.
        self.series: dict[int, int] = {}
        #: Message counts by latency bucket, see `bucket_of`; empty if no replies are awaited.
        self.waits: dict[int, int] = {}
        self.longest = 0
        self.again = 0  # duplicates that the stream reported
        self.waited = 0  # the sum of all latencies in nanoseconds
        if fields is not None:
            self.merge(fields)

    def add(self, at: int, count: int, size: int) -> bool:
        """Count `count` messages of `size` bytes in total at time `at`; return whether a new window began.

        It also sets `ended` to `at`.
        """
        self.count += count
        self.bytes += size
        self.ended = at
        window = at // WINDOW
        if window in self.series:
            self.series[window] += count
            return False
        self.series[window] = count
        return True

    def add_latency(self, nanoseconds: int, count: int = 1) -> None:
        """Record that `count` messages had this latency, in `waits`, `waited` and `longest` only."""
        bucket = bucket_of(nanoseconds)
        self.waits[bucket] = self.waits.get(bucket, 0) + count
        self.waited += nanoseconds * count
        if nanoseconds > self.longest:
            self.longest = nanoseconds

    def add_replies(self, at: int, latencies: list[int], size: int) -> None:
        """Record the replies of the window that contains `at`: their latencies and total `size` in bytes."""
        for nanoseconds in latencies:
            self.add_latency(nanoseconds)
        self.add(at, len(latencies), size)

    def merge(self, other: dict[str, Any]) -> None:
        """Add another meter's counts and latencies, given as its `to_dict`.

        The time span widens to cover both. A meter without messages is ignored.
        """
        if not other["count"]:
            return
        self.began = min(self.began or other["began"], other["began"])
        self.ended = max(self.ended, other["ended"])
        self.longest = max(self.longest, other["longest"])
        for name in ("count", "bytes", "early", "waited", "again"):
            setattr(self, name, getattr(self, name) + other[name])
        for totals, counts in ((self.series, other["series"]), (self.waits, other["waits"])):
            for key, n in counts.items():
                totals[int(key)] = totals.get(int(key), 0) + n

    @property
    def seconds(self) -> float:
        """The duration from the start to the end, in seconds."""
        return (self.ended - self.began) / 1e9

    @property
    def rate(self) -> float:
        """Messages per second; 0 if the measurement has no duration."""
        return (self.count - self.early) / self.seconds if self.ended > self.began else 0.0

    def to_dict(self) -> dict[str, Any]:
        """Return all attributes as a dict, for JSON."""
        return dict(vars(self))

    def percentile(self, fraction: float) -> int:
        """Return the latency in nanoseconds at the quantile `fraction`, up to 1.2 % too high; 0 if none."""
        remaining = math.ceil(fraction * sum(self.waits.values()))
        for bucket in sorted(self.waits):
            remaining -= self.waits[bucket]
            if remaining <= 0:
                return min(round(10 ** ((bucket + 1) / BUCKETS_PER_DECADE)), self.longest)
        return 0


def bucket_of(nanoseconds: int) -> int:
    """Return the logarithmic histogram bucket of a latency."""
    return int(math.log10(max(nanoseconds, 1)) * BUCKETS_PER_DECADE)
