"""Observe logins, and changes of accounts."""

from __future__ import annotations

from collections.abc import Iterator

from natslab.tape.event import Snap
from natslab.tape.observations.context import MAX_ENTRIES, Context, credit
from natslab.tape.observations.observation import Handlers, Observation, clip

_PROOFS = {"none": "without credentials", "nkey": "with an nkey", "JWT": "with a user JWT"}


def on_login(context: Context, event: Snap) -> Iterator[Observation]:
    """Observe that a server accepts or refuses a user's credentials."""
    login = event.data
    if not login["answer"]:
        observation = _observe_login(login["user"], login["account"], login["method"])
        mappings = [each for each in context.shared.get(login["account"], ()) if each.startswith("mapped ")]
        if login.get("callout"):
            observation.reason = "callout"
        elif len(mappings) == 1:
            observation.reason, observation.evidence = "stated", f"That account {mappings[0]}"
        yield observation
        return
    why = clip(login.get("fault", {}).get("why", ""), 140)
    yield Observation(
        "login refused", actors=credit(login["user"]), detail=clip(login["answer"], 60),
        reason=why and "stated", evidence=f"The cause: {why}",
    )  # fmt: skip


def _observe_login(user: str, account: str, method: str) -> Observation:
    target = f"to account {clip(account)} " if account else ""
    return Observation(
        "logged in", actors=credit(user), detail=target + _PROOFS.get(method, f"with a {method}")
    )


def _observe_signatures(context: Context, event: Snap) -> Iterator[Observation]:
    """Observe the trusted operator, and new revocations. A poll finds them only later."""
    operator, accounts = event.data.get("operator"), event.data.get("accounts", ())
    if not operator:
        return
    revoked = [
        (f"{account['id']} {key}", account["name"], name or ("all users" if key == "*" else "a user"))
        for account in accounts
        for key, name in account.get("revoked", {}).items()
    ][:MAX_ENTRIES]
    if operator["id"] != context.operator:
        yield Observation(
            "trusted", actors=credit(event.place), detail=clip(operator["name"]), reason="chain of trust"
        )
    for key, account, user in revoked:
        if key not in context.revoked:
            yield Observation("revoked", actors=credit(account), detail=clip(user), reason="revocation")
    context.operator, context.revoked = operator["id"], [key for key, _, _ in revoked]


def on_trust(context: Context, event: Snap) -> Iterator[Observation]:
    """Observe changes of JWTs, and logins with a certificate, which have no event of their own."""
    yield from _observe_signatures(context, event)
    unpushed = [each["name"] for each in event.data.get("accounts", ()) if each.get("stale")][:MAX_ENTRIES]
    for name in unpushed:
        if name not in context.unpushed:
            yield Observation("unpushed", actors=credit(name), reason="old jwt")
    users = event.data.get("users", ())
    users = [each for each in users if each["method"] == "certificate" and each["connections"]]
    for user in users[:MAX_ENTRIES]:
        if user["user"] not in context.certified:
            yield _observe_login(user["user"], user["account"], user["method"])
    context.unpushed, context.certified = unpushed, [each["user"] for each in users[:MAX_ENTRIES]]


def on_token_revoked(_: Context, __: Snap) -> Iterator[Observation]:
    """Observe that the auth callout service stops accepting a token."""
    yield Observation("token revoked", reason="checked at login")


def on_accounts(context: Context, event: Snap) -> Iterator[Observation]:
    """Observe that an export, import or mapping is added or removed."""
    previous, context.shared = context.shared, {}
    for name, account in list(event.data.items())[:MAX_ENTRIES]:
        phrases = [f"exported the {kind} {clip(subject)}" for kind, subject in account["exports"]]
        for kind, exporter, subject, local in account["imports"]:
            renamed = f" as {clip(local)}" if local != subject else ""
            phrases.append(f"imported the {kind} {clip(subject)} from {clip(exporter)}{renamed}")
        for source, destinations in account.get("mappings", {}).items():
            phrases.append(f"mapped {clip(source)} to {clip(' or '.join(destinations))}")
        old, new = previous.get(name, []), context.shared.setdefault(name, phrases[:MAX_ENTRIES])
        removed = [f"no longer {each}" for each in old if each not in phrases]
        for change in removed + [each for each in new if each not in old]:
            yield Observation("shared", actors=credit(name), detail=change)


def on_violation(_: Context, event: Snap) -> Iterator[Observation]:
    """Name the user of a refused operation whose client is unknown."""
    if not event.data["client"]:
        yield Observation("actor", actors=credit(event.data["user"]), detail="denied")


HANDLERS: Handlers = {
    "login": on_login,
    "trust": on_trust,
    "token revoked": on_token_revoked,
    "accounts": on_accounts,
    "violation": on_violation,
}
