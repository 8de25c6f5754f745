"""The result type of diagnosis rules, and constructors of findings for each kind of resource."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from natslab._util.text import command, format_int
from natslab.sources.diagnosis.reports import Entry, Key, PollResult
from natslab.tape.overview import Evidence, Finding


class Candidate(NamedTuple):
    """A candidate finding, reported once it has persisted for `hold` seconds (like `for` in an alert)."""

    finding: Finding
    hold: float = 0.0
    note_for: float = 0.0  # seconds for which a problem is first reported as a note


def most_urgent(candidates: Iterable[Candidate | None]) -> Iterator[Candidate]:
    """Yield the non-None candidates in order, stopping after the first problem that has no hold time.

    A candidate that is still on hold must not hide later ones. The RuleEngine reports the first that is
    confirmed.
    """
    for candidate in filter(None, candidates):
        yield candidate
        if candidate.finding.level == "trouble" and not (candidate.hold or candidate.note_for):
            return


def as_summary(finding: Finding, count: int) -> Candidate:
    """Change `finding` into a note that represents `count` similar ones, and return it as a candidate.

    If `count` is above 1, ", and N more" is appended to `finding.kind`.
    """
    finding.level = "note"
    finding.kind += f", and {format_int(count - 1)} more" if count > 1 else ""
    return Candidate(finding)


def asset_finding(
    poll: PollResult, key: Key, entry: Entry, rule: str, sentence: str, evidence: Evidence, advice: str = ""
) -> Finding:
    """Return a finding about a stream or consumer, with an inspect command that suits the credentials."""
    kind = f"consumer on {key.stream}" if key.consumer else "stream"
    domain = command("--js-domain", key.domain) if key.domain != poll.domain else ""
    if domain:
        kind += f", domain {key.domain}"
    if key.account != poll.account:
        kind += f" in {poll.account_name(key.account)}"
        flags = "--consumer --config" if key.consumer else "--streams --config"
        line = command("%nats server request jetstream --account", key.account, flags=flags)
    elif key.consumer:
        line = command("%js consumer info", key.stream, key.consumer, flags=domain)
    else:
        line = command("%js stream info", key.stream, flags=domain)
    name = key.consumer or key.stream
    path = ".".join(filter(None, key))
    return Finding(
        rule, name, kind, sentence, line, evidence, entry.server, key.account, path=path, advice=advice
    )


def server_finding(name: str, rule: str, sentence: str, evidence: Evidence, line: str = "") -> Finding:
    """Return a finding about a server; its suggested command is `line`, or else `%nats server info`."""
    return Finding(rule, name, "server", sentence, line or command("%nats server info", name), evidence, name)


def account_finding(
    poll: PollResult, account: str, rule: str, sentence: str, evidence: Evidence, tier: str = ""
) -> Finding:
    """Return a finding about an account, or about one tier of its JetStream limits."""
    line = "%nats account info"
    if account != poll.account:
        line = command("%nats server request jetstream --account", account)
    kind = f"account, tier {tier}" if tier else "account"
    return Finding(rule, poll.account_name(account), kind, sentence, line, evidence, account=account)


def client_finding(poll: PollResult, entry: Entry, rule: str, sentence: str, evidence: Evidence) -> Finding:
    """Return a finding about an open or closed connection of a client or leafnode."""
    name, account = entry.client_name, entry.get("account")
    kind = "leafnode" if entry.is_leafnode else "MQTT client" if entry.get("type") == "mqtt" else "client"
    kind = kind if name else f"unnamed {kind}s"
    # A refused connection is in no account, which the server reports as the global one.
    if account != poll.account and not str(entry.get("reason")).startswith(("Authentication", "TLS")):
        kind += f" in {poll.account_name(account)}"
    line = f"%nats {'server' if poll.varz else 'account'} report connections"
    line += " --state closed" if entry.get("stop") else ""
    return Finding(
        rule, name or entry.get("ip") or "?", kind, sentence, line, evidence, entry.server, account
    )
