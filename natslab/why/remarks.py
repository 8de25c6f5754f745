"""Choose a snippet's remarks: the losses, repeats, refusals and stalls. `why` has the other facts too."""

from __future__ import annotations

import re
from collections.abc import Sequence

from natslab.tape.observations.texts.kinds import SURPRISE
from natslab.why.answers import Answer
from natslab.why.verdicts import RISKS, WAITS

_TIMEOUT = re.compile(r"(?i)time(d[ -]?)?out")


def select_remarks(answers: Sequence[Answer], output: str = "") -> list[Answer]:
    """Return the problems among a run's answers, with the risks that may have led to them.

    A program that catches a timeout often reports it in its own words. Those prove nothing, but if its
    `output` has them, a slow or missing reply is worth showing as the fact that it is.
    """
    has_problem = any(answer.rank >= SURPRISE for answer in answers)
    related = RISKS * has_problem + WAITS * bool(_TIMEOUT.search(output))
    return [answer for answer in answers if answer.rank >= SURPRISE or answer.topic in related]
