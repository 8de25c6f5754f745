"""The digests by which natslab recognises a copy of a lesson that nobody has changed."""

from __future__ import annotations

import functools
import hashlib
import json
from pathlib import Path
from typing import Any

from natslab.course.lessons import notebook_file
from natslab.course.lessons.notebook_file import source_of, title_of

#: What JupyterLab and the workbench write when a notebook is merely opened, viewed or saved.
_INCIDENTAL_IN_NOTEBOOK = {"kernelspec", "language_info", "widgets", "natslab"}
_INCIDENTAL_IN_CELL = {
    "trusted",
    "collapsed",
    "scrolled",
    "execution",
    "jp-MarkdownHeadingCollapsed",
    "natslab",
}
#: JupyterLab's property inspector adds these to any cell that is selected.
_DEFAULTS = {"editable": True, "deletable": True, "slideshow": {"slide_type": ""}, "tags": [], "jupyter": {}}

#: The first digits of `_digest_annotations` for the copies of releases 0.1 to 0.6, whose manifests omit it.
#: They are separated by white space. The file is fixed: later copies record their own digest, and without
#: an entry, an untouched old copy would count as changed.
_RELEASED_ANNOTATIONS = Path(__file__).with_name("released_annotations.txt")
_SHORT_DIGEST = 12


def digest_notebook(content: bytes) -> str:
    """Return the hex SHA-256 of all that a person can change in a notebook; of the bytes if it is damaged.

    That is the cells with their outputs, attachments and metadata, and the notebook's metadata.
    """
    try:
        notebook = notebook_file.parse(content)
    except ValueError:
        return hashlib.sha256(content).hexdigest()
    return _hash([_digest_text(notebook), _digest_annotations(notebook)])


def is_unchanged(content: bytes, recorded: str | None, current: bytes | None = None) -> bool:
    """Return whether a copy is as natslab wrote it, given the digest that the manifest has `recorded`.

    The first release recorded the digest of the whole file. Later ones, up to 0.6, covered only the cells'
    text, so the rest must be that of a released copy, or agree with the `current` edition of the lesson.
    """
    if recorded in (digest_notebook(content), hashlib.sha256(content).hexdigest()):
        return True
    try:
        copy = notebook_file.parse(content)
        if recorded != _digest_text(copy):
            return False
        if _digest_annotations(copy)[:_SHORT_DIGEST] in _read_released():
            return True
        edition = notebook_file.parse(current or b"")
    except ValueError:
        return False
    expected = {cell.get("id"): _list_annotations(cell) for cell in edition["cells"]}
    return _filter_metadata(copy) == _filter_metadata(edition) and all(
        _list_annotations(cell) == expected.get(cell.get("id"), {}) for cell in _list_cells(copy)
    )


def _list_cells(notebook: dict[str, Any]) -> list[dict[str, Any]]:
    """Return the cells, except those that were added by opening the lesson in another language."""
    return [
        cell
        for cell in notebook["cells"]
        if cell.get("outputs") or source_of(cell) != cell["metadata"].get("natslab-program")
    ]


def _digest_text(notebook: dict[str, Any]) -> str:
    """Return the SHA-256 of the cells' types, sources and outputs, as the manifests up to 0.6 have it."""
    cells = []
    for cell in _list_cells(notebook):
        entry = [cell["cell_type"], source_of(cell), cell.get("outputs", [])]
        if edits := cell["metadata"].get("natslab-programs"):  # in the languages that are not shown
            entry.append(edits)
        cells.append(entry)
    return _hash(cells)


def _digest_annotations(notebook: dict[str, Any]) -> str:
    """Return the SHA-256 of what `_digest_text` leaves out."""
    return _hash([_filter_metadata(notebook), *map(_list_annotations, _list_cells(notebook))])


def _filter_metadata(notebook: dict[str, Any]) -> dict[str, Any]:
    """Return the notebook's metadata that only a person changes."""
    return {key: value for key, value in notebook["metadata"].items() if key not in _INCIDENTAL_IN_NOTEBOOK}


def _list_annotations(cell: dict[str, Any]) -> dict[str, Any]:
    """Return those of a cell's title, attachments and metadata that only a person changes; often {}."""
    metadata = dict(cell["metadata"])
    if "cellView" in metadata:  # natslab has collapsed this cell, and a reader may open it
        metadata.pop("jupyter", None)
    kept = {
        key: value
        for key, value in metadata.items()
        if key not in _INCIDENTAL_IN_CELL and (key, value) not in _DEFAULTS.items()
    }
    annotations = {"title": title_of(cell), "attachments": cell.get("attachments"), "metadata": kept}
    return {key: value for key, value in annotations.items() if value}


def _hash(value: object) -> str:
    """Return the hex SHA-256 of a value's JSON."""
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()


@functools.cache
def _read_released() -> frozenset[str]:
    """Return the short digests of the annotations that released copies had."""
    return frozenset(_RELEASED_ANNOTATIONS.read_text(encoding="ascii").split())
