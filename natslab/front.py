"""What the place where a person types does for a lab: run a line, put a view beside, tell what is waited for.

Whoever has such a place says so with `use`. Where nobody has, views stay in their cells and waiting is
silent; what runs the lines of buttons then is said with `otherwise`.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Coroutine, Iterator
from dataclasses import dataclass
from typing import Any, TypeVar

from natslab.loop import run

T = TypeVar("T")

MOMENT = 1.5  # seconds that a person waits without being told for what


@dataclass(frozen=True)
class Front:
    """What there is.

    `act` runs the line behind a button; `dock(view, side)` puts a live view beside the notebook and says
    whether it did; `tell` shows what is waited for, and takes it away again (""); `person` says whether
    somebody reads what is shown; `prints`: what a live line gets is printed while it comes, and
    what `note` is told beside it.
    """

    act: Callable[[str], object] | None = None
    dock: Callable[[Any, str], bool] | None = None
    tell: Callable[[str], None] | None = None
    person: Callable[[], bool] | None = None
    prints: bool = False
    note: Callable[[str], None] | None = None


_plain = _front = Front()


def use(front: Front | None) -> None:
    """From now on it is that one, or none."""
    global _front
    _front = front or _plain


def otherwise(plain: Front) -> None:
    """What there is while nobody uses one: plain Python."""
    global _front, _plain
    if _front is _plain:
        _front = plain
    _plain = plain


def act(line: str) -> object:
    """Run the line behind a button of a live view, and return its result."""
    return None if _front.act is None else _front.act(line)


def dock(view: Any, side: str) -> bool:
    """Put a live view beside the notebook; False where there is no workbench that could."""
    return _front.dock is not None and _front.dock(view, side)


def looked_at() -> bool:
    """Whether a person reads what is shown, or a program (nbval, nbclient) that may compare it."""
    return _front.person is None or _front.person()


def prints() -> bool:
    """Whether what a live line gets is printed while it comes, as in a terminal."""
    return _front.prints


def note(said: str) -> None:
    """Say something of a live line beside what it prints."""
    if _front.note is not None:
        _front.note(said)


def each(things: Collection[T], what: Callable[[T], str]) -> Iterator[T]:
    """Go through them, telling the person which one it is when that takes longer than a moment."""
    began, told = time.monotonic(), False
    try:
        for number, thing in enumerate(things, 1):
            if time.monotonic() - began > MOMENT and _front.tell is not None:
                _front.tell(f"Waiting: {what(thing)}, {number} of {len(things)}.")
                told = True
            yield thing
    finally:
        if told and _front.tell is not None:
            _front.tell("")


class Waiting:
    """What a long operation waits for, shown when it lasts longer than a moment."""

    def __init__(self) -> None:
        self.what = ""
        self._told = ""

    def waits(self, what: str) -> None:
        """Told on the loop."""
        self.what = what

    def run(self, coro: Coroutine[Any, Any, T]) -> T:
        """Run it on the loop, telling the person what it waits for."""
        try:
            return run(coro, waiting=self._tell)
        finally:
            if self._told and _front.tell is not None:
                _front.tell("")

    def _tell(self, seconds: float) -> None:
        if seconds > MOMENT and self.what not in ("", self._told) and _front.tell is not None:
            self._told = self.what
            _front.tell(f"Waiting: {self.what}.")
