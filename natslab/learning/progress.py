"""Progress: bets made and tasks done, in one small file beside the lessons that is only ever added to.

Its format stands in docs/formats.md.
"""

from __future__ import annotations

import json
import os
import re
import time
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal

import msgspec

from natslab.errors import CommandError
from natslab.files import decoded
from natslab.learning import course

FILE = "natslab-progress.jsonl"
FORMAT = 1

Standing = Literal["sure", "shaky", "new"]


@dataclass
class Note:
    """One line of the file: a bet that was answered, or a check of a task."""

    lesson: str  # the two digits that its name begins with
    kind: Literal["bet", "task"]
    id: str
    right: bool
    about: str = ""  # the question, or what the task is
    said: str = ""
    seen: str = ""  # by a bet: the sentence about it; by a task: "solution" when it was looked up before
    values: list[str] = field(default_factory=list)  # of a bet: what its lesson saw, each by itself
    t: float = 0.0


def current_notebook() -> Path:
    """The file that this kernel runs, as Jupyter tells it; an empty path anywhere else."""
    return Path(os.environ.get("JPY_SESSION_NAME", ""))


def current_lesson() -> Path | None:
    """The lesson that this kernel runs, by the name it came with; None anywhere else, so also in a test."""
    notebook = current_notebook()
    path = notebook.parent / course.name_of(notebook)
    return path if re.match(r"\d\d-.+\.ipynb$", path.name) else None


def add(folder: Path, note: Note) -> str:
    """Write it down; returns a sentence when that is not possible, so that nobody's run ends for it."""
    path = folder / FILE
    facts = {k: v for k, v in vars(note).items() if v not in ("", [])} | {
        "t": round(note.t or time.time(), 3)
    }
    try:
        read(folder)
        line = json.dumps(facts, ensure_ascii=False) + "\n"
        # One write at the end of the file: two notebooks that do it at once do not mix.
        with path.open("ab") as out:
            if out.tell() == 0:
                line = json.dumps({"kind": "progress", "format": FORMAT}) + "\n" + line
            elif not _ended(path):
                line = "\n" + line
            out.write(line.encode())
    except CommandError as e:
        return f"Your progress is not kept: {e}"
    except OSError as e:
        return f"Your progress is not kept: {path} cannot be written: {e.strerror}."
    return ""


def _ended(path: Path) -> bool:
    """Whether the last line is whole; it is not when a machine went off in the middle."""
    with path.open("rb") as file:
        file.seek(-1, os.SEEK_END)
        return file.read(1) == b"\n"


def read(folder: Path) -> list[Note]:
    """What the file says, oldest first; a line that was cut off is left out.

    Raises CommandError when a newer natslab wrote it.
    """
    path = folder / FILE
    try:
        lines = decoded(path.read_bytes()).splitlines()
    except FileNotFoundError:
        return []
    except OSError as e:
        raise CommandError(
            f"{path} cannot be read: {e.strerror}.", "Look who may read it, or take it away."
        ) from None
    except ValueError:
        raise CommandError(f"{path} is no text.", "Take it away, or bring back a copy.") from None
    notes = []
    for line in lines:
        try:
            facts = json.loads(line)
        except ValueError:
            continue
        if not isinstance(facts, dict):
            continue
        if facts.get("kind") == "progress" and facts.get("format") != FORMAT:
            raise CommandError(
                f"{path} was written by a newer natslab (format {facts.get('format')}).",
                "Bring natslab up to date: pip install --upgrade natslab",
            )
        if (note := _note(facts)) is not None:
            notes.append(note)
    return notes


def _note(facts: dict[str, Any]) -> Note | None:
    if facts.get("kind") not in ("bet", "task") or not all(
        isinstance(facts.get(k), str) for k in ("lesson", "id")
    ):
        return None
    known = {k: v for k, v in facts.items() if k in Note.__dataclass_fields__}
    try:
        return msgspec.convert({"right": False, **known}, Note)
    except msgspec.ValidationError:
        return None


def standings(notes: list[Note]) -> dict[tuple[str, str, str], tuple[Standing, Note]]:
    """How each question and task stands, by lesson, kind and id; what is not there is new.

    Sure is what was right when it was last asked, or solved without looking up the solution.
    """
    found: dict[tuple[str, str, str], tuple[Standing, Note]] = {}
    for note in notes:
        key = note.lesson, note.kind, note.id
        before = found.get(key)
        if note.kind == "task" and before is not None and before[1].right:
            continue  # done once is done
        sure = note.right and not (note.kind == "task" and note.seen == "solution")
        found[key] = ("sure" if sure else "shaky", note)
    return found
