"""Simulated applications: actions that repeat in the background, ignoring NATS errors."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable

import nats.errors


class Workload:
    """Repeating background tasks that are stopped together. Use it on one loop."""

    def __init__(self, pause: float) -> None:
        self._pause = pause
        self._tasks: list[asyncio.Task[None]] = []

    def repeat(self, work: Callable[[], Awaitable[object]], pause: float | None = None) -> None:
        """Start a task that awaits `work()` repeatedly until `stop`, ignoring NATS errors and timeouts.

        `pause` is the seconds between calls; by default the workload's.
        """

        async def run_forever() -> None:
            while True:
                with contextlib.suppress(nats.errors.Error, TimeoutError):
                    await work()
                await asyncio.sleep(self._pause if pause is None else pause)

        self._tasks.append(asyncio.create_task(run_forever()))

    async def stop(self) -> None:
        """Cancel all tasks, and wait until they have ended."""
        while self._tasks:
            task = self._tasks.pop()
            while task.cancel():  # more than once: nats-py may swallow it
                await asyncio.wait({task}, timeout=0.1)


async def ignore(_: object) -> None:
    """A callback for messages or errors that does nothing."""
