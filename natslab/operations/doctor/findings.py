"""The result type of diagnosis rules, and constructors of findings for each kind of resource."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Literal, NamedTuple

from natslab._util.plugins import LIST_COMMAND, TRACEBACK_HINT, Failure
from natslab._util.text import command, format_int, quoted
from natslab.explain.matching import find_entries
from natslab.operations.doctor.reports import Entry, Key, PollResult
from natslab.tape.overview import PLUGIN_FAILED, Evidence, Finding

_MAX_CAUSES = 2  # more would not fit a row of the overview
#: (words in a suggested command, the monitoring endpoint that shows the same); the first match counts.
_ENDPOINTS = (
    (("report health",), "healthz?details=true"),
    (("--state closed",), "connz?state=closed&sort=stop"),
    (("report connections", "natslab sample"), "connz?subs=true"),
    (("report routes",), "routez"),
    (("report gateways",), "gatewayz"),
    (("report leafnodes",), "leafz"),
    (("request accounts",), "accountz"),
    (("jetstream", "%js ", "account info"), "jsz?consumers=true&config=true"),
)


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


def advise(reason: str) -> str:
    """Return the catalogue's advice on an error text of the server; "" if it has none."""
    matches = find_entries(reason, is_about_nats=True)
    entry = next((match.entry for match in matches if match.entry.causes), None)
    if entry is None:
        return ""
    if len(entry.causes) == 1:
        return " ".join(entry.causes[0])
    causes = " ".join(cause for cause, _ in entry.causes[:_MAX_CAUSES])
    return f"Common causes: {causes} For details: %natslab explain {entry.name}"


def asset_finding(
    poll: PollResult, key: Key, entry: Entry, rule: str, sentence: str, evidence: Evidence, advice: str = ""
) -> Finding:
    """Return a finding about a stream or consumer, with an inspect command that suits the credentials."""
    kind = f"consumer on {key.stream}" if key.consumer else "stream"
    if key.domain != poll.domain:
        kind += f", domain {key.domain}"
    if key.account != poll.account:
        kind += f" in {poll.account_name(key.account)}"
    line = _asset_line(poll, key)
    name = key.consumer or key.stream
    path = ".".join(filter(None, key))
    return Finding(
        rule, name, kind, sentence, line, evidence, entry.server, key.account, path=path, advice=advice
    )


def _asset_line(poll: PollResult, key: Key) -> str:
    """Return `stream info` or `consumer info` if it would work, else a command that lists the asset."""
    noun, names = ("consumer", key[2:]) if key.consumer else ("stream", key[2:3])
    prefix, flags, reachable = "$JS.API", "", True
    if key.domain != poll.domain:
        prefix, flags = f"$JS.{key.domain}.API", command("--js-domain", key.domain)
        reachable = any(
            leafnode.get("account") == key.account and key.domain in leafnode.info.get("domains", ())
            for leafnode in poll.leafnodes.values()
        )
    has_leader = key.domain not in poll.leaderless_domains and (key in poll.consumers or key in poll.streams)
    permitted = key.account == poll.account and poll.account_may(
        ".".join((prefix, noun.upper(), "INFO", *names))
    )
    if permitted and reachable and has_leader:
        return command(f"%js {noun} info", *names, flags=flags)
    if key.account != poll.account or poll.system_may("JSZ"):
        details = "--consumer" if key.consumer else "--streams"
        return account_line("jetstream", key.account, details, "--config")
    return command("%js consumer report", key.stream) if key.consumer else "%js stream report"


def plugin_finding(failure: Failure) -> Finding:
    """Return the note that an added rule failed, or that a plugin could not be loaded."""
    evidence = Evidence("Not checked:", "this rule" if failure.kind == "rule" else "any rules that it adds")
    sentence = f"It {'failed' if failure.kind == 'rule' else 'could not be loaded'}: {failure.reason}"
    kind = f"{failure.kind} from {failure.origin}"
    return Finding(
        PLUGIN_FAILED,
        failure.name,
        kind,
        sentence,
        LIST_COMMAND,
        evidence,
        level="note",
        advice=TRACEBACK_HINT,
    )


def account_line(report: str, account: str, *flags: str) -> str:
    """Return the `server request` command for a report ("jetstream" or "accounts") on one account."""
    # Without --json, a notebook shows only which servers replied.
    return " ".join((f"%nats server request {report} --account", quoted(account), *flags, "--json"))


def report_line(poll: PollResult, links: Literal["routes", "gateways", "leafnodes"]) -> str:
    """Return the command that reports on a kind of link, or `server list` if that is not permitted."""
    report = {"routes": "ROUTEZ", "gateways": "GATEWAYZ", "leafnodes": "LEAFZ"}[links]
    return f"%nats server report {links}" if poll.system_may(report) else "%nats server list"


def connections_line(poll: PollResult) -> str:
    """Return the command that lists connections: of all accounts if that is permitted, else of one's own."""
    return f"%nats {'server' if poll.system_may('CONNZ') else 'account'} report connections"


def monitoring_line(poll: PollResult, finding: Finding) -> str:
    """Return the finding's command, or curl on a monitoring port if there is no login for that command."""
    line, urls = finding.line, poll.monitoring_urls
    needs_login = line.startswith("%nats server") or (
        line.startswith(("%nats ", "%js ", "%natslab sample")) and not poll.account
    )
    if not (urls and needs_login):
        return line
    path = next((path for words, path in _ENDPOINTS if any(word in line for word in words)), "varz")
    if finding.path and not path.startswith("healthz"):  # its name may contain any of those words
        path = _ENDPOINTS[-1][1]
    return command("curl -s", f"{urls.get(finding.server) or next(iter(urls.values()))}/{path}")


def server_finding(
    poll: PollResult, name: str, rule: str, sentence: str, evidence: Evidence, line: str = ""
) -> Finding:
    """Return a finding about a server; its suggested command is `line`, or else `%nats server info`."""
    server = poll.servers.get(name, {})
    real_name = server.get("server_name", name)
    # The command knows no labels such as NAME@CLUSTER, and a shared name might select the other server.
    shared = sum(other.get("server_name") == real_name for other in poll.servers.values()) > 1
    line = line or command("%nats server info", server["id"] if shared or real_name != name else name)
    return Finding(rule, name, "server", sentence, line, evidence, name)


def account_finding(
    poll: PollResult, account: str, rule: str, sentence: str, evidence: Evidence, tier: str = ""
) -> Finding:
    """Return a finding about an account, or about one tier of its JetStream limits."""
    line = "%nats account info"
    if account != poll.account or (
        poll.varz and (poll.leaderless_domains or not poll.account_may("$JS.API.INFO"))
    ):
        line = account_line("accounts" if account in poll.claims else "jetstream", account)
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
    line = connections_line(poll) + (" --state closed" if entry.get("stop") else "")
    return Finding(
        rule, name or entry.get("ip") or "?", kind, sentence, line, evidence, entry.server, account
    )
