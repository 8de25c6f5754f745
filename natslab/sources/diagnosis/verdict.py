"""Run all diagnosis rules on a poll, and report the findings that have persisted, most urgent first."""

from __future__ import annotations

import time

from natslab._util.text import natural_key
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

#: By urgency: outages, data loss, lost redundancy, delays, then individual clients.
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
    """Runs the diagnosis rules, and remembers since when each candidate finding has persisted."""

    def __init__(self) -> None:
        self._since: dict[tuple[str, ...], float] = {}
        #: Seconds until the last candidate on hold would be reported; 0 if there is none.
        self.pending = 0.0

    def of(self, poll: Round) -> list[Finding]:
        """Run all rules on a poll, and return the findings whose hold time has passed, most urgent first.

        Updates the hold timers and `pending`. Each stream or consumer gets at most one finding.
        """
        before, self._since, self.pending = self._since, {}, 0.0
        at, confirmed = time.monotonic(), []
        for rule in RULES:
            candidates = sorted(rule(poll), key=lambda s: (natural_key(s.finding.name), s.finding.kind))
            for finding, hold, note_for in candidates:
                key = (finding.rule, finding.account, finding.kind, finding.name)
                self._since[key] = before.get(key, at)
                elapsed = at - self._since[key]
                if hold <= BURST:  # `doctor` waits for these, and no longer
                    self.pending = max(self.pending, hold - elapsed)
                if elapsed < note_for:
                    finding.level = "note"
                if elapsed >= hold:
                    confirmed.append(finding)
        # One row for each stream or consumer: its most urgent problem, or else a note.
        confirmed.sort(key=lambda finding: finding.level == "note")
        if any(finding.rule == "full" for finding in confirmed):  # that explains refused publishes
            confirmed = [finding for finding in confirmed if finding.rule != "not stored"]
        rows: dict[object, Finding] = {}
        for finding in confirmed:
            rows.setdefault(
                finding.path or (finding.rule, finding.account, finding.kind, finding.name), finding
            )
        return list(rows.values())
