"""The secrets that a user has given to a lab, and their replacement in text."""

from __future__ import annotations

import base64
import contextlib
import functools
import json
import re
from collections.abc import Iterable
from pathlib import Path
from urllib.parse import quote, quote_plus

from natslab._util.secret_detection import classify_name, find_in_variable, find_passwords, is_secret

MASK = "****"
#: What stands for the value of an environment variable.
PLACEHOLDER = re.compile(r"<\$([^\s<>=]+)>")

_NAME_PART = re.compile(r"[A-Za-z]{0,20}\d{0,2}|\d{0,6}|[A-Za-z]\d\d?[A-Za-z]")
_GO_ESCAPES = {ord(character): f"\\u{ord(character):04x}" for character in "<>&"}
_URL_SAFE = str.maketrans("+/", "-_")
_CUT_CHARACTER = re.compile("[\ufffd\udc80-\udcff]{1,3}$")
_WORD_START = r"(?:(?<![^\W_])|(?<=\\[nrt])|(?<=\s-p))"
_MIN_EMBEDDED = 6  # characters; a shorter secret inside a longer word is a coincidence
_MIN_UNIQUE = 10  # characters; a shorter token, such as `password` or `test`, may also be a name
_MIN_PASSPHRASE = 16  # characters; a shorter password is often the name of its service
_PREFIX = 3  # characters by which a secret is looked up
_MAX_UNINDEXED = 200  # with more secrets, it is faster to look up each position of a text


class Secrets:
    """Passwords and a program's secret variables, with the text that replaces each."""

    def __init__(self) -> None:
        # Each is replaced rather than changed, because any thread may be reading it.
        self._masks, self._distinctive = Masks({}), Masks({})
        self._variables: dict[str, str] = {}

    @property
    def distinctive(self) -> Masks:
        """The secrets that `mask_names` replaces. It is a new object after each change."""
        return self._distinctive

    def __bool__(self) -> bool:
        return bool(self._masks.by_secret)

    def is_password(self, text: str) -> bool:
        """Return whether the whole of `text` is one of the passwords."""
        return self._masks.by_secret.get(text) == MASK

    def find_passwords_in(self, text: str) -> list[str]:
        """Return the passwords that occur anywhere in `text`, the longest first."""
        return [secret for secret in self._masks.find_present(text) if self.is_password(secret)]

    def add(self, *passwords: str, mask: str = MASK) -> None:
        """Mask these values from now on, also where they are escaped, or encoded in Base64 or hexadecimal."""
        passwords += tuple(text for value in passwords for text in _decode_base64(value))
        masks = {form: mask for value in passwords for form in _spellings(value)}
        distinctive = {form: mask for v in passwords if not could_be_name(v) for form in _spellings(v)}
        self._masks, self._distinctive = self._masks.merge(masks), self._distinctive.merge(distinctive)

    def add_variable(self, name: str, value: str) -> bool:
        """Mask a variable's value as `<$NAME>` if it is or contains a secret; return whether it does."""
        if found := find_in_variable(name, value):
            self.add(value, mask=f"<${name}>")
            self.add(*found)
            if len(value) >= (_MIN_PASSPHRASE if "pass" in name.lower() else _MIN_UNIQUE):
                self._distinctive = self._distinctive.merge(dict.fromkeys(_spellings(value), f"<${name}>"))
            self._variables = self._variables | {name: value}
        return bool(found)

    def add_inherited(self, name: str, value: str) -> None:
        """Mask the secrets in a variable that the program may never read, unless it is an ordinary word."""
        is_word = len(value) < _MIN_PASSPHRASE and could_be_name(value)
        if not is_word and classify_name(name) != "unknown" and is_secret(name, value):
            self.add(value)
        self.add(*find_passwords(value))

    def update(self, other: Secrets) -> None:
        """Mask the secrets of `other` too."""
        self._masks = self._masks.merge(other._masks.by_secret)
        self._distinctive = self._distinctive.merge(other._distinctive.by_secret)

    def mask(self, text: str, *, is_cut: bool = False) -> str:
        """Return a program's own text with every secret masked; if it `is_cut`, also one cut at its end."""
        return self._masks.replace(self._masks.replace_end(text) if is_cut else text)

    def mask_names(self, text: str) -> str:
        """Return names or natslab's own text with the secrets masked that cannot be ordinary names.

        The password `orders` must not hide the subject `orders.new`, which would only give it away. The
        password `swordfish` is masked, because it is not one of the ordinary words.
        """
        return self._distinctive.replace(text)

    def unmask(self, text: str) -> str:
        """Return `text` with the placeholders of the added variables replaced by their values."""
        return PLACEHOLDER.sub(lambda match: self._variables.get(match[1], match[0]), text)


