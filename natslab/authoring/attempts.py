"""Every task of a lesson, as learners meet it: the gap, what people get wrong, and the solution."""

from __future__ import annotations

import copy
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Literal

from natslab.authoring import execute as books
from natslab.authoring import nbval_marks
from natslab.authoring.outputs import execute
from natslab.learning import editions, marks
from natslab.learning.tasks import SIGNS

Kind = Literal["gap", "wrong solution", "solution"]


@dataclass
class Attempt:
    """One way to fill a task's cell, and the check that ran after it."""

    task: str
    kind: Kind
    check: Any

    @property
    def verdict(self) -> str:
        """What the check said."""
        said = [output.data.get("text/plain", "") for output in self.check.outputs if "data" in output]
        return "".join(said[-1:])

    @property
    def fault(self) -> str:
        """Why the author has to look at it; "" when the check said what it should."""
        done = self.verdict.startswith(SIGNS["done"])
        if self.kind == "solution":
            return "" if done else "The check refuses the solution. Did a wrong one leave something behind?"
        if done:
            return f"The check accepts the {self.kind}. Add an assert that tells it from the solution."
        return ""


def attempted(path: Path, timeout: int = 60) -> list[Attempt]:
    """Run the lesson once, and each task in it with its gap, its wrong solutions and its solution.

    Raises CommandError when a cell fails, or its marks are unpaired or misspelled.
    """
    book = books.read(path)
    editions.learners(book)
    checks = {one.cell: one.id for one in editions.asked(book) if one.kind == "task"}
    cells: list[Any] = []
    attempts, wrong, start = [], [], None
    for number, cell in enumerate(book.cells):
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
                # These may need what the solution makes; a gap may even leave a block empty.
                for one in {"gap": [filled, *rest], "wrong solution": rest, "solution": []}[kind]:
                    one.metadata.tags = [*editions.tags_of(one), nbval_marks.RAISES]
                cells += [filled, *rest, check]
                attempts.append(Attempt(checks[number], kind, check))
            wrong, start = [], None
        elif cell.cell_type == "code":
            if marks.is_solution(cell):
                start = len(cells)
            cells.append(cell)
    if attempts:
        book.cells = cells
        execute(path.name, book, timeout)
    return attempts
