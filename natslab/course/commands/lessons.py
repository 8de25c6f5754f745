"""`%natslab progress` and `%natslab lesson`: show the learner's progress, and reset a lesson."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import click

from natslab._util.text import pluralize
from natslab._util.varying import is_storing_or_testing
from natslab.commands.common.context import Context
from natslab.commands.common.flags import switch
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Rows, Text
from natslab.course.lessons import course, editions, lessons, outdated, progress
from natslab.course.lessons.editions import Exercise
from natslab.course.lessons.progress import Standing
from natslab.course.lessons.sections import cut_sections, read_cuts
from natslab.errors import CommandError

_LABELS: dict[Standing, str] = {"sure": "correct", "shaky": "to review", "new": "new"}


def current_author_edition() -> dict[str, Any]:
    """Return the author's edition of the running lesson as a notebook dict; without cells if none runs."""
    path = progress.current_lesson()
    return (lessons.read_author_edition(path.name, path.parent) if path is not None else None) or {
        "cells": []
    }


def read_outdated_copy(lesson: dict[str, Any]) -> dict[str, Any] | None:
    """Return the running notebook if it is a copy of an earlier edition than `lesson`; otherwise None."""
    copy = lessons.try_read(progress.current_notebook()) if lesson["cells"] else None
    return copy if copy and outdated.is_outdated(copy, lesson) else None


def current_edition() -> dict[str, Any]:
    """Return the edition of the running lesson that the learner has; without cells if none runs.

    That is the author's edition without a plan's cuts, or an outdated copy without the learner's own cells.
    """
    lesson = current_author_edition()
    copy = lessons.try_read(progress.current_notebook()) if lesson["cells"] else None
    if copy and outdated.is_outdated(copy, lesson):
        return outdated.as_copied(copy)
    cuts = read_cuts(copy) if copy else None
    return cut_sections(lesson, cuts) if cuts else lesson


def find_edition_with_cell(source: str) -> dict[str, Any]:
    """Return `current_edition()` or, if the notebook's name is unknown, the shipped lesson with this cell."""
    lesson = current_edition()
    if lesson["cells"] or not source or is_storing_or_testing():  # tests must not depend on other files
        return lesson
    return next(iter(lessons.shipped_lessons_with_cell(source)), lesson)


def suggest_newer_edition(path: Path) -> str:
    """Return a sentence on how to get the newer edition of the outdated copy at `path`."""
    name = course.original_name(path)
    if name != path.name and (path.parent / name).exists() and not lessons.list_outdated(path.parent, [name]):
        return f"The newer edition is in {name}."
    stem = "" if path == progress.current_notebook() else f" {path.stem}"
    return f"To get the newer edition and keep your work in a copy, run: %natslab lesson{stem} --start-over"


def lesson_folder() -> Path:
    """Return the folder of the running lesson, or else the working directory. Raises CommandError."""
    path = progress.current_lesson()
    try:
        return path.parent if path is not None else Path.cwd()
    except FileNotFoundError:
        raise CommandError("The current folder no longer exists.", "Change to another folder.") from None


def _find_all_exercises(folder: Path, names: list[str], problems: list[str]) -> dict[str, list[Exercise]]:
    """Return the predictions and tasks of the learner's copies by number, and added challenges' stages."""
    from natslab.course.challenges import definition  # slow to import, and every prediction needs this module

    exercises: dict[str, list[Exercise]] = {}
    for name in names:
        notebook = lessons.try_read(folder / name) or lessons.read_author_edition(name, folder)
        if notebook is None:
            problems.append(f"The original version of {name} cannot be read, so that lesson is not counted.")
        exercises.setdefault(name[:2], []).extend(outdated.list_exercises(notebook or {"cells": []}))
    for challenge in definition.list_challenges(folder, problems):
        if challenge.folder.parent != definition.BUILTIN:
            listed = exercises.setdefault(challenge.number, [])
            known = {item.id for item in listed}
            stages = (stage for stage in challenge.stages if stage.name not in known)
            listed += [Exercise("task", stage.name, 0, stage.about, is_stage=True) for stage in stages]
    return exercises


@NATSLAB.verb("progress", example="%natslab progress", records="")
def show(context: Context) -> Rows:
    """List the predictions and tasks that you should review, and show how many others there are."""
    folder = lesson_folder()
    standings = progress.standings(progress.read_records(folder, context.problems))
    rows, entries = [], []
    counts: dict[Standing, int] = {"sure": 0, "shaky": 0, "new": 0}
    names = lessons.lesson_names(folder, context.problems)
    for number, exercises in _find_all_exercises(folder, names, context.problems).items():
        for item in exercises:
            key = number, item.kind, item.id
            standing: Standing = standings[key][0] if key in standings else "new"
            counts[standing] += 1
            entries.append(
                {
                    "lesson": key[0],
                    "kind": item.kind,
                    "id": item.id,
                    "about": item.about,
                    "standing": standing,
                }
            )
            if standing == "shaky":
                rows.append([key[0], item.about, (editions.KIND_NAMES[item.kind])])
    summary = ", ".join(f"{n} {_LABELS[standing]}" for standing, n in counts.items())
    return Rows(
        f"{pluralize(len(names), 'lesson')}: {summary}",
        ["Lesson", "Question or task to review", "Kind"],
        rows,
        entries,
    )


@NATSLAB.verb("lesson", example="%natslab lesson 01 --start-over", records="")
@click.argument("number", required=False)
@switch("--start-over", help="restore the original lesson; your work is saved in a copy")
def lesson(context: Context, number: str | None, start_over: bool) -> Text:
    """Show your progress on a lesson's predictions and tasks, or reset the lesson.

    By default, the command applies to the open lesson. If two lessons share a number, give more of the file
    name, such as `15-silence`.
    """
    path = _find_lesson(number)
    if not start_over:
        notebook = lessons.read_author_edition(course.original_name(path), path.parent)
        copy = lessons.try_read(path)
        kinds = [item.kind for item in outdated.list_exercises(copy or notebook or {"cells": []})]
        summary = (
            f"{pluralize(kinds.count('bet'), 'prediction')} and {pluralize(kinds.count('task'), 'task')}"
        )
        lines = [f"{path.name} has {summary}."]
        if copy and notebook and outdated.is_outdated(copy, notebook):
            lines.append(f"It is an earlier edition of the lesson. {suggest_newer_edition(path)}")
        return Text("\n".join(lines))
    backup = lessons.reset_lesson(path)
    lines = [f"Lesson {course.original_name(path)[:2]} was restored to its original state."]
    if backup is not None:
        lines.append(f"Your work was saved as {backup.name}, and your progress is unchanged.")
    lines.append("If the lesson is open, choose File > Reload Notebook from Disk.")
    return Text("\n".join(lines), kept=backup.name if backup else None)


def _find_lesson(number: str | None) -> Path:
    """Return the path of the lesson with this number or name, or of the running one. Raises CommandError."""
    running = progress.current_lesson()
    if number is None:
        if running is None:
            raise CommandError(
                "This notebook is not a lesson.", "Specify a lesson number, for example: %natslab lesson 01"
            )
        return progress.current_notebook()
    return lesson_folder() / lessons.resolve_lesson(number, lesson_folder())
