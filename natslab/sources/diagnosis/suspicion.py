"""The result of a rule, and constructors of findings for each kind of resource."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from natslab._util.text import amount, command
from natslab.sources.diagnosis.reports import Entry, Key, Round
from natslab.tape.overview import Evidence, Finding


class Suspicion(NamedTuple):
    """A finding that is told once it has held for `patience` seconds (`for` in an alerting rule)."""

    finding: Finding
    patience: float = 0.0
    note_for: float = 0.0  # seconds for which a trouble is first reported as a note


def most_urgent(suspicions: Iterable[Suspicion | None]) -> Iterator[Suspicion]:
    """Yield the results of some checks of one thing, up to the first trouble that is certain.

    What is still on hold must not hide what comes after it. The verdict reports the first that is sure.
    """
    for suspicion in filter(None, suspicions):
        yield suspicion
        if suspicion.finding.level == "trouble" and not (suspicion.patience or suspicion.note_for):
            return


def as_summary(finding: Finding, count: int) -> Suspicion:
    """Turn a finding into one note that stands for `count` of its kind."""
    finding.level = "note"
    finding.kind += f", and {amount(count - 1)} more" if count > 1 else ""
    return Suspicion(finding)


def about(
    now: Round, key: Key, entry: Entry, rule: str, sentence: str, evidence: Evidence, advice: str = ""
) -> Finding:
    """A finding about a stream or consumer, with a line that works with the logins that there are."""
    kind = f"consumer on {key.stream}" if key.consumer else "stream"
    domain = command("--js-domain", key.domain) if key.domain != now.domain else ""
    if domain:
        kind += f", domain {key.domain}"
    if key.account != now.account:
        kind += f" in {now.name_of(key.account)}"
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


def about_server(name: str, rule: str, sentence: str, evidence: Evidence, line: str = "") -> Finding:
    """Return a finding about a server."""
    return Finding(rule, name, "server", sentence, line or command("%nats server info", name), evidence, name)


def about_account(
    now: Round, account: str, rule: str, sentence: str, evidence: Evidence, tier: str = ""
) -> Finding:
    """Return a finding about an account, or about one tier of its JetStream limits."""
    line = "%nats account info"
    if account != now.account:
        line = command("%nats server request jetstream --account", account)
    kind = f"account, tier {tier}" if tier else "account"
    return Finding(rule, now.name_of(account), kind, sentence, line, evidence, account=account)


def about_client(now: Round, entry: Entry, rule: str, sentence: str, evidence: Evidence) -> Finding:
    """Return a finding about an open or closed connection of a client or leafnode."""
    name, account = entry.client_name, entry.get("account")
    kind = "leafnode" if entry.is_leafnode else "MQTT client" if entry.get("type") == "mqtt" else "client"
    kind = kind if name else f"{kind}s without a name"
    # A refused connection is in no account, which the server reports as the global one.
    if account != now.account and not str(entry.get("reason")).startswith(("Authentication", "TLS")):
        kind += f" in {now.name_of(account)}"
    line = f"%nats {'server' if now.varz else 'account'} report connections"
    line += " --state closed" if entry.get("stop") else ""
    return Finding(
        rule, name or entry.get("ip") or "?", kind, sentence, line, evidence, entry.server, account
    )
