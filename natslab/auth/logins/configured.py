"""Centralised authentication: a login held against the users or the token of a server's configuration."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from natslab._util.text import command, did_you_mean
from natslab.auth.logins.attempt import Attempt, Reason, Verdict

Settings = dict[str, Any]
GLOBAL = "$G"  # the account of users that stand in none
HAS_AN_NKEY = Reason(
    "wrong method", "it has an nkey, and no password", "Leave out the password: the lab signs with its seed."
)


def users(settings: Settings) -> Iterator[tuple[str, Settings]]:
    """Each user's account, and its entry."""
    for account, block in {GLOBAL: settings.get("authorization", {}), **settings.get("accounts", {})}.items():
        for entry in block.get("users", []):
            yield account, entry


def identity(entry: Settings) -> str:
    """What the server knows a user by: its name or its public nkey."""
    return str(entry.get("user") or entry.get("username") or entry.get("nkey", ""))


def method(entry: Settings) -> str:
    """How a user proves who it is: nkey, password, bcrypt, or none."""
    if "nkey" in entry:
        return "nkey"
    return "bcrypt" if _hashed(_password(entry)) else "password" if _password(entry) else "none"


def types(entry: Settings) -> list[str] | str | None:
    """The connection types to which a user is limited."""
    return entry.get("allowed_connection_types") or entry.get("connection_types")


def judge(attempt: Attempt, settings: Settings) -> Verdict:
    """Whose login it is; and, if it was refused, the first check that it fails."""
    if token := settings.get("authorization", {}).get("token"):
        return Verdict("", GLOBAL, _token(attempt, str(token)))
    known = {identity(entry): (account, entry) for account, entry in users(settings)}
    default = settings.get("no_auth_user", "") if attempt.method == "none" else ""
    name = str(attempt.sent.get("nkey") or attempt.sent.get("user") or default)
    if name not in known:
        return Verdict(name, "", _stranger(attempt, name, list(known)))
    account, entry = known[name]
    reason = attempt.wrong_type(types(entry))
    if attempt.method == "password":
        reason = reason or _secret("password", attempt.sent.get("pass", ""), _password(entry))
    return Verdict(name, account, reason)


def _password(entry: Settings) -> str:
    return str(entry.get("password") or entry.get("pass") or "")


def _hashed(secret: str) -> bool:
    return secret.startswith(("$2a$", "$2b$", "$2x$", "$2y$"))


def _token(attempt: Attempt, token: str) -> Reason | None:
    if attempt.method == "token":
        return _secret("token", attempt.sent["auth_token"], token)
    return Reason(
        "no login" if attempt.method == "none" else "wrong method",
        "no token was sent, and this server takes nothing else",
        "Send its token: --token, or token= in Python.",
    )


def _secret(kind: str, sent: str, kept: str) -> Reason | None:
    """A hash is not computed again: that is slow on purpose, and no other check is left."""
    label = f"wrong {kind}"
    if sent == kept and _hashed(kept):
        return Reason(label, "the bcrypt hash was sent", f"Send the {kind} itself; the hash is the server's.")
    if sent == kept:
        return None
    if sent.strip() == kept:
        return Reason(label, f"the {kind} has a space or a line end around it", "Strip it after reading it.")
    return Reason(label, f"the {kind} is wrong", f"Send the {kind} that the server was configured with.")


def _stranger(attempt: Attempt, name: str, known: list[str]) -> Reason:
    as_user = "Log in as a user: --user with --password, or lab.login in Python."
    unknown_nkey = "Add its public key, not its seed, to an account with %%natslab conf: users: [{nkey: U…}]"
    match attempt.method:
        case "password":
            add = command("%natslab user add", name[:60])
            guess = did_you_mean(name, known, 0.7)
            fix = f"{guess} Or add it: {add}" if guess else f"Add it: {add}"
            return Reason("unknown user", "no account has a user of that name with a password", fix)
        case "nkey":
            return Reason("unknown nkey", "no account has a user with that nkey", unknown_nkey)
        case "token":
            why = "a token (or a user without a password) was sent, and a server with users takes none"
            return Reason("wrong method", why, as_user)
        case "JWT":
            why = "the login is a JWT, and this server trusts no operator"
            return Reason("wrong method", why, "JWTs need operator mode: %natslab up --auth jwt")
    return Reason("no login", "no credentials were sent", as_user)
