"""The cell metadata that nbgrader needs in order to make an assignment of a lesson."""

from __future__ import annotations

import itertools
import re
from collections.abc import Mapping, Sequence
from typing import Any

from natslab.course.lessons import marks
from natslab.course.lessons.notebook_file import source_of

_ID = re.compile(r"[a-zA-Z0-9_-]+")  # what nbgrader's schema allows
_ROLES = ("grade", "solution", "locked", "task")


def add_metadata(cells: Sequence[dict[str, Any]], checks: Mapping[int, str]) -> None:
    """Declare solutions, checks, hidden tests and mark schemes, and give each a distinct `grade_id`.

    `checks` maps the index of each `%%natslab check` cell to the name of its task. Roles, points and ids that
    the cells already have are kept, except for an id that an earlier cell uses too. It changes each cell's
    `metadata["nbgrader"]` in place; a graded cell gets one point by default.
    """
    used: set[str] = set()
    unnamed = []
    for index, cell in enumerate(cells):
        roles = _roles(cell, index in checks)
        if not any(roles.values()):
            continue
        metadata = {**cell["metadata"].get("nbgrader", {}), **roles, "schema_version": 3}
        if roles["grade"] or roles["task"]:
            metadata.setdefault("points", 1)
        grade_id = metadata.get("grade_id")
        if isinstance(grade_id, str) and _ID.fullmatch(grade_id) and grade_id not in used:
            used.add(grade_id)
        else:
            unnamed.append(index)
        cell["metadata"]["nbgrader"] = metadata
    for index in unnamed:
        metadata = cells[index]["metadata"]["nbgrader"]
        task = next((name for at, name in checks.items() if at >= index), "")
        role = "" if index in checks else "solution" if metadata["solution"] else "graded"
        stem = re.sub(r"[^a-zA-Z0-9_-]", "_", "-".join(filter(None, (task, role))))
        candidates = itertools.chain([stem], (f"{stem}-{n}" for n in itertools.count(2)))
        metadata["grade_id"] = next(name for name in candidates if name not in used)
        used.add(metadata["grade_id"])


def _roles(cell: dict[str, Any], is_check: bool) -> dict[str, bool]:
    """Return whether a cell has each nbgrader role (grade, solution, locked, task), by metadata and marks."""
    declared = cell["metadata"].get("nbgrader", {})
    roles = {role: bool(declared.get(role)) for role in _ROLES}
    source = source_of(cell)
    roles["solution"] = marks.is_solution(cell)
    if cell["cell_type"] == "code":
        roles["grade"] |= is_check or marks.has_region(source, marks.HIDDEN_TESTS)
    elif cell["cell_type"] == "markdown" and roles["solution"]:
        roles["grade"] = True  # nbgrader accepts a written answer only as a graded one
    elif cell["cell_type"] == "markdown":
        roles["task"] |= marks.has_region(source, marks.MARK_SCHEME)
    roles["locked"] = not roles["solution"] and any(roles.values())
    return roles
