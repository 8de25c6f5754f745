"""The report of `natslab progress`: each learner's predictions and tasks, and the most divisive ones."""

from __future__ import annotations

import statistics
from collections import Counter

from natslab._util.escaping import one_line
from natslab._util.text import pluralize
from natslab.commands.common.results import format_table
from natslab.course.lessons.editions import KIND_NAMES
from natslab.course.lessons.progress import Record
from natslab.course.lessons.roster import Roster

_LEGEND = (
    "+ correct or solved   x incorrect or unsolved   s solved after viewing the solution   . not attempted"
)
_MAX_SPLIT_PREDICTIONS = 3
_BAR_WIDTH = 20  # characters for all votes


def format_report(roster: Roster) -> str:
    """Return the text of a table for each lesson that was begun, a legend, and the most divisive predictions.

    If nobody has begun, it is one sentence that says so.
    """
    if not roster.begun and roster.unread:
        return f"The readable files of {pluralize(len(roster.learners), 'learner')} show no progress."
    if not roster.begun:
        return f"No progress yet from {pluralize(len(roster.learners), 'learner')}."
    parts = [*(_format_lesson(roster, lesson) for lesson in roster.begun), _LEGEND]
    if split := roster.missed_predictions()[:_MAX_SPLIT_PREDICTIONS]:
        parts += ["The predictions that divided the class most:", *map(_format_votes, split)]
    return "\n\n".join(parts)


def _format_lesson(roster: Roster, lesson: str) -> str:
    """Return a lesson's heading and a table of each learner's cells run, predictions, tasks and minutes."""
    works = roster.work_in(lesson)
    ids_by_kind = {kind: roster.exercise_ids(lesson, kind) for kind in ("bet", "task")}
    rows = [
        [
            name,
            f"{len(work.ran)} of {len(work.cells)}" if work.cells else "",
            *(
                " ".join(_status_symbol(work.scored_record(kind, id)) for id in ids)
                for kind, ids in ids_by_kind.items()
            ),
            "" if work.minutes is None else f"{work.minutes:.0f}",
        ]
        for name, work in works.items()
    ]
    minutes = [work.minutes for work in works.values() if work.minutes is not None]
    title = f"Lesson {lesson}" + (f", median {statistics.median(minutes):.0f} min" if minutes else "")
    header = [title, *(f"{KIND_NAMES[kind]}s: {', '.join(ids)}" for kind, ids in ids_by_kind.items() if ids)]
    return "\n".join(
        [
            *map(one_line, header),
            format_table(["Learner", "Cells run", "Predictions", "Tasks", "Minutes"], rows),
        ]
    )


def _status_symbol(note: Record | None) -> str:
    """Return "." for no attempt, "x" for wrong, "s" for solved after seeing the solution, else "+"."""
    if note is None:
        return "."
    return "x" if not note.right else "s" if note.seen == "solution" else "+"


def _format_votes(notes: list[Record]) -> str:
    """Return one prediction's question and a text bar for each distinct choice, the most frequent first."""
    lines = [f"{notes[0].lesson} {notes[0].id}: {notes[0].about}"]
    for (choice, right), votes in Counter((note.choice, note.right) for note in notes).most_common():
        bar = "#" * max(1, round(_BAR_WIDTH * votes / len(notes)))
        lines.append(f"  {bar:{_BAR_WIDTH}} {votes:2} chose {choice}{' (right)' if right else ''}")
    return "\n".join(one_line(line, 400) for line in lines)
