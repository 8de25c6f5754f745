"""Redaction of credentials, which must not appear in an output, a view, a tape or a log line."""

from __future__ import annotations

import os
import re
import threading
from collections.abc import Iterable

from natslab._util.display_redaction import protect_shell
from natslab._util.secret_detection import NATS_CREDENTIAL
from natslab._util.text import redact_urls
from natslab._util.user_secrets import MASK as MASK
from natslab._util.user_secrets import Secrets, list_encodings

_MIN_LENGTH = 16  # characters of a registered secret
_LONG_WORD = re.compile(rf"[\w-]{{{_MIN_LENGTH},}}")
_MAX_SECRETS = 1000  # only the newest are kept
#: In a text this long, it is faster to search for each of a few secrets than to examine each long word.
_LONG_TEXT, _FEW_SECRETS = 10_000, 32
_secrets: dict[str, set[str]] = {}  # each with its encoded forms
#: The secrets by the first _MIN_LENGTH characters of each form, so that their number does not slow a search.
_by_prefix: dict[str, frozenset[str]] = {}
_registration_lock = threading.Lock()
#: The secrets that the user has given to each running lab.
lab_secrets: set[Secrets] = set()


def register_secret(secret: str) -> str:
    """Register a random token to be redacted from now on, and return it unchanged.

    Only a single word of 16 or more characters is registered; a shorter one could match ordinary text. Only
    the newest _MAX_SECRETS are kept. Under IPython, displayed values and tracebacks are redacted from now on.
    """
    protect_shell(redact_display)
    if _LONG_WORD.fullmatch(secret):
        with _registration_lock:
            _secrets[secret] = list_encodings(secret.encode())
            for prefix in _list_prefixes(secret):
                _by_prefix[prefix] = _by_prefix.get(prefix, frozenset()) | {secret}
            if len(_secrets) > _MAX_SECRETS:
                _forget_secret(next(iter(_secrets)))
    return secret


def _list_prefixes(secret: str) -> set[str]:
    """Return the keys of a registered secret in `_by_prefix`."""
    return {form[:_MIN_LENGTH] for form in (secret, *_secrets[secret])}


def _forget_secret(secret: str) -> None:
    """Remove a registered secret, and its entries in `_by_prefix`."""
    for prefix in _list_prefixes(secret):
        if others := _by_prefix[prefix] - {secret}:
            _by_prefix[prefix] = others
        else:
            del _by_prefix[prefix]
    del _secrets[secret]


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
        return _mask_forms(text, tuple(_secrets))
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
    if word.replace("_", "").isalpha() and word not in _secrets:  # most long words are field names
        return word
    prefixes = (word[start : start + _MIN_LENGTH] for start in range(len(word) - _MIN_LENGTH + 1))
    return _mask_forms(word, set().union(*filter(None, map(_by_prefix.get, prefixes))))


def _mask_forms(text: str, secrets: Iterable[str]) -> str:
    """Return `text` with these registered secrets and their encoded forms masked, the longest first."""
    forms = (form for secret in secrets for form in (secret, *_secrets.get(secret, ())))
    for form in sorted(forms, key=len, reverse=True):
        text = text.replace(form, MASK)
    return text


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
