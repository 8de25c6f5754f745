"""Lessons reduced to what determines progress, so that the course page and the panel load no notebooks.

The rules stay in labextension/src/panel, which applies them to open notebooks too.
"""

from __future__ import annotations

import contextlib
import functools
import re
from pathlib import Path
from typing import Any

from natslab._util.files import read_bytes, read_json
from natslab.course.lessons import course, notebook_file, outline, progress

_KEPT_LINES = {
    "markdown": re.compile(r"^(?:#+ |```|~~~).*", re.MULTILINE),  # fences tell headings from comments
    "code": re.compile(r"\A%%?natslab (?:predict|check|challenge check)\b.*"),
}


def abridge_lessons(folder: Path) -> dict[str, dict[str, Any]]:
    """Return abridged notebooks by file name, for the lessons that the outline does not fully describe.

    Those have a recorded run or answer, or are missing from the outline. Unreadable files are left out.
    """
    answered = {record.lesson for record in progress.read_records(folder)}
    outlined = _list_outlined(folder)
    notebooks = {}
    with contextlib.suppress(OSError):
        for path in (path for path in folder.iterdir() if course.LESSON_NAME.fullmatch(path.name)):
            with contextlib.suppress(OSError, ValueError):
                stat = path.stat()
                only_if_run = path.name in outlined and path.name[:2] not in answered
                if notebook := _abridge(
                    path, only_if_run, (stat.st_mtime_ns, stat.st_ctime_ns, stat.st_size)
                ):
                    notebooks[path.name] = notebook
    return notebooks


def _list_outlined(folder: Path) -> set[str]:
    """Return the file names in the folder's outline; none if it is missing or damaged."""
    try:
        return {lesson["file"] for lesson in read_json(folder / outline.FILE)["lessons"]}
    except (OSError, ValueError, KeyError, TypeError):
        return set()


@functools.lru_cache(maxsize=256)
def _abridge(path: Path, only_if_run: bool, _version: tuple[int, ...]) -> dict[str, Any] | None:
    """Return a notebook's runs, and its cells' ids, tags, headings and exercises; do not change the result.

    With `only_if_run`, returns None if it records no run. Each `_version` of the file is read once.
    """
    content = read_bytes(path)
    if only_if_run and b'"ran"' not in content:  # much faster than parsing it
        return None
    notebook = notebook_file.parse(content)
    stored = notebook["metadata"].get("natslab", {})
    runs = {key: stored[key] for key in ("ran", "finished_earlier") if key in stored}
    return {"metadata": {"natslab": runs}, "cells": [_abridge_cell(cell) for cell in notebook["cells"]]}


def _abridge_cell(cell: dict[str, Any]) -> dict[str, Any]:
    """Return a cell with its id, type and tags, and only the lines that name a section or an exercise."""
    kept = _KEPT_LINES.get(cell["cell_type"])
    return {
        "id": cell.get("id", ""),
        "cell_type": cell["cell_type"],
        "metadata": {"tags": notebook_file.tags_of(cell)},
        "source": "\n".join(kept.findall(notebook_file.source_of(cell))) if kept else "",
    }
