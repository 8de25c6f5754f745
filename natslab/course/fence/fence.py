"""Decides which code is confined to the lesson's servers, and records what it was refused."""

from __future__ import annotations

import contextlib
import threading
import weakref
from collections.abc import Iterator
from contextvars import ContextVar
from typing import Literal, NoReturn

from natslab.course.fence.servers import LessonServers
from natslab.course.lessons.destinations import OutsideLesson
from natslab.loop import INHERITED_VARIABLES, loop
from natslab.runtime.lab import Lab

#: The origin of the running code; None for a lesson's own cell that the learner has run. Tasks inherit it.
Origin = Literal["natslab", "learner"] | None
_origin: ContextVar[Origin] = ContextVar("natslab.origin", default=None)
INHERITED_VARIABLES.append(_origin)


class Fence:
    """Confines cells to `servers`.

    Attributes
    ----------
    refusals: what the confined cell was kept from, each as the end of "it would have"; None between them.
    """

    def __init__(self, servers: LessonServers) -> None:
        self.servers = servers
        self.refusals: list[str] | None = None
        self._threads: weakref.WeakKeyDictionary[threading.Thread, Origin] = weakref.WeakKeyDictionary()
        self._loop = loop()

    @contextlib.contextmanager
    def confine(self) -> Iterator[list[str]]:
        """Confine a block, and yield its `refusals`. The tasks and threads that it starts stay confined.

        Meanwhile the lesson's earlier callbacks are confined too, because the block's messages trigger them.
        """
        outer = self.refusals
        with self.servers.track(), attribute_to("natslab"):
            try:
                self.refusals = []
                yield self.refusals
            finally:
                self.refusals = outer

    @property
    def origin(self) -> Origin:
        """The origin of the calling code, from its context or else its thread."""
        return _origin.get() or (self._threads.get(threading.current_thread()) if self._threads else None)

    def add_thread(self, thread: threading.Thread) -> None:
        """Pass the caller's origin on to a thread, unless that is a pool's, which later works for anyone."""
        target = getattr(thread, "_target", None)
        is_shared = str(getattr(target, "__module__", "")).startswith(("concurrent.", "asyncio."))
        if self.origin and not is_shared:
            self._threads[thread] = self.origin

    def applies(self) -> bool:
        """Return whether the calling code is confined."""
        if (origin := self.origin) is not None:
            return origin == "natslab"
        # natslab's loop also observes other labs, and stays in touch with a class.
        return self.refusals is not None and not self._loop.inside()

    def check_address(self, host: str, port: int) -> None:
        """Raise OutsideLesson unless the address is the lesson's."""
        if not self.servers.has_address(host, port):
            self.refuse(describe_address(f"{host}:{port}"))

    def check_lab(self, lab: Lab) -> None:
        """Raise OutsideLesson if a lab is running and is not the lesson's."""
        if lab.running and not self.servers.has_lab(lab):
            self.refuse("used a lab that this lesson did not start")

    def record(self, action: str) -> None:
        """Add to `refusals`."""
        if (refusals := self.refusals) is not None and action not in refusals:
            refusals.append(action)

    def refuse(self, action: str) -> NoReturn:
        """Record a refusal, because the cell may catch the error, and raise OutsideLesson."""
        self.record(action)
        raise OutsideLesson(
            f"natslab stopped this code, because it would have {action}.",
            "Checks, proofs and rewinds use only the lesson's servers, and start no process of yours. "
            "Do that in a cell of your own.",
        )


def describe_address(address: str) -> str:
    """Return the refusal for "HOST:PORT"."""
    return f"reached {address}, which this lesson did not start"


@contextlib.contextmanager
def attribute_to(origin: Origin) -> Iterator[None]:
    """Set the origin of a block, and of the tasks and threads that it starts."""
    previous = _origin.get()
    _origin.set(origin)
    try:
        yield
    finally:
        _origin.set(previous)
