"""The outline of a course: its tracks, and each lesson's title, duration, prerequisites and key terms.

It combines `course.toml` with what the notebooks contain. The course page and the panel read it from the
file `course.natslab` in a learner's folder, and docs/lessons.md is generated from it.
"""

from __future__ import annotations

import functools
import re
import tomllib
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

import msgspec

from natslab._util.files import decode_text
from natslab.course.lessons.course import Plan
from natslab.course.lessons.editions import RECALL, source_of
from natslab.course.lessons.sections import read_cuts, sections

FILE = "course.natslab"  # JupyterLab opens this extension as the course page
DESCRIPTION = "course.toml"
FORMAT = 1

_KEY_TERMS = re.compile(r"^## Key terms\n(.*?)(?=^##? |\Z)", re.DOTALL | re.MULTILINE)
_TERM = re.compile(r"^- \*\*(.+?)\*\*: *(.+(?:\n +\S.*)*)", re.MULTILINE)


class Lesson(msgspec.Struct):
    """One lesson. A teacher's own has no chapter, summary or prerequisites."""

    file: str
    title: str
    minutes: int
    core_minutes: int  # without the sections that can be skipped
    sections: list[str]
    terms: dict[str, str]  # term -> definition
    chapter: str = ""
    about: str = ""
    after: list[str] = []  # the file names of its prerequisites


class Track(msgspec.Struct):
    """A sequence of lessons for one kind of learner."""

    title: str
    about: str
    lessons: list[str]  # file names
    after: str = ""  # the title of the track to take first


class Outline(msgspec.Struct):
    """The tracks and lessons of one folder."""

    introduction: str
    tracks: list[Track]
    lessons: list[Lesson]
    format: int = FORMAT
    plan: Plan | None = None


def build_outline(source: Path, notebooks: Mapping[str, dict[str, Any]], plan: Plan | None = None) -> Outline:
    """Return the outline of `notebooks` (either edition, by file name), as described in the folder `source`.

    Tracks and prerequisites name only these lessons. A track that lacks any of its lessons is left out, and
    a folder with a `plan` has none.
    """
    description = _read_description(source)
    lessons = {name: _read_lesson(name, notebooks[name]) for name in sorted(notebooks, key=order_key(source))}
    for chapter in description.get("chapters", []):
        for stem, fields in chapter["lessons"].items():
            if lesson := lessons.get(f"{stem}.ipynb"):
                lesson.chapter, lesson.about = chapter["title"], fields["about"]
                lesson.after = [name for name in _file_names(fields.get("after", [])) if name in lessons]
    tracks = [
        Track(**{**fields, "lessons": _file_names(fields["lessons"])})
        for fields in description.get("tracks", [])
    ]
    complete = [track for track in tracks if plan is None and set(track.lessons) <= set(lessons)]
    for track in complete:
        track.after = track.after if any(other.title == track.after for other in complete) else ""
    return Outline(description.get("introduction", ""), complete, list(lessons.values()), plan=plan)


def order_key(source: Path) -> Callable[[str], tuple[str, int]]:
    """Return a sort key that puts lessons, given by file name or number, in the order of the course.

    That is the order of the description in the folder `source`. Other lessons are placed by name among those
    that the description has not moved forward, so that 55 follows 52 although 54 follows 18. `sortLessons` in
    labextension/src/course/outline.ts does the same.
    """
    chapters = _read_description(source).get("chapters", [])
    names = _file_names([stem for chapter in chapters for stem in chapter["lessons"]])
    keys: dict[str, tuple[str, int]] = {}
    for index, name in enumerate(names):
        lowest = min(names[index:])
        keys[name] = (name if name == lowest else lowest[:2], index - len(names))
        keys.setdefault(name[:2], keys[name])
    return lambda name: keys.get(name, (name, 0))


def _read_description(source: Path) -> dict[str, Any]:
    """Return the content of course.toml in the folder `source`, which must not be changed; {} without one."""
    path = source / DESCRIPTION
    return _parse_description(decode_text(path.read_bytes()) if path.is_file() else "")


_parse_description = functools.lru_cache(maxsize=4)(tomllib.loads)


def title_of(name: str, notebook: dict[str, Any]) -> str:
    """Return a lesson's first heading or, if it has none, the words of its file name `name`."""
    parts = sections(notebook)
    return parts[0].title if parts else name[3:].removesuffix(".ipynb").replace("-", " ").capitalize()


def _read_lesson(name: str, notebook: dict[str, Any]) -> Lesson:
    """Return the part of a lesson's outline that its notebook determines."""
    cells = [cell for cell in notebook["cells"] if source_of(cell) != RECALL]
    parts = sections({**notebook, "cells": cells})
    is_planned = read_cuts(notebook) is not None
    text = "\n\n".join(source_of(cell) for cell in cells if cell["cell_type"] == "markdown")
    terms = _TERM.findall("\n".join(_KEY_TERMS.findall(text)))
    return Lesson(
        name,
        title_of(name, notebook),
        minutes=sum(part.minutes for part in parts),
        core_minutes=sum(part.minutes for part in parts if is_planned or not part.skippable),
        sections=[part.title for part in parts[1:]],
        terms={term: " ".join(definition.split()) for term, definition in terms},
    )


def _file_names(stems: list[str]) -> list[str]:
    """Return the notebooks' file names for names without an extension."""
    return [f"{stem}.ipynb" for stem in stems]
