"""The time axis shared by all lanes; it compresses periods in which no level changed."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable
from itertools import accumulate, pairwise

PAUSE = 3.0  # seconds without a change after which time is compressed
LONG_PAUSE = 600.0  # likewise for an external system, which is polled rarely
MIN_SPAN = 0.1  # seconds
TICK_SPACING = 64  # minimum px between two ticks
_STEPS = [digit * 10.0**power for power in range(-2, 6) for digit in (1, 2, 5)]


class Axis:
    """Maps the times of readings to x between `left` and `right`, compressing gaps longer than `pause`."""

    def __init__(self, times: Iterable[float], left: float, right: float, pause: float = PAUSE) -> None:
        self.left, self.right = left, right
        self._times = sorted(set(times))
        gaps = [b - a for a, b in pairwise(self._times)]
        busy = max(MIN_SPAN, sum(gap for gap in gaps if gap <= pause))
        passed = [0.0, *accumulate(gap if gap <= pause else min(pause, busy / 10) for gap in gaps)]
        self._scale = (right - left - 16) / max(MIN_SPAN, passed[-1])  # the last level needs some width
        self._xs = [left + self._scale * seconds for seconds in passed]
        self._paused = [i for i, gap in enumerate(gaps) if gap > pause]

    def x(self, t: float) -> float:
        """Return the x of tape time `t`, which must not lie inside a compressed gap."""
        i = bisect_right(self._times, t) - 1
        return self._xs[i] + self._scale * (t - self._times[i])

    def pause_xs(self) -> list[float]:
        """Return the centre x of each compressed gap."""
        return [(self._xs[i] + self._xs[i + 1]) / 2 for i in self._paused]

    def ticks(self) -> list[tuple[float, str]]:
        """Return (x, label) ticks at round numbers of seconds since the first reading."""
        step = next((step for step in _STEPS if step * self._scale >= TICK_SPACING), _STEPS[-1])
        first = self._times[0]
        begins = [first, *(self._times[i + 1] for i in self._paused)]
        ends = [*(self._times[i] for i in self._paused), max(self._times[-1], first + MIN_SPAN)]
        placed: list[tuple[float, str]] = []
        for begin, end in zip(begins, ends, strict=True):
            for n in range(int((begin - first) / step), int((end - first) / step) + 1):
                t = first + n * step
                if begin <= t <= end and (not placed or self.x(t) - placed[-1][0] >= TICK_SPACING - 1):
                    placed.append((self.x(t), f"{n * step:g} s"))
        return placed
