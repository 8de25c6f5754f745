"""Redaction: what must not stand in an output, a picture, a tape or a log line."""

from __future__ import annotations

import re

from natslab.text import without_userinfo

MASK = "****"
_SHORTEST = 12  # a password such as "till" is a word too, and would vanish from every sentence

_BY_SHAPE = re.compile(
    r"S[OAUNCX][A-Z2-7]{56}\b"  # an nkey's seed
    r"|eyJ[\w-]{20,200}\.eyJ[\w.-]+"  # a JWT: it may be a bearer's, or a callout's request with a password
    r"|-----BEGIN [A-Z ]*PRIVATE KEY-----[\w\s+/=\\]*(?:-----END [A-Z ]*PRIVATE KEY-----)?"
)
_MOST = 1000  # of the newest: each costs a search in each text
_kept: dict[str, None] = {}


def keep(secret: str) -> str:
    """Hide `secret` from now on; returns it."""
    if len(secret) >= _SHORTEST:
        _kept[secret] = None
        if len(_kept) > _MOST:
            del _kept[next(iter(_kept))]
    return secret


def without_kept(text: str) -> str:
    """`text` without the secrets that were kept."""
    for secret in tuple(_kept):
        text = text.replace(secret, MASK)
    return text


def hidden(text: str) -> str:
    """Also without seeds, JWTs, private keys and logins in URLs."""
    return _BY_SHAPE.sub(MASK, without_userinfo(without_kept(text)))
