"""Keep accounts apart: a subject, a queue name or a stream's name has a meaning only within one account."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec.structs import replace

from natslab._util.jetstream_protocol import strip_domain
from natslab._util.subjects import covers, matches, overlaps, template_pattern
from natslab.tape.event import Hop
from natslab.views._contract import ViewState

_MAX_ARRIVALS = 100  # imports can form a cycle


def client_account(state: ViewState, client: str) -> str:
    """Return the name of a lab client's account; the default one if it is unknown."""
    return state.client_accounts.get(client, state.default_account)


def stream_account(state: ViewState, label: str) -> str:
    """Return the account of a stream, given its name on the tape: NAME, then any @ACCOUNT and @DOMAIN."""
    for suffix in label.split("@")[1:]:
        if suffix in state.crossings or suffix in state.client_accounts.values():
            return suffix
    return state.default_account


def find_arrivals(state: ViewState, publisher: str, subject: str) -> list[tuple[str, str]]:
    """Return each (account, subject) under which a client's message appears, directly or by imports."""
    return follow_imports(state, client_account(state, publisher), strip_domain(subject))


def follow_imports(state: ViewState, account: str, subject: str) -> list[tuple[str, str]]:
    """Return (account, subject), followed by each pair under which imports make that message appear."""
    arrivals = [(account, subject)]
    for origin, sent in arrivals:
        for source, target, destination in state.crossings.get(origin, ()):
            if len(arrivals) < _MAX_ARRIVALS and matches(template_pattern(source), sent):
                arrivals.append((target, strip_domain(_translate(sent, source, destination))))
    return arrivals


def reaches(state: ViewState, publisher: str, subject: str, account: str, patterns: Iterable[str]) -> bool:
    """Return whether a client's message matches one of `patterns` in `account`, directly or by imports."""
    arrivals = find_arrivals(state, publisher, subject)
    return any(matches(pattern, name) for pattern in patterns for owner, name in arrivals if owner == account)


def find_interest(state: ViewState, client: str, pattern: str) -> list[tuple[str, str]]:
    """Return each (account, pattern) under which the server registers a client's subscription.

    A stream import registers it in the exporter's account too, where it joins that account's queue groups.
    """
    account = client_account(state, client)
    interest = [(account, pattern)]
    for local, exporter, exported in state.stream_imports.get(account, ()):
        if covers(template_pattern(local), pattern):
            interest.append((exporter, template_pattern(_translate(pattern, local, exported))))
        elif overlaps(template_pattern(local), pattern):
            interest.append((exporter, exported))
    return interest


def has_interest(state: ViewState, client: str, pattern: str, account: str, subject: str) -> bool:
    """Return whether a client's subscription to `pattern` is a candidate for a message in `account`."""
    if not state.stream_imports:  # as in most labs; this runs for every message and member
        return matches(pattern, subject) and account == client_account(state, client)
    return any(owner == account and matches(p, subject) for owner, p in find_interest(state, client, pattern))


def list_crossings(state: ViewState, hops: Iterable[Hop]) -> list[Hop]:
    """Return the steps by which a traced message has entered other accounts.

    A server reports no export when it forwards an imported message to a leafnode. That only shows as an
    arrival in another account, for which the list has an "export" step too.
    """
    crossings, accounts, sent = [], set[str](), dict[str, str]()
    for hop in hops:
        account = state.account_aliases.get(hop.account, hop.account)
        if hop.step in ("export", "import"):
            crossings.append(replace(hop, account=account))
        elif hop.step == "egress":
            sent[hop.hop] = hop.subject
        elif (hop.step, hop.via) == ("in", "leafnode") and account and accounts and account not in accounts:
            subject = sent.get(hop.hop, hop.subject)
            crossings.append(replace(hop, step="export", account=account, subject=subject, to=hop.subject))
        if account and hop.step != "egress":
            accounts.add(account)
    return crossings


def _translate(subject: str, source: str, destination: str) -> str:
    """Return the name, under an import's pattern `destination`, of a subject that matches its `source`."""
    tokens, names = subject.split("."), _number_wildcards(source)
    values = dict(zip(names, tokens, strict=False)) | {">": ".".join(tokens[len(names) - 1 :])}
    return ".".join(values.get(name, name) for name in _number_wildcards(destination))


def _number_wildcards(pattern: str) -> list[str]:
    """Return a pattern's tokens with $1, $2 and so on in place of each `*`."""
    tokens = pattern.split(".")
    return [f"${tokens[: i + 1].count('*')}" if token == "*" else token for i, token in enumerate(tokens)]
