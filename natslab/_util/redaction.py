"""Redaction of credentials, which must not appear in an output, a view, a tape or a log line."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable

from natslab._util.display_redaction import protect_shell
from natslab._util.secret_detection import NATS_CREDENTIAL
from natslab._util.text import redact_urls
from natslab._util.user_secrets import MASK as MASK
from natslab._util.user_secrets import Secrets, list_encodings

_LONG_WORD = re.compile(r"[\w-]{16,}")
_MAX_SECRETS = 1000  # only the newest are kept: each costs a search in every long word
#: In a text this long, it is faster to search for each of a few secrets than to examine each long word.
_LONG_TEXT, _FEW_SECRETS = 10_000, 32
_MIN_ENCODED = 40  # characters, as of a generated password in Base64
_secrets: dict[str, set[str]] = {}  # each with its encoded forms
#: The secrets that the user has given to each running lab.
lab_secrets: set[Secrets] = set()


def register_secret(secret: str) -> str:
    """Register a random token to be redacted from now on, and return it unchanged.

    Only a single word of 16 or more characters is registered; a shorter one could match ordinary text. Only
    the newest _MAX_SECRETS are kept. Under IPython, displayed values and tracebacks are redacted from now on.
    """
    protect_shell(redact_display)
    if _LONG_WORD.fullmatch(secret):
        _secrets[secret] = list_encodings(secret.encode())
        if len(_secrets) > _MAX_SECRETS:
            del _secrets[next(iter(_secrets))]
    return secret


def generate_password() -> str:
    """Return a new password of 32 random hex digits, registered for redaction.

    It begins with a letter: in a URL, nats.js takes a password's leading digits for the port.
    """
    while (password := os.urandom(16).hex())[0].isdigit():
        pass
    return register_secret(password)


def redact_registered(text: str) -> str:
    """Return `text` with every secret from `register_secret`, and those of the running labs, masked."""
    for secrets in tuple(lab_secrets):
        text = secrets.mask_names(text)
    if len(text) >= _LONG_TEXT and len(_secrets) <= _FEW_SECRETS:
        forms = (form for secret, encoded in tuple(_secrets.items()) for form in (secret, *encoded))
        for form in sorted(forms, key=len, reverse=True):
            text = text.replace(form, MASK)
        return text
    return _LONG_WORD.sub(lambda match: _mask_word(match[0]), text)


def redact_display(text: str) -> str:
    """Return a value's formatted text, or a line of a traceback, without the passwords of any lab."""
    for secrets in filter(None, tuple(lab_secrets)):
        # A password that is an ordinary word is masked only as a whole string, or in a URL.
        for password in map(re.escape, secrets.find_passwords_in(text)):
            # A pattern that begins with a literal is much faster than one that begins by looking behind.
            text = re.sub(rf"""{password}(?:(?<=['"]{password})(?=['"])|(?<=:{password})(?=@))""", MASK, text)
    return redact_registered(text)


def _mask_word(word: str) -> str:
    """Return `word` with the registered secrets in it replaced by MASK.

    A word of only letters and underscores is masked only if it is itself a secret.
    """
    if not word.replace("_", "").isalpha() or word in _secrets:  # most long words are field names
        for secret, forms in tuple(_secrets.items()):
            word = word.replace(secret, MASK)
            for form in forms if len(word) >= _MIN_ENCODED else ():
                word = word.replace(form, MASK)
    return word


def mask_spans(text: str, spans: Iterable[tuple[int, int]]) -> str:
    """Return `text` with MASK in place of each (start, end); spans that overlap become one."""
    parts, position = [], 0
    for start, end in sorted(spans):
        if start >= position:
            parts += [text[position:start], MASK]
        position = max(position, end)
    return "".join(parts) + text[position:]


def redact(text: str) -> str:
    """Return `text` with registered secrets, nkey seeds, JWTs, private keys and URL credentials masked."""
    return NATS_CREDENTIAL.sub(MASK, redact_urls(redact_registered(text)))


protect_shell(redact_display)  # before the magics wrap the same methods, so that they can unwrap them
