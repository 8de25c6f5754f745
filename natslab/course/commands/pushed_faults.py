"""Injects a teacher's faults between the cells of a lesson, and remembers them for its next rewind."""

from __future__ import annotations

import contextlib
import logging
import threading
import time
import weakref
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING

import nats.errors

from natslab.commands.run import parse
from natslab.errors import LabError
from natslab.runtime.session import Session

if TYPE_CHECKING:
    from natslab.runtime.lab import Lab

MAX_WAIT = 15.0  # seconds; the teacher waits 20 for the outcome
PAUSE = 1.5  # seconds after a cell in which the front end may still send its picture, result and proofs
_POLL = 0.05
_LOST_CONNECTION = (OSError, nats.errors.StaleConnectionError)  # these include timeouts and UnexpectedEOF


class PushedFaults:
    """The faults that a session has received. Its lesson's cells and a fault never run at the same time.

    `announce` is set while a lesson will undo the faults, and is called with the command of each.
    """

    def __init__(self) -> None:
        self.announce: Callable[[str], None] | None = None
        self._commands: weakref.WeakKeyDictionary[Lab, list[str]] = weakref.WeakKeyDictionary()
        self._lock = threading.RLock()  # held during a fault, and while `_free_at` changes
        self._free_at = 0.0
        self._lab: weakref.ref[Lab] | None = None  # that of the latest fault

    def list_commands(self, lab: Lab | None) -> list[str]:
        """Return the commands that have changed a lab, oldest first."""
        return list(self._commands.get(lab, ())) if lab else []

    def postpone(self, seconds: float = PAUSE) -> None:
        """Wait for a fault that is being injected, and start no other for `seconds`."""
        with self._lock:
            self._free_at = time.monotonic() + seconds

    @contextlib.contextmanager
    def held(self) -> Iterator[None]:
        """Postpone faults until PAUSE after the end of a block."""
        try:
            self.postpone(float("inf"))
            yield
        finally:
            self.postpone()

    def inject(self, session: Session, command: str) -> None:
        """Run a fault's command on the session's lab, once its lesson is idle. Raises NatslabError."""
        deadline = time.monotonic() + MAX_WAIT
        while time.monotonic() < deadline:
            with self._lock:
                if time.monotonic() >= self._free_at:
                    self._run(session.require_lab(), command)
                    return
            time.sleep(_POLL)
        raise LabError("A lesson's cells kept running.", "Push the fault again.")

    def _run(self, lab: Lab, command: str) -> None:
        commands = self._commands.setdefault(lab, [])
        commands.append(command)  # before the first client notices
        self._lab = weakref.ref(lab)
        logging.getLogger("nats.aio.client").addFilter(self._is_worth_logging)
        try:
            parse(command, python=False).run()
        except BaseException:
            commands.pop()
            raise
        if self.announce:
            self.announce(command)

    def _is_worth_logging(self, record: logging.LogRecord) -> bool:
        """Return False for the traceback that a lesson's client logs at each attempt to reconnect."""
        lab = self._lab() if self._lab else None
        is_explained = self.announce and lab and lab.running and self._commands.get(lab)
        return not (is_explained and record.exc_info and isinstance(record.exc_info[1], _LOST_CONNECTION))
