"""Clocks. Those of Windows advance in ticks, unless a program asks for the precise ones."""

from __future__ import annotations

import sys
import time

#: Seconds by which nats-server's timestamps may be early, because Go reads the time of the last tick. A
#: browser makes its clock coarse on purpose, and each worker has its own.
SERVER_CLOCK_STEP = 0.016 if sys.platform == "win32" else 0.003 if sys.platform == "emscripten" else 0.0


def make_time_precise() -> None:
    """On Windows, make `time.time`, which orders events, as precise as it is from Python 3.13 on."""
    if sys.platform == "win32" and time.get_clock_info("time").resolution > 0.001:
        from natslab._system import win32

        time.time = win32.read_precise_time


def make_timers_precise() -> None:
    """On Windows, let the waits of this process end within a millisecond instead of a tick."""
    if sys.platform == "win32":
        import ctypes

        ctypes.WinDLL("winmm").timeBeginPeriod(1)
