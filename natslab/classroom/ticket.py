"""The ticket: a private file by which every kernel of a folder finds its class again.

It is not in that folder, because folders of lessons are handed out and handed in.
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
    """Where the hub takes leafnodes, the login of the class, and who this is."""

    host: str
    port: int
    code: str
    secret: str  # the teacher's password, or what tells a learner from another of the same name
    issued: float
    name: str = ""  # of a learner
    teacher_port: int = 0  # the hub's port for clients; only the teacher has it


def place() -> Path:
    """Where the ticket of the working folder is kept."""
    home = xdg_home("DATA").absolute()
    return home / "natslab" / "classes" / f"{hashlib.sha256(os.getcwdb()).hexdigest()[:16]}.json"


def read(path: Path) -> Ticket | None:
    """The ticket, if there is a valid one; one that has expired is removed."""
    try:
        found = msgspec.json.decode(path.read_bytes(), type=Ticket)
        if time.time() - found.issued < LIFETIME:
            return found
        path.unlink()
    except (OSError, ValueError, msgspec.DecodeError, RecursionError):
        pass
    return None


def write(path: Path, ticket: Ticket) -> None:
    """Keep it where only this user can read it. Raises LabError."""
    try:
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        with rewriting(path, 0o600) as out:
            out.write(msgspec.json.encode(ticket))
    except OSError as e:
        raise LabError(
            f"The login of the class cannot be kept in {path.parent}: {e.strerror}.",
            "Set XDG_DATA_HOME to a folder that you may write to.",
        ) from None
