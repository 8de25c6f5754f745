"""The secrets that a user has given to a lab, which are known by their origin and may look like anything."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from urllib.parse import quote, quote_plus, unquote

MASK = "****"
#: What stands for the value of an environment variable.
PLACEHOLDER = re.compile(r"<\$([^\s<>=]+)>")
#: The name of a flag or variable whose value is a secret.
SECRET_NAME = r"(?i:[\w.-]{0,60}(?:password|passwd|passphrase|(?<![a-z])pass|secret|token|api[_-]?key))"

_SETTING = re.compile(r"(?i)|\d{1,3}(\.\d{1,3})?(ms|s|m|h)?|true|false|yes|no|on|off")
_NAME_PART = re.compile(r"[A-Za-z]{0,20}\d{0,2}|\d{0,6}")
_URL_LOGIN = re.compile(r"(?P<scheme>\w{0,9})://(?P<user>[^\s/:@]*)(?::(?P<password>(?:(?!://)\S){1,999}))?@")
_ASSIGNMENT = re.compile(rf"(?:^|[\s;&?]){SECRET_NAME}=([^\s;&]+)")
_CONFIG_KEYS = ("password", "pass", "token", "key", "prev_key", "encryption_password", "srk_password")
_WORD_START = r"(?:(?<![^\W_])|(?<=\\[nrt]))"
_MIN_EMBEDDED = 6  # characters; a shorter secret inside a longer word is a coincidence


class Secrets:
    """Passwords and the values of a program's variables, with the text that replaces each."""

    def __init__(self) -> None:
        # Each is replaced rather than changed, because any thread may be reading it.
        self._masks: dict[str, str] = {}
        self._distinctive: dict[str, str] = {}
        self._variables: dict[str, str] = {}

    def __bool__(self) -> bool:
        return bool(self._masks)

    def is_password(self, text: str) -> bool:
        """Return whether the whole of `text` is one of the passwords."""
        return self._masks.get(text) == MASK

    def add(self, *passwords: str, mask: str = MASK) -> None:
        """Mask these values from now on, also where they are escaped for a URL, JSON or Python."""
        masks = {form: mask for value in passwords for form in _spellings(value)}
        distinctive = {form: mask for v in passwords if not _could_be_name(v) for form in _spellings(v)}
        self._masks, self._distinctive = masks | self._masks, distinctive | self._distinctive

    def add_variable(self, name: str, value: str) -> None:
        """Mask an environment variable's value as `<$NAME>`, unless it is a plain setting."""
        if not is_plain_setting(name, value):
            self.add(value, mask=f"<${name}>")
            self.add(*find_passwords(value))
            self._variables = self._variables | {name: value}

    def update(self, other: Secrets) -> None:
        """Mask the secrets of `other` too."""
        self._masks, self._distinctive = other._masks | self._masks, other._distinctive | self._distinctive

    def mask(self, text: str, *, is_cut: bool = False) -> str:
        """Return a program's own text with every secret masked; if it `is_cut`, also one cut at its end."""
        text = _replace(text, self._masks)
        for secret, mask in self._masks.items() if is_cut else ():
            start = max(0, len(text) - len(secret))
            while (start := text.find(secret[:3], start)) >= 0:
                if secret.startswith(text[start:]):
                    return text[:start] + mask
                start += 1
        return text

    def mask_names(self, text: str) -> str:
        """Return names or natslab's own text with the secrets masked that cannot be ordinary names.

        The password `orders` must not hide the subject `orders.new`, which would only give it away.
        """
        return _replace(text, self._distinctive)

    def unmask(self, text: str) -> str:
        """Return `text` with the placeholders of the added variables replaced by their values."""
        return PLACEHOLDER.sub(lambda match: self._variables.get(match[1], match[0]), text)


def is_plain_setting(name: str, value: str) -> bool:
    """Return whether a variable holds only a switch or a small number, which would match any text."""
    return bool(_SETTING.fullmatch(value)) and not (value and re.fullmatch(SECRET_NAME, name))


def find_passwords(text: str) -> Iterator[str]:
    """Yield the passwords and tokens in URLs, and in connection strings such as "user=a password=b"."""
    for match in _URL_LOGIN.finditer(text) if "://" in text else ():
        is_token = match["scheme"] in ("nats", "tls", "ws", "wss", "https")
        if secret := match["password"] or match["user"] * is_token:
            yield from dict.fromkeys((secret, unquote(secret)))
    yield from _ASSIGNMENT.findall(text)


def find_in_arguments(argv: Sequence[str]) -> Iterator[tuple[int, str]]:
    """Yield each password in a command line after the index of its argument."""
    for index, word in enumerate(argv):
        if index and re.fullmatch(rf"-{SECRET_NAME}", argv[index - 1]) and not word.startswith("--"):
            yield index, word
        elif match := re.fullmatch(rf"-{SECRET_NAME}=(.+)", word, re.DOTALL):
            yield index, match[1]
        else:
            yield from ((index, password) for password in find_passwords(word))


def find_in_settings(settings: object, key: str = "") -> Iterator[str]:
    """Yield the passwords, tokens and encryption keys in a parsed server configuration."""
    if isinstance(settings, Mapping):
        for name, value in settings.items():
            yield from find_in_settings(value, name)
    elif isinstance(settings, list):
        for value in settings:
            yield from find_in_settings(value, key)
    elif isinstance(settings, str):
        yield from [settings] if key.lower() in _CONFIG_KEYS else find_passwords(settings)


def _could_be_name(value: str) -> bool:
    """Return whether a value consists of words and numbers, like `orders.v1` or `worker-2`."""
    return len(value) < 4 or all(map(_NAME_PART.fullmatch, re.split(r"[-_./*>]", value)))


def _spellings(value: str) -> set[str]:
    """Return the ways in which a program is likely to print a value."""
    data = value.encode(errors="replace")
    quoted = (json.dumps(value), json.dumps(value, ensure_ascii=False), repr(value), repr(data)[1:])
    lines = (line.strip() for line in value.splitlines() if len(line.strip()) >= 16)
    forms = {value.strip(), quote(data), quote(data, ""), quote_plus(data), *(q[1:-1] for q in quoted)}
    return {*forms, *lines} if value.strip() else set()


def _replace(text: str, masks: Mapping[str, str]) -> str:
    """Return `text` with each key of `masks` replaced, the longest first. Placeholders stay as they are."""
    if not (present := [secret for secret in masks if secret in text]):
        return text
    patterns = (
        re.escape(secret) if len(secret) >= _MIN_EMBEDDED else rf"{_WORD_START}{re.escape(secret)}(?![^\W_])"
        for secret in sorted(present, key=len, reverse=True)
    )
    pattern = "|".join([PLACEHOLDER.pattern, *patterns])
    return re.sub(pattern, lambda match: masks.get(match[0], match[0]), text)
