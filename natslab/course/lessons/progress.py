"""A learner's predictions and tasks, in an append-only file beside the lessons (see docs/formats.md)."""

from __future__ import annotations

import json
import os
import re
import sys
import time
from collections import Counter
from collections.abc import Iterator
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Any, Literal

import msgspec

from natslab._util.files import (
    MAX_DAMAGED_LINES,
    MB,
    append_line,
    decode_json_lines,
    describe_lines,
    explaining_read_errors,
    load_json,
    read_bytes,
)
from natslab._util.missing_packages import UPGRADE_HINT
from natslab.course.lessons import course
from natslab.errors import CommandError

FILE = "natslab-progress.jsonl"
FORMAT = 1
PLAYGROUND = "playground"  # in place of a lesson's number, for the playground's goals
MAX_SIZE = 4 * MB

_HEADER = json.dumps({"kind": "progress", "format": FORMAT})
_CONTENT = re.compile(r"[^\s\ufeff].*")  # a line without its indentation

Standing = Literal["sure", "shaky", "new"]


@dataclass
class Record:
    """One line of the progress file: an answered prediction, or a check of a task.

    `choice` is the learner's guess, or why a playground goal was met, and `t` is the Unix time. The field
    names are the file's keys, except that `choice` is stored as "said".
    """

    lesson: str  # the lesson's two-digit number, or PLAYGROUND
    kind: Literal["bet", "task"]
    id: str
    right: bool
    about: str = ""  # the question, or the task's heading
    choice: str = ""
    seen: str = ""  # a prediction's result as a sentence; for a task "solution" if that was looked up first
    values: list[str] = field(default_factory=list)  # for a prediction, the individual values of the result
    t: float = 0.0


#: The key in the file of each field of a Record.
_KEYS = {name: name for name in Record.__dataclass_fields__} | {"choice": "said"}


def current_notebook() -> Path:
    """Return the path of this kernel's notebook, as Jupyter or VS Code reports it, or an empty path."""
    if path := os.environ.get("JPY_SESSION_NAME"):
        return Path(path)
    shell = sys.modules["IPython"].get_ipython() if "IPython" in sys.modules else None
    named = shell.user_ns.get("__vsc_ipynb_file__") if shell else None
    # VS Code also names the notebook for a kernel on another machine.
    return Path(named) if isinstance(named, str) and os.path.isfile(named) else Path()


def current_lesson() -> Path | None:
    """Return the path of this kernel's lesson under its original name; None elsewhere, as in a test."""
    notebook = current_notebook()
    path = notebook.parent / course.original_name(notebook)
    return path if re.match(r"\d\d-.+\.ipynb$", path.name) else None


def append_record(folder: Path, record: Record) -> str:
    """Append a record to the folder's progress file; return "", or a warning instead of raising an error.

    A new file gets a header, and a record without a time is written with the current one.
    """
    path = folder / FILE
    try:
        read_records(folder)
        append_line(path, _format_record(replace(record, t=round(record.t or time.time(), 3))), _HEADER)
    except CommandError as e:
        return f"Your progress was not saved: {e}"
    except OSError as e:
        return f"Your progress was not saved, because {path} cannot be written: {e.strerror}."
    return ""


def _format_record(record: Record) -> str:
    """Return a record's line of JSON, without its empty fields."""
    fields = {_KEYS[name]: value for name, value in asdict(record).items() if value not in ("", [])}
    return json.dumps(fields, ensure_ascii=False)


def format_records(records: list[Record]) -> str:
    """Return the text of a progress file that has these records."""
    return "".join(f"{line}\n" for line in [_HEADER, *map(_format_record, records)])


def merge_records(records: list[Record], others: list[Record]) -> list[Record]:
    """Return `records` and those of `others` that they lack, oldest first."""
    unmatched = Counter(map(_format_record, records))
    merged = list(records)
    for record in others:
        line = _format_record(record)
        unmatched[line] -= 1
        if unmatched[line] < 0:
            merged.append(record)
    return sorted(merged, key=lambda record: record.t)


