"""Cooperative threads: each has a stack of its own, and lets the others run whenever it waits."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import itertools
import time
import traceback
from collections.abc import Callable, Iterable, Mapping
from typing import Any

from natslab._system.browser.host import get_host

_idents = itertools.count(1)


class Killed(SystemExit):
    """Ends a thread that stands for a process. asyncio lets this kind of exception pass."""


class Thread:
    """As much of `threading.Thread` as natslab and the standard library use.

    Attributes
    ----------
    resources: None, unless it stands for a process; then what is closed at its end.
    """

    def __init__(
        self,
        group: None = None,
        target: Callable[..., object] | None = None,
        name: str | None = None,
        args: Iterable[Any] = (),
        kwargs: Mapping[str, Any] | None = None,
        *,
        daemon: bool | None = None,
    ) -> None:
        self.ident = next(_idents)
        self.name, self.daemon = name or f"Thread-{self.ident}", bool(daemon)
        self.resources: dict[object, Callable[[], None]] | None = None
        self._call = target, args, kwargs or {}
        self._running = Lock()
        self._is_killed = False

    def start(self) -> None:
        """Let it run as soon as the present thread waits."""
        self._running.acquire()
        get_host().spawn(self._run_to_end)

    def run(self) -> None:
        """Call the target."""
        (target, args, kwargs), self._call = self._call, (None, (), {})
        if target is not None:
            target(*args, **kwargs)

    def _run_to_end(self) -> None:
        global _current
        _current, outer_loop = self, asyncio._get_running_loop()
        asyncio._set_running_loop(None)
        try:
            with contextlib.suppress(SystemExit):
                contextvars.Context().run(self.run)
        except BaseException:
            traceback.print_exc()
        finally:
            self._running.release()
            asyncio._set_running_loop(outer_loop)
            _current = MAIN

    def kill(self) -> None:
        """Make its present wait, or else its next one, raise Killed."""
        self._is_killed = True
        self.wake()

    def wake(self) -> None:
        """Let its `wait` return."""
        get_host().unpark(self.ident)

    def is_alive(self) -> bool:
        """Return whether it has started, and not ended."""
        return self._running.locked()

    def join(self, timeout: float | None = None) -> None:
        """Wait for its end."""
        if self._running.acquire(timeout=-1 if timeout is None else timeout):
            self._running.release()


def wait(deadline: float | None) -> bool:
    """Let other threads run until this one is woken, or until a `time.monotonic` deadline.

    Returns False, without waiting, if the deadline has passed. A caller must check its condition again.
    """
    if deadline is None:
        switch(-1)
    elif (seconds := deadline - time.monotonic()) > 0:
        switch(seconds)
    else:
        return False
    return True


def switch(seconds: float) -> None:
    """Park the present thread; see `Host.park`. Raises Killed."""
    global _current
    thread, loop = _current, asyncio._get_running_loop()
    if not thread._is_killed:
        _current = MAIN
        asyncio._set_running_loop(_MAIN_LOOP)  # Pyodide would leave this thread's to the next callback
        try:
            get_host().park(thread.ident, seconds)
        finally:
            _current = thread
            asyncio._set_running_loop(loop)
    if thread._is_killed:
        raise Killed


def sleep(seconds: float) -> None:
    """Wait like `time.sleep`."""
    deadline = time.monotonic() + seconds
    switch(seconds)
    while wait(deadline):
        pass


class Lock:
    """`threading.Lock`. A real one would stop the worker for ever."""

    def __init__(self) -> None:
        self._is_held = False
        self._waiters: list[Thread] = []

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        """Take the lock, and return whether that succeeded in time."""
        if self._is_held:
            if not blocking:
                return False
            deadline, thread = None if timeout < 0 else time.monotonic() + timeout, _current
            self._waiters.append(thread)
            try:
                while self._is_held:
                    if not wait(deadline):
                        return False
            finally:
                self._waiters.remove(thread)
        self._is_held = True
        return True

    def release(self, *_: object) -> None:
        """Free the lock."""
        self._is_held = False
        for thread in self._waiters:
            thread.wake()

    def locked(self) -> bool:
        """Return whether it is held."""
        return self._is_held

    def _at_fork_reinit(self) -> None:
        """Do nothing; concurrent.futures registers this method."""

    __enter__, __exit__ = acquire, release


class RLock:
    """`threading.RLock`, with the private methods that a `Condition` calls."""

    def __init__(self) -> None:
        self._lock, self._depth = Lock(), 0
        self._owner: Thread | None = None

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        """Take the lock, and return whether that succeeded in time."""
        if self._owner is not _current:
            if not self._lock.acquire(blocking, timeout):
                return False
            self._owner = _current
        self._depth += 1
        return True

    def release(self, *_: object) -> None:
        """Undo one `acquire`."""
        self._depth -= 1
        if not self._depth:
            self._owner = None
            self._lock.release()

    def locked(self) -> bool:
        """Return whether it is held."""
        return self._owner is not None

    def _is_owned(self) -> bool:
        return self._owner is _current

    def _release_save(self) -> int:
        depth, self._depth = self._depth, 1
        self.release()
        return depth

    def _acquire_restore(self, depth: int) -> None:
        self.acquire()
        self._depth = depth

    __enter__, __exit__ = acquire, release


#: Stands for JavaScript's callbacks, which cannot wait.
MAIN = _current = Thread(name="MainThread")
_MAIN_LOOP = asyncio._get_running_loop()


def current_thread() -> Thread:
    """Return the thread that is running."""
    return _current


def get_ident() -> int:
    """Return the number of the thread that is running."""
    return _current.ident
