"""Every task of every lesson, checked with its placeholder, its wrong solutions and its solution."""

from __future__ import annotations

import copy
import json
from pathlib import Path

import pytest

from natslab.authoring.attempts import attempt_tasks
from natslab.learning import editions
from natslab.learning.lessons import shipped

LESSONS = [
    path
    for path in sorted(shipped().glob("*.ipynb"))
    if any(one.kind == "task" and not one.is_stage for one in editions.find_exercises(json.loads(path.read_bytes())))
]


@pytest.mark.parametrize("path", LESSONS, ids=lambda p: p.stem)
def test_checks_distinguish_empty_wrong_and_right_attempts(path: Path) -> None:
    signs = {"gap": "[ ]", "wrong solution": "[/]", "solution": "[x]"}
    tasks = [one.id for one in editions.find_exercises(json.loads(path.read_bytes())) if one.kind == "task"]
    attempts = attempt_tasks(path)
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
