"""Track whether anything is happening in a lab, so that its sources can poll rarely while it is idle."""

from __future__ import annotations

import asyncio
import contextlib
import time
from typing import Any
from weakref import WeakKeyDictionary

IDLE_AFTER = 10.0  # seconds without activity after which a lab is idle
IDLE_PAUSE = 4.0  # seconds that an idle lab adds between two polls


class Activity:
    """The time of a lab's last activity, and the polling tasks that are waiting for the next."""

    def __init__(self) -> None:
        self._last_at = time.monotonic()
        self._kept_awake = False
        # polling task -> the `_last_at` after which it has made its final poll
        self._caught_up: WeakKeyDictionary[asyncio.Task[Any], float] = WeakKeyDictionary()
        self._waiters: set[asyncio.Future[None]] = set()

    @property
    def is_idle(self) -> bool:
        """Whether `record` has not been called for IDLE_AFTER seconds, and the lab is not kept awake."""
        return not self._kept_awake and time.monotonic() - self._last_at > IDLE_AFTER

    def record(self) -> None:
        """Record that something is happening, which ends every `pause_if_idle`. Callable on any thread."""
        self._last_at = time.monotonic()
        while self._waiters:
            with contextlib.suppress(KeyError, RuntimeError):  # another thread took it, or its loop is closed
                waiter = self._waiters.pop()
                waiter.get_loop().call_soon_threadsafe(waiter.set_result, None)

    def keep_awake(self, needed: bool) -> None:
        """Set whether the lab must not become idle, even without activity."""
        self._kept_awake = needed
        if needed:
            self.record()

    async def pause_if_idle(self) -> None:
        """If the lab is idle, wait until the next activity, but at most IDLE_PAUSE seconds.

        A task's first call in an idle period returns at once, so that even a task that was held up polls once
        after the last activity.
        """
        task, last_at = asyncio.current_task(), self._last_at
        if task is None or not self.is_idle:
            return
        if self._caught_up.get(task) != last_at:
            self._caught_up[task] = last_at
            return
        waiter: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._waiters.add(waiter)
        try:
            if (
                self._last_at == last_at
            ):  # another thread may have called `record` before the waiter was added
                await asyncio.wait({waiter}, timeout=IDLE_PAUSE)
        finally:
            self._waiters.discard(waiter)
