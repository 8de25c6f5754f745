"""The code that a lesson's page shows, which of it has run, and which edits apply to a cell."""

from __future__ import annotations

import functools
from collections import defaultdict
from collections.abc import Callable, Mapping

from natslab.course.lessons.lesson_cells import LessonCell
from natslab.course.lessons.lesson_copy import LessonCopy
from natslab.course.lessons.rewinding import Run
from natslab.course.lessons.setup_edits import reaches

#: In an execute request's metadata: by id, the code of at least the cells that differ from their originals.
PAGE_KEY = "natslab_page"


class LessonPage:
    """The kernel's knowledge of the page. For each cell the latest counts: a save, a report or a run."""

    def __init__(self, lesson: LessonCopy, is_same_code: Callable[[str, str], bool]) -> None:
        self._lesson = lesson
        # Each request compares every edit on the page several times, and IPython is slow to parse a cell.
        self._is_same_code = functools.lru_cache(maxsize=512)(is_same_code)
        self._unsaved: dict[str, str] = {}  # by cell id, what requests have shown since the last save
        self._ran: dict[str, list[str]] = defaultdict(list)  # by cell id, the latest first

    def update(self, report: object, sources: Mapping[str, str]) -> None:
        """Take in a new save, then a request's `report` (see PAGE_KEY) if any, and then its `sources`."""
        if self._lesson.refresh():
            self._unsaved = {}
        if isinstance(report, dict):
            texts = {name: text for name, text in report.items() if isinstance(text, str)}
            self._unsaved = self._lesson.originals | texts
        self._unsaved |= sources

    def record_run(self, cell: LessonCell, source: str) -> None:
        """Note that the learner has run a cell with this code."""
        self._ran[cell.id] = list(dict.fromkeys([source, *self._ran[cell.id]]))

    def has_run(self, cell: LessonCell, source: str) -> bool:
        """Return whether the learner has run an edit, as `list_edits` returns it, in this kernel."""
        return source in self._ran[cell.id]

    def read_source(self, cell: LessonCell) -> str:
        """Return the code that the page shows in a cell."""
        return self._unsaved.get(cell.id, cell.source)

    def has_unrun_change(self, cell: LessonCell, run: Run | None) -> bool:
        """Return whether a cell's code has changed since it last ran. `run` is its run in the current lab."""
        latest = next(iter(self._ran[cell.id]), run.source if run else cell.original)
        return not self._is_same_code(self.read_source(cell), latest)

    def is_edited(self, cell: LessonCell, source: str) -> bool:
        """Return whether `source` is a learner's change to one of the lesson's experiments."""
        is_editable = cell.role in ("experiment", "outside") and not self._lesson.is_authors
        return is_editable and not self._is_same_code(source, cell.original)

    def list_edits(self) -> dict[str, str]:
        """Return the edits on the page by cell id. One that has run keeps the layout of that run."""
        edits = {}
        for name, cell in self._lesson.cells.items():
            if self.is_edited(cell, shown := self.read_source(cell)):
                edits[name] = next((ran for ran in self._ran[name] if self._is_same_code(ran, shown)), shown)
        return edits

    def select_edits(self, target: LessonCell, edits: Mapping[str, str] | None = None) -> dict[str, str]:
        """Return those of `edits`, by default the page's, that apply when `target` begins."""
        edits = self.list_edits() if edits is None else edits
        return {
            name: edits[name]
            for name, cell in self._lesson.cells.items()
            if name in edits and cell.index < target.index
            if cell.role == "experiment" or self.has_run(cell, edits[name])  # a rewind runs no other
            if cell.section == target.section or self._is_carried(cell, edits[name], target)
        }

    def _is_carried(self, cell: LessonCell, source: str, target: LessonCell) -> bool:
        """Return whether an edit holds in the later section of `target`.

        A what-if question's change never does: it may break the set-up on purpose.
        """
        lesson = self._lesson
        variants = (q.apply(lesson.originals, value) for q in lesson.questions for value in q.values or ("",))
        is_variant = any(cell.id in each and self._is_same_code(each[cell.id], source) for each in variants)
        return cell.role == "experiment" and not is_variant and reaches(lesson, cell, source, target)

    def choose_sources(self, target: LessonCell) -> dict[str, str]:
        """Return, by id, the code that stands for each cell on the way to `target`."""
        sources = {}
        for name, cell in self._lesson.cells.items():
            is_own_proof = cell.is_hidden and cell.section == target.section
            is_own = cell.role == "solution" or is_own_proof or self._lesson.is_authors
            sources[name] = next(iter(self._ran[name]), cell.source) if is_own else cell.original
        return sources | self.select_edits(target)
