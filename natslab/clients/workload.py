"""A workload: what made-up applications do again and again, whatever NATS answers."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable

import nats.errors


class Workload:
    """Background tasks that end together. Use it on one loop."""

    def __init__(self, pause: float) -> None:
        self._pause = pause
        self._tasks: list[asyncio.Task[None]] = []

    def repeat(self, work: Callable[[], Awaitable[object]], pause: float | None = None) -> None:
        """Await `work()` until `stop`, with so many seconds in between."""

        async def again() -> None:
            while True:
                with contextlib.suppress(nats.errors.Error, TimeoutError):
                    await work()
                await asyncio.sleep(self._pause if pause is None else pause)

        self._tasks.append(asyncio.create_task(again()))

    async def stop(self) -> None:
        """End all of them."""
        while self._tasks:
            task = self._tasks.pop()
            while task.cancel():  # more than once: nats-py may swallow it
                await asyncio.wait({task}, timeout=0.1)


async def ignore(_: object) -> None:
    """A callback for messages or errors that does nothing."""
