"""A course: a folder's lessons and plan, and where their authors' editions are (docs/formats.md)."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable
from pathlib import Path
from typing import Annotated

import msgspec

from natslab._util.files import MB, Batch, EncodingError, read_json, write_atomic
from natslab._util.missing_packages import UPGRADE_HINT
from natslab.errors import CommandError

FILE = "natslab-course.json"  # not hidden: the panel finds a folder by it, and Jupyter serves no dot files
ADDED_FOLDER = ".natslab-authors"  # the authors' editions of the lessons that a teacher added
FORMAT = 1
LESSON_NAME = re.compile(r"\d\d-[\w-]+\.ipynb", re.ASCII)  # the file names that the panel lists


class DamagedError(CommandError):
    """The file that lists a folder's lessons cannot be read."""


class Plan(msgspec.Struct):
    """A workshop's title, time in the playground and cuts, beside its selection of lessons."""

    title: str = ""
    playground: Annotated[int, msgspec.Meta(ge=0)] = 0  # minutes there before the first lesson
    skip: dict[str, list[str]] = {}  # the titles of the sections that are cut, by the lesson's file name


def read_plan(folder: Path) -> Plan | None:
    """Return the folder's plan; None if it has none, or if the course file is damaged."""
    try:
        plan: Plan | None = msgspec.convert(read_json(folder / FILE, MB)["plan"], Plan | None)
        return plan
    except (OSError, ValueError, KeyError, TypeError, msgspec.ValidationError):
        return None


def read_selection(folder: Path) -> list[str] | None:
    """Return the file names of the lessons that were selected for the folder; None for all lessons.

    Raises DamagedError if the course file is damaged, and CommandError if a newer natslab wrote it.
    """
    path = folder / FILE
    try:
        fields = read_json(path, MB)
        if fields["format"] > FORMAT:
            raise CommandError(
                f"{path} was written by a newer version of natslab (format {fields['format']}).",
                UPGRADE_HINT,
            )
        names: list[str] | None = msgspec.convert(fields["only"], list[str] | None)
        return names
    except (FileNotFoundError, NotADirectoryError):
        return None
    except EncodingError as e:
        raise DamagedError(*e.explain(path)) from None
    except (OSError, ValueError, KeyError, TypeError, msgspec.ValidationError):
        raise DamagedError(
            f"{path}, which lists the lessons selected for this folder, is damaged or unreadable.",
            "Select the lessons again, for example by running: natslab lessons DIR --only 00,01",
        ) from None


def write_selection(folder: Path, names: Iterable[str] | None, batch: Batch | None = None) -> None:
    """Record which lessons the folder has (None for all), at once or as part of `batch`. Raises OSError.

    The folder keeps its plan.
    """
    write = write_atomic if batch is None else batch.write
    write(folder / FILE, format_course(names, read_plan(folder)))


def format_course(names: Iterable[str] | None, plan: Plan | None) -> str:
    """Return the content of the course file for these lessons (None for all) and this plan."""
    fields = {"format": FORMAT, "only": None if names is None else sorted(set(names))}
    planned = {} if plan is None else {"plan": msgspec.to_builtins(plan)}
    return f"{json.dumps(fields | planned, indent=1)}\n"


def added_lessons(folder: Path) -> dict[str, Path]:
    """Return the paths of the authors' editions that a teacher added to the folder, by file name."""
    return {path.name: path for path in (folder / ADDED_FOLDER).glob("*.ipynb")}


def original_name(copy: Path) -> str:
    """Return the file name under which a learner's copy was handed out; its current name if unknown."""
    try:
        name = read_json(copy)["metadata"]["natslab"]["lesson"]
        return str(name) if LESSON_NAME.fullmatch(name) else copy.name
    except (OSError, ValueError, KeyError, TypeError):
        return copy.name
