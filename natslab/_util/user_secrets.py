"""The secrets that a user has given to a lab, which are known by their origin and may look like anything."""

from __future__ import annotations

import contextlib
import functools
import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from urllib.parse import quote, quote_plus, unquote

MASK = "****"
#: What stands for the value of an environment variable.
PLACEHOLDER = re.compile(r"<\$([^\s<>=]+)>")
#: The name of a flag or variable whose value is a secret.
SECRET_NAME = r"(?i:[\w.-]{0,60}(?:password|passwd|passphrase|(?<![a-z])pass|secret|token|api[_-]?key))"

URL_VARIABLE = re.compile(r"\$NATS_URL\b|\$\{NATS_URL\}")
_ADDRESS = re.compile(rf"[\[\"' ]*(?:{URL_VARIABLE.pattern})[\]\"' ]*")  # also in a list
_SETTING = re.compile(r"(?i)|\d{1,3}(\.\d{1,3})?(ms|s|m|h)?|true|false|yes|no|on|off")
_NAME_PART = re.compile(r"[A-Za-z]{0,20}\d{0,2}|\d{0,6}")
_URL_LOGIN = re.compile(r"(?P<scheme>\w{0,9})://(?P<user>[^\s/:@]*)(?::(?P<password>(?:(?!://)\S){1,999}))?@")
_ASSIGNMENT = re.compile(rf"(?:^|[\s;&?]){SECRET_NAME}=([^\s;&]+)")
_JSON_FIELD = re.compile(rf'"(?:{SECRET_NAME}|\w{{0,60}}[kK]ey)"\s*:\s*("(?:[^"\\]|\\.)+")')
_GO_ESCAPES = {ord(character): f"\\u{ord(character):04x}" for character in "<>&"}
_CUT_CHARACTER = re.compile("[\ufffd\udc80-\udcff]{1,3}$")
_CONFIG_KEYS = ("password", "pass", "token", "key", "prev_key", "encryption_password", "srk_password")
_WORD_START = r"(?:(?<![^\W_])|(?<=\\[nrt]))"
_MIN_EMBEDDED = 6  # characters; a shorter secret inside a longer word is a coincidence
_MIN_UNIQUE = 10  # characters; a shorter token, such as `password` or `test`, may also be a name
_PREFIX = 3  # characters by which a secret is looked up
_MAX_UNINDEXED = 200  # with more secrets, it is faster to look up each position of a text


class Secrets:
    """Passwords and the values of a program's variables, with the text that replaces each."""

    def __init__(self) -> None:
        # Each is replaced rather than changed, because any thread may be reading it.
        self._masks, self._distinctive = _Masks({}), _Masks({})
        self._variables: dict[str, str] = {}

    def __bool__(self) -> bool:
        return bool(self._masks.by_secret)

    def is_password(self, text: str) -> bool:
        """Return whether the whole of `text` is one of the passwords."""
        return self._masks.by_secret.get(text) == MASK

    def add(self, *passwords: str, mask: str = MASK) -> None:
        """Mask these values from now on, also where they are escaped for a URL, JSON or Python."""
        masks = {form: mask for value in passwords for form in _spellings(value)}
        distinctive = {form: mask for v in passwords if not _could_be_name(v) for form in _spellings(v)}
        self._masks, self._distinctive = self._masks.merge(masks), self._distinctive.merge(distinctive)

    def add_variable(self, name: str, value: str) -> None:
        """Mask an environment variable's value as `<$NAME>`, unless it is a plain setting."""
        if not is_plain_setting(name, value):
            self.add(value, mask=f"<${name}>")
            self.add(*find_passwords(value), *_find_in_json(value))
            if len(value) >= _MIN_UNIQUE and re.fullmatch(SECRET_NAME, name):
                self._distinctive = self._distinctive.merge(dict.fromkeys(_spellings(value), f"<${name}>"))
            self._variables = self._variables | {name: value}

    def update(self, other: Secrets) -> None:
        """Mask the secrets of `other` too."""
        self._masks = self._masks.merge(other._masks.by_secret)
        self._distinctive = self._distinctive.merge(other._distinctive.by_secret)

    def mask(self, text: str, *, is_cut: bool = False) -> str:
        """Return a program's own text with every secret masked; if it `is_cut`, also one cut at its end."""
        return self._masks.replace(self._masks.replace_end(text) if is_cut else text)

    def mask_names(self, text: str) -> str:
        """Return names or natslab's own text with the secrets masked that cannot be ordinary names.

        The password `orders` must not hide the subject `orders.new`, which would only give it away.
        """
        return self._distinctive.replace(text)

    def unmask(self, text: str) -> str:
        """Return `text` with the placeholders of the added variables replaced by their values."""
        return PLACEHOLDER.sub(lambda match: self._variables.get(match[1], match[0]), text)


