"""Make nbval, which tests notebooks, and nbclient, which runs them, obey each other's cell markers."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from natslab.course.lessons.notebook_file import source_of, tags_of

SKIP, RAISES = "skip-execution", "raises-exception"  # nbclient's tags
_NBVAL = {SKIP: "NBVAL_SKIP", RAISES: "NBVAL_RAISES_EXCEPTION"}


def _has_marker(cell: Any, marker: str) -> bool:
    """Return whether a cell has one of nbval's markers, as a comment on its own line or as a tag."""
    lines = (line.strip() for line in source_of(cell).splitlines())
    comments = [line.lstrip("#").strip() for line in lines if line.startswith("#")]
    return marker in comments or marker.lower().replace("_", "-") in tags_of(cell)


def is_skipped(cell: Any) -> bool:
    """Return whether a cell is marked for nbval or nbclient to skip."""
    return SKIP in tags_of(cell) or _has_marker(cell, _NBVAL[SKIP])


@contextmanager
def for_nbclient(notebook: Any, tags: tuple[str, ...] = (SKIP, RAISES)) -> Iterator[None]:
    """Within the block, code cells with nbval's markers also have the corresponding `tags` of nbclient."""
    originals = []
    for cell in notebook.cells:
        if cell.cell_type == "code" and (added := [tag for tag in tags if _has_marker(cell, _NBVAL[tag])]):
            originals.append((cell, cell.metadata.get("tags")))
            cell.metadata.tags = [*tags_of(cell), *added]
    try:
        yield
    finally:
        for cell, original in originals:
            if original is None:
                del cell.metadata["tags"]
            else:
                cell.metadata.tags = original
