"""Claims: what an operator, an account or a user may do, signed as a JWT of version 2."""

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
    """Those of a new operator."""
    return {"name": name, "sub": subject, "nats": {"type": "operator"}}


def account(name: str, subject: str) -> Claims:
    """Those of a new account: no limits, and no JetStream."""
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
    """Those of a user, or of the users of a role, before anything is limited."""
    return {"pub": {}, "sub": {}, **_NONE}


def user(name: str, subject: str, *, scoped: bool = False) -> Claims:
    """Those of a new user; one of a role (`scoped`) has none of its own."""
    may = {"pub": {}, "sub": {}} if scoped else permissions()
    return {"name": name, "sub": subject, "nats": {**may, "type": "user"}}


def signed(claims: Claims, seed: str, issued: int | None = None) -> str:
    """The token; `claims` gets its issuer, its time (`issued`, or now) and its id."""
    claims["nats"]["version"] = 2
    claims |= {"iss": keys.public(seed), "iat": issued or int(time.time()), "jti": ""}
    digest = hashlib.sha256(json.dumps(claims, sort_keys=True).encode()).digest()
    claims["jti"] = base64.b32encode(digest).decode().rstrip("=")
    said = ".".join(_packed(json.dumps(part, separators=(",", ":")).encode()) for part in (_HEADER, claims))
    return f"{said}.{_packed(keys.sign(seed, said.encode()))}"


def read(token: str) -> Claims:
    """What a token says. Raises CommandError when it is none, or not signed by its issuer."""
    token = token.strip()
    try:
        said, _, signature = token.rpartition(".")
        header, _, payload = said.partition(".")
        claims = load_json(_unpacked(payload))
        if load_json(_unpacked(header))["alg"] == "ed25519":
            raise OldVersion("That JWT has version 1, which natslab does not read.", "Run: nsc upgrade-jwt")
        issuer = claims["iss"]
        good = bool(keys.kind_of(issuer)) and keys.verified(issuer, said.encode(), _unpacked(signature))
    except LimitError as error:
        raise CommandError(f"That JWT cannot be read: {error}.", "Get a fresh copy of it.") from None
    except (ValueError, KeyError, TypeError):
        good = False
    if not good:
        raise CommandError("That is no NATS JWT, or it was changed after it was signed.", "Take it anew.")
    found: Claims = claims
    return found


def _packed(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def _unpacked(text: str) -> bytes:
    try:
        return base64.urlsafe_b64decode(text + "=" * (-len(text) % 4))
    except binascii.Error:
        raise ValueError(text) from None
