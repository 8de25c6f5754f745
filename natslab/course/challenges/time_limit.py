"""Interrupt a judge that does not return in time.

The judge stays on the caller's thread, so Ctrl-C reaches it as it reaches any command. A watchdog thread
interrupts it in the same way, with a signal, which except on Windows also ends a blocking call.
"""

from __future__ import annotations

import ctypes
import signal
import sys
import threading
import traceback
from collections.abc import Callable
from types import FrameType
from typing import Any, TypeVar

from natslab._system.signals import SPARE_SIGNAL, interrupt_main_thread

T = TypeVar("T")

REPEAT_INTERVAL = 3.0  # seconds after which an interrupt is repeated, since cleaning up may hang too
_STUCK_AFTER = 0.2  # seconds in the same call


class TimeLimitExceeded(BaseException):
    """Raised in a judge whose time is up. Like KeyboardInterrupt, it passes through `except Exception`."""


def call_within(seconds: float, function: Callable[[], T], module: dict[str, Any]) -> T:
    """Return the result of `function()`, or interrupt it after `seconds` and raise TimeLimitExceeded.

    Other threads that are stuck in the code of the module with the globals `module` are interrupted too, such
    as natslab's loop in a coroutine that never awaits. Only the main thread can leave a blocking call early.
    """
    caller, finished = threading.current_thread(), threading.Event()
    is_main = caller is threading.main_thread()

    def on_signal(*_: object) -> None:
        if not finished.is_set():
            raise TimeLimitExceeded

    def watch() -> None:
        delay = seconds
        while not finished.wait(delay):
            delay, before = REPEAT_INTERVAL, _find_frames(module)
            finished.wait(_STUCK_AFTER)
            # A thread that is only passing through the module would get the exception in someone else's code.
            for thread in {thread for thread, _ in before & _find_frames(module)} - {caller.ident}:
                _raise_in_thread(thread)
            assert caller.ident is not None
            if is_main:
                interrupt_main_thread(SPARE_SIGNAL)
            elif not finished.is_set():
                _raise_in_thread(caller.ident)

    watchdog = threading.Thread(target=watch, name="natslab-time-limit", daemon=True)
    previous = signal.signal(SPARE_SIGNAL, on_signal) if is_main else None
    try:
        try:
            watchdog.start()
            return function()
        finally:
            finished.set()
    finally:
        finished.set()  # an interrupt may have struck just before the first call
        if watchdog.is_alive():
            watchdog.join()  # first, because on Windows the signal ends a process that does not handle it
        if is_main:
            signal.signal(SPARE_SIGNAL, previous or signal.SIG_DFL)


def _find_frames(module: dict[str, Any]) -> set[tuple[int, FrameType]]:
    """Return the calls of a module's functions that are in progress, each with the ID of its thread."""
    return {
        (thread, frame)
        for thread, top in sys._current_frames().items()
        for frame, _ in traceback.walk_stack(top)
        if frame.f_globals is module
    }


def _raise_in_thread(thread: int) -> None:
    """Raise TimeLimitExceeded in the thread with this ID, as soon as it runs Python code."""
    ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread), ctypes.py_object(TimeLimitExceeded))
