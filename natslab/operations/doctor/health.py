"""Invariant: every server passes its own health check (HEALTHZ). Findings quote the server's reason."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator
from typing import NamedTuple

from natslab._util.escaping import escape_line
from natslab._util.redaction import redact
from natslab._util.text import join_names, natural_key, pluralize
from natslab.operations.doctor import replication
from natslab.operations.doctor.findings import Candidate, advise, asset_finding, server_finding
from natslab.operations.doctor.reports import Entry, Key, PollResult
from natslab.tape.overview import Evidence, Finding

RECOVERY = 300.0  # seconds for which recovering or catching up is only a note
MAX_ASSETS = 3  # failing streams, consumers and accounts of one server that get a finding each
_MAX_REASON = 300  # characters
_LINE = "%nats server report health"

_WRITE_ERROR = re.compile(r"write error: ")  # it lasts until the server restarts
_RECOVERING = re.compile(r"recovering meta|catching up$")
#: These only say that a RAFT group has no leader or is behind it. Before 2.11, "not current" has no cause.
_NOT_CURRENT = re.compile(r"recovering meta|(meta leader|node unhealthy|catching up|is not current)$")


class Failure(NamedTuple):
    """One error of a server's health check. The parts of `key` that it does not concern are empty."""

    server: str
    key: Key
    reason: str


def list_failures(poll: PollResult) -> list[Failure]:
    """Return the errors in all HEALTHZ replies, by server, with each reason redacted and on one line."""
    failures = []
    for server, health in poll.health.items():
        if health.get("status") == "ok":
            continue
        domain = str(poll.servers.get(server, {}).get("domain", ""))
        for error in health.get("errors") or [health]:  # without details there is only "error"
            account, stream, consumer = (str(error.get(f) or "") for f in ("account", "stream", "consumer"))
            reason = escape_line(redact(str(error.get("error") or health.get("status") or "no reason given")))
            failures.append(Failure(server, Key(account, domain, stream, consumer), reason))
    return sorted(failures, key=lambda failure: (natural_key(failure.server), failure.key))


def check_health(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each server, account, stream and consumer that fails a health check.

    Many failures on one server are one finding about that server. A missing leader or a lagging replica that
    another rule reports is left out.
    """
    by_server: dict[str, list[Failure]] = defaultdict(list)
    failures = list_failures(poll)
    explained = _find_explained(poll) if failures else set()
    for failure in failures:
        if not (_NOT_CURRENT.search(failure.reason) and explained & _causes(failure.key)):
            by_server[failure.server].append(failure)
    by_key: dict[Key, list[Failure]] = defaultdict(list)
    for group in by_server.values():
        if len(group) > MAX_ASSETS or not all(failure.key.account for failure in group):
            yield _make_candidate(poll, group, about_server=True)
        else:
            for failure in group:
                by_key[failure.key].append(failure)
    for group in by_key.values():
        yield _make_candidate(poll, group, about_server=False)


def _path(key: Key) -> str:
    """Return a key as the `path` of a finding."""
    return ".".join(filter(None, key))


def _causes(key: Key) -> set[tuple[str, str]]:
    """Return the groups whose missing leader or lag would explain that `key` is not current."""
    if not key.stream:
        return {("meta", key.domain)}
    return {("asset", _path(key)), ("asset", _path(key._replace(consumer="")))}


def _find_explained(poll: PollResult) -> set[tuple[str, str]]:
    """Return the meta groups, streams and consumers that other rules report as leaderless or lagging."""
    reported = (*replication.check_replicas(poll), *replication.check_leaderless_consumers(poll))
    paths = {*map(_path, poll.missing), *(candidate.finding.path for candidate in reported)}
    return {("asset", path) for path in paths} | {("meta", domain) for domain in poll.leaderless_domains}


def _make_candidate(poll: PollResult, failures: list[Failure], *, about_server: bool) -> Candidate:
    """Return the finding for the failures of one server, or for those of one asset on several servers."""
    worst = min(
        failures, key=lambda f: (not _WRITE_ERROR.search(f.reason), bool(_RECOVERING.search(f.reason)))
    )
    server, key, reason = worst
    cannot_write = bool(_WRITE_ERROR.search(reason))
    rule = "cannot write" if cannot_write else "unhealthy"
    if len(reason) > _MAX_REASON:  # the cause is at the end, after a path
        reason = f"{reason[: _MAX_REASON // 2]}…{reason[-_MAX_REASON // 2 :]}"
    state = "It cannot write to its store" if cannot_write else "It fails the health check"
    if about_server:
        names = sorted({f.key.consumer or f.key.stream or poll.account_name(f.key.account) for f in failures})
        evidence = Evidence(pluralize(len(failures), "error"), "in its health check")
        evidence.more = ", ".join(names[:10])[:200]
        finding = server_finding(poll, server, rule, f"{state}: {reason}", evidence, _LINE)
    else:
        servers = [failure.server for failure in failures]
        evidence = Evidence(f"{len(servers)} of {len(poll.health)}", "health checks report it")
        sentence = f"{state} on {join_names(servers)}: {reason}"
        if key.stream:
            finding = asset_finding(poll, key, Entry(server, poll.at, {}), rule, sentence, evidence)
            finding.line = _LINE  # `stream info` does not show the error, and may get no reply
        else:
            name = poll.account_name(key.account)
            finding = Finding(rule, name, "account", sentence, _LINE, evidence, server, key.account)
    if cannot_write:
        finding.advice = (
            f"Check the free space, permissions and mount of the store directory on {server}. Then restart "
            "that server, which keeps the error until then."
        )
        return Candidate(finding)
    finding.advice = advise(worst.reason) or f"Look for the first error about it in the log of {server}."
    return Candidate(finding, replication.CATCH_UP, RECOVERY if _RECOVERING.search(worst.reason) else 0.0)
