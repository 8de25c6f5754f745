"""How commands reach the user interface: running a button's command, docking a view, showing progress.

A notebook or terminal installs its callbacks with `use`. Without one, views stay in their cells and waiting
is silent. A process has one user interface, so all sessions share it.
"""

from __future__ import annotations

import contextlib
import math
import time
from collections.abc import Callable, Collection, Coroutine, Iterator
from dataclasses import dataclass
from typing import Any, Literal, TypeVar

from natslab.loop import run

T = TypeVar("T")

PROGRESS_DELAY = 1.5  # seconds before progress is shown
#: In a request's metadata: whether a live pane is open or may open; see labextension/src/pane/plugin.ts.
PANE_KEY = "natslab_pane"


@dataclass(frozen=True)
class Frontend:
    """Callbacks through which a notebook or terminal runs commands and shows progress.

    Attributes
    ----------
    run_command: runs the command behind a button and returns its result.
    dock: shows a live view on one side of the notebook; returns whether it could.
    show_progress: shows a progress message, or clears it when given "".
    is_interactive: returns whether a user reads the output.
    streams_output: whether background jobs print their messages as they arrive.
    show_note: shows a remark about such a job, apart from its output.
    find_cell_id: returns the id of the running cell, or "".
    show_in_pane: switches the notebook's live pane to a view's name and filters; returns whether it has one.
    choose_picture_level: returns the level of a lesson's picture that stands in for the live pane, or None.
    """

    run_command: Callable[[str], object] | None = None
    dock: Callable[[Any, str], bool] | None = None
    show_progress: Callable[[str], None] | None = None
    is_interactive: Callable[[], bool] | None = None
    streams_output: bool = False
    show_note: Callable[[str], None] | None = None
    find_cell_id: Callable[[], str] = str
    show_in_pane: Callable[[tuple[str, ...]], bool] | None = None
    choose_picture_level: Callable[[], Literal["simple", "detailed"] | None] = lambda: None


_default = _active = Frontend()


def use(frontend: Frontend | None) -> None:
    """Install `frontend`, or with None go back to the default."""
    global _active
    _active = frontend or _default


def set_default(frontend: Frontend) -> None:
    """Set the frontend that applies while none is installed, as in a plain Python program.

    If none is installed, it takes effect at once.
    """
    global _active, _default
    if _active is _default:
        _active = frontend
    _default = frontend


def run_command(line: str) -> object:
    """Run the command behind a live view's button and return its result; None if nothing can run it."""
    return None if _active.run_command is None else _active.run_command(line)


def dock(view: Any, side: str) -> bool:
    """Show a live view beside the notebook; returns False if there is no workbench to do that."""
    return _active.dock is not None and _active.dock(view, side)


def show_in_pane(view: tuple[str, ...]) -> bool:
    """Show the view with this name and these filters in the live pane; returns False if there is no pane."""
    return _active.show_in_pane is not None and _active.show_in_pane(view)


def choose_picture_level() -> Literal["simple", "detailed"] | None:
    """Return the first level of a lesson's picture that stands in for the pane; None for a plain picture."""
    return _active.choose_picture_level()


def is_interactive() -> bool:
    """Return whether a user reads the output, rather than a program (nbval, nbclient) that may compare it.

    True if the frontend has no such callback.
    """
    return _active.is_interactive is None or _active.is_interactive()


def find_cell_id() -> str:
    """Return the id of the running cell; "" if the frontend does not identify its cells."""
    return _active.find_cell_id()


def streams_output() -> bool:
    """Return whether background jobs print their messages as they arrive, as in a terminal."""
    return _active.streams_output


def show_note(text: str) -> None:
    """Show a remark about a background job, apart from its output, if the frontend can."""
    if _active.show_note is not None:
        _active.show_note(text)


def _show_progress(text: str) -> None:
    """Show a progress message, or clear it with "", if the frontend can."""
    if _active.show_progress is not None:
        _active.show_progress(text)


def with_progress(items: Collection[T], describe: Callable[[T], str]) -> Iterator[T]:
    """Yield the items; after PROGRESS_DELAY, show `describe(item)` and its position before each one.

    The message is cleared when the iteration ends.
    """
    started, shown = time.monotonic(), False
    try:
        for number, item in enumerate(items, 1):
            if time.monotonic() - started > PROGRESS_DELAY:
                _show_progress(f"Waiting: {describe(item)}, {number} of {len(items)}.")
                shown = True
            yield item
    finally:
        if shown:
            _show_progress("")


class Progress:
    """Runs a coroutine, and shows what it is waiting for once it has taken PROGRESS_DELAY.

    Each status begins with `prefix`. With `on_update`, that receives every status instead.
    """

    def __init__(self, prefix: str = "", on_update: Callable[[str], None] | None = None) -> None:
        self._prefix, self._on_update = prefix, on_update
        self._status = ""
        self._shown = ""

    def update(self, status: str) -> None:
        """Record what the coroutine is waiting for now; the thread in `run` shows it."""
        if self._on_update is not None:
            self._on_update(self._prefix + status)
        else:
            self._status = self._prefix + status

    @contextlib.contextmanager
    def showing(self) -> Iterator[Callable[[str], None]]:
        """Yield a function that shows a status at once, for work on this thread; clear it at the end."""

        def show(status: str) -> None:
            self.update(status)
            self._show(math.inf)

        try:
            yield show
        finally:
            if self._shown:
                _show_progress("")

    def run(self, coro: Coroutine[Any, Any, T]) -> T:
        """Run `coro` on natslab's loop and return its result, showing the updates meanwhile.

        The progress message is cleared at the end.
        """
        try:
            return run(coro, waiting=self._show)
        finally:
            if self._shown:
                _show_progress("")

    def _show(self, elapsed: float) -> None:
        """Show and remember the status if it is new, not "", and `elapsed` seconds exceed PROGRESS_DELAY."""
        if elapsed > PROGRESS_DELAY and self._status not in ("", self._shown):
            self._shown = self._status
            _show_progress(f"Waiting: {self._status}.")
