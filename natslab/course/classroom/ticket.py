"""The ticket: a private file through which every kernel of a folder finds its class again.

It is stored outside that folder, because lesson folders are handed out and handed in.
"""

from __future__ import annotations

import hashlib
import os
import time
from pathlib import Path

import msgspec

from natslab._util.files import rewriting
from natslab._util.xdg import xdg_home
from natslab.errors import LabError

LIFETIME = 12 * 3600  # seconds


class Ticket(msgspec.Struct, frozen=True):
    """Where a class is, its password (`code`), and this member's identity.

    A class is either on a hub, whose leafnode address is `host` and `port`, or on the URLs in `servers`.
    """

    host: str
    port: int
    code: str
    secret: str  # the teacher's password, or a learner's unique id
    issued: float
    name: str = ""  # of a learner
    teacher_port: int = 0  # the hub's port for clients; only the teacher has it
    servers: str = ""  # separated by commas
    ca: str = ""  # the absolute path of the CA to trust instead of the system's
    seed: str = ""  # the nkey seed for `servers`; only the teacher has it
    opened: float = 0.0  # for a learner, `issued` of the teacher's ticket; 0 until the teacher has been heard

    @property
    def class_opened(self) -> float:
        """The time at which the teacher opened the class, which identifies it; 0 if that is not known yet."""
        return self.issued if self.is_teacher else self.opened

    @property
    def is_teacher(self) -> bool:
        """Whether this is the teacher's ticket."""
        return bool(self.teacher_port or self.seed)

    @property
    def address(self) -> str:
        """The address of the class, as learners pass it to `class join`."""
        return self.servers or f"{self.host}:{self.port}"


def ticket_path() -> Path:
    """Return the path of the working directory's ticket, in the user's XDG data folder."""
    home = xdg_home("DATA").absolute()
    return home / "natslab" / "classes" / f"{hashlib.sha256(os.getcwdb()).hexdigest()[:16]}.json"


def roster_path(path: Path) -> Path:
    """Return the path of the saved roster that belongs to the ticket at `path`."""
    return path.with_suffix(".roster")


def read(path: Path) -> Ticket | None:
    """Return the ticket in a file; None if it is missing or invalid. An expired one is deleted, and so is
    its roster.
    """
    try:
        ticket = msgspec.json.decode(path.read_bytes(), type=Ticket)
        if time.time() - ticket.issued < LIFETIME:
            return ticket
        roster_path(path).unlink(missing_ok=True)
        path.unlink()
    except (OSError, ValueError, msgspec.DecodeError, RecursionError):
        pass
    return None


def write(path: Path, ticket: Ticket) -> None:
    """Write the ticket to a file that only this user can read. Raises LabError."""
    try:
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        with rewriting(path, 0o600) as out:
            out.write(msgspec.json.encode(ticket))
    except OSError as e:
        raise LabError(
            f"The credentials for the class cannot be stored in {path.parent}: {e.strerror}.",
            "Set XDG_DATA_HOME to a folder that you can write to.",
        ) from None
