"""Each task's check accepts other correct solutions, and rejects those that break one of its clauses."""

import nbformat
import pytest

from natslab.learning.lessons import shipped
from tests.kit.solutions import FOLDER, solutions_of, task_cells

LESSONS = [path for path in sorted(shipped().glob("*.ipynb")) if "-capstone-" not in path.name]
#: Every solution starts a kernel, so `make test` tries only these tasks, and `make soak` the others.
QUICK = {("15-acknowledgement", "reports"), ("31-authorization-and-inboxes", "stock")}


def cases():
    for solution in (solution for lesson in LESSONS for solution in solutions_of(lesson)):
        marks = () if (solution.lesson.stem, solution.task) in QUICK else pytest.mark.soak
        yield pytest.param(solution, id=str(solution), marks=marks)


@pytest.mark.parametrize("solution", list(cases()))
def test_verdict_after_a_reset(solution):
    verdict = solution.verdict()
    assert verdict.startswith("[x]" if solution.right else "[/]"), verdict
    assert "Error:" not in verdict.partition("\n")[0], "the check itself failed"


@pytest.mark.parametrize("lesson", LESSONS, ids=lambda path: path.stem)
def test_every_task_has_two_right_solutions(lesson):
    solutions = solutions_of(lesson)
    tasks = task_cells(nbformat.read(lesson, as_version=4))
    assert len(tasks) >= 2 and {solution.task for solution in solutions} == set(tasks)
    for task in tasks:
        assert sum(solution.right for solution in solutions if solution.task == task) >= 2, task
    assert all(solution.cells() for solution in solutions)  # the cells that a section needs exist


def test_every_file_of_solutions_belongs_to_a_lesson():
    assert {path.stem for path in FOLDER.iterdir()} == {lesson.stem for lesson in LESSONS}
