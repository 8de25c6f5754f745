"""The trust view in words: its sentence and its table."""

from __future__ import annotations

from natslab._util.text import count_of
from natslab.drawing.text import fit, fitting, short_name
from natslab.views._contract import Table, silent, unheard
from natslab.views.trust.state import Account, State

WIRE = "A password or a token travels to the server. An nkey's seed never does."


def describe(state: State) -> tuple[str, str]:
    """What is broken and what mends it; without an operator, how the newest login ended."""
    if state.foreign:
        return "Whom an attached NATS trusts is not known here.", "That takes its configuration and its JWTs."
    if not state.branches():
        none = "There is no such account." if state.of and state.trust.server else "No login was seen."
        return unheard(state) or none, ""
    sentence, note = _news(state) or _calm(state)
    return fit(sentence, 850, "t16 w5"), silent(state) or fit(note, 850, "t13")


def _news(state: State) -> tuple[str, str] | None:
    for account, _ in state.shown():
        if account.stale:
            return (
                f"{short_name(account.name)} was changed but not pushed: the server goes by the old JWT.",
                "Signing changes a file. Only a push tells the server.",
            )
    order = {key: n for n, key in enumerate(state.logins)}
    rows = [row for _, rows in state.shown() for row in rows]
    for row in sorted(rows, key=lambda row: -order.get(row.user.id, -1)):
        who = f"{short_name(row.user.user) or 'A client'} {'was refused' if row.refused else 'cannot log in'}"
        if row.fault:
            return fitting(f"{who}: {row.fault.why}.", f"{who}: {row.fault.label}."), row.fault.fix
        if row.login and not row.login.answer and not state.trust.operator:
            proof = "without a login" if row.login.method == "none" else f"with its {row.login.method}"
            return f"{short_name(row.user.user) or 'A client'} got in {proof}.", WIRE
        if row.refused:
            return f"{who}.", "No reason was found; the server's log may have one."
    for account, _ in state.shown():
        if account.fault:
            return (
                f"Nobody can log in to {short_name(called(account))}: {account.fault.label}.",
                account.fault.fix,
            )
    return None


def _calm(state: State) -> tuple[str, str]:
    if operator := state.trust.operator:
        return (
            f"Every signature holds, from the operator {short_name(operator.name)} down to each user.",
            "The server keeps the accounts. It keeps no user: each brings its own JWT.",
        )
    return ("Nobody is known to be locked out.", WIRE)


def called(account: Account) -> str:
    """Also one that has no name."""
    return account.name or ("unknown" if account.id else "(none)")


def standing(account: Account) -> str:
    """What became of the operator's signature."""
    return account.fault.label if account.fault else "change not pushed" if account.stale else "verified"


def left_out(state: State) -> str:
    """What has no room; "" when all has."""
    shown = state.shown()
    accounts, users = (
        len(state.branches()) - len(shown),
        len(state.rows()) - sum(len(rows) for _, rows in shown),
    )
    parts = [count_of(n, what) for n, what in ((accounts, "account"), (users, "user")) if n]
    return f"{' and '.join(parts)} not shown" if parts else ""


def table(state: State) -> Table:
    """A row for each user, and in operator mode for each account."""
    out = Table(["account", "user", "method", "last login", "finding"], [], [], ["more"])
    for account, rows in state.shown():
        if account.signed:
            out.rows.append([called(account), "", "", "", standing(account)])
            out.keys.append(f"account/{account.id}")
        for row in rows:
            method = f"JWT, role {row.user.role}" if row.user.role else row.user.method
            finding = (
                f"{row.fault.why}. {row.fault.fix}" if row.fault else "verified" if row.user.issuer else ""
            )
            out.rows.append([called(account), row.name, method, row.outcome, finding])
            out.keys.append(row.key)
    if more := left_out(state):
        out.rows.append(["", "", "", "", more])
        out.keys.append("more")
    return out
