"""Run all diagnosis rules on a poll, and report the findings that have persisted, most urgent first."""

from __future__ import annotations

import time
from collections.abc import Callable

from natslab._util import plugins
from natslab._util.text import natural_key
from natslab.operations.doctor import (
    backlog,
    clients,
    consumers,
    error_counters,
    health,
    leaks,
    limits,
    links,
    replication,
    requests,
    servers,
    shape,
    subjects,
    thresholds,
)
from natslab.operations.doctor.findings import plugin_finding
from natslab.operations.doctor.reports import BURST, PollResult
from natslab.tape.overview import PLUGIN_FAILED, Finding

#: By urgency: outages, data loss, lost redundancy, delays, then individual clients.
RULES = (
    shape.check_duplicate_names,
    servers.check_meta_leader,
    servers.check_jetstream_api,
    servers.check_rival_leaders,
    servers.check_servers_down,
    servers.check_restarts,
    shape.check_addresses,
    health.check_health,
    replication.check_unresponsive_peers,
    replication.check_leaderless_consumers,
    links.check_routes,
    links.check_gateways,
    links.check_gateway_members,
    links.check_leafnodes,
    links.check_duplicate_leafnodes,
    shape.check_leafnode_clusters,
    links.check_imports,
    thresholds.check_thresholds,
    consumers.check_acks,
    limits.check_headroom,
    limits.check_expiry,
    backlog.check_consumers,
    backlog.check_uncovered_subjects,
    replication.check_replicas,
    replication.check_origins,
    replication.check_elections,
    subjects.check_unsubscribed_subjects,
    requests.check_captured_requests,
    requests.check_no_ack_streams,
    requests.check_ineffective_requests,
    clients.check_unanswered,
    clients.check_services_gone,
    clients.check_service_errors,
    error_counters.check_api_errors,
    error_counters.check_closed_connections,
    error_counters.check_slow_consumer_counts,
    error_counters.check_server_counters,
    links.check_stalled_connections,
    leaks.check_subscriptions,
    leaks.check_consumers,
    leaks.check_connections,
    clients.check_slow_members,
    clients.check_flapping,
    servers.check_meta_snapshots,
    backlog.check_unread,
    leaks.check_unlimited_streams,
    leaks.check_interior_deletes,
    servers.check_versions,
)


class RuleEngine:
    """Runs the diagnosis rules, and remembers since when each candidate finding has persisted."""

    def __init__(self) -> None:
        self._since: dict[tuple[str, ...], float] = {}
        #: Seconds until the last candidate on hold would be reported; 0 if there is none.
        self.pending = 0.0
        self.suspected: list[Finding] = []  # the problems that `pending` is for

    def evaluate(
        self, poll: PollResult, unconfirmed: Callable[[Finding], None] | None = None
    ) -> list[Finding]:
        """Run all rules on a poll, and return the findings whose hold time has passed, most urgent first.

        Updates the hold timers and `pending`. Each stream or consumer gets at most one finding. A problem
        younger than its `note_for` is downgraded to a note, and notes come last. With `unconfirmed`, a
        finding on hold is passed to that function, and then reported too. The findings of added rules have
        no hold time, and neither hide others nor are hidden.
        """
        before, self._since, self.pending = self._since, {}, 0.0
        at, confirmed, self.suspected = time.monotonic(), [], []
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
                if elapsed < hold <= BURST and finding.level == "trouble":
                    self.suspected.append(finding)
                if elapsed < hold and unconfirmed:
                    unconfirmed(finding)
                if elapsed >= hold or unconfirmed:
                    confirmed.append(finding)
        # One row for each stream or consumer: its most urgent problem, or else a note.
        confirmed.sort(key=lambda finding: finding.level == "note")
        rows: dict[object, Finding] = {}
        for finding in drop_explained(confirmed):
            rows.setdefault(
                finding.path or (finding.rule, finding.account, finding.kind, finding.name), finding
            )
        findings = [*rows.values(), *run_added_rules(poll)]
        return sorted(findings, key=lambda finding: (finding.level == "note", finding.rule != PLUGIN_FAILED))


def run_added_rules(poll: PollResult) -> list[Finding]:
    """Return the findings of the rules from `natslab.extend`, and a note for each broken rule or plugin."""
    poll.added_rules = {}
    findings = [finding for rule in plugins.RULES.load_all().values() for finding in rule(poll)]
    return findings + [plugin_finding(failure) for failure in plugins.list_broken_plugins()]


def drop_explained(findings: list[Finding]) -> list[Finding]:
    """Return the findings without those that are only a symptom of another one."""
    refusing = any(finding.rule in ("full", "cannot write") for finding in findings)
    unwritable = {finding.name for finding in findings if finding.rule == "cannot write"}
    duplicates = {finding.name for finding in findings if finding.rule == "duplicate name"}
    # The health check has the reason why a server's replicas or its JetStream API are silent.
    failing = {
        f.name
        for f in findings
        if f.rule in ("unhealthy", "cannot write") and f.kind == "server" and f.level == "trouble"
    }
    return [
        finding
        for finding in findings
        if not (finding.rule == "not stored" and refusing)
        if not (finding.rule == "stream missing" and finding.name in unwritable)  # its replicas stepped down
        if not (finding.rule == "replica offline" and finding.name in failing)
        if not (finding.rule == "JetStream unavailable" and finding.server in failing)
        if not (finding.rule == "route down" and finding.name in duplicates)
    ]
