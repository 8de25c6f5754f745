"""Choose a snippet's remarks: losses, repeats, refusals and whatever ended it. `why` has the other facts.

An answer with the rank SURPRISE or higher is always a remark, and one with ROUTINE or lower never is. Between
them, its topic must be listed here.
"""

from __future__ import annotations

import re
from collections.abc import Sequence

from natslab.tape.event import Deliver, Event, Recv
from natslab.tape.observations.texts.kinds import ROUTINE, SURPRISE
from natslab.why.answers import Answer
from natslab.why.history import INTERNAL

LOSSES = ("removed", "max_msgs_per_subject", "no interest", "consumer deleted", "max_deliver")
REPEATS = ("unacked", "late ack", "several responders")
REFUSALS = ("no stream", "no responders", "captured", "stale read")
#: Harmless alone, but they can lead to any other remark.
RISKS = ("blocked", "one at a time", "inactive")
#: Usually intended, but they tell a program that has waited in vain why.
WAITS = (
    "filter", "deliver policy", "unwanted", "position kept", "core reader", "paused", "at limit", "all held",
    "slow reply", "no_ack", "bucket ttl", "max_ack_pending", "unanswered pull", "pull too small",
    "copy skipped", "copy missing",
)  # fmt: skip

_TIMEOUT = re.compile(r"(?i)timed? ?out|deadline exceeded")


def select_remarks(answers: Sequence[Answer], events: Sequence[Event], output: str) -> list[Answer]:
    """Return the answers that deserve a remark on the run with these events and this output."""

    def select(*topics: str) -> list[Answer]:
        return [a for a in answers if a.rank >= SURPRISE or (a.rank > ROUTINE and a.topic in topics)]

    problems = (*LOSSES, *REPEATS, *REFUSALS)
    has_received = any(
        isinstance(e, Deliver) or (isinstance(e, Recv) and not e.subject.startswith(INTERNAL)) for e in events
    )
    if _TIMEOUT.search(output) or not has_received:
        return select(*problems, *RISKS, *WAITS)
    return select(*problems, *RISKS) if select(*problems) else []
