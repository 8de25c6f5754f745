"""The asyncio loop, in a background thread, on which servers, tapes and sources run.

Magics are synchronous functions that wait for it with `run(coro)`. Code on the loop never prints.
"""

from __future__ import annotations

import asyncio
import atexit
import concurrent.futures
import contextlib
import contextvars
import os
import signal
import threading
import time
from collections.abc import Callable, Coroutine
from typing import Any, TypeVar

from natslab._system.clock import make_time_precise
from natslab._system.loops import new_event_loop
from natslab._util import notices
from natslab.errors import Cancelled, LabError

T = TypeVar("T")

#: The only context variables that a submitted coroutine takes over from its caller.
INHERITED_VARIABLES: list[contextvars.ContextVar[Any]] = [notices.COLLECTED]


class Interrupter:
    """Lets any thread interrupt the calls of `run` in a `with` block of another, as Ctrl-C does in a cell."""

    def __init__(self) -> None:
        self.is_interrupted = False
        self._future: concurrent.futures.Future[Any] | None = None

    def __enter__(self) -> None:
        self._token = _interrupter.set(self)

    def __exit__(self, *_: object) -> None:
        _interrupter.reset(self._token)

    def interrupt(self) -> None:
        """Make the block's present call of `run`, or else its next one, raise Cancelled."""
        self.is_interrupted = True
        if self._future is not None:
            self._future.cancel()

    def wait(self, future: concurrent.futures.Future[T], timeout: float | None) -> T:
        """Return the future's result. Raises Cancelled after `interrupt`."""
        self._future = future
        if self.is_interrupted:
            future.cancel()
        try:
            return future.result(timeout)
        except concurrent.futures.CancelledError:
            raise Cancelled() from None


_interrupter: contextvars.ContextVar[Interrupter | None] = contextvars.ContextVar("interrupter", default=None)


