"""Decide how many of a stream's messages get a Store event of their own. The others are only counted."""

from __future__ import annotations

MAX_STORE_RATE = 2_000  # messages per second, and in a burst
FLOOD_SHARE = 0.25  # of that rate; a faster stream is only sampled anyway
WINDOW = 1.0  # seconds over which the rate is measured
BACKLOG_SAMPLE = 50  # messages of a large read that is not the last


class StoreAllowance:
    """A token bucket that refills more slowly during a flood. `now` is a time.monotonic()."""

    def __init__(self, now: float) -> None:
        self._tokens = float(MAX_STORE_RATE)
        self._updated_at = self._window_start = now
        self._arrived = 0  # messages in this window
        self._is_flood = False  # the previous window exceeded the rate

    def take(self, count: int, now: float, *, has_more: bool) -> int:
        """Return how many of `count` new messages get an event. With `has_more`, newer ones may follow."""
        self._arrived += count
        if (elapsed := now - self._window_start) >= WINDOW:
            self._is_flood = self._arrived > MAX_STORE_RATE * elapsed
            self._window_start, self._arrived = now, 0
        rate = MAX_STORE_RATE * (FLOOD_SHARE if self._is_flood else 1)
        self._tokens = min(MAX_STORE_RATE, self._tokens + (now - self._updated_at) * rate)
        self._updated_at = now
        if has_more and count > self._tokens:
            count = min(count, BACKLOG_SAMPLE)  # save the rest for the newest messages, which views show
        granted = min(count, int(self._tokens))
        self._tokens -= granted
        return granted
