"""The nats CLI's body templates: `{{Count}}`, `{{.Time}}`, `{{Random 1 9}}`, `{{printf "%03d" Count}}`.

Any other `{{...}}` is left unchanged, because it also occurs in subject mappings and in JSON payloads.
`Template.unknown` lists what looked like a template.
"""

from __future__ import annotations

import random
import re
import string
import time
from collections.abc import Callable

from natslab.errors import CommandError

_PLACEHOLDER = re.compile(r"""\{\{\s*\.?([A-Za-z]\w*)((?:\s+(?:"[^"{}]*"|[^\s{}"]+))*)\s*\}\}""")
_ARGUMENT = re.compile(r'"[^"]*"|\S+')
_FORMAT_SPEC = re.compile(r"%(?:%|-?\d*[dsvxXo])")  # the Go formats that Python's % also has
_LETTERS = string.ascii_letters + string.digits
_MAX_EXPANSION = 8 * 1024 * 1024
NAMES = ("Count", "TimeStamp", "Unix", "UnixNano", "Time", "ID", "Random")

Renderer = Callable[[int, str], str]


class Template:
    """A text with the nats CLI's placeholders, which is rendered for each message.

    Parameters
    ----------
    text: the text as typed.
    request: whether `{{Request}}`, the payload of the request being answered, is a placeholder.

    Raises CommandError if the placeholders could expand to more than 8 MiB.
    """

    def __init__(self, text: str, *, request: bool = False) -> None:
        self.unknown: list[str] = []
        self._pieces: list[str | Renderer] = []
        offset = expansion = 0
        for match in _PLACEHOLDER.finditer(text):
            piece = self._make_renderer(match[1], _ARGUMENT.findall(match[2]), request)
            if piece is None:
                self.unknown.append(match[0])
                continue
            expansion += _requested_length(match[1], match[2])
            if expansion > _MAX_EXPANSION:
                raise _too_long_error()
            self._pieces += [text[offset : match.start()], piece]
            offset = match.end()
        self._pieces.append(text[offset:])
        self._request_uses = (
            sum(match[0].count("Request") for match in _PLACEHOLDER.finditer(text)) if request else 0
        )

    def count_format(self) -> bytes | None:
        """Return the text as a bytes %-format with `%d` for each `{{Count}}`, which is 10 times as fast.

        Returns None if the text has other placeholders, or cannot be encoded.
        """
        if not all(isinstance(p, str) or p is _render_count for p in self._pieces):
            return None
        parts = [p.replace("%", "%%") if isinstance(p, str) else "%d" for p in self._pieces]
        try:
            return "".join(parts).encode()
        except UnicodeEncodeError:
            return None

    @property
    def is_constant(self) -> bool:
        """Whether the text has no placeholders, so that every rendering is the same."""
        return len(self._pieces) == 1

    def render(self, count: int, request: str = "") -> str:
        """Return the text for message number `count`, with the payload `request` for `{{Request}}`.

        Raises CommandError if repeating the request would exceed 8 MiB.
        """
        if self._request_uses > 1 and self._request_uses * len(request) > _MAX_EXPANSION:
            raise _too_long_error()
        return "".join(p if isinstance(p, str) else p(count, request) for p in self._pieces)

    @staticmethod
    def _make_renderer(name: str, args: list[str], request: bool) -> Renderer | None:
        """Return a function (count, request) -> text for a placeholder, or None if it is not valid.

        Raises CommandError for a `Random` above 8 MiB.
        """
        if name == "Random":
            if len(args) != 2 or not all(a.isdecimal() for a in args):
                return None
            low, high = sorted(map(_parse_length, args))
            if high > _MAX_EXPANSION:
                raise CommandError(
                    f"The template {{{{Random {args[0][:20]} {args[1][:20]}}}}} would expand to more than "
                    "8 MiB.",
                    "Request a shorter random string.",
                )
            return lambda _c, _r: _random_text(low, high)
        if name == "printf" and args:
            return _printf_renderer(
                args[0], [Template._make_renderer(arg.removeprefix("."), [], request) for arg in args[1:]]
            )
        if args:
            return None
        if name == "Request" and request:
            return lambda _c, r: r
        return _RENDERERS.get(name)


def _parse_length(digits: str) -> int:
    """Convert digits to an int, using only the first 12 significant ones: int() refuses thousands."""
    return int(digits.lstrip("0")[:12] or 0)


def _requested_length(name: str, arguments: str) -> int:
    """Return the maximum length of a `Random`, or the sum of the field widths of a `printf`; else 0."""
    if name == "Random":
        return max(map(_parse_length, arguments.split()))
    widths = (spec.strip("%-")[:-1] for spec in _FORMAT_SPEC.findall(arguments))
    return sum(map(_parse_length, widths))


def _too_long_error() -> CommandError:
    """Return the error for templates that would expand to more than 8 MiB."""
    return CommandError(
        "The templates in the message body would expand to more than 8 MiB.",
        "Use fewer or shorter templates.",
    )


def _random_text(low: int, high: int) -> str:
    """Return a random string of `low` to `high` letters and digits."""
    return "".join(random.choices(_LETTERS, k=random.randint(low, high)))


def _printf_renderer(form: str, pieces: list[Renderer | None]) -> Renderer | None:
    """Return a renderer that formats `pieces` as Go's `printf` does with the quoted format `form`.

    Returns None if the format is unsupported or does not match the pieces.
    """
    form = form[1:-1]
    specs = [spec for spec in _FORMAT_SPEC.findall(form) if spec != "%%"]
    if "%" in _FORMAT_SPEC.sub("", form) or len(specs) != len(pieces) or None in pieces:
        return None
    numeric = [spec[-1] in "dxXo" for spec in specs]
    if any(
        is_number and piece not in _NUMERIC_RENDERERS
        for is_number, piece in zip(numeric, pieces, strict=True)
    ):
        return None
    form = re.sub(r"(%-?\d*)v", r"\1s", form)

    def render(count: int, request: str) -> str:
        """Render each piece for this message, and return the format filled with the values."""
        values = [piece(count, request) for piece in pieces if piece is not None]
        return form % tuple(int(v) if is_number else v for v, is_number in zip(values, numeric, strict=True))

    return render


def _kitchen_time() -> str:
    """Return the local time in Go's Kitchen format, such as "3:04PM"."""
    return time.strftime("%I:%M%p").lstrip("0")


def _timestamp() -> str:
    """Return the local time as an RFC 3339 timestamp, to the second."""
    zone = time.strftime("%z")
    return time.strftime("%Y-%m-%dT%H:%M:%S") + (zone[:3] + ":" + zone[3:] if zone.strip("+-0") else "Z")


def _new_id() -> str:
    """Return a new NUID, a unique string of 22 characters."""
    from nats.nuid import NUID

    return NUID().next().decode()


def _render_count(count: int, _: str) -> str:
    """Return the message number as text, for `{{Count}}`."""
    return str(count)


_RENDERERS: dict[str, Renderer] = {
    "Count": _render_count,
    "Cnt": _render_count,
    "Unix": lambda _c, _r: str(int(time.time())),
    "UnixNano": lambda _c, _r: str(time.time_ns()),
    "Time": lambda _c, _r: _kitchen_time(),
    "TimeStamp": lambda _c, _r: _timestamp(),
    "ID": lambda _c, _r: _new_id(),
}
_NUMERIC_RENDERERS = [_RENDERERS[name] for name in ("Count", "Unix", "UnixNano")]
