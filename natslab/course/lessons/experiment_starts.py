"""Where the experiments of a lesson begin. A replay and its headline leave out what happened before."""

from __future__ import annotations

import re
from typing import Any

from natslab._util.cell_titles import CONCLUSIONS
from natslab.course.lessons.lesson_cells import role_of
from natslab.course.lessons.notebook_file import source_of

_FENCED = re.compile(r"^(```|~~~).*?^\1", re.MULTILINE | re.DOTALL)
_HEADING = re.compile(r"^ {0,3}#{1,6} ", re.MULTILINE)


def has_heading(cell: dict[str, Any]) -> bool:
    """Return whether a cell is text with a heading of any level."""
    return cell["cell_type"] == "markdown" and bool(_HEADING.search(_FENCED.sub("", source_of(cell))))


def find_experiment_starts(notebook: dict[str, Any]) -> set[int]:
    """Return the index of the first visible code cell after each heading, result, proof and check."""
    starts, has_ended = set(), False
    for index, cell in enumerate(notebook["cells"]):
        source = source_of(cell)
        has_ended |= has_heading(cell)
        if cell["cell_type"] == "code":
            if has_ended and role_of(cell) in ("experiment", "solution"):
                starts.add(index)
                has_ended = False
            has_ended |= source.lstrip().startswith(CONCLUSIONS)
    return starts
