"""The text of the trust view: its headline, the note below it, and the table."""

from __future__ import annotations

from natslab.drawing.text import first_fitting, short_name
from natslab.views._contract import Table, describe_outage, describe_staleness
from natslab.views._counts import Count
from natslab.views.trust.state import Account, Fault, State

SECRETS_NOTE = "A password or token is sent to the server, but an nkey's seed never is."
#: Display text for the fault labels that are not shown as they are.
FAULT_LABELS = {
    "no login": "no credentials",
    "wrong method": "wrong credential type",
    "callout unreached": "callout not reached",
    "callout refused": "rejected by callout",
    "callout slow": "callout timed out",
    "grant dropped": "callout reply not used",
    "out of scope": "conflicts with its role",
    "bearer": "bearer not allowed",
    "source network": "address not allowed",
    "time of day": "outside allowed hours",
    "connection type": "wrong connection type",
}


def format_fault(fault: Fault) -> str:
    """Return the few words that name a fault in the picture."""
    return FAULT_LABELS.get(fault.label, fault.label)


def describe(state: State) -> tuple[str, str]:
    """Return a headline on what is broken and a note with its fix; without an operator, the last login."""
    if state.is_attached:
        return (
            "This view is not available for an attached NATS system.",
            "It needs the system's configuration and JWTs.",
        )
    if not state.branches():
        nothing = (
            "There is no such account."
            if state.of and state.trust.server
            else "No logins have been observed."
        )
        return describe_outage(state) or nothing, ""
    sentence, note = _describe_notable(state) or _describe_healthy(state)
    return sentence, describe_staleness(state) or note


def _describe_notable(state: State) -> tuple[str, str] | None:
    """Return the headline and note for an unpushed account, a notable login or a fault; None if none.

    A successful login is notable only without an operator.
    """
    for account, _ in state.shown():
        if account.stale:
            return (
                f"{short_name(account.name)} was changed but not pushed, so the server still uses the old "
                "JWT.",
                "Signing changes only the local file. The server gets the new JWT when you push it.",
            )
    order = {key: n for n, key in enumerate(state.logins)}
    rows = [row for _, rows in state.shown() for row in rows]
    for row in sorted(rows, key=lambda row: -order.get(row.user.id, -1)):
        refusal = (
            f"{short_name(row.user.user) or 'A client'} {'was refused' if row.refused else 'cannot log in'}"
        )
        if row.fault:
            return first_fitting(
                f"{refusal}: {row.fault.why}.", f"{refusal}: {format_fault(row.fault)}."
            ), row.fault.fix
        if row.login and not row.login.answer and not state.trust.operator:
            proof = "without credentials" if row.login.method == "none" else f"with its {row.login.method}"
            return f"{short_name(row.user.user) or 'A client'} connected {proof}.", SECRETS_NOTE
        if row.refused:
            return f"{refusal}.", "natslab could not determine why. Check the server's log."
    for account, _ in state.shown():
        if account.fault:
            return (
                f"No user can log in to {short_name(display_name(account))}: {format_fault(account.fault)}.",
                account.fault.fix,
            )
    return None


def _describe_healthy(state: State) -> tuple[str, str]:
    """Return the headline and note for when no account or user has a fault."""
    if operator := state.trust.operator:
        return (
            f"Every signature is valid, from the operator {short_name(operator.name)} down to each user.",
            "The server stores account JWTs but not users. Each user presents its own JWT when it connects.",
        )
    if all(row.user.method == "certificate" for row in state.rows()):
        return "No user is known to be locked out.", "The server maps each client's certificate to a user."
    return ("No user is known to be locked out.", SECRETS_NOTE)


def display_name(account: Account) -> str:
    """Return an account's name; "unknown" if only its key is known, "(none)" if neither is."""
    return account.name or ("unknown" if account.id else "(none)")


def format_signature(account: Account) -> str:
    """Return the status of an account's JWT: its fault's label, "change not pushed" or "verified"."""
    return account.fault.label if account.fault else "change not pushed" if account.stale else "verified"


def format_omitted(state: State) -> str:
    """Return what does not fit, e.g. "1 account and 3 users not shown"; "" if everything fits."""
    shown = state.shown()
    accounts, users = (
        len(state.branches()) - len(shown),
        len(state.rows()) - sum(len(rows) for _, rows in shown),
    )
    parts = [
        Count(n, not state.has_forgotten).format(noun)
        for n, noun in ((accounts, "account"), (users, "user"))
        if n
    ]
    return f"{' and '.join(parts)} not shown" if parts else ""


def table(state: State) -> Table:
    """Return a table with a row per shown user and, in operator mode, per account."""
    result = Table(["account", "user", "method", "last login", "finding"], [], [], ["more"])
    for account, rows in state.shown():
        if account.signed:
            result.rows.append([display_name(account), "", "", "", format_signature(account)])
            result.keys.append(f"account/{account.id}")
        for row in rows:
            method = f"JWT, role {row.user.role}" if row.user.role else row.user.method
            finding = (
                f"{row.fault.why}. {row.fault.fix}" if row.fault else "verified" if row.user.issuer else ""
            )
            result.rows.append([display_name(account), row.name, method, row.outcome, finding])
            result.keys.append(row.key)
    if omitted := format_omitted(state):
        result.rows.append(["", "", "", "", omitted])
        result.keys.append("more")
    return result
