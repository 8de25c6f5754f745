"""Number the protocol points of a program under exploration, and decide where a fault strikes.

A point is a kind of frame, a subject, and a count across copies and restarts. Numbering all frames together
would not work, because their order varies between runs.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Sequence

from natslab._util.subjects import matches
from natslab.servers.programs.messages import Fault, Step

SENT_KINDS = ("publish", "reply", "ack", "nak", "term")
RECEIVED_KINDS = ("delivery", "answer", "read")
#: Replies of the JetStream API, and to an acknowledgement. Unlike other points, they are no sign of work.
CONTROL_KINDS = ("response", "confirmation")
#: The point before the workload, at which every program waits. No frame passes there.
IDLE = "idle"
#: The kinds of point at which each action can strike.
KINDS_BY_ACTION = {
    "kill before": SENT_KINDS,
    "kill after": SENT_KINDS,
    "drop": (*SENT_KINDS, "delivery"),
    "freeze": (*RECEIVED_KINDS, "response"),
    "lose": ("answer", "read", *CONTROL_KINDS),
    "late": ("answer", "read", *CONTROL_KINDS),
    "kill leader": (*SENT_KINDS, "delivery"),
    "partition": (*SENT_KINDS, "delivery"),
    "kill later": RECEIVED_KINDS,
    "sigterm": ("delivery", "publish"),
    "restart": ("delivery", "publish", IDLE),
    "shutdown": (IDLE,),
    "lame-duck": ("delivery", "publish", IDLE),
    "delete-consumer": ("delivery", IDLE),
    "delay": ("delivery",),
}
#: The ways in which a routine upgrade stops a server.
UPGRADE_ACTIONS = ("shutdown", "lame-duck")
#: The actions that stop the program's own server, and start it again.
RESTART_ACTIONS = ("restart", *UPGRADE_ACTIONS)
#: The actions that the kernel carries out once the proxy has reported their point.
KERNEL_ACTIONS = ("kill leader", "partition", "sigterm", *RESTART_ACTIONS, "delete-consumer")
#: The slowest client to notice is nats.java, which checks every three heartbeats whether three are missing.
MISSED_HEARTBEATS = 6

# A token that differs between runs: a NUID, a UUID, a hash or a timestamp.
_RANDOM_TOKEN = re.compile(
    r"(?<![^.])(?:(?=[a-z]*[A-Z0-9])[A-Za-z0-9]{22}|[^.]*(?:[0-9a-f-]{16}|\d{10})[^.]*)(?![^.])"
)


def stable_subject(subject: str) -> str:
    """Return a subject with `*` in place of each token that looks random, so that it recurs in every run."""
    return _RANDOM_TOKEN.sub("*", subject)


def selects(pattern: str, subject: str, fixed: Collection[str]) -> bool:
    """Return whether a fault's subject `pattern` counts a frame. Its wildcards skip the `fixed` subjects."""
    return pattern in ("", subject) or (subject not in fixed and matches(pattern, subject))


class Injector:
    """The faults of one run that have not struck yet. It is idle until `arm` is called.

    `pause` is the duration of a freeze and the delay of a late message, in seconds.
    """

    def __init__(self) -> None:
        self.exploring = False
        self.pause = 0.0
        self._faults: dict[Fault, int] = {}  # with the number of frames that each has counted
        self._ignored: Sequence[str] = ()
        self._fixed: Collection[str] = ()
        self._counts: Counter[tuple[str, str]] = Counter()

    def arm(
        self, faults: Sequence[Fault], pause: float, ignored: Sequence[str], fixed: Collection[str] = ()
    ) -> None:
        """Start counting points, except those whose subject matches a pattern in `ignored`."""
        self.exploring, self.pause = True, pause
        self._faults, self._ignored, self._fixed = dict.fromkeys(faults, 0), ignored, set(fixed)

    @property
    def needs_stepping(self) -> bool:
        """Whether a kill is still to come that must strike before the program runs any further."""
        return any(fault.action in ("kill before", "kill after") for fault in self._faults)

    def count(self, step: Step) -> Fault | None:
        """If `step` is a point, set its `count` and stable subject, and remove and return its fault."""
        if step.kind not in SENT_KINDS + RECEIVED_KINDS + CONTROL_KINDS:
            return None
        if any(matches(pattern, step.subject) for pattern in self._ignored if step.subject):
            return None
        step.subject = stable_subject(step.subject)
        self._counts[step.kind, step.subject] += 1
        step.count = self._counts[step.kind, step.subject]
        due = None
        for fault in self._faults:
            if fault.kind == step.kind and selects(fault.subject, step.subject, self._fixed):
                self._faults[fault] += 1
                if due is None and self._faults[fault] == fault.count:
                    due = fault
        if due is not None:
            del self._faults[due]
        return due
