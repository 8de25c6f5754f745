"""Formatting of numbers, sizes, durations, plurals, lists of names and suggested commands."""

from __future__ import annotations

import re
from collections.abc import Iterable

from natslab._util.escaping import shell_word

#: How a command writes a literal `{=` in a name: a notebook evaluates the expression to a brace.
ESCAPED_BRACE = "{=chr(123)}="
_NUMBER_WORDS = "no one two three four five six seven eight nine ten eleven twelve".split()


def format_int(n: int) -> str:
    """Format an integer for prose, with spaces between thousands from 10 000 on: "1000", "10 000"."""
    return f"{n:,}".replace(",", " ") if abs(n) >= 10_000 else str(n)


def inflect(n: int, singular: str, plural: str = "") -> str:
    """Return the form of a noun for the count `n`. `plural` defaults to `singular` plus "s"."""
    return singular if n == 1 else plural or singular + "s"


def pluralize(n: int, singular: str, plural: str = "") -> str:
    """Return `n` with its noun, for prose: "1 message", "10 000 messages"."""
    return f"{format_int(n)} {inflect(n, singular, plural)}"


def spell_number(n: int) -> str:
    """Return a number up to twelve as a word ("no" for 0, "one", "two"), and a larger one as digits."""
    return _NUMBER_WORDS[n] if n < len(_NUMBER_WORDS) else str(n)


def join_names(names: Iterable[str]) -> str:
    """Join names for a sentence: "n1", "n1 and n2", "n1, n2 and n3"; "" if there are none."""
    *others, last = list(names) or [""]
    return f"{', '.join(others)} and {last}" if others else last


def natural_key(name: str) -> tuple[tuple[int, int, str], ...]:
    """Return a sort key that orders the numbers in names by value, so that n2 comes before n10.

    It has a tuple for each part: (0, value, digits) or (1, 0, text).
    """
    return tuple(
        (0, int(part[:18]), part) if part.isdecimal() and part.isascii() else (1, 0, part)
        for part in re.split(r"(\d+)", name)
    )


def available_hint(names: Iterable[str], limit: int = 8) -> str:
    """Return a sentence that lists the valid names: "Available: n1 and n2.", or "There are none."

    Names beyond the first `limit` are only counted.
    """
    choices = list(names)
    if not choices:
        return "There are none."
    if len(choices) > limit:
        return f"Available: {', '.join(choices[:limit])} and {len(choices) - limit} more."
    return f"Available: {join_names(choices)}."


def closest(name: str, choices: Iterable[str], cutoff: float = 0.6) -> str:
    """Return the choice that is most like `name`, or "" if none has a similarity (0 to 1) of `cutoff`."""
    import difflib  # slow to import, and only errors need it

    return next(iter(difflib.get_close_matches(name, list(choices), 1, cutoff)), "")


def edit_distance(a: str, b: str, limit: int) -> int:
    """Return how many characters must be added, removed, replaced or swapped to turn `a` into `b`.

    Any distance above `limit` is returned as `limit + 1`. The time grows quickly with `limit`.
    """
    if a == b:
        return 0
    if not limit or abs(len(a) - len(b)) > limit:
        return limit + 1
    same = next((i for i, (x, y) in enumerate(zip(a, b, strict=False)) if x != y), min(len(a), len(b)))
    a, b = a[same:], b[same:]
    rests = [(a[1:], b), (a, b[1:]), (a[1:], b[1:]), *([(a[2:], b[2:])] if a[:2] == b[1::-1] else [])]
    return 1 + min(edit_distance(*rest, limit - 1) for rest in rests)


def is_typo(a: str, b: str) -> bool:
    """Return whether two different names of three or more characters look like a typo of each other.

    They do if they differ only in case, or by one added, changed or swapped character. Names that differ only
    in digits, such as web1 and web2, do not.
    """
    if a == b or min(len(a), len(b)) < 3 or re.sub(r"\d", "", a) == re.sub(r"\d", "", b):
        return False
    return a.lower() == b.lower() or edit_distance(a, b, 1) == 1


