"""Redaction: what must not stand in an output, a picture, a tape or a log line."""

from __future__ import annotations

import re

from natslab._util.text import without_userinfo

MASK = "****"
_LONG_WORD = re.compile(r"[\w-]{16,}")

_BY_SHAPE = re.compile(
    r"S[OAUNCX][A-Z2-7]{56}\b"  # an nkey's seed
    r"|eyJ[\w-]{20,200}\.eyJ[\w.-]+"  # a JWT: it may be a bearer's, or a callout's request with a password
    r"|-----BEGIN [A-Z ]*PRIVATE KEY-----[\w\s+/=\\]*(?:-----END [A-Z ]*PRIVATE KEY-----)?"
)
_MOST = 1000  # of the newest: each costs a search in each long word
_kept: dict[str, None] = {}


def keep(secret: str) -> str:
    """Hide a random token from now on; returns it. A short one would vanish from sentences too, and stays."""
    if _LONG_WORD.fullmatch(secret):
        _kept[secret] = None
        if len(_kept) > _MOST:
            del _kept[next(iter(_kept))]
    return secret


def without_kept(text: str) -> str:
    """`text` without the secrets that were kept."""
    return _LONG_WORD.sub(lambda found: _masked(found[0]), text)


def _masked(word: str) -> str:
    if not word.replace("_", "").isalpha() or word in _kept:  # names of fields are most long words
        for secret in tuple(_kept):
            word = word.replace(secret, MASK)
    return word


def hidden(text: str) -> str:
    """Also without seeds, JWTs, private keys and logins in URLs."""
    return _BY_SHAPE.sub(MASK, without_userinfo(without_kept(text)))