def is_plain_setting(name: str, value: str) -> bool:
    """Return whether a variable holds only `$NATS_URL`, or a switch or number that would match any text."""
    is_plain = bool(_SETTING.fullmatch(value) or _ADDRESS.fullmatch(value))
    return is_plain and not (value and re.fullmatch(SECRET_NAME, name))


def find_passwords(text: str) -> Iterator[str]:
    """Yield the passwords and tokens in URLs, and in connection strings such as "user=a password=b"."""
    for match in _URL_LOGIN.finditer(text) if "://" in text else ():
        is_token = match["scheme"] in ("nats", "tls", "ws", "wss", "https")
        if secret := match["password"] or match["user"] * is_token:
            yield from dict.fromkeys((secret, unquote(secret)))
    yield from _ASSIGNMENT.findall(text)


def find_in_line(line: str) -> Iterator[str]:
    """Yield each password in a shell command, except for references to variables."""
    words = [word.strip("'\"") for word in line.split()]
    return (password for _, password in find_in_arguments(words) if not password.startswith("$"))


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


def _find_in_json(text: str) -> Iterator[str]:
    """Yield the passwords and keys in JSON, such as a service account's credentials."""
    for literal in _JSON_FIELD.findall(text):
        with contextlib.suppress(ValueError):
            yield json.loads(literal)


def _could_be_name(value: str) -> bool:
    """Return whether a value consists of words and numbers, like `orders.v1` or `worker-2`."""
    return len(value) < 4 or all(map(_NAME_PART.fullmatch, re.split(r"[-_./*>]", value)))


def _spellings(value: str) -> set[str]:
    """Return the ways in which a program is likely to print a value."""
    data = value.encode(errors="replace")
    quoted = (json.dumps(value), json.dumps(value, ensure_ascii=False), repr(value), repr(data)[1:])
    lines = (line.strip() for line in value.splitlines() if len(line.strip()) >= 16)
    forms = {value.strip(), quote(data), quote(data, ""), quote_plus(data), *(q[1:-1] for q in quoted)}
    forms |= {quoted[1][1:-1].translate(_GO_ESCAPES), quote(data, "!*'()")}  # Go's JSON, JavaScript's URLs
    return {*forms, *lines} if value.strip() else set()


class _Masks:
    """An immutable table of secrets and their replacements."""

    def __init__(self, by_secret: dict[str, str]) -> None:
        self.by_secret = by_secret

    def merge(self, more: dict[str, str]) -> _Masks:
        """Return a table that also has these secrets. A known secret keeps its replacement."""
        return _Masks(more | self.by_secret)

    def replace(self, text: str) -> str:
        """Return `text` with each secret replaced, the longest first. Placeholders stay as they are."""
        if not (present := [secret for secret in self._find_candidates(text) if secret in text]):
            return text
        patterns = (
            re.escape(s) if len(s) >= _MIN_EMBEDDED else rf"{_WORD_START}{re.escape(s)}(?![^\W_])"
            for s in sorted(present, key=len, reverse=True)
        )
        pattern = "|".join([PLACEHOLDER.pattern, *patterns])
        return re.sub(pattern, lambda match: self.by_secret.get(match[0], match[0]), text)

    def replace_end(self, text: str) -> str:
        """Return `text` with the longest beginning of a secret at its end replaced."""
        whole = _CUT_CHARACTER.sub("", text)
        for start in range(len(whole) - _PREFIX + 1):
            for secret in self._by_prefix.get(whole[start : start + _PREFIX], ()):
                if secret.startswith(whole[start:]):
                    return whole[:start] + self.by_secret[secret]
        return text

    def _find_candidates(self, text: str) -> Iterable[str]:
        """Return the secrets that may occur in `text`."""
        if len(self.by_secret) <= _MAX_UNINDEXED:
            return self.by_secret
        prefixes = {text[start : start + _PREFIX] for start in range(len(text) + 1)}  # the last is ""
        return [secret for prefix in self._by_prefix.keys() & prefixes for secret in self._by_prefix[prefix]]

    @functools.cached_property
    def _by_prefix(self) -> dict[str, list[str]]:
        """The secrets by their first characters; those that have too few are listed under ""."""
        index: dict[str, list[str]] = {}
        for secret in self.by_secret:
            index.setdefault(secret[:_PREFIX] if len(secret) >= _PREFIX else "", []).append(secret)
        return index
