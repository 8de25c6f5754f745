"""Credentials from connection flags: passwords, tokens, nkey seeds, JWTs and credentials files."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from natslab._util import notices
from natslab.auth.creds_file import SEED, parse_creds
from natslab.clients.external import Credentials
from natslab.commands.common import locations
from natslab.errors import ClientError, CommandError, NatslabError

#: Set beside `user` when it comes from a context, where a user without a password is not a token.
LITERAL_USER = "literal_user"


def read_jwt(path: Path) -> str:
    """Return the user's JWT in a credentials file, or "" if it has none. Raises ClientError."""
    return parse_creds(locations.read_file(path))[0]


def from_flags(flags: Mapping[str, Any], in_url: bool) -> Credentials:
    """Choose and read credentials with the nats CLI's precedence: URL, user, creds, nkey, jwt.

    `in_url`: every server URL contains credentials. A token accompanies the others, and a JWT accompanies
    a user, as auth callouts need. Each flag that is not used causes a warning.

    Raises NatslabError.
    """
    given = {
        name for name in ("user", "password", "token", "creds", "nkey", "jwt", "seed") if flags.get(name)
    }
    fields = {} if in_url else _password_or_token(flags)
    used = set() if in_url else {"token", *(("user", "password") if "user" in given else ())}
    has_user = in_url or "user" in fields
    kinds = ("creds", "jwt") if has_user else ("creds", "nkey", "jwt")
    if kind := next((kind for kind in kinds if kind in given), None):
        used |= {"jwt", "seed"} if kind == "jwt" else {kind}
        try:
            fields |= _read_keys(kind, flags)
        except NatslabError as error:
            if not has_user:
                raise
            notices.warn(f"--{kind} is ignored. {error.what}")
    if not fields and not in_url:
        if "password" in given:
            raise CommandError("--password requires --user.", "Add --user NAME.")
        if "seed" in given:
            raise CommandError(
                "--seed requires --jwt.", "Add --jwt, or use --nkey FILE to authenticate with an NKey."
            )
    for name in sorted(given - used):
        winner = "the credentials in the URL" if in_url else "other credentials"
        notices.warn(f"--{name} is ignored because {winner} take precedence.")
    return Credentials(**fields)


def _password_or_token(flags: Mapping[str, Any]) -> dict[str, str]:
    """Return the "user", "password" and "token" that the flags provide, reading any given as a URI.

    Keys without a value are omitted. A user without a password becomes the token, unless it comes from a
    context.
    """
    fields = {}
    if flags.get("user") and (flags.get("password") or flags.get(LITERAL_USER)):
        fields = {
            "user": str(flags["user"]),
            "password": locations.read_secret(flags.get("password"), "password"),
        }
    # As in the CLI, --user without a password is a token.
    if token := flags.get("token") or (None if fields else flags.get("user")):
        fields["token"] = locations.read_secret(token, "token")
    return fields


def _read_keys(kind: str, flags: Mapping[str, Any]) -> dict[str, str]:
    """Return the "jwt" and "seed" that --creds, --nkey or --jwt (`kind`) provides. Raises ClientError.

    --nkey gives only "seed", and --jwt without --seed only "jwt".
    """
    if kind == "jwt":
        token = parse_creds(locations.read_secret(flags["jwt"], "jwt"))[0]
        if not token:
            raise ClientError(
                "The value given for --jwt is not a valid JWT.",
                "Pass either the JWT itself (eyJ…) or a file that contains it (file://PATH).",
            )
        if not flags.get("seed"):
            return {"jwt": token}  # a bearer token
        return {
            "jwt": token,
            "seed": _extract_user_seed(locations.read_secret(flags["seed"], "seed"), "--seed"),
        }
    value = flags[kind]
    literal = isinstance(value, str) and "\n" in value and not locations.scheme_of(value)  # from Python
    text = value if literal else locations.read(value, kind)
    embedded = literal or locations.scheme_of(value) == "data"
    source = f"The text given as --{kind}" if embedded else repr(str(value)[:300])
    if kind == "nkey":
        return {"seed": _extract_user_seed(text, source)}
    token, seed = parse_creds(text)
    if not token or not seed:
        raise ClientError(
            f"{source} is not a credentials file.",
            "A credentials file contains a user JWT and an NKey seed, each between BEGIN and END lines.",
        )
    return {"jwt": token, "seed": _extract_user_seed(seed, source)}


def _extract_user_seed(text: str, source: str) -> str:
    """Return the user nkey seed in `text`. Raises ClientError, which names `source`, if it has none."""
    from natslab.auth import keys  # slow to import

    match = SEED.search(text)
    if match is None:
        raise ClientError(
            f"{source} does not contain an NKey seed.", "A seed is 58 characters long and starts with SU."
        )
    if (kind := keys.kind_of(match[0])) != "user":
        problem = f"a seed of type {kind}" if kind else "an invalid seed"
        raise ClientError(
            f"{source} contains {problem}.", "A user seed is 58 characters long and starts with SU."
        )
    return match[0]
