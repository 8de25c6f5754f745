"""Choose a snippet's remarks: the losses, repeats, refusals and stalls. `why` has the other facts too."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from natslab.tape.event import End, Event, Snap, Store
from natslab.tape.observations.texts.kinds import SURPRISE
from natslab.why.answers import Answer
from natslab.why.verdicts import RISKS

#: The Snaps of responses in which a client is told what it has not got.
_RESPONSES = ("api error", "empty fetch", "pulls", "kv read", "kv value")


def select_remarks(answers: Sequence[Answer]) -> list[Answer]:
    """Return the problems among a run's answers, with the risks that may have led to them."""
    has_problem = any(answer.rank >= SURPRISE for answer in answers)
    return [
        answer for answer in answers if answer.rank >= SURPRISE or (has_problem and answer.topic in RISKS)
    ]


def drop_needless_advice(remarks: Sequence[Answer], events: Sequence[Event]) -> list[Answer]:
    """Return the remarks on a run that ended well, without advice on the refusals that it has handled."""
    refusals = {event.n for event in events if _is_refusal(event)}
    return [
        replace(each, remedy=each.remedy._replace(advice=""))
        if each.remedy and each.step in refusals
        else each
        for each in remarks
    ]


def _is_refusal(event: Event) -> bool:
    if isinstance(event, Store):
        return bool(event.error) or event.duplicate
    if isinstance(event, End):
        return event.outcome in ("no responders", "error")
    return isinstance(event, Snap) and event.what in _RESPONSES
