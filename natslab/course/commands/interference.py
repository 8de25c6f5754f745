"""Detect that an experiment did not run as its lesson intends, so that it does not judge the learner."""

from __future__ import annotations

import weakref
from typing import TYPE_CHECKING, Any

from natslab._util.varying import is_storing_or_testing
from natslab.course.commands.lessons import current_author_edition, current_edition
from natslab.course.commands.pushed_faults import PushedFaults
from natslab.course.lessons import again, experiments, lessons, tasks
from natslab.course.lessons.predictions import Answer
from natslab.errors import CommandError
from natslab.runtime.session import Session

if TYPE_CHECKING:
    from natslab.runtime.lab import Lab

UNKNOWN_CAUSE = "A cell may have been skipped, repeated, edited or added."


class LatestClicks(weakref.WeakKeyDictionary["Lab", str]):
    """For each lab of a session, the command of the latest button that changed it."""


def describe_pushed_fault(session: Session) -> str:
    """Return a sentence about the teacher's latest fault in the running lab; "" if there is none."""
    commands = session.state(PushedFaults).list_commands(session.lab)
    return f"Your teacher changed the lab: `%{commands[-1]}`." if commands else ""


def find_interference(session: Session) -> str:
    """Return a sentence about a fault, click or repeated cell that has changed the lab; "" if none has."""
    if pushed := describe_pushed_fault(session):
        return pushed
    if clicked := session.state(LatestClicks).get(session.lab) if session.lab else None:
        return f"A click changed the lab: `%{clicked}`."
    return tasks.describe_rerun(session.cells(), current_edition())


def explain_unscored(session: Session, answer: Answer) -> str:
    """Return the likely reason why `answer` is not the result that its question is about; "" if it is.

    The result stored in the author's edition decides, so that a harmless click costs nothing. Without one, a
    wrong guess gets the benefit of the doubt after any interference. Raises CommandError if the experiment
    failed with another error than the author's, since `answer` then describes some earlier cell.
    """
    lesson = _find_lesson(answer)
    if ending := experiments.find_other_ending(
        lesson, answer.prediction.id, session.cells(), session.cell_errors
    ):
        actual, expected = ending
        if actual:
            instead = f" instead of {expected}" if expected else ""
            raise CommandError(
                f"There is no result to compare, because the experiment failed with {actual}{instead}.",
                "Correct the cell that failed and run it again, then run this cell.",
            )
        return f"The experiment succeeded, but the lesson expects it to fail with {expected}."
    if answer.band is not None:
        cause = find_interference(session) or UNKNOWN_CAUSE
        return f"{answer.describe_band()} {cause}" if answer.is_outside_band else ""
    if stored := again.stored_verdict(lesson, answer):
        is_usual = f". {stored}".endswith(f". {answer.describe_result()}")  # after any guess of the author
        return "" if is_usual else find_interference(session) or UNKNOWN_CAUSE
    return find_interference(session) if answer.prediction.guess and not answer.right else ""


def _find_lesson(answer: Answer) -> dict[str, Any]:
    """Return the author's edition of the running lesson; a notebook without cells if there is none.

    Where the notebook's name is unknown, as in Colab, the prediction's wording identifies a shipped lesson.
    """
    lesson = current_author_edition()
    if lesson["cells"] or is_storing_or_testing():  # new outputs must not depend on the stored ones
        return lesson
    candidates = lessons.shipped_lessons_with_prediction(answer.prediction.id)
    return next((other for other in candidates if again.stored_verdict(other, answer)), lesson)
