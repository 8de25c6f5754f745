"""Words for numbers and names: sizes, durations, plurals, lists, and lines to type."""

from __future__ import annotations

import re
from collections.abc import Iterable

from natslab._util.escaping import shell_word

#: `{=` of a name, as a line has it: in a cell the Python in it gives the brace.
BRACE = "{=chr(123)}="
_SMALL = "no one two three four five six seven eight nine ten eleven twelve".split()


def amount(n: int) -> str:
    """A whole number as people write it: 1000, 10 000."""
    return f"{n:,}".replace(",", " ") if abs(n) >= 10_000 else str(n)


def count_of(n: int, one: str, many: str = "") -> str:
    """`n` with its noun, e.g. "1 message", "2 messages"."""
    return f"{amount(n)} {one if n == 1 else many or one + 's'}"


def in_words(n: int) -> str:
    """A small whole number as a word, e.g. "two"; 0 is "no"."""
    return _SMALL[n] if n < len(_SMALL) else str(n)


def listed(names: Iterable[str]) -> str:
    """Names in a sentence: "n1", "n1 and n2", "n1, n2 and n3"."""
    *most, last = list(names) or [""]
    return f"{', '.join(most)} and {last}" if most else last


def natural(name: str) -> tuple[tuple[int, int, str], ...]:
    """A key to sort names by: n2 comes before n10."""
    return tuple(
        (0, int(part[:18]), part) if part.isdecimal() and part.isascii() else (1, 0, part)
        for part in re.split(r"(\d+)", name)
    )


def available(names: Iterable[str], most: int = 8) -> str:
    """For a hint: "There is n1." or "There are n1, n2 and n3."; of more than `most` names only these."""
    said = list(names)
    if not said:
        return "There is none."
    if len(said) > most:
        return f"There are {', '.join(said[:most])} and {len(said) - most} more."
    if len(said) == 1:
        return f"There is {said[0]}."
    return f"There are {listed(said)}."


def closest(name: str, known: Iterable[str], cutoff: float = 0.6) -> str:
    """Return the known name that is most like `name`, or "" if none has a similarity (0 to 1) of `cutoff`."""
    import difflib  # slow to import, and only errors need it

    return next(iter(difflib.get_close_matches(name, list(known), 1, cutoff)), "")


def did_you_mean(name: str, known: Iterable[str], cutoff: float = 0.6) -> str:
    """Return the hint "Did you mean X?" for the `closest` known name, or "" if there is none."""
    match = closest(name, known, cutoff)
    return match and f"Did you mean {match}?"


def quoted(name: object) -> str:
    """Quote an untrusted name as one word of a suggested command, for a notebook or a shell."""
    return shell_word(str(name)).replace("{=", BRACE)


def command(verb: str, *names: object, flags: str = "") -> str:
    """A line of ours with names from outside in it, e.g. `command("%js stream rm", name, flags="-f")`.

    They stay names: one that begins with a dash is no flag, and {= in one is no Python.
    """
    words = [quoted(name) for name in names]
    if any(str(name).startswith("-") for name in names):
        words = [*flags.split(" "), "--", *words] if flags else ["--", *words]
    elif flags:
        words.append(flags)
    return " ".join([verb, *words])


def figure(number: int | None, plain: bool = False) -> str:
    """A number in a table, with commas unless it is to be `plain`; "?" for one that nobody tells."""
    return "?" if number is None else str(number) if plain else f"{number:,}"


def size(number: int | None) -> str:
    """Bytes as the CLI writes them; "?" when nobody tells how many."""
    if number is None:
        return "?"
    value = float(number)
    for unit in ("B", "KiB", "MiB", "GiB", "TiB"):
        if value < 1024 or unit == "TiB":
            break
        value /= 1024
    return f"{value:.0f} {unit}" if unit == "B" or value >= 10 else f"{value:.1f} {unit}"


def duration(ns: int) -> str:
    """A duration as one writes it: 1h, 1m30s, 250ms."""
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


def interval(seconds: float) -> str:
    """A time that somebody set: 200 ms, 1.5 s."""
    return f"{1000 * seconds:.0f} ms" if seconds < 0.9995 else f"{seconds:g} s"


def waited(nanoseconds: int) -> str:
    """A waiting time with three digits: 204 µs, 12.5 ms, 1.2 s."""
    for unit, length in (("µs", 1e3), ("ms", 1e6), ("s", 1e9)):
        if nanoseconds < 999.5 * length or unit == "s":
            break
    return f"{nanoseconds / length:.3g} {unit}"


def lasting(seconds: float, *, hours: bool = False) -> str:
    """A time that passes, as exactly as it is worth: 4.2 s, 38 s, 3 min; with `hours` also 5 h."""
    if hours and seconds >= 7200:
        return f"{seconds / 3600:.0f} h"
    if seconds >= 120:
        return f"{seconds / 60:.0f} min"
    return f"{seconds:.0f} s" if seconds >= 9.95 else f"{max(0.0, seconds):.1f} s"


def release(version: str) -> tuple[int, ...]:
    """Major and minor of a server's version, to compare: (2, 11) of "2.11.3-RC.1"."""
    return tuple(map(int, re.findall(r"\d+", version)[:2]))


def without_userinfo(text: str) -> str:
    """The text without the logins of the URLs in it, also of one that is cut short or has no scheme."""
    return re.sub(
        r"""(?<=://)[^/\s,'"]*@|(?<![^\s,='"])[\w-]+:[^/\s,'"]+@(?=[\w.-]+:\d)""",
        "****@",
        re.sub(r"(://[\w-]+:)[^/@\s]+…", r"\1…", text),
    )
