"""Every task of every lesson, checked with its placeholder, its wrong solutions and its solution."""

from __future__ import annotations

import copy
import json
from pathlib import Path

import nbformat
import pytest

from natslab.authoring.attempts import attempt_tasks
from natslab.learning import editions
from natslab.learning.lessons import shipped
from tests.kit.solutions import needed_cells, task_cells

LESSONS = [
    path
    for path in sorted(shipped().glob("*.ipynb"))
    if any(
        exercise.kind == "task" and not exercise.is_stage
        for exercise in editions.find_exercises(json.loads(path.read_bytes()))
    )
]


def runs():
    """Lessons that start programs are slow, so `make test` runs only the cells that their tasks need."""
    for path in LESSONS:
        is_slow = "%%writefile lesson-" in path.read_text(encoding="utf-8")
        yield pytest.param(path, False, id=path.stem, marks=[pytest.mark.soak] * is_slow)
        if is_slow:
            yield pytest.param(path, True, id=f"{path.stem}-tasks-only")


def keep_only_tasks(path: Path, folder: Path) -> Path:
    """Write a copy of a lesson with only its tasks and the cells that they need, and return its path."""
    notebook, kept = nbformat.read(path, as_version=4), set()
    for gap, check in task_cells(notebook).values():
        kept.update(needed_cells(notebook, gap), range(gap, check + 1))
    notebook.cells = [notebook.cells[index] for index in sorted(kept)]
    nbformat.write(notebook, folder / path.name)
    return folder / path.name


@pytest.mark.parametrize(("path", "tasks_only"), list(runs()))
def test_checks_distinguish_empty_wrong_and_right_attempts(
    path: Path, tasks_only: bool, tmp_path: Path
) -> None:
    signs = {"gap": "[ ]", "wrong solution": "[/]", "solution": "[x]"}
    tasks = [one.id for one in editions.find_exercises(json.loads(path.read_bytes())) if one.kind == "task"]
    attempts = attempt_tasks(keep_only_tasks(path, tmp_path) if tasks_only else path)
    assert {(one.task, one.kind) for one in attempts} == {(task, kind) for task in tasks for kind in signs}
    for one in attempts:
        assert one.verdict.startswith(signs[one.kind]), f"{one.task}, {one.kind}: {one.verdict}"
        assert "Error" not in one.verdict


@pytest.mark.parametrize("path", LESSONS, ids=lambda p: p.stem)
def test_nbgrader_metadata_is_up_to_date(path: Path) -> None:
    book = json.loads(path.read_bytes())
    marked = copy.deepcopy(book)
    editions.add_tool_metadata(marked)
    assert marked == book, "run `make pictures`"
    ids = [
        cell["metadata"]["nbgrader"]["grade_id"] for cell in book["cells"] if "nbgrader" in cell["metadata"]
    ]
    assert len(set(ids)) == len(ids)
