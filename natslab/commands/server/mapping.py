"""Apply a subject mapping (a source pattern and a destination with functions) as nats-server does.

The server's quirks are reproduced, such as an empty first token after a split; a test compares the two.
"""

from __future__ import annotations

import random
import re
from collections.abc import Callable

from natslab._util.subjects import covers
from natslab.clients.subject import check_subject
from natslab.errors import CommandError

_HINT = 'For example: %nats server mapping "ord.*.*" "shop.{{wildcard(2)}}.{{wildcard(1)}}" ord.1.2'
_INTEGER = re.compile(r"[+-]?[0-9]{1,100}")
_INT32 = 2**31
#: The mapping functions, in the order the server tries them. Each word of a name may be capitalised.
_FUNCTIONS = {
    name.replace(" ", ""): re.compile(
        r"\{\{\s*" + "".join(f"[{w[0]}{w[0].upper()}]{w[1:]}" for w in name.split()) + r"\s*\((.*)\)\s*\}\}",
        re.ASCII,
    )
    for name in (
        *("wildcard", "partition", "split from left", "split from right", "slice from left"),
        *("slice from right", "right", "left", "split", "random"),
    )
}

#: Computes one destination token from the subject's tokens. Tokens are bytes because the server may cut
#: inside a multi-byte character.
TokenMaker = Callable[[list[bytes]], bytes]


class Mapping:
    """A subject mapping from a source pattern to a destination.

    The constructor raises CommandError for a mapping that the server would reject.
    """

    def __init__(self, source: str, dest: str) -> None:
        _check_pattern(source)
        self.source = source.split(".")
        self.dest = dest
        self._wildcards = [i for i, token in enumerate(self.source) if token == "*"]
        self._has_tail = self.source[-1] == ">"
        tokens = dest.split(".")
        _check_pattern(".".join("x" if _is_call(token) else token for token in tokens))
        if tokens[-1] == ">" and not self._has_tail:
            raise CommandError(
                f"The destination subject {dest} ends with the > wildcard, but the source subject {source} "
                "does not.",
                "Use the > wildcard at the end of both subjects, or remove it.",
            )
        if self._has_tail and tokens[-1] != ">":
            raise CommandError(
                f"The source subject {source} ends with the > wildcard, but the destination subject {dest} "
                "does not.",
                "Use the > wildcard at the end of both subjects, or remove it.",
            )
        self._makers = [self._compile_token(token) for token in tokens if token != ">"]

    def apply(self, subject: str) -> str | None:
        """Return the subject that `subject` is mapped to, or None if the source pattern does not match it.

        Raises CommandError if `subject` is not a valid publish subject.
        """
        check_subject(subject)
        if not covers(".".join(self.source), subject):
            return None
        tokens = subject.encode().split(b".")
        tail = tokens[len(self.source) - 1 :] if self._has_tail else []
        return b".".join([*(make(tokens) for make in self._makers), *tail]).decode(errors="replace")

    def _compile_token(self, token: str) -> TokenMaker:
        """Return the function that computes one destination token: a literal, `$N` or `{{function(…)}}`.

        Raises CommandError for `*` or an unknown function.
        """
        if token == "*":
            raise CommandError(
                f"The destination subject {self.dest} contains a * wildcard, which is allowed only in the "
                "source subject.",
                "To insert the token that a source wildcard matched, refer to the wildcard by its number, "
                "as in {{wildcard(1)}}",
            )
        if token[0] == "$" and _INTEGER.fullmatch(token[1:]) and abs(int(token[1:])) < 2**63:
            return self._compile_call("wildcard", [token[1:]])
        if not _is_call(token):
            return lambda _tokens: token.encode()
        for name, pattern in _FUNCTIONS.items():
            if call := pattern.search(token):
                return self._compile_call(name, re.split(r",\s*", call[1], flags=re.ASCII))
        raise CommandError(
            f"{token} is not a valid mapping function.",
            "The available functions are wildcard, partition, random, split, splitFromLeft, "
            "splitFromRight, sliceFromLeft, sliceFromRight, left and right.",
        )

    def _compile_call(self, name: str, arguments: list[str]) -> TokenMaker:
        """Return the function that computes a token for the mapping function `name` with these arguments.

        Raises CommandError for invalid arguments.
        """
        count = {"wildcard": 1, "random": 1, "partition": len(arguments)}.get(name, 2)
        if len(arguments) != count:
            raise CommandError(
                f"The mapping function {name} takes {('one argument' if count == 1 else 'two arguments')}.",
                _HINT,
            )
        if name in ("partition", "random"):
            return self._compile_bucket(name, arguments)
        index = self._token_index(_parse_int(name, arguments[0]))
        if name == "wildcard":
            return lambda tokens: tokens[index]
        if name == "split":
            separator = arguments[1]
            if " " in separator:
                raise CommandError(
                    f"The split function cannot use {separator!r} as a separator.",
                    "Use a separator without spaces or dots.",
                )
            return lambda tokens: _split(tokens[index], separator)
        size = _parse_int(name, arguments[1], -_INT32, _INT32)
        return lambda tokens: (
            _CUT_FUNCTIONS[name](tokens[index], size) if 0 < size < len(tokens[index]) else tokens[index]
        )

    def _compile_bucket(self, name: str, arguments: list[str]) -> TokenMaker:
        """Return the function that computes the bucket number, as digits, of a `partition` or `random` call.

        `partition` hashes the listed wildcard tokens, or without any the whole subject. Raises CommandError
        for invalid arguments.
        """
        buckets = _parse_int(name, arguments[0], end=_INT32) % 2**32 or 1
        if name == "random":
            return lambda _tokens: b"%d" % random.randrange(min(buckets, 2**32 - buckets))
        numbers = [_parse_int(name, argument) for argument in arguments[1:]]
        indexes = (
            [self._token_index(number) for number in numbers] if self._wildcards or self._has_tail else []
        )
        return lambda tokens: (
            b"%d" % (_fnv1a(b"".join(tokens[i] for i in indexes) if indexes else b".".join(tokens)) % buckets)
        )

    def _token_index(self, number: int) -> int:
        """Return the index in a subject of the source's `*` wildcard `number`, counted from 1.

        For a number below 1 the index is 0, as in the server. Raises CommandError if there is no such
        wildcard.
        """
        if number > len(self._wildcards) or not (self._wildcards or self._has_tail):
            raise CommandError(
                f"{self.dest} refers to wildcard {number}, which does not exist in the source subject.",
                "Wildcards are numbered from 1, and only * wildcards count. The source has "
                f"{len(self._wildcards) or 'none'}.",
            )
        return self._wildcards[number - 1] if number > 0 else 0


