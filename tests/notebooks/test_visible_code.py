"""The code that a learner sees shows NATS, and hardly any of natslab's Python API."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from natslab.course.lessons import editions, outline
from tests.notebooks.test_notebooks import LESSONS, read

MAX_SHARE = 0.03
#: `lab.url` and the like are only an address, which plain client code needs too.
API = r"\blab\.(?!(\w+_)?urls?\b)\w|\bnatslab\.\w|\bfrom natslab\b|\.sync\(\)|\bview(\(.*\))?\.state\b"
VIEW_VARIABLE = re.compile(r"(\w+) = (?:%natslab view |.*\.view\()")


def visible_lines(path: Path) -> list[str]:
    """Return the non-blank lines of the code cells that are not collapsed in the learner's edition."""
    cells = editions.learner_edition(read(path))["cells"]
    return [
        line
        for cell in cells
        if cell["cell_type"] == "code" and not cell["metadata"].get("jupyter", {}).get("source_hidden")
        for line in editions.source_of(cell).splitlines()
        if line.strip()
    ]


def api_lines(path: Path) -> list[str]:
    """Return the visible lines that use natslab's Python API, also within the `{=...}` of a magic."""
    views = VIEW_VARIABLE.findall("\n".join(cell.source for cell in read(path).cells))
    pattern = "|".join([API, *(rf"\b{name}\.state\b" for name in views)])
    return [line for line in visible_lines(path) if re.search(pattern, line)]


def lessons_of(track_title: str) -> list[Path]:
    """Return the paths of a track's lessons."""
    folder = LESSONS[0].parent
    tracks = outline.build_outline(folder, {path.name: read(path) for path in LESSONS}).tracks
    return [folder / name for track in tracks if track.title == track_title for name in track.lessons]


@pytest.mark.parametrize("track", ["First hour", None], ids=["first hour", "whole course"])
def test_few_visible_lines_use_the_python_api(track: str | None) -> None:
    paths = lessons_of(track) if track else LESSONS
    counts = {path.stem: len(api_lines(path)) for path in paths}
    share = sum(counts.values()) / sum(len(visible_lines(path)) for path in paths)
    assert share < MAX_SHARE, f"use commands or plain nats-py instead; lines per lesson: {counts}"
