"""Redaction of credentials, which must not appear in an output, a view, a tape or a log line."""

from __future__ import annotations

import re

from natslab._util.text import without_userinfo

MASK = "****"
_LONG_WORD = re.compile(r"[\w-]{16,}")

_BY_SHAPE = re.compile(
    r"S[OAUNCX][A-Z2-7]{56}\b"  # an nkey's seed
    # a JWT: it may be a bearer token, or a callout request with a password
    r"|eyJ[\w-]{20,200}\.eyJ[\w.-]+"
    r"|-----BEGIN [A-Z ]*PRIVATE KEY-----[\w\s+/=\\]*(?:-----END [A-Z ]*PRIVATE KEY-----)?"
)
_MOST = 1000  # only the newest are kept: each costs a search in every long word
_kept: dict[str, None] = {}


def keep(secret: str) -> str:
    """Register a random token to be redacted from now on, and return it unchanged.

    Only a single word of 16 or more characters is registered; a shorter one could match ordinary text.
    """
    if _LONG_WORD.fullmatch(secret):
        _kept[secret] = None
        if len(_kept) > _MOST:
            del _kept[next(iter(_kept))]
    return secret


def without_kept(text: str) -> str:
    """Return `text` with every secret from `register_secret` replaced by MASK."""
    return _LONG_WORD.sub(lambda match: _masked(match[0]), text)


def _masked(word: str) -> str:
    """Return `word` with the registered secrets in it replaced by MASK."""
    if not word.replace("_", "").isalpha() or word in _kept:  # most long words are field names
        for secret in tuple(_kept):
            word = word.replace(secret, MASK)
    return word


def hidden(text: str) -> str:
    """Return `text` with registered secrets, nkey seeds, JWTs, private keys and URL credentials masked."""
    return _BY_SHAPE.sub(MASK, without_userinfo(without_kept(text)))
