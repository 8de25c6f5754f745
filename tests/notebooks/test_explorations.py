"""The pattern code in the lessons passes the full explorations that nbval skips."""

import nbformat
import pytest

from natslab.authoring import outputs
from natslab.learning.editions import tags_of
from natslab.learning.lessons import shipped

EXPLORATION = "exploration"  # the tag of a cell that raises unless every schedule holds
LESSONS = [
    path for path in sorted(shipped().glob("*.ipynb")) if f'"{EXPLORATION}"' in path.read_text("utf-8")
]


@pytest.mark.soak
@pytest.mark.parametrize("path", LESSONS, ids=lambda path: path.stem)
def test_every_schedule_holds(path):
    notebook = nbformat.read(path, as_version=4)
    explorations = [cell for cell in notebook.cells if EXPLORATION in tags_of(cell)]
    for cell in explorations:
        assert ".check()" in cell.source
        cell.metadata.tags = []
    outputs.run_cells(path.name, notebook, 800)
    assert explorations and all(cell.execution_count for cell in explorations)
