"""The pattern code in the lessons passes the full explorations that nbval skips, and its starters run."""

import nbformat
import pytest

from natslab.course.authoring import outputs
from natslab.course.lessons.editions import RECALL, find_exercises, learner_edition, source_of, tags_of
from natslab.course.lessons.lessons import shipped

EXPLORATION = "exploration"  # the tag of a cell that raises unless every schedule holds
WITH_PROGRAMS = [
    p for p in sorted(shipped().glob("*.ipynb")) if "%%writefile lesson-" in p.read_text("utf-8")
]
NO_PATTERNS = ("37", "50")  # their programs only demonstrate clients and deployments
LESSONS = [p for p in WITH_PROGRAMS if "-capstone-" not in p.name and not p.name.startswith(NO_PATTERNS)]


@pytest.mark.soak
@pytest.mark.timeout(2400)  # lesson 46 has almost 200 schedules
@pytest.mark.parametrize("path", LESSONS, ids=lambda path: path.stem)
def test_every_schedule_holds(path):
    notebook = nbformat.read(path, as_version=4)
    explorations = [cell for cell in notebook.cells if EXPLORATION in tags_of(cell)]
    for cell in explorations:
        assert ".check()" in cell.source
        cell.metadata.tags = []
    outputs.run_cells(path.name, notebook, 1500)
    assert explorations and all(cell.execution_count for cell in explorations)


@pytest.mark.soak
@pytest.mark.parametrize("path", WITH_PROGRAMS, ids=lambda path: path.stem)
def test_learners_edition_runs_with_its_gaps_empty(path):
    notebook = nbformat.from_dict(learner_edition(nbformat.read(path, as_version=4)))
    notebook.cells = [cell for cell in notebook.cells if source_of(cell) != RECALL]
    outputs.run_cells(path.name, notebook, 200)
    graded = [notebook.cells[task.cell] for task in find_exercises(notebook) if task.kind == "task"]
    verdicts = [output.data["text/plain"] for cell in graded for output in cell.outputs if "data" in output]
    signs = {verdict[:3] for verdict in verdicts}
    assert "[x]" not in signs and ("[/]" if "-capstone-" in path.name else "[ ]") in signs
