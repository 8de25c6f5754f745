"""Interrupts for a cell that runs as a task, and an early end for a wait that an edit has made hopeless."""

from __future__ import annotations

import ast
import asyncio
import contextlib
import linecache
import re
import signal
import sys
import threading
import time
from collections.abc import Iterator
from types import CodeType, FrameType
from typing import Any

from natslab._system.signals import interrupt_main_thread
from natslab.course.rewind.outlook import Outlook
from natslab.errors import Cancelled
from natslab.runtime.session import Session

PATIENCE = 5.0  # seconds beyond twice the original's duration
UNKNOWN_DURATION = 8.0  # seconds that are assumed if the original has not run
HORIZON = 120.0  # further seconds for the servers' timers; lessons set far longer ones that must not end
_SLEEP = re.compile(r"\s*(await asyncio|time)\.sleep\(")
_PERIOD = 0.25


@contextlib.contextmanager
def interruptible() -> Iterator[None]:
    """Let SIGINT stop the current task also while it blocks. ipykernel's handler needs the event loop."""
    task, loop = asyncio.current_task(), asyncio.get_running_loop()
    if task is None or threading.current_thread() is not threading.main_thread():
        yield
        return

    def on_signal(_: int, frame: FrameType | None) -> None:
        if asyncio.current_task(loop) is task:
            raise KeyboardInterrupt
        loop.call_soon_threadsafe(task.cancel)

    previous = signal.signal(signal.SIGINT, on_signal)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, previous)
        task.uncancel()


class Watchdog:
    """Interrupts the current task if it is still in one of the author's lines after `limit` seconds.

    It does not during a single sleep, while messages are flowing, or before an election or an ack wait has
    ended. Endless retries without a quorum get half the time. `error` names the line and the lab's faults.
    """

    def __init__(self, ip: Any, session: Session, source: str, original: str, limit: float) -> None:
        self.error: Cancelled | None = None
        self._ip, self._session, self._limit = ip, session, limit
        self._lines, self._unchanged = source.lstrip("\n").splitlines(), set(original.splitlines())
        self._task, self._thread = asyncio.current_task(), threading.get_ident()
        self._outlook: Outlook | None = None
        self._ended, self._lock = threading.Event(), threading.Lock()

    def __enter__(self) -> Watchdog:
        if threading.current_thread() is threading.main_thread():
            threading.Thread(target=self._watch, name="natslab watchdog", daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        with self._lock:
            self._ended.set()
        if self.error and self._task:  # otherwise asyncio's timeouts would take the task for cancelled
            self._task.uncancel()

    def _watch(self) -> None:
        started = time.monotonic()
        while not self._ended.wait(_PERIOD):
            waited = time.monotonic() - started
            if waited > self._limit / 2 and (error := self._judge(waited)):
                with self._lock:
                    if not self._ended.is_set():
                        self.error = error
                        interrupt_main_thread(signal.SIGINT)
                return

    def _judge(self, waited: float) -> Cancelled | None:
        """Return the error with which to end the cell after `waited` seconds; None to let it go on."""
        outlook = self._read_tape()
        stack = self._list_stack()
        line = self._find_line(stack)
        if line not in self._unchanged:
            return None
        loop = next(filter(None, (_find_loop(*place) for place in stack)), None)
        if loop is None and _SLEEP.match(linecache.getline(stack[0][0].co_filename, stack[0][1])):
            return None
        is_over, facts = waited > self._limit, "No lab is running."
        if outlook:
            now = outlook.tape.now()
            if outlook.is_moving(now) or outlook.expects_change(now, now - waited + self._limit + HORIZON):
                return None
            if outlook.is_retrying(now):
                if isinstance(loop, ast.For):  # its attempts are counted
                    return None
                is_over |= bool(loop and outlook.describe_lost_quorums()) and not self._has_other_tasks()
            facts = outlook.describe(now, line)
        if not is_over:
            return None
        return Cancelled(
            f"Stopped after {waited:.0f} s in `{line.strip()}`, because no more messages were arriving.",
            facts,
        )

    def _read_tape(self) -> Outlook | None:
        """Return the current outlook of the lab, which the cell may have replaced; None without a lab."""
        if (lab := self._session.lab) is None:
            return None
        if self._outlook is None or self._outlook.tape is not lab.tape:
            self._outlook = Outlook(lab.tape)
        self._outlook.update()
        return self._outlook

    def _list_stack(self) -> list[tuple[CodeType, int]]:
        """Return where the notebook's own code is blocking or awaiting, innermost first."""
        frames = []
        frame = sys._current_frames().get(self._thread)
        while frame is not None:
            frames.append(frame)
            frame = frame.f_back
        awaited: Any = self._task and self._task.get_coro()
        while (frame := getattr(awaited, "cr_frame", None)) is not None:
            frames.insert(0, frame)
            awaited = awaited.cr_await
        return [(each.f_code, each.f_lineno or 0) for each in frames if each.f_globals is self._ip.user_ns]

    def _find_line(self, stack: list[tuple[CodeType, int]]) -> str:
        """Return the cell's line that is blocking or awaiting; a line feed if that is unknown."""
        for code, number in stack:
            if code.co_name.startswith(("<module", "<cell")) and 0 < number <= len(self._lines):
                return self._lines[number - 1]
        return "\n"

    def _has_other_tasks(self) -> bool:
        """Return whether the notebook's code also runs in the background, where it might repair the lab."""
        tasks = asyncio.all_tasks(self._task.get_loop()) - {self._task} if self._task else ()
        frames = (getattr(task.get_coro(), "cr_frame", None) for task in tasks)
        return any(frame and frame.f_globals is self._ip.user_ns for frame in frames)


def _find_loop(code: CodeType, number: int) -> ast.stmt | None:
    """Return the innermost loop around a line of a cell; None if there is none, or its source is unknown."""
    try:
        tree = ast.parse("".join(linecache.getlines(code.co_filename)))
    except SyntaxError:
        return None
    loops = [node for node in ast.walk(tree) if isinstance(node, ast.For | ast.AsyncFor | ast.While)]
    return next((loop for loop in reversed(loops) if loop.lineno <= number <= (loop.end_lineno or 0)), None)
