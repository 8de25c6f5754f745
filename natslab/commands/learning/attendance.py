"""The class that this kernel is in. Without a ticket nothing of a class is loaded or started."""

from __future__ import annotations

import contextlib
import os
import threading
from pathlib import Path
from typing import TYPE_CHECKING

from natslab.classroom import ticket
from natslab.classroom.ticket import Ticket
from natslab.commands.run import parse
from natslab.loop import loop, run

if TYPE_CHECKING:
    from natslab.classroom.learner import Learner
    from natslab.classroom.teacher import Teacher

_member: Teacher | Learner | None = None
_lock = threading.Lock()


def current() -> Teacher | Learner | None:
    """This kernel's part in the class of its folder; it connects in the background if it has not yet."""
    global _member
    with _lock:
        if _member is None or _member.over or not _member.valid():
            _member = None
            with contextlib.suppress(FileNotFoundError):  # the working folder was removed
                if kept := ticket.read(path := ticket.place()):
                    _member = _made(path, kept)
                    loop().post(loop().spawn, _member.attend())
        return _member


def resume() -> Teacher | Learner | None:
    """The same without being asked, so only in a notebook that a person has open, and not in a test run."""
    return current() if _member is not None or os.environ.get("JPY_SESSION_NAME") else None


def enter(new: Ticket) -> Teacher | Learner:
    """Open or join a class. Raises NatslabError; then all is as before."""
    global _member
    with _lock:
        made = _made(_member.path if _member else ticket.place(), new)
        run(made.enter())
        _member = made
        return made


def _made(path: Path, own: Ticket) -> Teacher | Learner:
    from natslab.classroom.learner import Learner
    from natslab.classroom.teacher import Teacher

    if own.teacher_port:
        return Teacher(path, own)
    return Learner(path, own, lambda line: parse(line, python=False).run())
