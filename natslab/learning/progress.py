"""Progress: bets made and tasks done, in one small file beside the lessons that is only ever added to.

Its format stands in docs/formats.md.
"""

from __future__ import annotations

import json
import os
import re
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal

import msgspec

from natslab._util.files import (
    MAX_DAMAGED_LINES,
    MB,
    LimitError,
    append_line,
    decoded,
    describe_lines,
    load_json,
    read_bytes,
)
from natslab.errors import CommandError
from natslab.learning import course

FILE = "natslab-progress.jsonl"
FORMAT = 1
MAX_SIZE = 4 * MB

_CONTENT = re.compile(r"[^\s\ufeff].*")  # a line without its indentation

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
        header = json.dumps({"kind": "progress", "format": FORMAT})
        append_line(path, json.dumps(facts, ensure_ascii=False), header)
    except CommandError as e:
        return f"Your progress is not kept: {e}"
    except OSError as e:
        return f"Your progress is not kept: {path} cannot be written: {e.strerror}."
    return ""


def read(folder: Path, problems: list[str] | None = None) -> list[Note]:
    """Return the notes in a folder's progress file, oldest first.

    Damaged lines are skipped and described in `problems`. Raises CommandError when the file cannot be read,
    or a newer natslab wrote it.
    """
    path = folder / FILE
    try:
        text = decoded(read_bytes(path, MAX_SIZE), "replace")
    except FileNotFoundError:
        return []
    except OSError as e:
        raise CommandError(
            f"{path} cannot be read: {e.strerror}.", "Look who may read it, or take it away."
        ) from None
    except LimitError as e:
        raise CommandError(f"{path} cannot be read: {e}.", "Take it away, or bring back a copy.") from None
    notes = []
    damaged: list[int] = []
    for number, fields in _records(text):
        if fields.get("kind") == "progress" and isinstance(fields.get("format"), int):
            if fields["format"] > FORMAT:
                raise CommandError(
                    f"{path} was written by a newer natslab (format {fields['format']}).",
                    "Bring natslab up to date: pip install --upgrade natslab",
                )
        elif (note := _note(fields)) is not None:
            notes.append(note)
        elif len(damaged) < MAX_DAMAGED_LINES:
            damaged.append(number)
        else:
            break
    if damaged and problems is not None:
        rest = ", and all that follows" if len(damaged) == MAX_DAMAGED_LINES else ""
        problems.append(f"{path} is damaged; skipped: {describe_lines(sorted(set(damaged)))}{rest}.")
    return notes


def _records(text: str) -> Iterator[tuple[int, dict[str, Any]]]:
    """Yield each JSON object of a progress file with its line number, and {} for what is damaged.

    Besides one object per line, this reads what JSON tools make of the file: a list, or indented objects.
    """
    text = text.replace("\r\n", "\n").replace("\r", "\n")
    number, position = 1, 0
    retries = 20  # each failure to read beyond a line takes time in proportion to the file
    while start := _CONTENT.search(text, position):
        number += text.count("\n", position, start.start())
        position = start.end()
        try:
            value = load_json(start[0])
        except ValueError:
            value = None
            if retries and start[0][0] in "[{":
                try:
                    value, position = json.JSONDecoder().raw_decode(text, start.start())
                except (ValueError, RecursionError):
                    retries -= 1
        for record in value if isinstance(value, list) else [value]:
            yield number, record if isinstance(record, dict) else {}
        number += text.count("\n", start.start(), position)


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
