"""Event loops that watch sockets in the same way on every system.

natslab reads sockets directly between two turns of a loop. Windows' default loop does not allow that, because
it always has a read pending.
"""

from __future__ import annotations

import asyncio
import os
import select
import selectors
import socket
import sys
import time
from typing import Any

if sys.platform == "win32":
    from natslab._system import win32
elif sys.platform == "emscripten":
    from natslab._system.browser import processes

MAX_SELECT = 500  # sockets; select() in Python on Windows takes 512


class BatchedSelector(selectors.SelectSelector):
    """A selector for any number of sockets, which polls them in batches if there are too many."""

    def _select(
        self, readers: set[int], writers: set[int], _: Any, timeout: float | None = None
    ) -> tuple[list[int], list[int], list[int]]:
        descriptors = list(readers | writers)
        is_single = len(descriptors) <= MAX_SELECT
        readable, writable = [], []
        for start in range(0, len(descriptors), MAX_SELECT):
            batch = {*descriptors[start : start + MAX_SELECT]}
            # Windows reports a failed connect as an exception.
            r, w, x = select.select(
                readers & batch, writers & batch, writers & batch, timeout if is_single else 0
            )
            readable += r
            writable += w + x
        if not (is_single or readable or writable or timeout == 0):
            time.sleep(0.001)
        return readable, writable, []


class _WindowsLoop(asyncio.SelectorEventLoop):
    """A loop whose timers and connections on loopback are as prompt as on other systems."""

    def __init__(self) -> None:
        super().__init__(BatchedSelector())
        self._clock_resolution = 1e-6

    def time(self) -> float:
        return time.perf_counter()

    async def sock_connect(self, sock: socket.socket, address: Any) -> None:
        if sys.platform == "win32" and address[0] in ("127.0.0.1", "::1"):
            win32.connect_without_retries(sock.fileno())
        await super().sock_connect(sock, address)


def new_event_loop() -> asyncio.AbstractEventLoop:
    """Return a new event loop. To start subprocesses from it, use `subprocesses`."""
    if sys.platform == "win32":
        return _WindowsLoop()
    if sys.platform == "emscripten":
        return processes.new_event_loop()
    return asyncio.new_event_loop()


def yield_cpu() -> None:
    """Let other processes run first; return at once if a core is idle."""
    if sys.platform == "win32":
        time.sleep(0)
    elif sys.platform != "emscripten":
        os.sched_yield()


def stop_preempting() -> None:
    """On Linux, make this process wait for its turn when data arrives, instead of preempting another."""
    if sys.platform == "linux":
        try:
            os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
        except (AttributeError, OSError):
            return
