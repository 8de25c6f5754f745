"""Turns a learner's progress file into what the teacher receives: no code, no answers and no messages."""

from __future__ import annotations

import math
import re
from pathlib import Path

from natslab.course.classroom.protocol import MAX_TASKS, TASK_ID, Progress
from natslab.course.lessons import progress
from natslab.errors import CommandError


class ProgressReader:
    """Reads the progress file of a folder, which any of the learner's kernels may write."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._version: tuple[int, int] | None = None
        self._progress: Progress | None = None

    def read(self) -> Progress | None:
        """Return the file's summary, or None if it is unreadable. It is parsed only after a change."""
        try:
            stat = (self._folder / progress.FILE).stat()
            version = stat.st_mtime_ns, stat.st_size
        except OSError:
            version = 0, 0
        if version != self._version:
            self._version = version
            try:
                self._progress = _summarize(progress.read_records(self._folder))
            except CommandError:
                self._progress = None
        return self._progress


def _summarize(records: list[progress.Record]) -> Progress:
    """Return the summary of these records, without any that would make the teacher reject the report."""
    records = [
        record
        for record in records
        if re.fullmatch(r"\d\d", record.lesson)
        and re.fullmatch(TASK_ID, record.id)
        and math.isfinite(record.t)
    ]
    if not records:
        return Progress()
    return Progress(records[-1].lesson, records[-1].t, progress.summarize_tasks(records)[-MAX_TASKS:])