class Loop:
    """An asyncio loop in a daemon thread, started on first use."""

    def __init__(self) -> None:
        """Create the loop, start its thread, and arrange for `close` to run at exit."""
        make_time_precise()
        self.asyncio = new_event_loop()
        self._thread = threading.Thread(target=self.asyncio.run_forever, name="natslab", daemon=True)
        self._thread.start()
        self._pid = os.getpid()
        self._spawned: set[asyncio.Task[Any]] = set()
        atexit.register(self.close)

    def inside(self) -> bool:
        """Return whether the caller runs on the loop's thread."""
        return threading.current_thread() is self._thread

    def submit(self, coro: Coroutine[Any, Any, T]) -> concurrent.futures.Future[T]:
        """Schedule `coro` on the loop from any thread, and return a future of its result.

        It runs in a new context, so that nothing it prints lands in a cell. Raises LabError in a fork of this
        process, where no thread runs the loop.
        """
        if os.getpid() != self._pid:
            coro.close()
            raise LabError(
                "A lab cannot be used from a forked process, because it belongs to the parent process.",
                "Connect as an ordinary client with nats.connect(**lab.login), using lab.login from the "
                "parent process.",
            )
        context = contextvars.Context()
        for variable in INHERITED_VARIABLES:
            context.run(variable.set, variable.get())
        return context.run(asyncio.run_coroutine_threadsafe, coro, self.asyncio)

    def run(
        self,
        coro: Coroutine[Any, Any, T],
        timeout: float | None = None,
        waiting: Callable[[float], None] | None = None,
    ) -> T:
        """Run `coro` on the loop, wait for it and return its result; an interrupt cancels it.

        If the caller is the main thread, `waiting` is called there about every 0.25 s, with the elapsed
        seconds.

        Raises Cancelled on an interrupt, TimeoutError after `timeout` seconds, RuntimeError on the loop's own
        thread, and whatever `coro` raises.
        """
        if self.inside():
            coro.close()
            raise RuntimeError("Loop.run() called on the loop's own thread")
        on_main_thread = threading.current_thread() is threading.main_thread()
        interrupts = _InterruptGuard() if on_main_thread else None
        try:
            # Not interruptible: half submitted, the work could neither be awaited nor cancelled.
            future = self.submit(coro)
            try:
                if interrupter := _interrupter.get():
                    return interrupter.wait(future, timeout)
                if interrupts is None:
                    return future.result(timeout)
                interrupts.arm()
                started = time.monotonic()
                deadline = None if timeout is None else started + timeout
                while not concurrent.futures.wait([future], _wait_step(deadline)).done:
                    # A KeyboardInterrupt raised inside a destructor is lost, so check again.
                    interrupts.arm()
                    if waiting is not None:
                        waiting(time.monotonic() - started)
                    if deadline is not None and time.monotonic() >= deadline:
                        raise TimeoutError
                return future.result()
            except KeyboardInterrupt:
                future.cancel()
                with contextlib.suppress(BaseException):
                    # Let the coroutine clean up before the prompt returns.
                    concurrent.futures.wait([future], 1.0)
                raise Cancelled() from None
            except BaseException:
                future.cancel()
                raise
        finally:
            if interrupts is not None:
                interrupts.restore()

    def spawn(self, coro: Coroutine[Any, Any, Any]) -> asyncio.Task[Any]:
        """Start a long-lived task, keep a reference to it and return it. Call this on the loop's thread."""
        task = contextvars.Context().run(self.asyncio.create_task, coro)
        self._spawned.add(task)
        task.add_done_callback(self._spawned.discard)
        return task

    def post(self, fn: Callable[..., object], *args: Any) -> None:
        """Schedule the call `fn(*args)` on the loop from any thread, without waiting for it.

        Does nothing if the loop is closed.
        """
        with contextlib.suppress(RuntimeError):  # the loop is closed because the process is exiting
            self.asyncio.call_soon_threadsafe(fn, *args, context=contextvars.Context())

    def close(self, budget: float = 2.0) -> None:
        """Cancel all tasks and stop the loop within `budget` seconds (a kernel has 2.5 s).

        Errors are ignored. Does nothing if the thread has ended, or when called on the loop.
        """
        deadline = time.monotonic() + budget

        async def cancel_tasks() -> None:
            """Cancel all other tasks, and wait up to a second for them to end."""
            tasks = asyncio.all_tasks() - {asyncio.current_task()}
            for task in tasks:
                task.cancel()
            if tasks:
                await asyncio.wait(tasks, timeout=1)

        if self._thread.is_alive() and not self.inside():
            with contextlib.suppress(BaseException):
                self.submit(cancel_tasks()).result(max(0.0, deadline - time.monotonic()))
            with contextlib.suppress(RuntimeError):
                self.asyncio.call_soon_threadsafe(self.asyncio.stop)
            self._thread.join(max(0.0, deadline - time.monotonic()))


def _wait_step(deadline: float | None) -> float:
    """Return the seconds to wait next: 0.25, or less if the monotonic `deadline` is closer."""
    return 0.25 if deadline is None else max(0.0, min(0.25, deadline - time.monotonic()))


class _InterruptGuard:
    """A temporary SIGINT handler that defers interrupts until `arm`, and then raises KeyboardInterrupt.

    It is needed because a cell with a top-level await installs a handler that only schedules a callback, on
    the very loop that the caller is blocking.
    """

    def __init__(self) -> None:
        """Install the SIGINT handler, not yet armed."""
        self._received = self._armed = False
        self._previous = signal.signal(signal.SIGINT, self._on_signal)

    def _on_signal(self, *_: object) -> None:
        """Record an interrupt, and raise KeyboardInterrupt if armed."""
        self._received = True
        if self._armed:
            raise KeyboardInterrupt

    def arm(self) -> None:
        """Make interrupts raise KeyboardInterrupt from now on; raise it now if one was deferred."""
        self._armed = True
        if self._received:
            raise KeyboardInterrupt

    def restore(self) -> None:
        """Restore the previous SIGINT handler."""
        self._armed = False
        if self._previous is not None:
            signal.signal(signal.SIGINT, self._previous)


_loop: Loop | None = None
_lock = threading.Lock()


def loop() -> Loop:
    """Return this process's `Loop`, starting it on first use."""
    global _loop
    with _lock:
        if _loop is None:
            _loop = Loop()
        return _loop


def run(
    coro: Coroutine[Any, Any, T], timeout: float | None = None, waiting: Callable[[float], None] | None = None
) -> T:
    """Run `coro` on natslab's loop, wait for it and return its result; see `Loop.run`."""
    return loop().run(coro, timeout, waiting)
