"""Create, sign and read the claims of operators, accounts and users as version 2 JWTs."""

from __future__ import annotations

import base64
import binascii
import hashlib
import json
import time
from typing import Any

from natslab._util.files import LimitError, load_json
from natslab.auth import keys
from natslab.errors import CommandError

Claims = dict[str, Any]

_HEADER = {"typ": "JWT", "alg": "ed25519-nkey"}
_UNLIMITED = {"subs": -1, "data": -1, "payload": -1}


class OldVersion(CommandError):
    """A JWT of version 1, whose signature and fields differ."""


def new_operator(name: str, subject: str) -> Claims:
    """Return the claims of a new operator, whose public key is `subject`."""
    return {"name": name, "sub": subject, "nats": {"type": "operator"}}


def new_account(name: str, subject: str) -> Claims:
    """Return the claims of a new account without limits or JetStream; `subject` is its public key."""
    limits = {**_UNLIMITED, "imports": -1, "exports": -1, "wildcards": True, "conn": -1, "leaf": -1}
    return {
        "name": name,
        "sub": subject,
        "nats": {
            "limits": limits,
            "default_permissions": {"pub": {}, "sub": {}},
            "authorization": {},
            "type": "account",
        },
    }


def new_permissions() -> Claims:
    """Return unrestricted permissions and limits, for a user or for a role's template."""
    return {"pub": {}, "sub": {}, **_UNLIMITED}


def new_user(name: str, subject: str, *, scoped: bool = False) -> Claims:
    """Return the claims of a new, unrestricted user; a `scoped` one has no limits of its own."""
    limits = {"pub": {}, "sub": {}} if scoped else new_permissions()
    return {"name": name, "sub": subject, "nats": {**limits, "type": "user"}}


def sign(claims: Claims, seed: str, issued: int | None = None) -> str:
    """Sign `claims` with `seed` and return the JWT.

    Sets the version, issuer, ID and issue time (`issued`, or now) in `claims`.
    """
    claims["nats"]["version"] = 2
    claims |= {"iss": keys.public_key(seed), "iat": issued or int(time.time()), "jti": ""}
    digest = hashlib.sha256(json.dumps(claims, sort_keys=True).encode()).digest()
    claims["jti"] = base64.b32encode(digest).decode().rstrip("=")
    content = ".".join(
        _b64encode(json.dumps(part, separators=(",", ":")).encode()) for part in (_HEADER, claims)
    )
    return f"{content}.{_b64encode(keys.sign(seed, content.encode()))}"


def read(token: str) -> Claims:
    """Verify a JWT's signature and return its claims. Raises CommandError if it is malformed or forged.

    A version 1 JWT raises OldVersion. Expiry is not checked.
    """
    token = token.strip()
    try:
        content, _, signature = token.rpartition(".")
        header, _, payload = content.partition(".")
        claims = load_json(_b64decode(payload))
        if load_json(_b64decode(header))["alg"] == "ed25519":
            raise OldVersion(
                "This is a version 1 JWT, which natslab cannot read.",
                "Convert an operator with `nsc upgrade-jwt`, and an account or user with any `nsc edit`.",
            )
        issuer = claims["iss"]
        valid = bool(keys.kind_of(issuer)) and keys.verify(issuer, content.encode(), _b64decode(signature))
    except LimitError as error:
        raise CommandError(
            f"The JWT cannot be read: {error}.", "Get a new copy of the JWT from its issuer."
        ) from None
    except (ValueError, KeyError, TypeError):
        valid = False
    if not valid:
        raise CommandError(
            "This is not a valid NATS JWT, or it was modified after it was signed.",
            "Get a new copy of the JWT from its issuer.",
        )
    result: Claims = claims
    return result


def read_unverified(token: str) -> Claims:
    """Return the claims of a JWT of any version without checking its signature; {} if it is malformed."""
    try:
        claims = load_json(_b64decode(token.strip().split(".")[1]))
    except (ValueError, IndexError):
        return {}
    return claims if isinstance(claims, dict) else {}


def _b64encode(data: bytes) -> str:
    """Return `data` as URL-safe base64 without padding."""
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def _b64decode(text: str) -> bytes:
    """Decode URL-safe base64 without padding. Raises ValueError."""
    try:
        return base64.urlsafe_b64decode(text + "=" * (-len(text) % 4))
    except binascii.Error:
        raise ValueError(text) from None
