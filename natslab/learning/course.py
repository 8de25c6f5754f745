"""A course: which lessons a folder has, and where their authors' editions are (docs/formats.md)."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable
from pathlib import Path

from natslab.errors import CommandError
from natslab.files import decoded, rewriting

FILE = "natslab-course.json"  # not hidden: the panel finds a folder by it, and Jupyter serves no dot files
ADDED = ".natslab-authors"  # the authors' editions of the lessons that a teacher added
FORMAT = 1
NAME = re.compile(r"\d\d-[\w-]+\.ipynb", re.ASCII)  # what the panel lists


def chosen(folder: Path) -> list[str] | None:
    """The file names of the lessons that were chosen for the folder; None for all.

    Raises CommandError when its file is damaged, or from a newer natslab.
    """
    path = folder / FILE
    try:
        facts = json.loads(decoded(path.read_bytes()))
        if facts["format"] != FORMAT:
            raise CommandError(
                f"{path} was written by a newer natslab (format {facts['format']}).",
                "Bring natslab up to date: pip install --upgrade natslab",
            )
        return None if facts["only"] is None else [str(name) for name in facts["only"]]
    except (FileNotFoundError, NotADirectoryError):
        return None
    except (OSError, ValueError, KeyError, TypeError):
        raise CommandError(
            f"{path} cannot be read.", "Take it away, and choose again: natslab lessons DIR --only 00,01"
        ) from None


def choose(folder: Path, names: Iterable[str] | None) -> None:
    """Note which lessons the folder has; None for all. Raises OSError."""
    facts = {"format": FORMAT, "only": None if names is None else sorted(set(names))}
    with rewriting(folder / FILE) as out:
        out.write(f"{json.dumps(facts, indent=1)}\n".encode())


def added(folder: Path) -> dict[str, Path]:
    """The authors' editions of the lessons that were added to the folder, by file name."""
    return {path.name: path for path in (folder / ADDED).glob("*.ipynb")}


def name_of(copy: Path) -> str:
    """The file name under which a learner's copy was handed out, whatever it is called now."""
    try:
        name = json.loads(copy.read_bytes())["metadata"]["natslab"]["lesson"]
        return str(name) if NAME.fullmatch(name) else copy.name
    except (OSError, ValueError, KeyError, TypeError):
        return copy.name
