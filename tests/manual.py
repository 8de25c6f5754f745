"""Run the code blocks of the documentation, unchanged, as notebook cells."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

from nbclient import NotebookClient
from nbformat import NotebookNode
from nbformat.v4 import new_code_cell, new_notebook

ROOT = Path(__file__).parents[1]
VIEWS = ROOT / "docs" / "views.md"

_BLOCK = re.compile(r"^```(\w*)\n(.*?)^```$|^!\[[^]]*\]\((images/[\w-]+\.svg)\)$", re.MULTILINE | re.DOTALL)


def blocks(page: Path, language: str = "") -> list[str]:
    """Return the page's code blocks that are tagged with `language` (by default, the untagged ones)."""
    text = page.read_text(encoding="utf-8")
    return [body for name, body, picture in _BLOCK.findall(text) if not picture and name == language]


def pictures() -> Iterator[tuple[Path, list[str]]]:
    """Yield the path of each image in docs/views.md, with the cells above it that produce it."""
    cells: list[str] = []
    for _, body, picture in _BLOCK.findall(VIEWS.read_text(encoding="utf-8")):
        if picture:
            yield VIEWS.parent / picture, cells
            cells = []
        else:
            cells.append(body)


def run(cells: list[str], folder: Path, *, allow_errors: bool = False) -> NotebookNode:
    """Run the cells in order in a new kernel, and return the notebook with its outputs."""
    notebook = new_notebook(cells=[new_code_cell(text) for text in cells])
    NotebookClient(
        notebook, timeout=60, kernel_name="python3", allow_errors=allow_errors, store_widget_state=False,
        resources={"metadata": {"path": str(folder)}},
    ).execute()  # fmt: skip
    return notebook


def stills(wanted: list[tuple[Path, list[str]]], folder: Path) -> dict[Path, str]:
    """Run each image's cells in a separate lab. Return the SVG output of its last cell, by image path."""
    cells = ["%load_ext natslab"]
    last = {}
    for path, own in wanted:
        cells += own
        last[path] = len(cells) - 1
        cells.append("%natslab down")
    done = run(cells, folder, allow_errors=True).cells  # some requests are meant to fail
    return {path: _svg(done[i]) for path, i in last.items()}


def _svg(cell: NotebookNode) -> str:
    return str(next(o.data["image/svg+xml"] for o in cell.outputs if "image/svg+xml" in o.get("data", {})))
