"""Every task, checked with its gap and its `wrong` cells; `test_checks.py` has the solutions."""

from __future__ import annotations

import copy
import functools
import json
from pathlib import Path

import pytest

from natslab.course.authoring.attempts import Attempt, _is_setup, task_cells
from natslab.course.lessons import editions
from natslab.course.lessons.tasks import is_empty_gap, parse_task
from tests.kit.solutions import TASKS, attempts_of

LESSONS = sorted({path for path, _ in TASKS})


def is_inert(attempt: Attempt) -> bool:
    """Whether an attempt leaves the kernel as it is: it runs no code, and the check then runs no assert."""
    gap, check = task_cells(attempt.notebook)[attempt.task]
    cells = attempt.notebook.cells
    if not is_empty_gap(attempt.source) or any(map(_is_setup, cells[gap + 1 : check])):
        return False
    return not parse_task(attempt.task, cells[check].source.lstrip().partition("\n")[2]).click


def run_after_gap(gap: Attempt, attempt: Attempt, timeout: int) -> tuple[str, str]:
    """Return the verdicts on a task's gap and on another attempt. An inert gap shares its kernel."""
    if not is_inert(gap):
        return gap.run(timeout), attempt.run(timeout)
    cells = attempt._execute([*gap.cells(), *attempt.cells()[-2:]], timeout)
    return gap._read_verdict(cells[:-2]), attempt._read_verdict(cells)


@functools.cache
def try_task(path: Path, task: str) -> list[tuple[Attempt, str]]:
    """Return the gap and each wrong solution with its verdict."""
    gap, first, *others = attempts = [a for a in attempts_of(path) if a.task == task and a.kind != "solution"]
    verdicts = [*run_after_gap(gap, first, timeout=120), *(attempt.run(timeout=120) for attempt in others)]
    return list(zip(attempts, verdicts, strict=True))


@pytest.mark.slow
@pytest.mark.usefixtures("forked_kernels")
@pytest.mark.parametrize(("kind", "sign"), [("gap", "[ ]"), ("wrong solution", "[/]")], ids=["gap", "wrong"])
@pytest.mark.parametrize(("path", "task"), TASKS, ids=[f"{path.stem}-{task}" for path, task in TASKS])
def test_checks_distinguish_empty_and_wrong_attempts(path: Path, task: str, kind: str, sign: str) -> None:
    results = [(attempt, verdict) for attempt, verdict in try_task(path, task) if attempt.kind == kind]
    assert results
    for attempt, verdict in results:
        assert verdict.startswith(sign) and "Error" not in verdict, f"{attempt.source}\n{verdict}"


@pytest.mark.parametrize("path", LESSONS, ids=lambda p: p.stem)
def test_every_task_has_a_wrong_solution_and_is_stored_as_done(path: Path) -> None:
    book = attempts_of(path)[0].notebook
    tasks = [exercise for exercise in editions.find_exercises(book) if exercise.kind == "task"]
    assert {a.task for a in attempts_of(path) if a.kind == "wrong solution"} == {task.id for task in tasks}
    for task in tasks:  # nbval compares each run with this
        assert book.cells[task.cell].outputs[-1].data["text/plain"].startswith("[x]"), task.id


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
