"""The book's table of contents, which is the README of its folder."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import groupby

from natslab.course.lessons.outline import Lesson, Outline

_INTRODUCTION = """\
# The NATS course

{}

Each lesson is a notebook with its outputs, so you can read it right here. Begin with {}.

## Run it

Install natslab with its course, as its manual describes, and run `jupyter lab` in this folder. Each notebook
starts its own servers, and `pytest --nbval .` runs them all as tests. JupyterLab shows the stored pictures
as text until you trust the notebooks, with `jupyter trust *.ipynb`.

`natslab lab` opens the interactive edition instead. There you answer each prediction before you see the
result, try the what-if changes with a click, and have your solutions checked.
"""


def write_contents(outline: Outline) -> str:
    """Return the Markdown that lists the lessons in the order of the course, and then the tracks."""
    introduction = _INTRODUCTION.format(outline.introduction, _link(outline.lessons[0]))
    return "\n".join([introduction, *_list_lessons(outline), *_list_tracks(outline)])


def _link(lesson: Lesson) -> str:
    return f"[{lesson.file[:2]} {lesson.title}]({lesson.file})"


def _list_lessons(outline: Outline) -> Iterator[str]:
    for chapter, lessons in groupby(outline.lessons, lambda lesson: lesson.chapter):
        yield f"## {chapter}\n"
        yield from (f"- {_link(lesson)}. {lesson.about}" for lesson in lessons)
        yield ""


def _list_tracks(outline: Outline) -> Iterator[str]:
    yield "## Tracks\n\nA track is a shorter way through the course, for one kind of reader.\n"
    for track in outline.tracks:
        links = ", ".join(f"[{file[:2]}]({file})" for file in track.lessons)
        start = f"After “{track.after}”, read" if track.after else "Read"
        yield f"- **{track.title}.** {track.about} {start} {links}."
    yield ""
