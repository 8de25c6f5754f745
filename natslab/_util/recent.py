"""A dictionary that forgets old entries, so that its size follows the traffic and not the session's age."""

from __future__ import annotations

import time
from typing import TypeVar

K = TypeVar("K")
V = TypeVar("V")

MIN_ENTRIES = 1_000  # that are kept at any age


class RecentDict(dict[K, V]):
    """Keeps at most `limit` entries. Beyond MIN_ENTRIES, new ones push out those older than `seconds`."""

    def __init__(self, limit: int, seconds: float) -> None:
        super().__init__()
        self._limit, self._seconds = limit, seconds
        self._since = time.monotonic()
        self._added = 0  # since then

    def remember(self, key: K, value: V) -> V:
        """Store and return `value`, and forget the oldest entries if they are due."""
        self[key] = value
        self._added += 1
        if (now := time.monotonic()) - self._since > self._seconds:
            self._keep_newest(max(MIN_ENTRIES, self._added))
            self._since, self._added = now, 0
        if len(self) > self._limit:
            self._keep_newest(self._limit - self._limit // 4)
        return value

    def _keep_newest(self, count: int) -> None:
        for key in list(self)[:-count]:
            self.pop(key, None)  # another thread may have been first
