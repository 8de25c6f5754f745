"""The verdict: what all rules find in a round, once it is sure, the most urgent first."""

from __future__ import annotations

import time

from natslab.sources.diagnosis import clients, consumers, servers, streams, subjects, thresholds
from natslab.sources.diagnosis.reports import Round
from natslab.tape.overview import Finding
from natslab.text import natural

#: What stands still, what one more fault would stop, what is lost or late, single clients.
RULES = (
    servers.leaderless,
    servers.down,
    thresholds.crossed,
    consumers.acks,
    streams.full,
    streams.lagging,
    streams.behind,
    subjects.unheard,
    clients.unanswered,
    clients.failing,
    clients.cut_off,
    clients.slow_member,
    clients.flapping,
    consumers.unread,
    streams.unbounded,
)


class Verdict:
    """Remembers since when each suspicion has held."""

    def __init__(self) -> None:
        self._since: dict[tuple[str, ...], float] = {}
        #: Seconds until the last suspicion that is not told yet would be; 0 when there is none.
        self.pending = 0.0

    def of(self, now: Round) -> list[Finding]:
        """The findings of this round."""
        before, self._since, self.pending = self._since, {}, 0.0
        at, sure = time.monotonic(), []
        for rule in RULES:
            for found, patience in sorted(
                rule(now), key=lambda one: (natural(one.finding.name), one.finding.kind)
            ):
                key = (found.rule, found.account, found.kind, found.name)
                self._since[key] = before.get(key, at)
                left = self._since[key] + patience - at
                self.pending = max(self.pending, left)
                if left <= 0:
                    sure.append(found)
        return sorted(sure, key=lambda found: found.level == "note")
