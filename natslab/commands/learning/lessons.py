"""`%natslab progress` and `%natslab lesson`: what the learner is sure of, and a lesson from its beginning."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import click

from natslab._util.text import count_of
from natslab.commands.common.context import Context
from natslab.commands.common.flags import switch
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Rows, Text
from natslab.errors import CommandError
from natslab.learning import course, editions, lessons, progress
from natslab.learning.progress import Standing


def lesson_here() -> dict[str, Any]:
    """The author's edition of the lesson that this kernel runs; one without cells when it runs none."""
    here = progress.current_lesson()
    return (lessons.authors(here.name, here.parent) if here is not None else None) or {"cells": []}


def folder_here() -> Path:
    """The folder of the lesson that this kernel runs, or else the one it works in."""
    here = progress.current_lesson()
    return here.parent if here is not None else Path.cwd()


@NATSLAB.verb("progress", example="%natslab progress", records="")
def show(context: Context) -> Rows:
    """List the bets and tasks of the lessons that you are not sure of, and count the others."""
    folder = folder_here()
    known = progress.standings(progress.read(folder, context.problems))
    rows, facts = [], []
    count: dict[Standing, int] = {"sure": 0, "shaky": 0, "new": 0}
    names = lessons.listed(folder, context.problems)
    for name in names:
        book = lessons.authors(name, folder)
        if book is None:
            context.problems.append(f"The author's edition of {name} cannot be read; it is not counted.")
        for one in editions.asked(book or {"cells": []}):
            key = name[:2], one.kind, one.id
            standing: Standing = known[key][0] if key in known else "new"
            count[standing] += 1
            facts.append(
                {"lesson": key[0], "kind": one.kind, "id": one.id, "about": one.about, "standing": standing}
            )
            if standing == "shaky":
                rows.append([key[0], one.about, f"shaky {one.kind}"])
    said = ", ".join(f"{n} {standing}" for standing, n in count.items())
    return Rows(
        f"{count_of(len(names), 'lesson')}: {said}", ["Lesson", "Question or task", "Standing"], rows, facts
    )


@NATSLAB.verb("lesson", example="%natslab lesson 01 --start-over", records="")
@click.argument("number", required=False)
@switch("--start-over", help="put it back as it came; what you wrote is kept beside it")
def lesson(context: Context, number: str | None, start_over: bool) -> Text:
    """Say what a lesson asks, or start it over; without a number it is the one that is open here.

    Where two lessons share a number, say more of the name: `15-silence`.
    """
    path = _lesson(number)
    if not start_over:
        book = lessons.authors(course.name_of(path), path.parent)
        kinds = [one.kind for one in editions.asked(book or {"cells": []})]
        asks = f"{count_of(kinds.count('bet'), 'bet')} and {count_of(kinds.count('task'), 'task')}"
        return Text(f"{path.name} asks for {asks}.")
    kept = lessons.start_over(path)
    lines = [f"Lesson {course.name_of(path)[:2]} is as it was on the first day."]
    if kept is not None:
        lines.append(f"What you wrote lies beside it: {kept.name}. What you know stays known.")
    lines.append("If it is open, load it again: File, Reload Notebook from Disk.")
    return Text("\n".join(lines), kept=kept.name if kept else None)


def _lesson(number: str | None) -> Path:
    here = progress.current_lesson()
    if number is None:
        if here is None:
            raise CommandError("This notebook is no lesson.", "Name one by its number: %natslab lesson 01")
        return progress.current_notebook()
    return folder_here() / lessons.named(number, folder_here())
