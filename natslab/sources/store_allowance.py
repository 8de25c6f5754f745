"""Decide how many of a stream's messages get a Store event of their own. The others are only counted."""

from __future__ import annotations

MAX_STORE_RATE = 2_000  # messages per second, and in a burst
FLOOD_SHARE = 0.25  # of that rate; a faster stream is only sampled anyway


class StoreAllowance:
    """A token bucket that refills more slowly during a flood. `now` is a time.monotonic()."""

    def __init__(self, now: float) -> None:
        self._tokens = float(MAX_STORE_RATE)
        self._excess = 0.0  # messages that have arrived beyond the rate
        self._updated_at = now

    def take(self, count: int, now: float, *, has_more: bool) -> int:
        """Return how many of `count` new messages get an event. With `has_more`, newer ones are waiting."""
        refill, self._updated_at = (now - self._updated_at) * MAX_STORE_RATE, now
        self._excess = max(0.0, self._excess - refill)
        share = FLOOD_SHARE if self._excess > MAX_STORE_RATE else 1
        self._excess = min(self._excess + count, 1.5 * MAX_STORE_RATE)  # so a flood ends within 0.5 s
        self._tokens = min(MAX_STORE_RATE, self._tokens + refill * share)
        if has_more and count > self._tokens:
            return 0  # views show the newest messages
        granted = min(count, int(self._tokens))
        self._tokens -= granted
        return granted
