"""The private file in which a teacher's kernels keep the roster until the class ends."""

from __future__ import annotations

import asyncio
import contextlib
from pathlib import Path

import msgspec

from natslab._util.files import write_atomic
from natslab.course.classroom.protocol import Report
from natslab.course.classroom.roster import Roster


class _Saved(msgspec.Struct):
    """The content of the file. `class_id` tells it from that of an earlier or later class in the folder."""

    class_id: float
    reports: list[Report]


class RosterFile:
    """Keeps `roster` in the file `path`. Every connected kernel receives all reports, so each may write."""

    def __init__(self, path: Path, class_id: float, roster: Roster) -> None:
        self.error = ""  # why the last attempt to save failed
        self._path, self._class_id, self._roster = path, class_id, roster
        self._saved_revision = roster.revision

    async def save(self) -> None:
        """Write the roster if it has changed. If that fails, set `error`; the next call tries again."""
        revision = self._roster.revision
        if revision == self._saved_revision:
            return
        content = msgspec.json.encode(_Saved(self._class_id, self._roster.to_reports()))
        try:
            await asyncio.to_thread(write_atomic, self._path, content, 0o600)
            self._saved_revision, self.error = revision, ""
        except OSError as e:
            self.error = e.strerror or str(e)

    async def load(self) -> None:
        """Adopt what any of the teacher's kernels saved last, unless that would lose unsaved changes."""
        await self.save()
        if not self.error and (saved := self._read()):
            self._roster.restore(saved.reports)

    def delete(self) -> None:
        """Delete the file, unless another class has replaced it."""
        if self._read():
            with contextlib.suppress(OSError):
                self._path.unlink()

    def _read(self) -> _Saved | None:
        """Return the file's content; None if it is missing, damaged or from another class."""
        try:
            saved = msgspec.json.decode(self._path.read_bytes(), type=_Saved)
        except (OSError, ValueError, RecursionError):
            return None
        return saved if saved.class_id == self._class_id else None
