"""Trying each task of a lesson as learners would: with the gap, the wrong solutions, and the solution."""

from __future__ import annotations

import copy
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Literal

from natslab.authoring import execute, nbval_marks, outputs
from natslab.learning import editions, marks
from natslab.learning.tasks import SIGNS

Kind = Literal["gap", "wrong solution", "solution"]


@dataclass
class Attempt:
    """One way of filling a task's cell, and the `check` cell that ran after it."""

    task: str
    kind: Kind
    check: Any

    @property
    def verdict(self) -> str:
        """The text of the check's last result output; "" if it has none."""
        texts = [output.data.get("text/plain", "") for output in self.check.outputs if "data" in output]
        return "".join(texts[-1:])

    @property
    def fault(self) -> str:
        """A message for the author if the check rejects the solution or accepts something else, or ""."""
        done = self.verdict.startswith(SIGNS["done"])
        if self.kind == "solution":
            return (
                ""
                if done
                else (
                    "The check rejects the solution. A wrong solution that ran earlier may have left "
                    "state behind."
                )
            )
        if done:
            return (
                f"The check accepts the {self.kind}. Add an assert that distinguishes it from the solution."
            )
        return ""


def attempt_tasks(path: Path, timeout: int = 60) -> list[Attempt]:
    """Run the lesson once, trying each task with its gap, wrong solutions and solution; return the attempts.

    Raises CommandError if a cell fails, or has unpaired or misspelled marks. Without tasks it runs nothing
    and returns [].
    """
    notebook = execute.read_notebook(path)
    editions.learner_edition(notebook)
    checks = {
        exercise.cell: exercise.id
        for exercise in editions.find_exercises(notebook)
        if exercise.kind == "task" and not exercise.is_stage
    }
    cells: list[Any] = []
    attempts, wrong, start = [], [], None
    for number, cell in enumerate(notebook.cells):
        if editions.WRONG in editions.tags_of(cell):
            wrong.append(cell.source)
        elif number in checks and start is not None and not nbval_marks.is_skipped(cell):
            solution, *between = cells[start:]
            del cells[start:]
            tries: list[tuple[Kind, str]] = [("gap", marks.learner_source(solution))]
            tries += [("wrong solution", source) for source in wrong]
            tries.append(("solution", solution.source))
            for kind, source in tries:
                filled, *rest, check = copy.deepcopy([solution, *between, cell])
                filled.source = source
                check.source = marks.without_regions(check.source)  # learners get no hidden tests
                # These cells may need what the solution defines; a gap may even leave a block empty.
                for tolerant in {"gap": [filled, *rest], "wrong solution": rest, "solution": []}[kind]:
                    tolerant.metadata.tags = [*editions.tags_of(tolerant), nbval_marks.RAISES]
                cells += [filled, *rest, check]
                attempts.append(Attempt(checks[number], kind, check))
            wrong, start = [], None
        elif cell.cell_type == "code":
            if marks.is_solution(cell):
                start = len(cells)
            cells.append(cell)
    if attempts:
        notebook.cells = cells
        outputs.run_cells(path.name, notebook, timeout)
    return attempts