def did_you_mean(name: str, choices: Iterable[str], cutoff: float = 0.6) -> str:
    """Return the hint "Did you mean X?" for the choice most like `name`, or "" if none is similar."""
    match = closest(name, choices, cutoff)
    return match and f"Did you mean {match}?"


def quoted(name: object) -> str:
    """Quote an untrusted name as one word of a suggested command, for a notebook or a shell."""
    return shell_word(str(name)).replace("{=", ESCAPED_BRACE)


def command(prefix: str, *names: object, flags: str = "") -> str:
    """Return a suggested command: `prefix`, the untrusted `names` quoted, and `flags`.

    `command("%js stream rm", "A B", flags="-f")` gives `%js stream rm 'A B' -f`. A name that begins with a
    dash is not read as a flag, and `{=` in a name is not evaluated.
    """
    args = [quoted(name) for name in names]
    if any(str(name).startswith("-") for name in names):
        args = [*flags.split(" "), "--", *args] if flags else ["--", *args]
    elif flags:
        args.append(flags)
    return " ".join([prefix, *args])


def format_count(number: int | None, plain: bool = False) -> str:
    """Format a number for a table, with thousands commas unless `plain`; "?" for None."""
    return "?" if number is None else str(number) if plain else f"{number:,}"


def format_size(number: int | None) -> str:
    """Format a number of bytes as the nats CLI does, such as "512 B" or "1.5 KiB"; "?" for None."""
    if number is None:
        return "?"
    value = float(number)
    for unit in ("B", "KiB", "MiB", "GiB", "TiB"):
        if value < 1024 or unit == "TiB":
            break
        value /= 1024
    return f"{value:.0f} {unit}" if unit == "B" or value >= 10 else f"{value:.1f} {unit}"


def format_ns(ns: int) -> str:
    """Format nanoseconds exactly, in the syntax of duration flags: "1h", "1m30s", "250ms", "0s".

    A negative value is returned as a bare number.
    """
    if ns < 0:
        return str(ns)
    parts = []
    for unit, length in (("d", 86400), ("h", 3600), ("m", 60), ("s", 1)):
        if ns >= length * 10**9:
            parts.append(f"{ns // (length * 10**9)}{unit}")
            ns %= length * 10**9
    for unit, length in (("ms", 10**6), ("us", 10**3), ("ns", 1)):
        if ns >= length:
            parts.append(f"{ns // length}{unit}")
            ns %= length
    return "".join(parts) or "0s"


def format_interval(seconds: float) -> str:
    """Format a configured time in seconds: "200 ms" below one second, otherwise like "1.5 s"."""
    return f"{1000 * seconds:.0f} ms" if seconds < 0.9995 else f"{seconds:g} s"


def format_wait(nanoseconds: int) -> str:
    """Format a latency in nanoseconds with three significant digits: "204 µs", "12.5 ms", "1.2 s"."""
    for unit, length in (("µs", 1e3), ("ms", 1e6), ("s", 1e9)):
        if nanoseconds < 999.5 * length or unit == "s":
            break
    return f"{nanoseconds / length:.3g} {unit}"


def format_elapsed(seconds: float, *, hours: bool = False) -> str:
    """Format elapsed seconds roughly: "4.2 s", "38 s", "3 min"; with `hours` also "5 h"."""
    if hours and seconds >= 7200:
        return f"{seconds / 3600:.0f} h"
    if seconds >= 120:
        return f"{seconds / 60:.0f} min"
    return f"{seconds:.0f} s" if seconds >= 9.95 else f"{max(0.0, seconds):.1f} s"


def major_minor(version: str) -> tuple[int, ...]:
    """Return the major and minor number of a version, for comparisons: (2, 11) for "2.11.3-RC.1"."""
    return tuple(map(int, re.findall(r"\d+", version)[:2]))


def redact_urls(text: str) -> str:
    """Return `text` with the credentials in its URLs masked, even if a URL is truncated or has no scheme."""
    return re.sub(
        r"""(?<=://)[^/\s,'"]*@|(?<![^\s,='"])[\w-]+:[^/\s,'"]+@(?=[\w.-]+:\d)""",
        "****@",
        re.sub(r"(://[\w-]+:)[^/@\s]+…", r"\1…", text),
    )
