"""Match publishes that got no PubAck with the sequences of a stream whose files cannot be read.

The match holds only while the numbers agree: if the stream has assigned more sequences than there were
observed publishes, somebody else has published too, and nothing is known about any of them.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Reversible
from itertools import islice, takewhile
from typing import Any

from natslab._util.subjects import matches
from natslab.tape.event import Pub

MAX_OVERTAKING = 100  # later publishes that are checked for having overtaken the matched ones
MAX_TRANSIT = 1.0  # seconds in which a stream has stored a published message

#: Headers with which a stream can refuse a message, or store it later.
_CONDITIONS = ("nats-msg-id", "nats-expected-", "nats-batch-")


class PlainPublishes:
    """The position of one stream in `recent`, the tape's latest publishes without a reply subject."""

    def __init__(self, recent: Reversible[Pub], since: float) -> None:
        self._recent = recent
        self._since = since  # tape seconds of the stream's creation
        self._position = -1  # `n` of the last publish that was examined
        self._unmatched: deque[Pub] = deque()
        self._is_aligned = True

    def take(self, config: dict[str, Any], count: int, until: float) -> list[Pub]:
        """Return the publishes of the next `count` sequences, which existed by tape time `until`.

        Returns [] if it is not certain which they are.
        """
        unmatched, patterns = self._unmatched, config.get("subjects") or ()
        for each in list(takewhile(lambda each: each.n > self._position, reversed(self._recent)))[::-1]:
            self._position = each.n
            if self._since < each.t and any(matches(pattern, each.subject) for pattern in patterns):
                unmatched.append(each)
        publishes = list(takewhile(lambda each: each.t < until, islice(unmatched, count + MAX_OVERTAKING)))
        taken, later = publishes[:count], publishes[count:]
        is_in_transit = not later or (self._is_aligned and later[0].t > until - MAX_TRANSIT)
        self._is_aligned = len(taken) == count and is_in_transit
        for _ in taken:
            unmatched.popleft()
        while not self._is_aligned and unmatched and unmatched[0].t < until:
            unmatched.popleft()
        # The server takes the messages of several clients in any order.
        kinds = {(each.subject, each.size, tuple(each.headers)) for each in publishes}
        is_ordered = len(kinds) == 1 or len({each.client for each in publishes}) == 1
        has_conditions = any(name.lower().startswith(_CONDITIONS) for *_, pairs in kinds for name, _ in pairs)
        may_refuse = config.get("discard") == "new" or config.get("max_msg_size", 0) > 0
        is_certain = is_ordered and not (has_conditions or (may_refuse and later) or config.get("sources"))
        return taken if self._is_aligned and is_certain else []
