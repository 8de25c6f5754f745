"""The progress of several learners, read from the notebooks and progress files in their folders or zips."""

from __future__ import annotations

import os
import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from pathlib import Path
from typing import Any

from natslab._util.files import EncodingError, read_bytes
from natslab._util.text import natural_key
from natslab.course.lessons import editions, notebook_file, progress, work_archive
from natslab.course.lessons.lessons import in_course_order
from natslab.errors import CommandError

_MIN_BREAK = 20 * 60  # seconds between two answers that count as a break


@dataclass
class Work:
    """One learner's work in one lesson. Cells are identified by id, so renamed copies count as one notebook.

    `cells` are the ids of all code cells, and `ran` of those that were run.
    """

    cells: set[str] = field(default_factory=set)
    ran: set[str] = field(default_factory=set)
    exercises: dict[tuple[str, str], None] = field(default_factory=dict)  # kind and id, in order
    records: list[progress.Record] = field(default_factory=list)

    def scored_record(self, kind: str, id: str) -> progress.Record | None:
        """Return a prediction's first answer, or a task's first success or else last try; otherwise None."""
        records = [record for record in self.records if (record.kind, record.id) == (kind, id)]
        return next(
            (record for record in records if kind == "bet" or record.right), records[-1] if records else None
        )

    @property
    def minutes(self) -> float | None:
        """The minutes from the first prediction or check to the last, without breaks; None with under two."""
        times = sorted(record.t for key in self.exercises if (record := self.scored_record(*key)))
        gaps = [later - earlier for earlier, later in pairwise(times)]
        return sum(gap for gap in gaps if gap < _MIN_BREAK) / 60 if gaps else None


@dataclass
class Roster:
    """The work of all learners; `learners` maps name -> lesson number -> work.

    `unread` has a sentence for each file that was left out, and `partly_read` for each with skipped lines.
    """

    learners: dict[str, dict[str, Work]] = field(default_factory=dict)
    unread: list[str] = field(default_factory=list)
    partly_read: list[str] = field(default_factory=list)

    @property
    def begun(self) -> list[str]:
        """The numbers of the lessons in which anyone has run a cell or given an answer, in course order."""
        works = (pair for lessons in self.learners.values() for pair in lessons.items())
        return in_course_order({lesson for lesson, work in works if work.ran or work.records})

    def work_in(self, lesson: str) -> dict[str, Work]:
        """Return each learner's work in a lesson by name; it is empty for those who have not begun."""
        return {name: lessons.get(lesson, Work()) for name, lessons in self.learners.items()}

    def exercise_ids(self, lesson: str, kind: str) -> list[str]:
        """Return the ids of a lesson's predictions or tasks, as `kind` selects, in lesson order."""
        works = sorted(self.work_in(lesson).values(), key=lambda work: -len(work.exercises))
        return list(
            dict.fromkeys(
                id for work in works for exercise_kind, id in work.exercises if exercise_kind == kind
            )
        )

    def missed_predictions(self) -> list[list[progress.Record]]:
        """Return a list of first answers for each prediction that anyone missed, the most divisive first."""

        def disagreement(records: list[progress.Record]) -> int:
            """Return the number of ordered pairs of learners who disagree; right answers all agree."""
            return sum(
                n * (len(records) - n)
                for n in Counter(record.right or record.choice for record in records).values()
            )

        predictions = [
            [record for work in self.work_in(lesson).values() if (record := work.scored_record("bet", id))]
            for lesson in self.begun
            for id in self.exercise_ids(lesson, "bet")
        ]
        return sorted(
            (records for records in predictions if not all(n.right for n in records)),
            key=disagreement,
            reverse=True,
        )


