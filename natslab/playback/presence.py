"""Detect that no browser is left, so that the kernel stops sending and Jupyter can cull it.

Jupyter counts every comm message and output update as activity, and a laptop that goes to sleep closes no
comm. So whatever sends without being asked calls `PRESENCE` first, which now and then sends a "probe" that
pages answer with "alive". Browsers throttle the timers of a hidden tab, but not such a reply.
"""

from __future__ import annotations

import asyncio
import sys
import threading
import time
from collections.abc import Callable
from typing import Any, TypeAlias

from natslab.loop import loop

PROBE_AFTER = 10.0  # seconds without a message from a browser
PROBE_TIMEOUT = 10.0  # seconds without a reply, after which the browser counts as gone

Send: TypeAlias = Callable[[dict[str, Any]], None]


def _find_kernel_shell() -> Any:
    """Return the IPython shell if this process is a Jupyter kernel, else None."""
    shell = getattr(sys.modules.get("IPython"), "get_ipython", lambda: None)()
    return shell if getattr(shell, "kernel", None) is not None else None


class Presence:
    """Whether any browser still receives this kernel's messages. Usable from any thread."""

    def __init__(
        self, clock: Callable[[], float] = time.monotonic, find_shell: Callable[[], Any] = _find_kernel_shell
    ) -> None:
        #: Sends to all workbench panels, once one has connected. They reply for outputs that have no comm.
        self.workbench: Send | None = None
        self._clock, self._find_shell = clock, find_shell
        self._lock = threading.RLock()
        self._seen_at = self._probed_at = clock()
        self._probed: set[Send] = set()  # since the last message from a browser
        self._deferred: set[Callable[[], None]] = set()
        self._follows_cells = False

    def confirm(self, *_: object) -> None:
        """Record that a browser has sent something, and run the deferred callbacks on natslab's loop."""
        with self._lock:
            self._seen_at, self._probed = self._clock(), set()
            deferred, self._deferred = self._deferred, set()
        for callback in deferred:
            loop().post(callback)

    def may_send(self, send: Send | None = None, retry: Callable[[], None] | None = None) -> bool:
        """Return whether to send an update that no browser asked for; if not, call `retry` when one is back.

        A probe may go to `send`, the caller's comm, and to the workbench. With neither, or outside a Jupyter
        kernel, the result is always True.
        """
        shell, channels = self._find_shell(), {channel for channel in (send, self.workbench) if channel}
        if shell is None or not channels:
            return True
        if shell.displayhook.exec_result is not None:
            self.confirm()  # a running cell may block the replies, and a busy kernel is not idle anyway
        with self._lock:
            if not self._follows_cells:
                self._follows_cells = True
                shell.events.register("pre_run_cell", self.confirm)
            now = self._clock()
            if now - self._seen_at < PROBE_AFTER:
                return True
            if not self._probed:
                self._probed_at = now
            channels -= self._probed
            self._probed |= channels
            present = now - self._probed_at < PROBE_TIMEOUT
            if retry is not None and not present:
                self._deferred.add(retry)
        for channel in channels:
            channel({"op": "probe"})
        return present

    async def wait(self, send: Send) -> None:
        """Return as soon as `may_send` is true. Call it on natslab's loop."""
        returned = asyncio.Event()
        if not self.may_send(send, returned.set):
            await returned.wait()


PRESENCE = Presence()
