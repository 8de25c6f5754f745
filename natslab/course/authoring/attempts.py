"""Attempts at a lesson's tasks. Each runs in a new kernel and an empty folder, as after "Reset this task"."""

from __future__ import annotations

import copy
import re
from dataclasses import dataclass, field
from typing import Any, Literal

from natslab.course.authoring import nbval_marks, outputs
from natslab.course.lessons import editions, marks
from natslab.course.lessons.sections import needed_cells
from natslab.course.lessons.tasks import SIGNS

Kind = Literal["gap", "wrong solution", "solution"]

RAISED = "Error in the wrong solution: "

_EXERCISE = re.compile(r"\s*%%natslab (predict|answer|check)\b")


@dataclass(frozen=True)
class Attempt:
    """One way of filling a task's cell: `source` replaces the whole cell in the lesson `notebook`."""

    notebook: Any = field(repr=False)
    task: str
    kind: Kind
    source: str
    earlier_solved: bool = True  # whether earlier tasks have the author's solutions, or their gaps

    def cells(self) -> list[Any]:
        """Return copies of the cells that the task needs, followed by this attempt and the check."""
        gap, check = task_cells(self.notebook)[self.task]
        between = [i for i in range(gap + 1, check) if _is_setup(self.notebook.cells[i])]
        needed = [i for i in needed_cells(self.notebook, gap) if _is_setup(self.notebook.cells[i])]
        cells = []
        for i in [*needed, gap, *between, check]:
            cell, may_fail = copy.deepcopy(self.notebook.cells[i]), False
            if i == gap:
                cell.source, may_fail = self.source, self.kind != "solution"
            elif i == check:
                cell.source = marks.without_regions(cell.source)  # learners get no hidden tests
            elif i > gap:
                may_fail = self.kind != "solution"  # it may need what the solution defines
            elif marks.is_solution(cell) and not self.earlier_solved:
                cell.source, may_fail = marks.learner_source(cell), True
            if may_fail:
                cell.metadata.tags = [*editions.tags_of(cell), nbval_marks.RAISES]
            cells.append(cell)
        return cells

    def run(self, timeout: int = 60) -> str:
        """Run the cells, each for up to `timeout` seconds, and return the text of the check's verdict.

        If a wrong solution raises an exception, a last line names it. Raises CommandError if the solution
        fails, or a cell that the task needs.
        """
        return self._read_verdict(self._execute(self.cells(), timeout))

    def _execute(self, cells: list[Any], timeout: int) -> list[Any]:
        """Run cells in a new kernel, and return them with their outputs."""
        notebook = copy.copy(self.notebook)
        notebook.cells, notebook.metadata = cells, copy.deepcopy(notebook.metadata)
        hint = (
            'To see why, choose "Reset this task" in JupyterLab and run the solution. A task must not depend '
            "on a skippable section, or on cells that its heading's `needs` leaves out."
        )
        outputs.run_cells(f"Task {self.task}", notebook, timeout, hint)
        return list(notebook.cells)

    def _read_verdict(self, cells: list[Any]) -> str:
        texts = [out.data.get("text/plain", "") for out in cells[-1].outputs if "data" in out]
        wrong = [cell for cell in cells if cell.source == self.source and self.kind == "wrong solution"]
        errors = [out.ename for cell in wrong[-1:] for out in cell.outputs if "ename" in out]
        return "\n".join([*texts[-1:], *(f"{RAISED}{name}" for name in errors)])

    def describe_fault(self, verdict: str) -> str:
        """Return a message for the author if `verdict` is not the right one for this attempt, or ""."""
        is_accepted = verdict.startswith(SIGNS["done"])
        if is_accepted == (self.kind == "solution"):
            return ""
        if is_accepted:
            return (
                f"The check accepts the {self.kind}. Add an assert that distinguishes it from the solution."
            )
        return 'The check rejects the solution. Try it in JupyterLab after "Reset this task".'


def find_attempts(notebook: Any) -> list[Attempt]:
    """Return the gap, the `wrong` cells and the solution of each task. Raises CommandError for a bad mark."""
    editions.learner_edition(notebook)
    attempts, start = [], 0
    for task, (gap, check) in task_cells(notebook).items():
        wrong = [cell for cell in notebook.cells[start:check] if editions.WRONG in editions.tags_of(cell)]
        start = check
        if not nbval_marks.is_skipped(notebook.cells[check]):
            attempts += [
                Attempt(notebook, task, "gap", marks.learner_source(notebook.cells[gap])),
                *(Attempt(notebook, task, "wrong solution", cell.source) for cell in wrong),
                Attempt(notebook, task, "solution", notebook.cells[gap].source),
            ]
    return attempts


def task_cells(notebook: Any) -> dict[str, tuple[int, int]]:
    """Return the indexes of the solution cell and the check, by task id, for the tasks that have both."""
    exercises = editions.find_exercises(notebook)
    checks = {task.cell: task.id for task in exercises if task.kind == "task" and not task.is_stage}
    tasks, gap = {}, None
    for index, cell in enumerate(notebook.cells):
        if index in checks and gap is not None:
            tasks[checks[index]], gap = (gap, index), None
        elif _is_setup(cell) and marks.is_solution(cell):
            gap = index
    return tasks


def _is_setup(cell: Any) -> bool:
    """Return whether a cell is code that can change a learner's lab, unlike a prediction or a check."""
    is_code = cell.cell_type == "code" and editions.WRONG not in editions.tags_of(cell)
    return is_code and not _EXERCISE.match(cell.source)
