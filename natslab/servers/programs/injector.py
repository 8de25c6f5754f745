"""Number the protocol points of a program under exploration, and decide where a fault strikes.

A point is a kind of frame, a subject, and a count across copies and restarts. Numbering all frames together
would not work, because their order varies between runs.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence

from natslab._util.subjects import matches
from natslab.servers.programs.messages import Fault, Step

SENT_KINDS = ("publish", "reply", "ack", "nak", "term")
RECEIVED_KINDS = ("delivery", "answer", "read")
#: The kinds of point at which each action can strike.
KINDS_BY_ACTION = {
    "kill before": SENT_KINDS,
    "kill after": SENT_KINDS,
    "drop": SENT_KINDS,
    "freeze": RECEIVED_KINDS,
    "lose": ("answer", "read"),
    "late": ("answer", "read"),
    "kill leader": SENT_KINDS,
    "partition": SENT_KINDS,
    "kill later": RECEIVED_KINDS,
}

# A token that differs between runs: a NUID, a UUID, a hash or a timestamp.
_RANDOM_TOKEN = re.compile(
    r"(?<![^.])(?:(?=[a-z]*[A-Z0-9])[A-Za-z0-9]{22}|[^.]*(?:[0-9a-f-]{16}|\d{10})[^.]*)(?![^.])"
)


def stable_subject(subject: str) -> str:
    """Return a subject with `*` in place of each token that looks random, so that it recurs in every run."""
    return _RANDOM_TOKEN.sub("*", subject)


class Injector:
    """The faults of one run that have not struck yet. It is idle until `arm` is called.

    `pause` is the duration of a freeze and the delay of a late answer, in seconds.
    """

    def __init__(self) -> None:
        self.exploring = False
        self.pause = 0.0
        self._faults: list[Fault] = []
        self._ignored: Sequence[str] = ()
        self._counts: Counter[tuple[str, str]] = Counter()

    def arm(self, faults: Sequence[Fault], pause: float, ignored: Sequence[str]) -> None:
        """Start counting points, except those whose subject matches a pattern in `ignored`."""
        self.exploring, self.pause = True, pause
        self._faults, self._ignored = list(faults), ignored

    @property
    def needs_stepping(self) -> bool:
        """Whether a kill is still to come that must strike before the program runs any further."""
        return any(fault.action in ("kill before", "kill after") for fault in self._faults)

    def count(self, step: Step) -> Fault | None:
        """If `step` is a point, set its `count` and stable subject, and remove and return its fault."""
        if step.kind not in SENT_KINDS + RECEIVED_KINDS:
            return None
        if any(matches(pattern, step.subject) for pattern in self._ignored if step.subject):
            return None
        step.subject = stable_subject(step.subject)
        for subject in {step.subject, ""}:
            self._counts[step.kind, subject] += 1
        step.count = self._counts[step.kind, step.subject]
        for fault in self._faults:
            fits = fault.kind == step.kind and fault.subject in (step.subject, "")
            if fits and fault.count == self._counts[fault.kind, fault.subject]:
                self._faults.remove(fault)
                return fault
        return None
