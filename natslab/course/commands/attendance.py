"""The session's membership in a live class. Without a ticket, no classroom code is loaded or started."""

from __future__ import annotations

import contextlib
import os
import threading
from pathlib import Path
from typing import TYPE_CHECKING

from natslab.course.classroom import ticket
from natslab.course.classroom.ticket import Ticket
from natslab.course.commands.pushed_faults import PushedFaults
from natslab.loop import loop, run
from natslab.runtime.session import current_session

if TYPE_CHECKING:
    from natslab.course.classroom.learner import Learner
    from natslab.course.classroom.teacher import Teacher


class Attendance:
    """A session's class membership."""

    def __init__(self) -> None:
        self.member: Teacher | Learner | None = None
        self.lock = threading.Lock()


def current_member() -> Teacher | Learner | None:
    """Return this session's member of the class whose ticket is in the working folder, or None.

    A member that is not connected yet starts connecting in the background. The member is stored in the
    session; one whose class is over or whose ticket is no longer valid is replaced or dropped.
    """
    attendance = current_session().state(Attendance)
    with attendance.lock:
        member = attendance.member
        if member is None or member.over or not member.check_ticket():
            attendance.member = None
            with contextlib.suppress(FileNotFoundError):  # the working folder was removed
                if stored := ticket.read(path := ticket.ticket_path()):
                    attendance.member = _create_member(path, stored)
                    loop().post(loop().spawn, attendance.member.attend())
        return attendance.member


def resume() -> Teacher | Learner | None:
    """Return the session's member of its class, or None.

    It rejoins from a stored ticket only in a notebook that a user has open, never in a test run. A member
    that rejoins starts connecting in the background.
    """
    joined = current_session().state(Attendance).member is not None
    return current_member() if joined or os.environ.get("JPY_SESSION_NAME") else None


def enter(new_ticket: Ticket) -> Teacher | Learner:
    """Open or join a class, and return the member. Raises NatslabError, and then changes nothing.

    Blocks until it is connected, and makes it the session's member.
    """
    attendance = current_session().state(Attendance)
    with attendance.lock:
        member = _create_member(
            attendance.member.path if attendance.member else ticket.ticket_path(), new_ticket
        )
        run(member.enter())
        attendance.member = member
        return member


def _create_member(path: Path, own_ticket: Ticket) -> Teacher | Learner:
    """Return a new, unconnected Teacher or Learner, as the ticket says; `path` is the ticket's file."""
    from natslab.course.classroom.learner import Learner
    from natslab.course.classroom.teacher import Teacher
    from natslab.course.commands.lessons import lesson_folder

    if own_ticket.is_teacher:
        return Teacher(path, own_ticket)
    return Learner(path, own_ticket, run_pushed_fault, lesson_folder().absolute())


def run_pushed_fault(line: str) -> None:
    """Run a teacher's command, between the cells of any lesson. Raises NatslabError."""
    session = current_session()
    session.state(PushedFaults).inject(session, line)
