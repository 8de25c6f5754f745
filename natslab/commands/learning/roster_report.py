"""What `natslab progress` prints: learners by bets and tasks, and the bets that split the room."""

from __future__ import annotations

import statistics
from collections import Counter

from natslab._util.text import count_of
from natslab.commands.common.results import one_line, rows_text
from natslab.learning.progress import Note
from natslab.learning.roster import Roster

_LEGEND = "+ right or solved   x missed or not solved yet   s solved after a look at the solution   . not yet"
_SPLITS = 3
_BAR = 20  # characters for all votes


def report(roster: Roster) -> str:
    """A table for each lesson that was begun."""
    if not roster.begun and roster.unread:
        return f"The readable files of {count_of(len(roster.learners), 'learner')} show no progress."
    if not roster.begun:
        return f"Of {count_of(len(roster.learners), 'learner')} nobody has begun."
    parts = [*(_lesson(roster, lesson) for lesson in roster.begun), _LEGEND]
    if split := roster.split()[:_SPLITS]:
        parts += ["The bets that split the room most:", *map(_votes, split)]
    return "\n\n".join(parts)


def _lesson(roster: Roster, lesson: str) -> str:
    works = roster.of(lesson)
    asked = {kind: roster.asked(lesson, kind) for kind in ("bet", "task")}
    rows = [
        [
            name,
            f"{len(work.ran)} of {len(work.cells)}" if work.cells else "",
            *(" ".join(_sign(work.counting(kind, id)) for id in ids) for kind, ids in asked.items()),
            "" if work.minutes is None else f"{work.minutes:.0f}",
        ]
        for name, work in works.items()
    ]
    minutes = [work.minutes for work in works.values() if work.minutes is not None]
    title = f"Lesson {lesson}" + (f", median {statistics.median(minutes):.0f} min" if minutes else "")
    above = [title, *(f"{kind}s: {', '.join(ids)}" for kind, ids in asked.items() if ids)]
    return "\n".join(
        [*map(one_line, above), rows_text(["Who", "Cells run", "Bets", "Tasks", "Minutes"], rows)]
    )


def _sign(note: Note | None) -> str:
    if note is None:
        return "."
    return "x" if not note.right else "s" if note.seen == "solution" else "+"


def _votes(notes: list[Note]) -> str:
    lines = [f"{notes[0].lesson} {notes[0].id}: {notes[0].about}"]
    for (said, right), votes in Counter((note.said, note.right) for note in notes).most_common():
        bar = "#" * max(1, round(_BAR * votes / len(notes)))
        lines.append(f"  {bar:{_BAR}} {votes:2} said {said}{' (right)' if right else ''}")
    return "\n".join(one_line(line, 400) for line in lines)
