"""Every result comes from the run, and the live pane has a view for its experiment."""

from __future__ import annotations

import re
import shlex
from pathlib import Path

import pytest

from natslab.views import _contract as views
from tests.notebooks.test_notebooks import GUIDED, read

pytestmark = pytest.mark.parametrize("path", GUIDED, ids=lambda path: path.stem)


def views_of(cell) -> list[list[str]]:
    """Return the name and the filters of each view in a cell's pictures and metadata."""
    pictures = re.findall(r"(?m)^%natslab picture (.+)", cell.source) if cell.cell_type == "code" else []
    named = cell.metadata.get("natslab", {}).get("view")
    return [shlex.split(line, comments=True) for line in [*pictures, named] if line]


def is_answer(cell) -> bool:
    return cell.source.startswith("%%natslab answer")


def test_result_shows_a_computed_value(path: Path) -> None:
    for cell in filter(is_answer, read(path).cells):
        command, sentence, *_ = cell.source.splitlines()
        assert "{=" in command and "{}" in sentence, cell.id
        assert "nl-unscored" not in cell.outputs[-1].data["text/html"], cell.id


def test_predicted_experiment_has_a_view_under_its_heading(path: Path) -> None:
    sections: list[list] = [[]]
    for cell in read(path).cells:
        if cell.cell_type == "markdown" and re.search(r"(?m)^#{2,} ", cell.source):
            sections.append([])
        sections[-1].append(cell)
    for cells in sections:
        assert any(map(views_of, cells)) or not any(map(is_answer, cells)), cells[0].id


def test_view_exists_and_names_only_streams_that_the_lesson_uses(path: Path) -> None:
    cells = read(path).cells
    code = "\n".join(re.sub(r"%natslab picture.*", "", c.source) for c in cells if c.cell_type == "code")
    for cell in cells:
        for name, *filters in views_of(cell):
            assert name in views.list_all_views(), cell.id
            for stream in re.findall(r"\b(?:KV_)?([A-Z]{3,})\b", " ".join(filters)):
                assert stream in code, cell.id
