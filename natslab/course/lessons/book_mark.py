"""The mark by which natslab recognises a chapter of the book whose code has not been edited."""

from __future__ import annotations

import hashlib
import json
from typing import Any

from natslab.course.lessons.notebook_file import source_of

KEY = "book"  # in the notebook's metadata `natslab`; labextension/src/panel/progress.ts reads it too
SUPPORT = "support"  # the folder beside the chapters, with the code that they load


def digest_code(notebook: dict[str, Any]) -> str:
    """Return the mark for a notebook: the beginning of the SHA-256 of its code cells."""
    sources = [source_of(cell) for cell in notebook["cells"] if cell["cell_type"] == "code"]
    return hashlib.sha256(json.dumps(sources).encode()).hexdigest()[:16]


def has_mark(notebook: dict[str, Any]) -> bool:
    """Return whether a notebook is a chapter of the book, even an edited one."""
    return KEY in notebook["metadata"].get("natslab", {})


def is_chapter(notebook: dict[str, Any]) -> bool:
    """Return whether a notebook is a chapter of the book, of any release, with its original code."""
    metadata = notebook.get("metadata", {}).get("natslab")
    return isinstance(metadata, dict) and metadata.get(KEY) == digest_code(notebook)
