"""The body templates of the nats CLI: `{{Count}}`, `{{.Time}}`, `{{Random 1 9}}`, `{{printf "%03d" Count}}`.

What is no template of these is data and stays as it is, because `{{...}}` also occurs in mappings
and in other people's JSON; `Template.unknown` names what looked like one.
"""

from __future__ import annotations

import random
import re
import string
import time
from collections.abc import Callable

from natslab.errors import CommandError

_SIGN = re.compile(r"""\{\{\s*\.?([A-Za-z]\w*)((?:\s+(?:"[^"{}]*"|[^\s{}"]+))*)\s*\}\}""")
_ARGUMENT = re.compile(r'"[^"]*"|\S+')
_VERB = re.compile(r"%(?:%|-?\d*[dsvxXo])")  # of Go's formats, those that Python writes alike
_LETTERS = string.ascii_letters + string.digits
_LONGEST = 8 * 1024 * 1024
NAMES = ("Count", "TimeStamp", "Unix", "UnixNano", "Time", "ID", "Random")

Piece = Callable[[int, str], str]


class Template:
    """A text with the CLI's templates in it.

    Parameters
    ----------
    text: the text as typed.
    request: whether `{{Request}}`, the payload that is answered, has a meaning here.
    """

    def __init__(self, text: str, *, request: bool = False) -> None:
        self.unknown: list[str] = []
        self._pieces: list[str | Piece] = []
        at = expansion = 0
        for sign in _SIGN.finditer(text):
            piece = self._piece(sign[1], _ARGUMENT.findall(sign[2]), request)
            if piece is None:
                self.unknown.append(sign[0])
                continue
            expansion += _requested_length(sign[1], sign[2])
            if expansion > _LONGEST:
                raise _too_long()
            self._pieces += [text[at : sign.start()], piece]
            at = sign.end()
        self._pieces.append(text[at:])
        self._requests = sum(sign[0].count("Request") for sign in _SIGN.finditer(text)) if request else 0

    def counting(self) -> bytes | None:
        """A format for `% (count, ...)` when the message number is all that changes: 10 times as quick."""
        if not all(isinstance(p, str) or p is _count for p in self._pieces):
            return None
        parts = [p.replace("%", "%%") if isinstance(p, str) else "%d" for p in self._pieces]
        try:
            return "".join(parts).encode()
        except UnicodeEncodeError:
            return None

    @property
    def constant(self) -> bool:
        """Whether every rendering is the same."""
        return len(self._pieces) == 1

    def render(self, count: int, request: str = "") -> str:
        """The text of message number `count`, as an answer to the payload `request`.

        Raises CommandError if repeating the request would make it too long.
        """
        if self._requests > 1 and self._requests * len(request) > _LONGEST:
            raise _too_long()
        return "".join(p if isinstance(p, str) else p(count, request) for p in self._pieces)

    @staticmethod
    def _piece(name: str, args: list[str], request: bool) -> Piece | None:
        if name == "Random":
            if len(args) != 2 or not all(a.isdecimal() for a in args):
                return None
            low, high = sorted(map(_length, args))
            if high > _LONGEST:
                raise CommandError(
                    f"{{{{Random {args[0][:20]} {args[1][:20]}}}}} would be longer than 8 MiB.",
                    "Ask for a shorter text.",
                )
            return lambda _c, _r: _random(low, high)
        if name == "printf" and args:
            return _formatted(
                args[0], [Template._piece(arg.removeprefix("."), [], request) for arg in args[1:]]
            )
        if args:
            return None
        if name == "Request" and request:
            return lambda _c, r: r
        return _PLAIN.get(name)


def _length(digits: str) -> int:
    """A length as a number; Python refuses to convert thousands of digits."""
    return int(digits.lstrip("0")[:12] or 0)


def _requested_length(name: str, arguments: str) -> int:
    """The most characters that a `Random`, or the field widths of a `printf`, ask for."""
    if name == "Random":
        return max(map(_length, arguments.split()))
    widths = (verb.strip("%-")[:-1] for verb in _VERB.findall(arguments))
    return sum(map(_length, widths))


def _too_long() -> CommandError:
    return CommandError("The templates would expand to more than 8 MiB.", "Use fewer or shorter templates.")


def _random(low: int, high: int) -> str:
    return "".join(random.choices(_LETTERS, k=random.randint(low, high)))


def _formatted(form: str, pieces: list[Piece | None]) -> Piece | None:
    """Go's `printf` of other templates; None for what it cannot write."""
    form = form[1:-1]
    verbs = [verb for verb in _VERB.findall(form) if verb != "%%"]
    if "%" in _VERB.sub("", form) or len(verbs) != len(pieces) or None in pieces:
        return None
    whole = [verb[-1] in "dxXo" for verb in verbs]
    if any(number and piece not in _NUMBERS for number, piece in zip(whole, pieces, strict=True)):
        return None
    form = re.sub(r"(%-?\d*)v", r"\1s", form)

    def write(count: int, request: str) -> str:
        values = [piece(count, request) for piece in pieces if piece is not None]
        return form % tuple(int(v) if number else v for v, number in zip(values, whole, strict=True))

    return write


def _kitchen() -> str:
    return time.strftime("%I:%M%p").lstrip("0")


def _stamp() -> str:
    zone = time.strftime("%z")
    return time.strftime("%Y-%m-%dT%H:%M:%S") + (zone[:3] + ":" + zone[3:] if zone.strip("+-0") else "Z")


def _id() -> str:
    from nats.nuid import NUID

    return NUID().next().decode()


def _count(count: int, _: str) -> str:
    return str(count)


_PLAIN: dict[str, Piece] = {
    "Count": _count,
    "Cnt": _count,
    "Unix": lambda _c, _r: str(int(time.time())),
    "UnixNano": lambda _c, _r: str(time.time_ns()),
    "Time": lambda _c, _r: _kitchen(),
    "TimeStamp": lambda _c, _r: _stamp(),
    "ID": lambda _c, _r: _id(),
}
_NUMBERS = [_PLAIN[name] for name in ("Count", "Unix", "UnixNano")]
