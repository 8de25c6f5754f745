"""Read a notebook as plain JSON and check its shape, without the import time of nbformat."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from natslab._util.cell_titles import find_title, remove_title
from natslab._util.files import decode_text, load_json, read_bytes


def read(path: Path) -> dict[str, Any]:
    """Return the notebook in a file. Raises OSError, or ValueError as `parse` does."""
    return parse(read_bytes(path))


def parse(content: bytes) -> dict[str, Any]:
    """Return the notebook in a file's content. Raises ValueError if it is damaged or beyond a limit.

    Missing metadata and sources are added as empty ones.
    """
    notebook: dict[str, Any] = load_json(decode_text(content))
    check_shape(notebook)
    return notebook


def check_shape(notebook: Any) -> None:
    """Raise ValueError unless the fields that natslab reads have the right types.

    Missing metadata and cell sources are added in place, empty.
    """
    if not isinstance(notebook, dict) or not isinstance(notebook.get("cells"), list):
        raise ValueError("it has no list of cells")
    if not _has_metadata(notebook, "natslab"):
        raise ValueError("its metadata is damaged")
    for number, cell in enumerate(notebook["cells"], 1):
        if not (
            isinstance(cell, dict)
            and isinstance(cell.get("cell_type"), str)
            and isinstance(cell.get("id", ""), str)
            and isinstance(cell.get("attachments") or {}, dict)
            and _is_text(cell.setdefault("source", ""))
            and _has_metadata(cell, "jupyter", "nbgrader")
            and _is_text(cell["metadata"].get("tags") or [])
        ):
            raise ValueError(f"cell {number} is damaged")


def _has_metadata(owner: dict[str, Any], *sections: str) -> bool:
    """Return whether the metadata and any of its `sections` are dicts; add empty metadata if missing."""
    if "metadata" not in owner:
        owner["metadata"] = type(owner)()  # nbformat's subclass of dict, where it is used
    metadata = owner["metadata"]
    return isinstance(metadata, dict) and all(isinstance(metadata.get(name, {}), dict) for name in sections)


def _is_text(value: object) -> bool:
    """Return whether `value` is a string or a list of strings."""
    return isinstance(value, str) or (isinstance(value, list) and all(isinstance(v, str) for v in value))


def source_of(cell: dict[str, Any]) -> str:
    """Return the text of a cell, without the comment that gives a code cell its title."""
    return remove_title(_join_source(cell)) if cell.get("cell_type") == "code" else _join_source(cell)


def title_of(cell: dict[str, Any]) -> str:
    """Return the title in the first line of a code cell; "" if it has none."""
    return find_title(_join_source(cell)) if cell.get("cell_type") == "code" else ""


def _join_source(cell: dict[str, Any]) -> str:
    """Return the text of a cell, which a file may store as one string or as a list of lines."""
    source = cell.get("source", "")
    return source if isinstance(source, str) else "".join(source)


def tags_of(cell: dict[str, Any]) -> list[str]:
    """Return the tags of a cell; [] if it has none."""
    tags = cell.get("metadata", {}).get("tags", [])
    return tags if isinstance(tags, list) else []


def cells_run(notebook: dict[str, Any]) -> list[str]:
    """Return the ids of the cells that the workbench recorded as run; their outputs may be cleared."""
    ran = notebook["metadata"].get("natslab", {}).get("ran")
    return [id for id in ran if isinstance(id, str)] if isinstance(ran, list) else []
