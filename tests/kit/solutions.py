"""Further solutions to the lessons' tasks, each tried in a new kernel as after "Reset this task".

`tests/notebooks/solutions/LESSON.txt` holds them. Each replaces the whole cell that has the gap:

    # %% boxes wrong: raises the ack wait instead
    %js consumer edit BOXES packing --wait 1m -f
    # %% boxes right: sends in-progress acks
    ...

A lesson's own `wrong` cells run one after another in one lab, so they cannot be destructive. These can.
"""

import copy
import functools
import re
from dataclasses import dataclass
from pathlib import Path

import nbformat

from natslab.authoring import nbval_marks, outputs
from natslab.authoring.attempts import Attempt
from natslab.learning import editions, marks
from natslab.learning.sections import sections

FOLDER = Path(__file__).parents[1] / "notebooks" / "solutions"
_HEADER = re.compile(r"^# %% ([\w-]+) (right|wrong): (.+)\n", re.MULTILINE)
_EXERCISE = re.compile(r"\s*%%natslab (predict|answer|check)\b")


@functools.cache
def _read(lesson):
    return nbformat.read(lesson, as_version=4)


@dataclass(frozen=True)
class Solution:
    lesson: Path
    task: str
    right: bool
    title: str
    source: str

    def __str__(self):
        return f"{self.lesson.stem}-{self.task}-{'right' if self.right else 'wrong'}: {self.title}"

    def cells(self):
        """The cells that "Reset this task" runs, followed by this solution and the check."""
        notebook = _read(self.lesson)
        gap, check = task_cells(notebook)[self.task]
        rest = [i for i in range(gap + 1, check + 1) if notebook.cells[i].cell_type == "code"]
        cells = []
        for i in [*needed_cells(notebook, gap), gap, *rest]:
            cell = copy.deepcopy(notebook.cells[i])
            if i == gap:
                cell.source = self.source
            earlier_task = i < gap and marks.is_solution(cell)
            if earlier_task:
                cell.source = marks.learner_source(cell)
            if earlier_task or (gap < i < check and not self.right):
                cell.metadata.tags = [*editions.tags_of(cell), nbval_marks.RAISES]
            cells.append(cell)
        return cells

    def verdict(self):
        """Run the cells in a new kernel, and return the text of the check."""
        notebook = nbformat.v4.new_notebook(cells=self.cells())
        outputs.run_cells(self.lesson.name, notebook, 120)
        return Attempt(self.task, "solution", notebook.cells[-1]).verdict


def task_cells(notebook):
    """The indexes of each task's solution cell and check, by task id."""
    gaps = [
        i for i, cell in enumerate(notebook.cells) if cell.cell_type == "code" and marks.is_solution(cell)
    ]
    tasks = (exercise for exercise in editions.find_exercises(notebook) if exercise.kind == "task")
    return {task.id: (max(i for i in gaps if i < task.cell), task.cell) for task in tasks}


def needed_cells(notebook, target):
    """The indexes of the cells to run before the cell `target`; see labextension/src/resume/plan.ts."""
    *earlier, section = (part for part in sections(notebook) if part.heading[0] <= target)
    needs = notebook.cells[section.heading[0]].metadata.get("natslab", {}).get("needs")
    if needs is None:
        above = [i for part in earlier if not part.skippable for i in part.code]
    else:
        ids = [cell.id for cell in notebook.cells[: section.heading[0]]]
        above = sorted(map(ids.index, needs))
    cells = [*above, *(i for i in section.code if i < target)]
    return [i for i in cells if not _EXERCISE.match(notebook.cells[i].source)]


def solutions_of(lesson):
    """The author's solution of each task of a lesson, followed by those in the lesson's file."""
    notebook = _read(lesson)
    solutions = [
        Solution(lesson, task, True, "the author's", notebook.cells[gap].source)
        for task, (gap, _) in task_cells(notebook).items()
    ]
    path = FOLDER / f"{lesson.stem}.txt"
    _, *parts = _HEADER.split(path.read_text(encoding="utf-8") if path.exists() else "")
    for task, kind, title, source in zip(*[iter(parts)] * 4, strict=True):
        solutions.append(Solution(lesson, task, kind == "right", title, source.strip()))
    return solutions
