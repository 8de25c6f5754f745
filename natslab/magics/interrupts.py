"""Two-line messages for interrupts outside a command's own wait, such as while its result is displayed.

An interrupt during the wait raises Cancelled. Others surface in IPython's or the client library's code, where
a traceback would not help a learner. The same hook explains timeouts and a second ack.
"""

from __future__ import annotations

import asyncio
import contextlib
import linecache
import re
import sys
import traceback
from collections.abc import Callable, Iterator
from types import TracebackType
from typing import Any

from natslab.errors import Cancelled

_MAGIC_CALL = re.compile(r"run_(?:line|cell)_magic\('(?:nats|js|natslab)'")
_explanations: list[Callable[[], Cancelled | None]] = []


def install(ip: Any, on_timeout: Callable[[TimeoutError], None] | None = None) -> Callable[[], None]:
    """Patch the shell to show interrupts without a traceback, and return a function that undoes this.

    `on_timeout` may add to a TimeoutError before that is shown.
    """
    original = ip.showtraceback

    def showtraceback(exc_tuple: Any = None, *args: Any, **options: Any) -> None:
        """Show the exception as IPython does, or a short Cancelled message if it is an interrupt."""
        _, error, trace = exc_tuple or sys.exc_info()
        _explain_second_ack(error)
        if on_timeout and isinstance(error, TimeoutError):
            with contextlib.suppress(Exception):  # the error itself must still be shown
                on_timeout(error)
        cancelled = None if isinstance(error, Cancelled) else _as_cancelled(ip, error, trace)
        if isinstance(error, KeyboardInterrupt | asyncio.CancelledError):
            for cause in filter(None, (find() for find in _explanations)):
                cancelled, error.args = cause, (str(cause),)  # the kernel's reply quotes the original
        original(exc_tuple if cancelled is None else (Cancelled, cancelled, trace), *args, **options)

    def uninstall() -> None:
        """Restore the shell's `showtraceback`, unless something else has replaced it since."""
        if ip.showtraceback is showtraceback:
            ip.showtraceback = original

    ip.showtraceback = showtraceback
    return uninstall


@contextlib.contextmanager
def explained(find_cause: Callable[[], Cancelled | None]) -> Iterator[None]:
    """Within a block, show an interrupt as the error that `find_cause` returns, if it returns one."""
    _explanations.append(find_cause)
    try:
        yield
    finally:
        _explanations.remove(find_cause)


def _explain_second_ack(error: BaseException | None) -> None:
    """Add advice to nats-py's MsgAlreadyAckdError, which IPython shows below the traceback."""
    if error is not None and type(error).__name__ == "MsgAlreadyAckdError":
        error.add_note(
            "A delivery takes only one ack, nak or term, and this one has had it: either this cell ran "
            "before, or the code sends two. Fetch a message again before you acknowledge it."
        )


def _as_cancelled(ip: Any, error: BaseException | None, trace: TracebackType | None) -> Cancelled | None:
    """Return a Cancelled error that describes an interrupt.

    Returns None for other exceptions, and for interrupts in the user's own code, where the traceback helps.
    """
    # Interrupting a cell with top-level await cancels its task; other cancellations are not the user's.
    awaited = isinstance(error, asyncio.CancelledError) and _is_cancelled()
    if not (awaited or isinstance(error, KeyboardInterrupt)):
        return None
    line = ""
    below: list[str] | None = None  # modules of the frames below the user's own line
    for frame, number in traceback.walk_tb(trace):
        if frame.f_globals is ip.user_ns:
            line, below = linecache.getline(frame.f_code.co_filename, number).strip(), []
        elif below is not None:
            below.append(str(frame.f_globals.get("__name__")))
    if below is None:
        return Cancelled(
            "Interrupted.",
            "Everything before the interrupt was completed. Run the cell again to do the rest.",
        )
    if awaited:
        return Cancelled(
            f"Interrupted while the cell was waiting in {line!r}.",
            "Everything before that line was completed.",
        )
    if below and "display" in below[0]:
        return Cancelled(
            "Interrupted while the result was being displayed.", "The command itself was completed."
        )
    in_natslab = _MAGIC_CALL.search(line) or any(name.startswith("natslab.") for name in below)
    return Cancelled() if in_natslab else None


def _is_cancelled() -> bool:
    """Return whether the current asyncio task, if any, is being cancelled."""
    try:
        task = asyncio.current_task()
    except RuntimeError:
        return False
    return task is not None and task.cancelling() > 0