def read_roster(folders: Sequence[Path]) -> Roster:
    """Return the roster of these learners' folders, or of the learners' folders inside them.

    A zip file from "Download my work" counts as a learner's folder. Raises CommandError if there are none.
    """
    roster, all_homes = Roster(), set()
    for folder in folders:
        if not (homes := _find_homes(folder.expanduser(), 2)):
            problem = "contains no readable lessons" if os.path.isdir(folder) else "is not a folder"
            roster.unread.append(f"{folder} {problem}.")
        all_homes |= {home.resolve() for home in homes}
    if not all_homes:
        raise CommandError(
            roster.unread[0], "Specify the learners' folders, for example: natslab progress class/*"
        )
    for home in sorted(all_homes, key=lambda home: natural_key(str(home))):
        name = _learner_name(home, all_homes)
        try:
            files = work_archive.read_work(home, []) if _is_download(home) else None
        except CommandError as e:
            roster.unread.append(e.what)
            continue
        if files is not None and not any(path == home.with_suffix("") for path in all_homes):
            name = name.removesuffix(home.suffix)
        roster.learners[name] = _read_work(home, files, roster.unread, roster.partly_read)
    return roster


def _find_homes(folder: Path, depth: int) -> list[Path]:
    """Return the learners' folders in `folder`, up to `depth` levels down: those with progress or lessons."""
    if _is_download(folder):
        return [folder]
    try:
        entries = [entry for entry in folder.iterdir() if not entry.name.startswith(".")]
    except OSError:
        return []
    below = [home for entry in entries for home in _find_homes(entry, depth - 1)] if depth else []
    if folder / progress.FILE in entries:
        return [folder, *(home for home in below if (home / progress.FILE).exists())]
    if any(re.match(r"\d\d-.*\.ipynb$", entry.name) for entry in entries):
        return [home for home in below if not _is_download(home)] or [folder]
    return below


def _is_download(path: Path) -> bool:
    """Return whether `path` is a zip file, judging by its name."""
    return path.suffix.lower() == ".zip" and os.path.isfile(path)


def _learner_name(home: Path, homes: set[Path]) -> str:
    """Return the part of a folder's path that distinguishes it: "ann" for /home/ann/natslab-lessons."""
    if len(homes) == 1:
        return home.name
    relative = home.relative_to(os.path.commonpath(list(homes)))
    return (relative.parent if all(path.name == home.name for path in homes) else relative).as_posix()


def _read_work(
    home: Path, files: dict[str, work_archive.WorkFile] | None, unread: list[str], partly_read: list[str]
) -> dict[str, Work]:
    """Return a learner's work by lesson number; describe bad files in `unread` and `partly_read`.

    If `home` is a zip file, `files` is its content.
    """
    works: dict[str, Work] = {}
    paths = home.glob("*") if files is None else (home / name for name in files if "/" not in name)
    for path in sorted(path for path in paths if path.name.endswith(".ipynb")):
        try:
            content = read_bytes(path) if files is None else files[path.name].content
            _add_notebook(notebook_file.parse(content), works)
        except EncodingError as e:
            unread.append(f"{path} cannot be read: {e}.")
        except (OSError, ValueError, LookupError, TypeError, AttributeError, CommandError):
            unread.append(f"{path} cannot be read as a lesson.")
    try:
        damage: list[str] = []
        if files is None:
            records = progress.read_records(home, damage)
        else:
            content = files[progress.FILE].content if progress.FILE in files else b""
            records = progress.parse_records(content, str(home / progress.FILE), damage)
        (partly_read if records else unread).extend(damage)
        for record in (each for each in records if each.lesson != progress.PLAYGROUND):
            work = works.setdefault(record.lesson, Work())
            work.records.append(record)
            work.exercises[record.kind, record.id] = None
    except CommandError as e:
        unread.append(e.what)
    return works


def _add_notebook(notebook: dict[str, Any], works: dict[str, Work]) -> None:
    """Add a notebook's code cells, run cells, predictions and tasks to its lesson's entry in `works`.

    The entry is created if needed. Only cells whose id starts with a lesson number count; without any,
    nothing is added.
    """
    cells = [c for c in notebook["cells"] if c["cell_type"] == "code" and re.match(r"\d\d-", c.get("id", ""))]
    if cells:
        work = works.setdefault(cells[0]["id"][:2], Work())
        recorded = notebook_file.cells_run(notebook)
        work.cells |= {cell["id"] for cell in cells}
        work.ran |= {cell["id"] for cell in cells if cell.get("execution_count") or cell["id"] in recorded}
        work.exercises |= dict.fromkeys(
            (exercise.kind, exercise.id) for exercise in editions.find_exercises(notebook)
        )
