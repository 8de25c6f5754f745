"""The view that a lesson's pane shows for an experiment; labextension/src/pane/cues.ts has the same rules."""

from __future__ import annotations

import re
import shlex
from dataclasses import dataclass
from typing import Any

from natslab.course.lessons.experiment_starts import has_heading
from natslab.course.lessons.notebook_file import source_of, tags_of

_COMMAND = re.compile(r"^[ \t]*(?:\w+ *= *)?%natslab +(?:picture|view) +(.+)", re.MULTILINE)


@dataclass(frozen=True)
class Cue:
    """A view with its filters, and whether the lesson asks for its detailed level."""

    view: str
    filters: tuple[str, ...] = ()
    is_detailed: bool = False


def find_cue(notebook: dict[str, Any], index: int) -> Cue | None:
    """Return the view of the experiment at `index`; None if it has none, or its filters are computed.

    Under the same heading, that is the cell's own view, else the next picture, else the previous view.
    """
    cells = notebook["cells"]
    headings = [i for i, cell in enumerate(cells) if has_heading(cell)]
    start = max((i for i in headings if i < index), default=0)
    end = min((i for i in headings if i > index), default=len(cells))
    candidates = [
        (cells[index], _read_view(cells[index])),
        *((cell, _read_picture(cell)) for cell in cells[index:end]),
        *((cell, _read_view(cell)) for cell in reversed(cells[start:index])),
    ]
    cell, arguments = next((each for each in candidates if each[1]), (cells[index], ""))
    if not arguments or "{" in arguments or "--latest" in arguments:
        return None
    try:
        words = shlex.split(re.sub(r"--(?:dock|width) +\S+", "", arguments))
        view, *filters = (word for word in words if not word.startswith("-"))
    except ValueError:
        return None
    return Cue(view, tuple(filters), "more-detail" in tags_of(cell) or "--detail" in words)


def _read_picture(cell: dict[str, Any]) -> str:
    """Return the arguments of a cell's `picture` or `view` command; "" if it has none."""
    match = _COMMAND.search(source_of(cell)) if cell["cell_type"] == "code" else None
    return match[1] if match else ""


def _read_view(cell: dict[str, Any]) -> str:
    """Return a cell's metadata `natslab.view`, or else the arguments of its picture."""
    metadata = cell["metadata"].get("natslab")
    view = metadata.get("view") if isinstance(metadata, dict) else None
    return view if isinstance(view, str) else _read_picture(cell)
