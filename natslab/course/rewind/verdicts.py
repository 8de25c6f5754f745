"""Gives the program of "In your application" its verdict, in whichever language it has run."""

from __future__ import annotations

from typing import Any

from natslab.course.commands.tape_check import Verdict, list_checks
from natslab.course.lessons.languages import FILES
from natslab.course.lessons.lesson_cells import LessonCell
from natslab.course.lessons.lesson_copy import LessonCopy
from natslab.course.lessons.rewinding import History
from natslab.course.rewind.notes import Note
from natslab.runtime.lab import Lab


def judge_python(lab: Lab | None, lesson: LessonCopy, history: History, cell: LessonCell) -> Verdict | None:
    """Return the verdict on a section whose last experiment is `cell`; None if it has no check."""
    if lab is None or lesson.is_authors:
        return None
    cells = [c for c in lesson.cells.values() if c.section == cell.section and c.role == "experiment"]
    for heading, check in list_checks().items():
        if cells[-1:] == [cell] and lesson.find_next(heading) == cells[0] and cells[0].id in history.runs:
            lab.settle()
            start = history.runs[cells[0].id].started - lab.tape.started
            return check.judge([e for e in lab.tape.between(lab.tape.first, lab.tape.head) if e.t >= start])
    return None


def show_verdict(ip: Any, verdict: Verdict | None, *, replaces_card: bool = False) -> None:
    """Display a verdict, if any. With `replaces_card`, the workbench hides the snippet's own card."""
    if verdict is not None:
        Note(ip, "natslab-verdict" + " natslab-replaces-card" * replaces_card).show(verdict.text)


def judge_translation(ip: Any, lab: Lab | None, cell_id: str, card: object, since: int) -> None:
    """Display the verdict on an added cell, if it is a section's program and has ended with this `card`."""
    language, _, heading = cell_id.partition("-")
    check = list_checks().get(heading) if language in FILES else None
    if check is None or lab is None:
        return
    from natslab.commands.diagnose.snippet import SnippetCard  # slow to import

    if isinstance(card, SnippetCard) and card.exit_code is not None:
        verdict = check.judge(lab.tape.between(max(since, lab.tape.first), lab.tape.head))
        # Remarks with a step come from the tape, so they are about what the claim already states.
        is_complete = card.exit_code == 0 and all(answer.step for answer in card)
        show_verdict(ip, verdict, replaces_card=bool(verdict and verdict.holds and is_complete))
