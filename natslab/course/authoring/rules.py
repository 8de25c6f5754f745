"""The rules for a lesson: its file name, cell ids and tags, and distinct names of predictions and tasks."""

from __future__ import annotations

import secrets
from collections import Counter
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from natslab.course.authoring import execute
from natslab.course.lessons import course, editions, lessons
from natslab.errors import CommandError


def check_name(name: str) -> None:
    """Raise CommandError unless `name` is a valid lesson file name that no shipped lesson has."""
    if not course.LESSON_NAME.fullmatch(name):
        raise CommandError(
            f"{name} is not a valid lesson name.",
            "Use a two-digit number followed by hyphen-separated words, such as 80-parking-garage.ipynb.",
        )
    if name in lessons.catalogue():
        raise CommandError(
            f"natslab already has a lesson called {name}.", "Choose another name for your lesson."
        )


def read_lesson(path: Path) -> Any:
    """Return the author's edition in a file, adding the ids and tags that cells created in Jupyter lack.

    Raises CommandError if no learner's edition can be made from it, or if two predictions or tasks
    share a name.
    Cell ids get the lesson's number as a prefix. The file is not changed.
    """
    notebook = execute.read_notebook(path)
    try:
        editions.learner_edition(notebook)
    except CommandError as e:
        raise CommandError(f"{path.name}: {e.what}", e.hint) from None
    for (kind, name), times in Counter(
        (exercise.kind, exercise.id) for exercise in editions.find_exercises(notebook)
    ).items():
        if times > 1:
            raise CommandError(
                f"{path.name} has {times} {editions.KIND_NAMES[kind]}s called {name}.",
                "Give each of them a unique name.",
            )
    number = path.name[:3] if course.LESSON_NAME.fullmatch(path.name) else ""
    notebook.nbformat_minor = max(notebook.nbformat_minor, 5)  # the first version with cell ids
    for cell in notebook.cells:
        if not cell.setdefault("id", secrets.token_hex(4)).startswith(number):
            cell.id = f"{number}{cell.id}"[:64]  # the panel counts cells by it
        tags = editions.tags_of(cell)
        if cell.source.startswith("%%natslab proves") and editions.CHECK not in tags:
            cell.metadata.tags = [*tags, editions.CHECK]
    return notebook


def check_distinct(name: str, notebook: Any, others: Mapping[str, Path]) -> None:
    """Raise CommandError if one of `others` has the same number and a prediction or task of the same name.

    Progress is recorded by lesson number, so the two would be mixed up.
    """
    keys = {(exercise.kind, exercise.id) for exercise in editions.find_exercises(notebook)}
    for other_name, path in others.items():
        if other_name == name or other_name[:2] != name[:2]:
            continue
        try:
            exercises = editions.find_exercises(execute.read_notebook(path))
        except CommandError:
            continue  # it is reported when the copies are made
        for exercise in exercises:
            if (exercise.kind, exercise.id) in keys:
                raise CommandError(
                    f"{name} and {other_name} have the same number, and both have a "
                    f"{editions.KIND_NAMES[exercise.kind]} called {exercise.id}.",
                    f"Rename your {editions.KIND_NAMES[exercise.kind]}, or give your lesson another number.",
                )
