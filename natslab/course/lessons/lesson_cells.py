"""The role and the original source of each code cell in a lesson."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Any, Literal

from natslab.course.lessons import marks
from natslab.course.lessons.notebook_file import source_of, tags_of

#: `outside` acts beyond the lab, or takes minutes. `passive` only reads: a picture, a prediction or a check.
Role = Literal["experiment", "solution", "outside", "proof", "measure", "passive"]

CHECK = "check"  # the tag of a cell whose asserts test NATS and not the learner
ORIGINALS_KEY = "originals"  # in a copy's metadata `natslab`: the source of each visible cell, by id
_OWNER_KEY = "follows"  # in a cell's metadata `natslab`; labextension/src/lesson/orphans.ts writes it

_EXERCISE = re.compile(r"\s*%%natslab (predict|answer|check)\b")
_ONLY_SHOWS = re.compile(r"\s*(%natslab (picture|view|recall)\b|#|$)")
_OUTSIDE = re.compile(r"^%natslab (recall|class|lesson|challenge|explore)\b", re.MULTILINE)


def role_of(cell: dict[str, Any]) -> Role:
    """Return what a code cell is for, judging by its source, tags and metadata."""
    source, tags = source_of(cell), tags_of(cell)
    if marks.is_solution(cell) or marks.GAP in source:
        return "solution"
    if _EXERCISE.match(source) or all(map(_ONLY_SHOWS.match, source.splitlines())):
        return "passive"
    if _OUTSIDE.search(source) or not {"nbval-skip", "skip-execution"}.isdisjoint(tags):
        return "outside"
    if source.lstrip().startswith("%%natslab proves"):
        return "proof"
    return "measure" if CHECK in tags else "experiment"


def read_owner(cell: dict[str, Any]) -> str | None:
    """Return the id of the experiment above a hidden cell, if that has ever been deleted; otherwise None."""
    metadata = cell.get("metadata", {}).get("natslab")
    owner = metadata.get(_OWNER_KEY) if isinstance(metadata, dict) else None
    return owner if isinstance(owner, str) else None


def list_originals(notebook: dict[str, Any]) -> dict[str, str]:
    """Return the source of each cell that a learner may edit, by id."""
    return {
        cell["id"]: source_of(cell)
        for cell in notebook["cells"]
        if cell["cell_type"] == "code" and "id" in cell
        if role_of(cell) in ("experiment", "solution", "outside")
    }


@dataclass(frozen=True)
class LessonCell:
    """A code cell that came with the lesson. `index` counts all cells, and `source` is as last saved."""

    id: str
    index: int
    section: int
    role: Role
    source: str
    original: str
    may_fail: bool  # the lesson shows its error on purpose
    begins_experiment: bool = False
    output_varies: bool = False  # between runs, so that tests do not compare it

    @property
    def is_picture(self) -> bool:
        """Whether it draws a picture."""
        return self.source.startswith("%natslab picture")

    @property
    def is_answer(self) -> bool:
        """Whether it compares a prediction with the result."""
        return self.source.lstrip().startswith("%%natslab answer")

    @property
    def is_check(self) -> bool:
        """Whether it checks the solution of a task."""
        return self.source.lstrip().startswith("%%natslab check")

    @property
    def is_hidden(self) -> bool:
        """Whether it is a proof or computes a result, for the experiment above it."""
        return self.role in ("proof", "measure")
