"""Decide what must happen before a lesson's cell can run: nothing, catching up, or a rewind."""

from __future__ import annotations

import re
import time
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Literal

from natslab.course.lessons.lesson_cells import LessonCell
from natslab.course.lessons.lesson_copy import LessonCopy

#: `skipped` keeps the lab, and only runs the missing cells. The others start from nothing.
Reason = Literal["skipped", "repeated", "changed earlier", "disturbed", "requested"]

ONLY_STOPS = re.compile(r"\s*%natslab down( -q)?\s*")  # such a cell needs no rewind
_REPORT = re.compile(
    r"%(nats|js) \w+ (info|ls|list|report|state|status|view|get|history)\b|%natslab (status|held)\b|#|\s*$"
)


@dataclass
class Run:
    """A run of a lesson's cell, which has left its traces in the lab."""

    source: str
    is_edited: bool = False
    has_failed: bool = False  # unexpectedly, so later cells cannot build on it
    started: float = field(default_factory=time.time, compare=False)  # Unix time


@dataclass
class History:
    """The cell runs and other changes to the lab since its last rewind.

    Attributes
    ----------
    runs: by the cell's id, in order.
    added: the sections in which cells that the learner added have changed the lab.
    click: the command of the latest click that has changed it.
    pushed: the commands of the teacher's faults that have changed it.
    is_broken: the lab is not the one that the lesson left, or a rewind has not finished.
    """

    runs: dict[str, Run] = field(default_factory=dict)
    added: set[int] = field(default_factory=set)
    click: str = ""
    pushed: list[str] = field(default_factory=list)
    is_broken: bool = False

    @property
    def is_disturbed(self) -> bool:
        """Whether a click or a teacher's fault has changed the lab."""
        return bool(self.click or self.pushed)

    def record(self, lesson: LessonCopy, cell: LessonCell, run: Run) -> None:
        """Add a run. If the cell has run before, the hidden cells after it are due again."""
        if self.runs.pop(cell.id, None) and not cell.is_hidden:
            for other in lesson.cells.values():
                if other.index > cell.index and other.is_hidden:
                    self.runs.pop(other.id, None)
        self.runs[cell.id] = run

    def list_edits(self, lesson: LessonCopy, section: int) -> dict[str, str]:
        """Return the edits that have acted on the lab up to the end of a section, by cell id."""
        ids = {cell.id for cell in lesson.cells.values() if cell.section <= section}
        return {name: run.source for name, run in self.runs.items() if run.is_edited and name in ids}


@dataclass(frozen=True)
class Plan:
    """The cells to run before the learner's, and why."""

    reason: Reason
    cells: list[LessonCell]


def leaves_lab_unchanged(cell: LessonCell, source: str) -> bool:
    """Return whether a run of a cell with this code cannot affect its next run, as a report cannot."""
    if cell.role == "solution" and source.lstrip().startswith("%%writefile"):
        return True
    return all(map(_REPORT.match, source.splitlines()))


def _has_attempt(history: History, solution: LessonCell) -> bool:
    """Return whether the lab has an earlier attempt at a task: code, or clicks beside its empty cell."""
    run = history.runs.get(solution.id)
    return run is not None and (bool(history.click) or not leaves_lab_unchanged(solution, run.source))


def plan_start(
    lesson: LessonCopy,
    history: History,
    target: LessonCell,
    edits: Mapping[str, str],
    *,
    only_reads: bool = False,
) -> Plan | None:
    """Return how to reach the state in which `target` begins; None if the lab is in it.

    That state has just these `edits` to earlier cells, by id.
    A cell `only_reads` if neither this run nor its previous one changes the lab. Such a cell, and the first
    attempt at a solution, work on the lab as it is, unless the learner has moved on.
    A teacher's fault is undone before those too, and before an answer or a check.
    """
    if history.pushed and (target.is_answer or target.is_check):
        return Plan("disturbed", lesson.find_needed(target))
    if target.role == "passive" or ONLY_STOPS.fullmatch(target.original):
        return None
    needed = lesson.find_needed(target)
    ran = [lesson.cells[name] for name in history.runs if name in lesson.cells]
    following = (
        cell for cell in lesson.cells.values() if cell.index > target.index and cell.role != "passive"
    )
    has_proof = next(following, target).is_hidden  # it may clean up after itself
    is_exact = target.role == "experiment" and (has_proof or not only_reads)
    later = [cell for cell in ran if cell.index > target.index and cell.role in ("experiment", "solution")]
    is_retry = target.role == "solution" and not only_reads and _has_attempt(history, target)
    if later or is_retry or (target in ran and (is_exact or target.is_hidden)):
        return Plan("repeated", needed)
    runs = {c.id: history.runs[c.id] for c in ran if c.index < target.index or c.section != target.section}
    is_outdated = any(
        edits.get(name) != (run.source if run.is_edited else None) for name, run in runs.items()
    )
    if is_outdated or history.added - {target.section}:
        return Plan("changed earlier", needed)
    has_failed = any(history.runs[cell.id].has_failed for cell in ran if cell != target)
    has_fault = history.pushed and target.role != "outside"  # unlike a click, it is no part of a solution
    if history.is_broken or has_failed or has_fault or (history.click and is_exact):
        return Plan("disturbed", needed)
    last = max((cell.index for cell in ran if cell.role != "outside"), default=-1)
    begun = {cell.section for cell in ran if cell.role == "experiment" and cell not in needed}
    missing = [
        cell
        for cell in lesson.cells.values()
        if cell.index < target.index and cell not in ran and (cell.role == "experiment" or cell.is_hidden)
        if cell in needed or cell.section in begun
    ]
    if not missing:
        return None
    if missing[0].index < last:
        return Plan("disturbed", needed)
    return Plan(
        "skipped", [c for c in lesson.cells.values() if c.index > last and (c in needed or c in missing)]
    )
