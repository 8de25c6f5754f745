"""Check a login against the users or the token in a server's configuration."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from natslab._util.text import command, did_you_mean
from natslab.auth.logins.attempt import Attempt, Reason, Verdict

Settings = dict[str, Any]
GLOBAL = "$G"  # the account of users that are in no other
HAS_AN_NKEY = Reason(
    "wrong method",
    "the user authenticates with an nkey and has no password",
    "Omit the password, and the lab will sign with the user's seed.",
)


def iter_users(settings: Settings) -> Iterator[tuple[str, Settings]]:
    """Yield (account name, entry) for each user in a server's settings."""
    for account, block in {GLOBAL: settings.get("authorization", {}), **settings.get("accounts", {})}.items():
        for entry in block.get("users", []):
            yield account, entry


def identity(entry: Settings) -> str:
    """Return the name or else the public nkey by which the server identifies a user entry."""
    return str(entry.get("user") or entry.get("username") or entry.get("nkey", ""))


def method(entry: Settings) -> str:
    """Return how a user entry authenticates: "nkey", "password", "bcrypt" or "none"."""
    if "nkey" in entry:
        return "nkey"
    return "bcrypt" if _is_bcrypt(_get_password(entry)) else "password" if _get_password(entry) else "none"


def allowed_types(entry: Settings) -> list[str] | str | None:
    """Return the connection types to which a user entry is limited; None if it is not limited."""
    return entry.get("allowed_connection_types") or entry.get("connection_types")


def judge(attempt: Attempt, settings: Settings) -> Verdict:
    """Return the Verdict on a login: its user and account, and the first check that it fails, if any.

    A password for a bcrypt user is always judged wrong, so the reason is meaningful only after a refusal.
    """
    if token := settings.get("authorization", {}).get("token"):
        return Verdict("", GLOBAL, _find_token_fault(attempt, str(token)))
    entries = {identity(entry): (account, entry) for account, entry in iter_users(settings)}
    default = settings.get("no_auth_user", "") if attempt.method == "none" else ""
    name = str(attempt.sent.get("nkey") or attempt.sent.get("user") or default)
    if name not in entries:
        return Verdict(name, "", _unknown_user_reason(attempt, name, list(entries)))
    account, entry = entries[name]
    reason = attempt.find_type_fault(allowed_types(entry))
    if attempt.method == "password":
        reason = reason or _find_secret_fault("password", attempt.sent.get("pass", ""), _get_password(entry))
    return Verdict(name, account, reason)


def _get_password(entry: Settings) -> str:
    """Return a user entry's password or hash; "" if it has none."""
    return str(entry.get("password") or entry.get("pass") or "")


def _is_bcrypt(secret: str) -> bool:
    return secret.startswith(("$2a$", "$2b$", "$2x$", "$2y$"))


def _find_token_fault(attempt: Attempt, token: str) -> Reason | None:
    """Return why a login fails at a server that requires `token`; None if it sent that token."""
    if attempt.method == "token":
        return _find_secret_fault("token", attempt.sent["auth_token"], token)
    return Reason(
        "no login" if attempt.method == "none" else "wrong method",
        "no token was sent, and this server accepts only token authentication",
        "Pass the token with --token, or token= in Python.",
    )


def _find_secret_fault(kind: str, sent: str, stored: str) -> Reason | None:
    """Return why the `sent` password or token does not match the `stored` one; None if it matches.

    A bcrypt hash is not recomputed but assumed not to match: that is slow by design, and no other check
    remains. Sending the hash itself is a fault too.
    """
    label = f"wrong {kind}"
    if sent == stored and _is_bcrypt(stored):
        return Reason(
            label,
            "the bcrypt hash was sent",
            f"Send the {kind} itself. The hash belongs only in the server's configuration.",
        )
    if sent == stored:
        return None
    if sent.strip() == stored:
        return Reason(
            label,
            f"the {kind} has leading or trailing whitespace",
            "Strip spaces and newlines from it after reading it.",
        )
    return Reason(label, f"the {kind} is wrong", f"Send the {kind} that the server was configured with.")


def _unknown_user_reason(attempt: Attempt, name: str, names: list[str]) -> Reason:
    """Return the Reason for a login whose `name` is none of the configured `names`, by its method."""
    as_user = "Log in as a user: --user with --password, or lab.login in Python."
    unknown_nkey = "Add the public key (not the seed) to an account with %%natslab conf: users: [{nkey: U…}]"
    match attempt.method:
        case "password":
            add = command("%natslab user add", name[:60])
            guess = did_you_mean(name, names, 0.7)
            fix = f"{guess} Otherwise, add the user: {add}" if guess else f"Add the user: {add}"
            return Reason("unknown user", "no account has a password user with that name", fix)
        case "nkey":
            return Reason("unknown nkey", "no account has a user with that nkey", unknown_nkey)
        case "token":
            why = (
                "a token (or a user name without a password) was sent, but a server that defines "
                "users does not accept tokens"
            )
            return Reason("wrong method", why, as_user)
        case "JWT":
            why = "a JWT was sent, but this server does not trust any operator"
            return Reason("wrong method", why, "JWTs need operator mode: %natslab up --auth jwt")
    return Reason("no login", "no credentials were sent", as_user)
