"""Invariant: error counters do not grow. Covers API errors, closed connections and the servers' counters."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from typing import NamedTuple

from natslab._util.text import format_elapsed, format_int, format_interval, pluralize
from natslab._util.times import unix_time
from natslab.operations.doctor.findings import (
    Candidate,
    account_finding,
    advise,
    client_finding,
    server_finding,
)
from natslab.operations.doctor.reports import MIN_SPAN, Entry, PollResult
from natslab.tape.overview import Bar, Evidence

RECENT = 120.0  # seconds within which closed connections count as an ongoing problem
_API_ADVISORIES = "$JS.EVENT.ADVISORY.API"
_TLS_FAILURE = "TLS Handshake Failure"
_TLS_TIMEOUT = f"{_TLS_FAILURE} at the timeout"  # the server has no separate reason for this

_ORDINARY = (
    "Client Closed", "Server Shutdown", "Read Error", "Write Error", "Kicked", "Internal Client",
    "Duplicate Route", "Route Removed", "Unknown State",
)  # fmt: skip
#: How many recent closes make a reason a problem; 0: it is always a note. For any other reason, also one that
#: a newer server adds, it is three.
_THRESHOLDS = {
    "Maximum Connections Exceeded": 1,
    "Maximum Account Connections Exceeded": 1,
    "Maximum Message Payload Exceeded": 2,
    "Maximum Control Line Exceeded": 2,
    "Maximum Subscriptions Exceeded": 2,
    # Short-lived credentials are closed on purpose, and a load balancer's TCP probe never logs in.
    "Authentication Expired": 0,
    "Authentication Timeout": 0,
    _TLS_FAILURE: 0,
}


def is_error(connection: Entry) -> bool:
    """Return whether the server closed a connection because of an error: any reason not in _ORDINARY."""
    return connection.get("reason") not in _ORDINARY


def check_closed_connections(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each client or leafnode and each error for which the server closed it.

    More than three clients with the same reason are merged into one finding.
    """
    groups = defaultdict(list)
    for entry in filter(is_error, poll.closed.values()):
        reason = str(entry.get("reason")).partition(" (")[0]
        if reason == _TLS_FAILURE and _reached_tls_timeout(poll, entry):
            reason = _TLS_TIMEOUT
        groups[reason, entry.get("account"), entry.client_name, entry.get("ip")].append(entry)
    by_reason = defaultdict(list)
    for (reason, *_), closes in groups.items():
        by_reason[reason].append(closes)
    for reason, clients in by_reason.items():
        # Many clients that are each closed once are one problem.
        many = len(clients) > 3
        for closes in [[entry for group in clients for entry in group]] if many else clients:
            candidate = _make_close_finding(poll, reason, closes)
            candidate.finding.kind += f", and {format_int(len(clients) - 1)} more" if many else ""
            yield candidate


def _tls_timeout(poll: PollResult, connection: Entry) -> float:
    """Return the TLS timeout in seconds of the listener that accepted a connection; 0 if it is unknown."""
    varz = poll.varz.get(connection.server, {})
    if connection.is_leafnode or connection.get("type") == "mqtt":
        varz = varz.get("leaf" if connection.is_leafnode else "mqtt") or {}
    return float(varz.get("tls_timeout") or 0)


def _reached_tls_timeout(poll: PollResult, connection: Entry) -> bool:
    """Return whether a closed connection lasted as long as its listener allows for the TLS handshake."""
    lifetime = unix_time(connection.get("stop")) - unix_time(connection.get("start"))
    # There is no upper bound, because a busy server closes it late.
    return 0 < 0.95 * _tls_timeout(poll, connection) <= lifetime


def _make_close_finding(poll: PollResult, reason: str, closes: list[Entry]) -> Candidate:
    """Return the candidate finding for connections closed for `reason`; a note unless it keeps happening."""
    moments = [poll.at - unix_time(entry.get("stop")) for entry in closes]
    times = pluralize(len(closes), "time")
    evidence = Evidence(times, f"closed: {reason}", moments=moments[:40], span=600)
    if reason == "Slow Consumer":
        evidence.words = "closed as a slow consumer"
        rule, sentence = (
            "slow consumer",
            "It reads too slowly, so the server disconnected it and messages were lost.",
        )
        advice = "Read faster, share the load in a queue group, or use a JetStream consumer."
        serious = len(closes) >= 3
    elif reason == _TLS_TIMEOUT:
        timeout = format_interval(_tls_timeout(poll, closes[-1]))
        rule, sentence = "TLS timeout", f"Its TLS handshakes do not finish within the timeout of {timeout}."
        advice = (
            "If clients fail to connect, raise timeout in the server's tls block, and check the CPU load at "
            "both ends and the network. A probe that connects and stays silent looks the same."
        )
        serious = False
    else:
        rule, sentence = (
            "closed by the server",
            f"The server closes its connections with the reason: {reason}.",
        )
        advice = advise(f"closed: {reason}") or "See the server log for details of each connection."
        threshold = _THRESHOLDS.get(reason, 3)
        servers_named = {entry.server for entry in closes}
        if closes[-1].get("type") == "mqtt" and reason == "Protocol Violation":
            advice = (
                "Check that its account has JetStream and a leader, as MQTT requires. The server log "
                "shows the cause."
            )
        elif reason == "Authentication Failure" and len(servers_named) == 1 < len(poll.varz):
            advice = (
                f"Only {closes[-1].server} has rejected it. If other servers accept it, compare their users "
                f"or account JWTs. {advice}"
            )
        # A peer that does not speak NATS, such as a scanner or an HTTP probe, is harmless.
        is_nats = any(entry.get("lang") or entry.get("mqtt_client") or entry.is_leafnode for entry in closes)
        recent = sum(seconds < RECENT for seconds in moments)
        serious = 0 < threshold <= recent and (is_nats or reason.startswith(("Maximum", "Authentication")))
    finding = client_finding(poll, closes[-1], rule, sentence, evidence)
    finding.advice, finding.level = advice, "trouble" if serious else "note"
    return Candidate(finding)