def _check_pattern(pattern: str) -> None:
    """Raise CommandError for an invalid pattern; as in the server, `*` and `>` may occur inside a token."""
    check_subject(pattern, wildcards=">" in pattern.split(".")[:-1])


def _is_call(token: str) -> bool:
    """Return whether a destination token is a function call in `{{…}}`."""
    return len(token) > 4 and token.startswith("{{") and token.endswith("}}")


def _parse_int(function: str, text: str, start: int = -(2**63), end: int = 2**63) -> int:
    """Parse an integer argument of `function`. Raises CommandError unless it is in range(start, end)."""
    digits = text.strip(" ")
    if not _INTEGER.fullmatch(digits) or not start <= int(digits) < end:
        raise CommandError(f"{text[:40]!r} is not a valid number for the {function} function.", _HINT)
    return int(digits)


def _fnv1a(data: bytes) -> int:
    """Return the 32-bit FNV-1a hash of `data`."""
    value = 2166136261
    for byte in data:
        value = ((value ^ byte) * 16777619) & 0xFFFFFFFF
    return value


def _split(text: bytes, separator: str) -> bytes:
    """Return `text` split at `separator` (between characters if empty) and joined with dots.

    Empty parts are dropped, but as in the server, two or more leading separators leave a leading dot.
    """
    parts = text.split(separator.encode()) if separator else [letter.encode() for letter in text.decode()]
    joined = b".".join(filter(None, parts))
    return b"." + joined if joined and parts[:2] == [b"", b""] else joined


def _slice(text: bytes, size: int, first: int) -> bytes:
    """Return `text` with a dot after the first `first` bytes and then after every `size` bytes."""
    return b".".join([text[:first], *(text[i : i + size] for i in range(first, len(text), size))])


#: These apply only if 0 < size < len(text); any other size leaves the token unchanged.
_CUT_FUNCTIONS: dict[str, Callable[[bytes, int], bytes]] = {
    "splitfromleft": lambda text, size: text[:size] + b"." + text[size:],
    "splitfromright": lambda text, size: text[:-size] + b"." + text[-size:],
    "slicefromleft": lambda text, size: _slice(text, size, size),
    "slicefromright": lambda text, size: _slice(text, size, len(text) % size or size),
    "left": lambda text, size: text[:size],
    "right": lambda text, size: text[-size:],
}
