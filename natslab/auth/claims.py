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
_NONE = {"subs": -1, "data": -1, "payload": -1}


class OldVersion(CommandError):
    """A JWT of version 1, whose signature and fields differ."""


def operator(name: str, subject: str) -> Claims:
    """Return the claims of a new operator, whose public key is `subject`."""
    return {"name": name, "sub": subject, "nats": {"type": "operator"}}


def account(name: str, subject: str) -> Claims:
    """Return the claims of a new account without limits or JetStream; `subject` is its public key."""
    limits = {**_NONE, "imports": -1, "exports": -1, "wildcards": True, "conn": -1, "leaf": -1}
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


def permissions() -> Claims:
    """Return unrestricted permissions and limits, for a user or for a role's template."""
    return {"pub": {}, "sub": {}, **_NONE}


def user(name: str, subject: str, *, scoped: bool = False) -> Claims:
    """Return the claims of a new, unrestricted user; a `scoped` one has no limits of its own."""
    limits = {"pub": {}, "sub": {}} if scoped else permissions()
    return {"name": name, "sub": subject, "nats": {**limits, "type": "user"}}


def signed(claims: Claims, seed: str, issued: int | None = None) -> str:
    """Sign `claims` with `seed` and return the JWT.

    Sets the version, issuer, ID and issue time (`issued`, or now) in `claims`.
    """
    claims["nats"]["version"] = 2
    claims |= {"iss": keys.public(seed), "iat": issued or int(time.time()), "jti": ""}
    digest = hashlib.sha256(json.dumps(claims, sort_keys=True).encode()).digest()
    claims["jti"] = base64.b32encode(digest).decode().rstrip("=")
    content = ".".join(
        _packed(json.dumps(part, separators=(",", ":")).encode()) for part in (_HEADER, claims)
    )
    return f"{content}.{_packed(keys.sign(seed, content.encode()))}"


def read(token: str) -> Claims:
    """Verify a JWT's signature and return its claims. Raises CommandError if it is malformed or forged."""
    token = token.strip()
    try:
        content, _, signature = token.rpartition(".")
        header, _, payload = content.partition(".")
        claims = load_json(_unpacked(payload))
        if load_json(_unpacked(header))["alg"] == "ed25519":
            raise OldVersion("That JWT has version 1, which natslab does not read.", "Run: nsc upgrade-jwt")
        issuer = claims["iss"]
        valid = bool(keys.kind_of(issuer)) and keys.verified(issuer, content.encode(), _unpacked(signature))
    except LimitError as error:
        raise CommandError(f"That JWT cannot be read: {error}.", "Get a fresh copy of it.") from None
    except (ValueError, KeyError, TypeError):
        valid = False
    if not valid:
        raise CommandError("That is no NATS JWT, or it was changed after it was signed.", "Take it anew.")
    result: Claims = claims
    return result


def _packed(data: bytes) -> str:
    """Return `data` as URL-safe base64 without padding."""
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def _unpacked(text: str) -> bytes:
    """Decode URL-safe base64 without padding. Raises ValueError."""
    try:
        return base64.urlsafe_b64decode(text + "=" * (-len(text) % 4))
    except binascii.Error:
        raise ValueError(text) from None
