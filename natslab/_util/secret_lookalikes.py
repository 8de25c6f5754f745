"""Recognise values that only look like secrets, for text in which a needless mask destroys data."""

from __future__ import annotations

import base64
import contextlib
import functools
import re

from natslab._util.secret_detection import classify_name, find_spans
from natslab._util.user_secrets import could_be_name

_MAX_KEY = 128  # characters, as of 64 bytes in hexadecimal; a longer value without a secret's name is data
_ENCODED = re.compile(r"[\w+/-]{20,}={0,2}")
_DATA_NAME = re.compile(
    r"(?i)(?:payload|data|body|content|message|msg|blob|bytes|image|png|chunk|encoded|hdrs|etag|md5|expected)"
    r"s?(?:_?(?:b64|base64|hex|\d+))?$"
)
#: Fields that name a Kubernetes Secret, and the words that mark a plain `secret` as such a name.
_SECRET_REFERENCE = re.compile(r"(?i)(?:existing\w*|pull|tls|certs?)[_-]?secrets?$")
#: Words with at most a number at their end, so nothing random.
_RESOURCE_NAME = re.compile(r"[a-z]{1,20}\d{0,4}(?:[.-](?=[a-z\d])[a-z]{0,20}\d{0,4})*")
#: Common words with a digit inside, which are not random either.
_ABBREVIATION = re.compile(r"\b(?:k[038]s|e2e|b2[bc]|p2p|m2m|i18n|o11y|neo4j|oauth2(?=[a-z]))")
_RESOURCE_KINDS = {"tls", "ca", "cert", "certs", "creds", "credentials", "nats"}
_FENCING_NAME = re.compile(r"(?:(?:old|new|first|last|next|current|stale|my|highest|fence|lease)_?)?[tT]oken")
_PLACEHOLDER = re.compile(r"(?:<[A-Za-z_ -]+>|(?:YOUR_)?(?:PASSWORD|TOKEN|SECRET|KEY|FILE))`?")
_EXCEPTION = re.compile(r"[A-Za-z]+(?:Error|Exception)")
#: How the names of the exceptions begin that a failed login raises.
_LOGIN_FAILURE = re.compile(r"Auth|Connect|Invalid|Login|Nats|NoServers|OS|Permission|Runtime|Timeout|Value")
#: The name before a value. In `user:password` and in a URL's query there is none.
_LABEL = re.compile(
    r"""(?<![\w.?&/-])(?:(?P<flag>--[\w-]+) +|(?P<name>[\w.-]++)(?:\\?["'] *:|: | *:?=) *)"""
    r"""(?P<quote>b?\\?["'])?\Z"""
)
#: A dictionary's key that is a phrase, such as 'wrong token'; or a flag at the end of a table's column.
_PHRASE = re.compile(r"""(?:\w,? [\w-]+["']: ["']|--[\w-]+ {3,})\Z""")
_MAX_LABEL = 80  # characters


class Lookalikes:
    """Decides which of the apparent secrets in one file or cell are ordinary values."""

    def __init__(self, document: str) -> None:
        self._document = document

    @functools.cached_property
    def _configures_login(self) -> bool:
        return re.search(r"(?i)\bauth\w*[\s\"':=]*[{\n]", self._document) is not None

    @functools.cached_property
    def _refers_to_secrets(self) -> bool:
        """Whether this is a Kubernetes manifest that has no data of its own."""
        return "apiVersion" in self._document and not re.search(r"\b(?:data|stringData):", self._document)

    def is_fencing_token(self, name: str, literal: str) -> bool:
        """Return whether a literal without quotes is a counter called `token`, as a lock hands out."""
        is_counter = _FENCING_NAME.fullmatch(name) and re.fullmatch(r"\d{1,6}[,.)]?", literal)
        return bool(is_counter) and not self._configures_login

    def is_ordinary(self, name: str, value: str) -> bool:
        """Return whether a named string is a placeholder, a payload or the name of a Kubernetes Secret."""
        if _PLACEHOLDER.fullmatch(value):
            return True
        if classify_name(name) == "unknown":
            is_data = len(value) > _MAX_KEY or _DATA_NAME.search(name)
            return bool(name and is_data and _ENCODED.fullmatch(value)) and not _contains_secret(value)
        if not _RESOURCE_NAME.fullmatch(_ABBREVIATION.sub("word", value)):
            return False
        if name == "secret" and "-" in value:
            return self._refers_to_secrets or not _RESOURCE_KINDS.isdisjoint(value.split("-"))
        return _SECRET_REFERENCE.search(name) is not None

    def is_ordinary_at(self, text: str, start: int, end: int) -> bool:
        """Return whether a part of a text is an ordinary value, judging by the label before it."""
        before, value = text[max(0, start - _MAX_LABEL) : start], text[start:end]
        if _PHRASE.search(before) and all(map(could_be_name, re.findall(r"[^\s'\":]+", value))):
            return True
        if not (label := _LABEL.search(before)):
            return self.is_ordinary("", value)
        name = label["flag"] or label["name"]
        is_report = self.is_fencing_token(name, value) or _is_reported_exception(before, value)
        return self.is_ordinary(name, value) or (is_report and not label["quote"])


def _is_reported_exception(before: str, value: str) -> bool:
    """Return whether a value is the exception in an output such as `wrong password: RefusedError`."""
    is_after_phrase = re.search(r"\w [\w-]+: +\Z", before)
    return bool(_EXCEPTION.fullmatch(value) and (is_after_phrase or _LOGIN_FAILURE.match(value)))


def _contains_secret(encoded: str) -> bool:
    """Return whether a value has a credential's format, or is the Base64 of a text that has a secret."""
    texts = [encoded]
    with contextlib.suppress(ValueError):
        texts.append(base64.urlsafe_b64decode(encoded + "==").decode())
    return any(any(find_spans(text)) for text in texts)
