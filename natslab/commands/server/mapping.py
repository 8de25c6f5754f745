"""Subject mappings as nats-server applies them: source pattern, destination with functions, subject.

The server's oddities are kept, such as an empty first token after a split; a test compares the two.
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
#: In the order in which the server tries them. Each word of a name may begin in either case.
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

#: Makes one token of the destination from those of the subject. They are bytes, as in the server, which
#: also cuts between two bytes of a letter.
Piece = Callable[[list[bytes]], bytes]


class Mapping:
    """One mapping from a source pattern to a destination.

    Raises CommandError for what the server would refuse.
    """

    def __init__(self, source: str, dest: str) -> None:
        _check_pattern(source)
        self.source = source.split(".")
        self.dest = dest
        self._stars = [i for i, token in enumerate(self.source) if token == "*"]
        self._rest = self.source[-1] == ">"
        tokens = dest.split(".")
        _check_pattern(".".join("x" if _is_call(token) else token for token in tokens))
        if tokens[-1] == ">" and not self._rest:
            raise CommandError(f"{dest} ends in > and {source} does not.", "Both end in >, or none.")
        if self._rest and tokens[-1] != ">":
            raise CommandError(f"{source} ends in > and {dest} does not.", "Both end in >, or none.")
        self._pieces = [self._piece(token) for token in tokens if token != ">"]

    def apply(self, subject: str) -> str | None:
        """Where `subject` goes, or None when the source does not match it.

        Raises CommandError for a subject that cannot be published.
        """
        check_subject(subject)
        if not covers(".".join(self.source), subject):
            return None
        words = subject.encode().split(b".")
        rest = words[len(self.source) - 1 :] if self._rest else []
        return b".".join([*(piece(words) for piece in self._pieces), *rest]).decode(errors="replace")

    def _piece(self, token: str) -> Piece:
        if token == "*":
            raise CommandError(
                f"{self.dest} holds a *, which a destination cannot.",
                "Say which of the source's: {{wildcard(1)}}",
            )
        if token[0] == "$" and _INTEGER.fullmatch(token[1:]) and abs(int(token[1:])) < 2**63:
            return self._function("wildcard", [token[1:]])
        if not _is_call(token):
            return lambda _words: token.encode()
        for name, pattern in _FUNCTIONS.items():
            if call := pattern.search(token):
                return self._function(name, re.split(r",\s*", call[1], flags=re.ASCII))
        raise CommandError(
            f"{token} is no mapping function.",
            "There are wildcard, partition, random, split, splitFromLeft, splitFromRight, sliceFromLeft, "
            "sliceFromRight, left and right.",
        )

    def _function(self, name: str, arguments: list[str]) -> Piece:
        count = {"wildcard": 1, "random": 1, "partition": len(arguments)}.get(name, 2)
        if len(arguments) != count:
            raise CommandError(f"{name} takes {'one argument' if count == 1 else 'two arguments'}.", _HINT)
        if name in ("partition", "random"):
            return self._bucket(name, arguments)
        at = self._index(_integer(name, arguments[0]))
        if name == "wildcard":
            return lambda words: words[at]
        if name == "split":
            separator = arguments[1]
            if " " in separator:
                raise CommandError(
                    f"split cannot split at {separator!r}.", "Use a separator that is neither space nor dot."
                )
            return lambda words: _split(words[at], separator)
        size = _integer(name, arguments[1], -_INT32, _INT32)
        return lambda words: _CUTS[name](words[at], size) if 0 < size < len(words[at]) else words[at]

    def _bucket(self, name: str, arguments: list[str]) -> Piece:
        buckets = _integer(name, arguments[0], end=_INT32) % 2**32 or 1
        if name == "random":
            return lambda _words: b"%d" % random.randrange(min(buckets, 2**32 - buckets))
        numbers = [_integer(name, argument) for argument in arguments[1:]]
        chosen = [self._index(number) for number in numbers] if self._stars or self._rest else []
        return lambda words: (
            b"%d" % (_fnv1a(b"".join(words[i] for i in chosen) if chosen else b".".join(words)) % buckets)
        )

    def _index(self, number: int) -> int:
        """Return the position of a wildcard in a subject. Below 1, the server takes the first token."""
        if number > len(self._stars) or not (self._stars or self._rest):
            raise CommandError(
                f"{self.dest} uses the wildcard number {number}, and the source has {len(self._stars)}.",
                "Wildcards are counted from 1; only * counts.",
            )
        return self._stars[number - 1] if number > 0 else 0


def _check_pattern(pattern: str) -> None:
    """To the server, a * or > inside a token is an ordinary character."""
    check_subject(pattern, wildcards=">" in pattern.split(".")[:-1])


def _is_call(token: str) -> bool:
    return len(token) > 4 and token.startswith("{{") and token.endswith("}}")


def _integer(function: str, text: str, start: int = -(2**63), end: int = 2**63) -> int:
    digits = text.strip(" ")
    if not _INTEGER.fullmatch(digits) or not start <= int(digits) < end:
        raise CommandError(f"{function}: {text[:40]!r} is not a number that it takes.", _HINT)
    return int(digits)


def _fnv1a(data: bytes) -> int:
    value = 2166136261
    for byte in data:
        value = ((value ^ byte) * 16777619) & 0xFFFFFFFF
    return value


def _split(text: bytes, separator: str) -> bytes:
    """Split without empty parts; but the server begins with a dot after two or more leading separators."""
    parts = text.split(separator.encode()) if separator else [letter.encode() for letter in text.decode()]
    joined = b".".join(filter(None, parts))
    return b"." + joined if joined and parts[:2] == [b"", b""] else joined


def _slice(text: bytes, size: int, first: int) -> bytes:
    return b".".join([text[:first], *(text[i : i + size] for i in range(first, len(text), size))])


#: For a size between 0 and the length of the text; any other leaves the text whole.
_CUTS: dict[str, Callable[[bytes, int], bytes]] = {
    "splitfromleft": lambda text, size: text[:size] + b"." + text[size:],
    "splitfromright": lambda text, size: text[:-size] + b"." + text[-size:],
    "slicefromleft": lambda text, size: _slice(text, size, size),
    "slicefromright": lambda text, size: _slice(text, size, len(text) % size or size),
    "left": lambda text, size: text[:size],
    "right": lambda text, size: text[-size:],
}