def check_api_errors(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each account in which many JetStream API requests fail.

    It is a note unless most fail, because looking up an asset before creating it also counts as an error.
    Yields nothing while there is no meta leader, which explains the failures.
    """
    if poll.leaderless_domains:
        return  # that explains them
    for (account, _, tier), entry in poll.accounts.items():
        failed, total = entry.delta("api.errors"), entry.delta("api.total")
        if tier or entry.span < MIN_SPAN or failed < max(5, 0.2 * total):
            continue
        bars = [Bar([(failed, "dead"), (max(0, total - failed), "done")])]
        evidence = Evidence(
            f"{format_int(failed)} of {format_int(total)}",
            "API requests failed",
            f"in {format_elapsed(entry.span)}",
            bars,
        )
        finding = account_finding(
            poll, account, "API errors", "Its JetStream API requests are failing.", evidence
        )
        finding.advice = "The advisories show each request and its error: nats events --js-advisory"
        if account != poll.account or not poll.account_may(_API_ADVISORIES, "subscribe"):
            finding.advice = (
                f"To see each request and its error, subscribe to {_API_ADVISORIES} as a user of that "
                "account who may do so."
            )
        finding.level = "trouble" if failed > 0.6 * total else "note"
        # Without direct get, a lookup of a missing key counts as an error, and a hit is not counted at all.
        lookups = [
            key.stream
            for key, stream in poll.streams.items()
            if key.account == account
            and stream.config.get("max_msgs_per_subject", 0) > 0
            and not stream.config.get("allow_direct")
        ]
        if lookups:
            finding.level = "note"
            finding.sentence += f" These may be lookups of missing keys in {lookups[0]}."
        yield Candidate(finding)


class ErrorCounter(NamedTuple):
    """A VARZ counter that stays constant in a healthy system, with the texts of its finding."""

    path: str
    label: str
    sentence: str
    advice: str
    serious: bool = True


_NETWORK = "Check the network between the servers and the load on the other server."
_COUNTERS = (
    *(
        ErrorCounter(f"{stats}.{field}", f"{kind} {label}", f"{sentence} {kind}.", _NETWORK)
        for stats, label, sentence in (
            ("slow_consumer_stats", "were slow consumers", "It cannot send fast enough over its"),
            ("stale_connection_stats", "went stale", "It gets no response to pings on its"),
        )
        for field, kind in (("routes", "routes"), ("gateways", "gateways"), ("leafs", "leafnodes"))
    ),
    ErrorCounter(
        "pinned_account_fails",
        "logins refused",
        "It rejects logins from accounts that are not pinned.",
        "Add the account to resolver_pinned_accounts.",
    ),
    ErrorCounter(
        "stalled_clients",
        "stalls",
        "It is slowing publishers down because a subscriber cannot keep up.",
        "Look for the connection with the most pending bytes.",
        serious=False,
    ),
)


def check_server_counters(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for the first growing error counter of each server."""
    for name, entry in poll.server_stats.items():
        if counter := next((counter for counter in _COUNTERS if entry.delta(counter.path) > 0), None):
            grown = format_int(entry.delta(counter.path))
            evidence = Evidence(grown, counter.label, f"in {format_elapsed(entry.span)}")
            finding = server_finding(poll, name, "server errors", counter.sentence, evidence)
            finding.advice, finding.level = counter.advice, "trouble" if counter.serious else "note"
            yield Candidate(finding)


def check_slow_consumer_counts(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each server whose account statistics count slow consumers.

    This covers accounts whose closed connections cannot be listed. It is a note unless the count has just
    grown.
    """
    for entry in poll.account_stats.values():
        if total := entry.get("slow_consumers"):
            grown = entry.delta("slow_consumers")
            evidence = Evidence(
                format_int(total), f"slow consumers on {entry.server}", f"{format_int(grown)} new"
            )
            sentence = "Some of its clients have read too slowly and lost messages."
            finding = account_finding(poll, poll.account, "slow consumer", sentence, evidence)
            finding.line = "%nats account report statistics"
            finding.advice = "To identify them, check the server log or log in to the system account."
            finding.level = "trouble" if grown > 0 else "note"
            yield Candidate(finding)