def read_records(folder: Path, problems: list[str] | None = None) -> list[Record]:
    """Return those of `read_all_records` that belong to lessons and challenges."""
    return [record for record in read_all_records(folder, problems) if record.lesson != PLAYGROUND]


def read_all_records(folder: Path, problems: list[str] | None = None) -> list[Record]:
    """Return the records in a folder's progress file, oldest first; [] if there is no file.

    Damaged lines are skipped and described in `problems`. Raises CommandError if the file cannot be read, or
    a newer natslab wrote it.
    """
    path = folder / FILE
    limit_hint = "Remove the file, or restore it from a backup."
    with explaining_read_errors(path, "Check the file's permissions, or remove it.", limit_hint=limit_hint):
        try:
            content = read_bytes(path, MAX_SIZE)
        except FileNotFoundError:
            return []
    return parse_records(content, str(path), problems)


def parse_records(content: bytes, label: str, problems: list[str] | None = None) -> list[Record]:
    """Return the records in a progress file's content, like `read_all_records`; messages call it `label`."""
    if len(content) > MAX_SIZE:
        raise CommandError(f"{label} is larger than {MAX_SIZE // MB} MB.", "Remove the file.")
    with explaining_read_errors(label):
        text = decode_json_lines(content)
    records = []
    damaged: list[int] = []
    for number, fields in _json_objects(text):
        if fields.get("kind") == "progress" and isinstance(fields.get("format"), int):
            if fields["format"] > FORMAT:
                raise CommandError(
                    f"{label} was written by a newer version of natslab (format {fields['format']}).",
                    UPGRADE_HINT,
                )
        elif (record := _parse_record(fields)) is not None:
            records.append(record)
        elif len(damaged) < MAX_DAMAGED_LINES:
            damaged.append(number)
        else:
            break
    if damaged and problems is not None:
        rest = ", and everything after that" if len(damaged) == MAX_DAMAGED_LINES else ""
        problems.append(f"{label} is damaged; skipped: {describe_lines(sorted(set(damaged)))}{rest}.")
    return records


def _json_objects(text: str) -> Iterator[tuple[int, dict[str, Any]]]:
    """Yield (line number, JSON object) for each object of a progress file, with {} for what is damaged.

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


def _parse_record(fields: dict[str, Any]) -> Record | None:
    """Return the record for a JSON object, ignoring unknown keys; None if it is not a valid one."""
    if fields.get("kind") not in ("bet", "task") or not all(
        isinstance(fields.get(k), str) for k in ("lesson", "id")
    ):
        return None
    values = {name: fields[key] for name, key in _KEYS.items() if key in fields}
    try:
        return msgspec.convert({"right": False, **values}, Record)
    except msgspec.ValidationError:
        return None


def standings(records: list[Record]) -> dict[tuple[str, str, str], tuple[Standing, Record]]:
    """Return ("sure" or "shaky", the deciding record) by (lesson, kind, id); anything missing is "new".

    A prediction is sure if its last answer was right, and a task if it was solved without looking up
    the solution.
    """
    results: dict[tuple[str, str, str], tuple[Standing, Record]] = {}
    for record in records:
        key = record.lesson, record.kind, record.id
        before = results.get(key)
        if record.kind == "task" and before is not None and before[1].right:
            continue  # a solved task stays solved
        sure = record.right and not (record.kind == "task" and record.seen == "solution")
        results[key] = ("sure" if sure else "shaky", record)
    return results


@dataclass(frozen=True)
class TaskStatus:
    """A task's checks up to its first success; `t` is the Unix time of the last of them."""

    lesson: str
    id: str
    is_finished: bool
    failures: int
    saw_solution: bool
    t: float


def summarize_tasks(records: list[Record]) -> list[TaskStatus]:
    """Return the status of each task that was checked, the one that changed last at the end."""
    tasks: dict[tuple[str, str], TaskStatus] = {}
    for record in records:
        key = record.lesson, record.id
        if record.kind == "task" and not (key in tasks and tasks[key].is_finished):
            failures = (tasks.pop(key).failures if key in tasks else 0) + (not record.right)
            tasks[key] = TaskStatus(*key, record.right, failures, record.seen == "solution", record.t)
    return list(tasks.values())
