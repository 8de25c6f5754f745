"""The roster: how far each of several learners is, from the notebooks and progress files in their folders."""

from __future__ import annotations

import os
import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from pathlib import Path

from natslab._util.text import natural
from natslab.errors import CommandError
from natslab.learning import editions, notebook_file, progress

_BREAK = 20 * 60  # seconds between two answers from which on somebody was away


@dataclass
class Work:
    """What one learner did in one lesson. Cells go by id, so a renamed notebook and its copies are one."""

    cells: set[str] = field(default_factory=set)
    ran: set[str] = field(default_factory=set)
    asked: dict[tuple[str, str], None] = field(default_factory=dict)  # kind and id, in order
    notes: list[progress.Note] = field(default_factory=list)

    def counting(self, kind: str, id: str) -> progress.Note | None:
        """Of a bet the first answer, given before the server's; of a task the first success, or last try."""
        notes = [note for note in self.notes if (note.kind, note.id) == (kind, id)]
        return next((note for note in notes if kind == "bet" or note.right), notes[-1] if notes else None)

    @property
    def minutes(self) -> float | None:
        """From the first bet or check to the last, without breaks; None when there are not two."""
        times = sorted(note.t for key in self.asked if (note := self.counting(*key)))
        gaps = [later - earlier for earlier, later in pairwise(times)]
        return sum(gap for gap in gaps if gap < _BREAK) / 60 if gaps else None


@dataclass
class Roster:
    """`learners`: name -> number of a lesson -> work.

    `unread` has a sentence on each file left out, `partly_read` on each of which only some lines were.
    """

    learners: dict[str, dict[str, Work]] = field(default_factory=dict)
    unread: list[str] = field(default_factory=list)
    partly_read: list[str] = field(default_factory=list)

    @property
    def begun(self) -> list[str]:
        """The lessons in which anybody has done anything."""
        works = (pair for lessons in self.learners.values() for pair in lessons.items())
        return sorted({lesson for lesson, work in works if work.ran or work.notes})

    def of(self, lesson: str) -> dict[str, Work]:
        """Everybody's work in that lesson."""
        return {name: lessons.get(lesson, Work()) for name, lessons in self.learners.items()}

    def asked(self, lesson: str, kind: str) -> list[str]:
        """The ids of its bets, or of its tasks."""
        works = sorted(self.of(lesson).values(), key=lambda work: -len(work.asked))
        return list(dict.fromkeys(id for work in works for of, id in work.asked if of == kind))

    def split(self) -> list[list[progress.Note]]:
        """The answers to each bet that somebody missed; first the bet on which most pairs disagree."""

        def pairs(notes: list[progress.Note]) -> int:
            return sum(
                n * (len(notes) - n) for n in Counter(note.right or note.said for note in notes).values()
            )

        bets = [
            [note for work in self.of(lesson).values() if (note := work.counting("bet", id))]
            for lesson in self.begun
            for id in self.asked(lesson, "bet")
        ]
        return sorted((notes for notes in bets if not all(n.right for n in notes)), key=pairs, reverse=True)


def read(folders: Sequence[Path]) -> Roster:
    """Of learners' folders, or of folders that hold those. Raises CommandError when there is none."""
    roster, found = Roster(), set()
    for folder in folders:
        if not (homes := _homes(folder.expanduser(), 2)):
            what = "has no lessons that you may read" if os.path.isdir(folder) else "is no folder"
            roster.unread.append(f"{folder} {what}.")
        found |= {home.resolve() for home in homes}
    if not found:
        raise CommandError(roster.unread[0], "Name the learners' folders: natslab progress class/*")
    for home in sorted(found, key=lambda home: natural(str(home))):
        roster.learners[_name(home, found)] = _works(home, roster.unread, roster.partly_read)
    return roster


def _homes(folder: Path, depth: int) -> list[Path]:
    try:
        inside = [one for one in folder.iterdir() if not one.name.startswith(".")]
    except OSError:
        return []
    below = [home for one in inside for home in _homes(one, depth - 1)] if depth else []
    if folder / progress.FILE in inside:
        return [folder, *(home for home in below if (home / progress.FILE).exists())]
    return below or ([folder] if any(re.match(r"\d\d-.*\.ipynb$", one.name) for one in inside) else [])


def _name(home: Path, homes: set[Path]) -> str:
    """What tells its path from the others': ann, of /home/ann/natslab-lessons."""
    if len(homes) == 1:
        return home.name
    own = home.relative_to(os.path.commonpath(list(homes)))
    return str(own.parent if all(one.name == home.name for one in homes) else own)


def _works(home: Path, unread: list[str], partly_read: list[str]) -> dict[str, Work]:
    works: dict[str, Work] = {}
    for path in sorted(home.glob("*.ipynb")):
        try:
            _add_notebook(path, works)
        except (OSError, ValueError, LookupError, TypeError, AttributeError, CommandError):
            unread.append(f"{path} cannot be read as a lesson.")
    try:
        damage: list[str] = []
        notes = progress.read(home, damage)
        (partly_read if notes else unread).extend(damage)
        for note in notes:
            work = works.setdefault(note.lesson, Work())
            work.notes.append(note)
            work.asked[note.kind, note.id] = None
    except CommandError as e:
        unread.append(e.what)
    return works


def _add_notebook(path: Path, works: dict[str, Work]) -> None:
    book = notebook_file.read(path)
    cells = [c for c in book["cells"] if c["cell_type"] == "code" and re.match(r"\d\d-", c.get("id", ""))]
    if cells:
        work = works.setdefault(cells[0]["id"][:2], Work())
        noted = book["metadata"].get("natslab", {}).get("ran", [])  # by the workbench; outputs may be cleared
        work.cells |= {cell["id"] for cell in cells}
        work.ran |= {cell["id"] for cell in cells if cell.get("execution_count") or cell["id"] in noted}
        work.asked |= dict.fromkeys((one.kind, one.id) for one in editions.asked(book))
