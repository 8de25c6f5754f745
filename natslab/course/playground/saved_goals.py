"""The playground's goals that a learner has met, which are kept in the progress file."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable
from pathlib import Path

from natslab._util.xdg import xdg_home
from natslab.course.lessons import progress
from natslab.course.lessons.work_files import COURSE_MARKERS
from natslab.course.playground.goals import Rule
from natslab.course.playground.levels import Level
from natslab.course.playground.panel import Goal
from natslab.errors import CommandError


class SavedGoals:
    """The goals that are met, each with its reason. Until `attach`, they are only in memory.

    Attributes
    ----------
    warning: why the progress file could not be read or written; else "".
    """

    def __init__(self) -> None:
        self.warning = ""
        self._records: dict[str, progress.Record] = {}  # by id
        self._folder: Path | None = None

    def attach(self, find_folder: Callable[[], Path]) -> None:
        """Add the goals in a folder's progress file, and save all goals there. Only the first call counts.

        Goals that were met before the learner had a folder of lessons are added too.
        """
        if self._folder is not None:
            return
        folder = find_folder()
        self._folder, unsaved, self._records = folder, list(self._records.values()), {}
        problems: list[str] = []
        for source in dict.fromkeys((folder, _find_own_folder())):
            try:
                for record in progress.read_all_records(source, problems):
                    if record.lesson == progress.PLAYGROUND and record.right:
                        self._keep(record)
            except CommandError as error:
                problems.append(f"{error.message} {error.hint}")
        self.warning = " ".join(problems)
        for record in unsaved:
            self._add(record)

    def add(self, level: Level, rule: Rule, reason: str, wait: float | None = None) -> None:
        """Record that a goal is met. That replaces an earlier record only if it has a shorter `wait`."""
        values = [] if wait is None else [f"{wait:.1f}"]
        key = _make_id(level, rule)
        self._add(progress.Record(progress.PLAYGROUND, "task", key, True, rule.text, reason, values=values))

    def _add(self, record: progress.Record) -> None:
        if self._keep(record) and self._folder is not None:
            with contextlib.suppress(OSError):  # appending reports it
                self._folder.mkdir(parents=True, exist_ok=True)
            self.warning = progress.append_record(self._folder, record)

    def _keep(self, record: progress.Record) -> bool:
        """Store a record, and return True, if it is the first or the best of its goal."""
        earlier = self._records.get(record.id)
        is_better = earlier is None or _read_wait(record) < _read_wait(earlier)
        if is_better:
            self._records[record.id] = record
        return is_better

    def list_goals(self, level: Level) -> list[Goal]:
        """Return a level's goals."""
        records = [self._records.get(_make_id(level, rule)) for rule in level.rules]
        return [
            Goal(text=r.text, met=bool(met), hint=r.hint, reason=met.choice if met else "", lesson=r.lesson)
            for r, met in zip(level.rules, records, strict=True)
        ]

    def is_complete(self, level: Level) -> bool:
        """Return whether all of a level's goals are met."""
        return all(_make_id(level, rule) in self._records for rule in level.rules)


def _make_id(level: Level, rule: Rule) -> str:
    return f"{level.number}/{rule.key}"


def _read_wait(record: progress.Record) -> float:
    try:
        return float(record.values[0])
    except (IndexError, ValueError):
        return float("inf")


def find_progress_folder() -> Path:
    """Return the folder of lessons around the working directory, or else the only one directly inside it.

    Without one, return a folder among natslab's own data, so that no file appears among the user's.
    """

    def is_course(folder: Path) -> bool:
        return any(os.path.isfile(folder / name) for name in COURSE_MARKERS)

    with contextlib.suppress(OSError):
        here = Path.cwd()
        if around := next(filter(is_course, (here, *here.parents)), None):
            return around
        if len(inside := [path for path in here.iterdir() if is_course(path)]) == 1:
            return inside[0]
    return _find_own_folder()


def _find_own_folder() -> Path:
    return xdg_home("DATA") / "natslab" / "playground"
