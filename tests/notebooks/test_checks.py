"""Each task's check accepts other correct solutions, and rejects those that break one of its clauses."""

import pytest

from natslab.course.authoring.attempts import RAISED, task_cells
from natslab.course.lessons.lessons import shipped
from tests.kit.solutions import FOLDER, QUICK, TASKS, solutions_of

LESSONS = [path for path in sorted(shipped().glob("*.ipynb")) if "-capstone-" not in path.name]


def cases():
    for lesson, task in TASKS:
        marks = () if (lesson.stem, task) in QUICK else pytest.mark.soak
        yield pytest.param(lesson, task, id=f"{lesson.stem}-{task}", marks=marks)


@pytest.mark.slow
@pytest.mark.timeout(900)
@pytest.mark.usefixtures("forked_kernels")
@pytest.mark.parametrize(("lesson", "task"), list(cases()))
def test_verdicts_after_a_reset(lesson, task):
    solutions = [(title, solution) for title, solution in solutions_of(lesson) if solution.task == task]
    assert solutions
    for title, solution in solutions:
        print(title)
        verdict = solution.run(timeout=120)
        assert verdict.startswith("[x]" if solution.kind == "solution" else "[/]"), verdict
        assert "Error:" not in verdict.partition("\n")[0], "the check itself failed"
        assert RAISED not in verdict


@pytest.mark.parametrize("lesson", LESSONS, ids=lambda path: path.stem)
def test_every_task_has_two_right_solutions(lesson):
    solutions = [solution for _, solution in solutions_of(lesson)]
    tasks = task_cells(solutions[0].notebook)
    assert len(tasks) >= 2 and {solution.task for solution in solutions} == set(tasks)
    for task in tasks:
        assert sum(solution.kind == "solution" for solution in solutions if solution.task == task) >= 2, task
    earlier_ids = set()
    for cell in solutions[0].notebook.cells:
        assert set(cell.metadata.get("natslab", {}).get("needs", [])) <= earlier_ids, cell.id
        earlier_ids.add(cell.id)


def test_every_file_of_solutions_belongs_to_a_lesson():
    assert {path.stem for path in FOLDER.iterdir()} == {lesson.stem for lesson in LESSONS}
