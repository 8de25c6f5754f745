"""The verdict: what all rules find in a round, once it is sure, the most urgent first."""

from __future__ import annotations

import time

from natslab._util.text import natural
from natslab.sources.diagnosis import (
    backlog,
    clients,
    consumers,
    error_counters,
    leaks,
    limits,
    links,
    replication,
    requests,
    servers,
    subjects,
    thresholds,
)
from natslab.sources.diagnosis.reports import BURST, Round
from natslab.tape.overview import Finding

#: By urgency: what stands still, what is lost, what one more fault would stop, what is late, single clients.
RULES = (
    servers.leaderless,
    servers.down,
    replication.unresponsive_peers,
    replication.leaderless_consumers,
    links.routes,
    links.gateways,
    links.gateway_members,
    links.leafnodes,
    links.duplicate_leafnodes,
    links.imports,
    thresholds.crossed,
    consumers.acks,
    limits.headroom,
    limits.expiry,
    backlog.consumers,
    backlog.uncovered,
    replication.replicas,
    replication.origins,
    replication.elections,
    subjects.unheard,
    requests.captured,
    requests.unacknowledged,
    requests.without_effect,
    clients.unanswered,
    clients.failing,
    error_counters.api_errors,
    error_counters.closed_connections,
    error_counters.unnamed_slow_consumers,
    error_counters.server_counters,
    links.stalled,
    leaks.subscriptions,
    leaks.consumers,
    leaks.connections,
    clients.slow_member,
    clients.flapping,
    backlog.unread,
    leaks.messages,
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
            suspicions = sorted(rule(now), key=lambda s: (natural(s.finding.name), s.finding.kind))
            for finding, patience, note_for in suspicions:
                key = (finding.rule, finding.account, finding.kind, finding.name)
                self._since[key] = before.get(key, at)
                held = at - self._since[key]
                if patience <= BURST:  # `doctor` waits for these, and no longer
                    self.pending = max(self.pending, patience - held)
                if held < note_for:
                    finding.level = "note"
                if held >= patience:
                    sure.append(finding)
        # One row for each stream or consumer: its most urgent trouble, or else note.
        sure.sort(key=lambda finding: finding.level == "note")
        if any(finding.rule == "full" for finding in sure):  # that explains refused publishes
            sure = [finding for finding in sure if finding.rule != "not stored"]
        rows: dict[object, Finding] = {}
        for finding in sure:
            rows.setdefault(
                finding.path or (finding.rule, finding.account, finding.kind, finding.name), finding
            )
        return list(rows.values())