def could_be_name(value: str) -> bool:
    """Return whether a value consists of ordinary words and numbers, like `orders.v1` or `e2e-worker-2`."""
    if len(value) < 4:
        return True
    words = (word.lower() for word in re.findall(r"[A-Z]?[a-z]+|[A-Z]+(?![a-z])", value) if len(word) >= 4)
    is_shaped = all(map(_NAME_PART.fullmatch, re.split(r"[-_./*>]", value)))
    return is_shaped and all(word in _read_ordinary_words() for word in words)


@functools.cache
def _read_ordinary_words() -> frozenset[str]:
    """Return the words, of four letters or more, that the protocol, natslab and its lessons use.

    Masking one of them in names would garble those too, and would reveal the password to any reader.
    """
    # The file is a JSON list of lines, each with lower-case words between spaces. It is fixed, and is not
    # regenerated when a lesson changes: adding a word would stop masking that password in names.
    lines = json.loads(Path(__file__).with_name("ordinary_words.json").read_bytes())
    return frozenset(" ".join(lines).split())


def list_encodings(data: bytes) -> set[str]:
    """Return a value in hexadecimal and Base64, also as it appears inside a longer Base64 text."""
    if len(data) < 4:
        return set()
    forms = {base64.b64encode(data).decode()}
    if len(data) >= _MIN_EMBEDDED:
        for offset in range(3):  # the characters at each end also depend on the neighbouring bytes
            text = base64.b64encode(bytes(offset) + data).decode()
            forms.add(text[-(-offset * 4 // 3) : (offset + len(data)) * 4 // 3])
        forms.add(base64.b64encode(data + b"\n").decode())  # as from `echo`
    return {*forms, *(form.translate(_URL_SAFE) for form in forms), data.hex(), data.hex().upper()}


def _decode_base64(value: str) -> list[str]:
    """Return the text that a secret in Base64 stands for, and the password if that is USER:PASSWORD."""
    with contextlib.suppress(ValueError):
        text = base64.b64decode(value, validate=True).decode("ascii").removesuffix("\n")
        if len(text) >= _MIN_EMBEDDED and re.fullmatch(r"[!-~]+", text):
            return [text, *filter(None, [text.partition(":")[2]])]
    return []


def _spellings(value: str) -> set[str]:
    """Return the ways in which a program is likely to print a value."""
    data = value.encode(errors="replace")
    quoted = (json.dumps(value), json.dumps(value, ensure_ascii=False), repr(value), repr(data)[1:])
    lines = (line.strip() for line in value.splitlines() if len(line.strip()) >= 16)
    forms = {value.strip(), quote(data), quote(data, ""), quote_plus(data), *(q[1:-1] for q in quoted)}
    forms |= {quoted[1][1:-1].translate(_GO_ESCAPES), quote(data, "!*'()")}  # Go's JSON, JavaScript's URLs
    return {*forms, *lines, *list_encodings(data)} if value.strip() else set()


class Masks:
    """An immutable table of secrets and their replacements."""

    def __init__(self, by_secret: dict[str, str]) -> None:
        self.by_secret = by_secret

    def merge(self, more: dict[str, str]) -> Masks:
        """Return a table that also has these secrets. A known secret keeps its replacement."""
        return Masks(more | self.by_secret)

    def find_present(self, text: str) -> list[str]:
        """Return the secrets that occur anywhere in `text`, the longest first."""
        return sorted(
            (secret for secret in self._find_candidates(text) if secret in text), key=len, reverse=True
        )

    def replace(self, text: str) -> str:
        """Return `text` with each secret replaced, the longest first. Placeholders stay as they are."""
        if not (present := self.find_present(text)):
            return text
        patterns = (
            re.escape(s)
            if len(s) >= _MIN_EMBEDDED and not s.isdigit()
            else rf"{_WORD_START}{re.escape(s)}(?![^\W_])"
            for s in present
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
