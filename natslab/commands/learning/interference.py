"""Detect that an experiment did not run as its lesson intends, so that it does not judge the learner."""

from __future__ import annotations

import weakref
from typing import TYPE_CHECKING

from natslab.commands.learning.lessons import current_author_edition
from natslab.learning import again, tasks
from natslab.learning.bets import Answer
from natslab.session import Session

if TYPE_CHECKING:
    from natslab.lab import Lab

UNKNOWN_CAUSE = "A cell may have been skipped, repeated, edited or added."


class LatestClicks(weakref.WeakKeyDictionary["Lab", str]):
    """For each lab of a session, the command of the latest button that changed it."""


def find_interference(session: Session) -> str:
    """Return a sentence about a click or a repeated cell that has changed the running lab; "" if none has."""
    clicked = session.state(LatestClicks).get(session.lab) if session.lab else None
    if clicked:
        return f"A click changed the lab: `%{clicked}`."
    return tasks.describe_rerun(session.cells(), current_author_edition())


def explain_unscored(session: Session, answer: Answer) -> str:
    """Return the likely reason why `answer` is not the result that its question is about; "" if it is.

    The result stored in the author's edition decides, so that a harmless click costs nothing. Without one, a
    wrong guess gets the benefit of the doubt after any interference.
    """
    if answer.band is not None:  # only the guess is compared with it
        return ""
    if stored := again.stored_verdict(current_author_edition(), answer):
        is_usual = f". {stored}".endswith(f". {answer.describe_result()}")  # after any guess of the author
        return "" if is_usual else find_interference(session) or UNKNOWN_CAUSE
    return find_interference(session) if answer.bet.guess and not answer.right else ""
