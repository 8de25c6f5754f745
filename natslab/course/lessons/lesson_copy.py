"""The lesson that a kernel runs, read from its notebook file."""

from __future__ import annotations

import contextlib
import itertools
from pathlib import Path
from typing import Any

from natslab.course.lessons import book_mark, course, editions, lessons, notebook_file, what_if
from natslab.course.lessons.experiment_starts import find_experiment_starts
from natslab.course.lessons.lesson_cells import ORIGINALS_KEY, LessonCell, list_originals, read_owner, role_of
from natslab.course.lessons.pane_cues import Cue, find_cue
from natslab.course.lessons.sections import needed_cells, sections
from natslab.errors import CommandError


class LessonCopy:
    """A notebook's cells that came with its lesson. Cells that the learner added are unknown to it.

    So are the proofs, pictures and answers of an experiment that the learner has deleted.

    Attributes
    ----------
    is_lesson: False for a notebook of the user's own, even if its name begins with a number.
    is_authors: the user is its author, so nothing counts as an edit, and a false proof fails.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        self.cells: dict[str, LessonCell] = {}
        self.questions: list[what_if.Question] = []
        self.originals: dict[str, str] = {}
        self._notebook: dict[str, Any] = {"cells": [], "metadata": {}}
        self._sections: dict[str, int] = {}
        self._saved_at: int | None = -1
        self._name = course.original_name(path)
        self.number = self._name[:2]
        author_edition = None
        if course.LESSON_NAME.fullmatch(self._name):
            with contextlib.suppress(CommandError, OSError):
                author_edition = lessons.catalogue(path.parent).get(self._name)
        self._read()
        metadata = self._notebook["metadata"].get("natslab", {})
        if book_mark.KEY in metadata:  # a chapter of the book has only the name of its lesson
            author_edition = None
        is_copy = "lesson" in metadata
        self.is_lesson = is_copy or author_edition is not None
        self.is_authors = not is_copy and (
            author_edition is None or author_edition.resolve() == path.resolve()
        )
        self._index()

    def refresh(self) -> bool:
        """Read the file again if it has been saved since, and return whether it has."""
        if is_new := self._read():
            self._index()
        return is_new

    def _read(self) -> bool:
        """Load the notebook if it has changed, and return whether it has. A damaged file changes nothing."""
        try:
            saved_at = self.path.stat().st_mtime_ns
        except OSError:
            saved_at = None
        if saved_at == self._saved_at:
            return False
        with contextlib.suppress(OSError, ValueError, CommandError):  # Jupyter may be writing it
            if saved_at is not None:
                self._notebook = notebook_file.read(self.path)
            elif not self.cells and (edition := lessons.read_author_edition(self._name, self.path.parent)):
                self._notebook = editions.learner_edition(edition)
            self._saved_at = saved_at
            return True
        return False

    def _index(self) -> None:
        """Derive `originals`, `cells` and `questions` from the notebook."""
        notebook, prefix = self._notebook, f"{self.number}-"
        code = {
            i: cell
            for i, cell in enumerate(notebook["cells"])
            if cell["cell_type"] == "code" and "id" in cell
        }
        present = {None, *(cell["id"] for cell in code.values())}
        code = {i: cell for i, cell in code.items() if read_owner(cell) in present}
        if not self.is_lesson or not self.is_authors:
            code = {i: cell for i, cell in code.items() if cell["id"].startswith(prefix)} or code
        stored = notebook["metadata"].get("natslab", {}).get(ORIGINALS_KEY)
        if isinstance(stored, dict) and not self.is_authors:
            self.originals = {name: text for name, text in stored.items() if isinstance(text, str)}
        elif self.is_authors or not self.originals:  # a copy from an earlier release is taken as it is found
            self.originals = list_originals({"cells": [*code.values()]})
        ids = [cell.get("id") for cell in notebook["cells"]]
        self._sections = {ids[i]: number for number, part in enumerate(sections(notebook)) for i in part.code}
        self.cells, starts = {}, find_experiment_starts(notebook)
        for index, cell in code.items():
            name, source = cell["id"], notebook_file.source_of(cell)
            original = self.originals.get(name, source)
            role = role_of({**cell, "source": original})
            if name in self.originals or role in ("proof", "measure", "passive"):
                tags = notebook_file.tags_of(cell)
                may_fail, varies = "raises-exception" in tags, "nbval-ignore-output" in tags
                self.cells[name] = LessonCell(
                    name,
                    index,
                    self.section_of(name),
                    role,
                    source,
                    original,
                    may_fail,
                    index in starts,
                    varies,
                )
        self.questions = []
        with contextlib.suppress(CommandError):  # the learner has edited one, or deleted its experiment
            self.questions = what_if.find_questions(notebook, self.originals)

    def section_of(self, name: str) -> int:
        """Return the number of a code cell's section, also for an added cell; 0 if the file lacks it."""
        return self._sections.get(name, 0)

    def find_needed(self, target: LessonCell) -> list[LessonCell]:
        """Return the cells on the shortest way to a cell, in order."""
        indexes = set(needed_cells(self._notebook, target.index))
        return [cell for cell in self.cells.values() if cell.index in indexes]

    def list_followers(self, experiment: LessonCell) -> list[LessonCell]:
        """Return the hidden and passive cells between a cell and the next visible one of its section."""
        later = (
            c for c in self.cells.values() if c.index > experiment.index and c.section == experiment.section
        )
        return list(itertools.takewhile(lambda cell: cell.is_hidden or cell.role == "passive", later))

    def find_experiment(self, follower: LessonCell) -> LessonCell | None:
        """Return the experiment among whose `list_followers` a cell is; None if there is none."""
        earlier = [c for c in self.cells.values() if c.index < follower.index and c.role == "experiment"]
        return earlier[-1] if earlier and follower in self.list_followers(earlier[-1]) else None

    def find_cue(self, experiment: LessonCell) -> Cue | None:
        """Return the view that the pane shows for an experiment; None if that is not known."""
        return find_cue(self._notebook, experiment.index)

    def find_next(self, name: str) -> LessonCell | None:
        """Return the lesson's first code cell from the cell with this id on; None if there is none."""
        ids = [cell.get("id") for cell in self._notebook["cells"]]
        start = ids.index(name) if name in ids else len(ids)
        return next((cell for cell in self.cells.values() if cell.index >= start), None)
