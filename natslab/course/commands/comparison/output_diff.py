"""Compare the errors, values and printed lines of two runs."""

from __future__ import annotations

import ast
import dataclasses
import itertools
import re
from collections import Counter
from collections.abc import Sequence

from natslab._util.escaping import one_line
from natslab._util.text import pluralize
from natslab.course.commands.comparison.difference import ABSENT, Difference
from natslab.course.commands.comparison.output import MAX_LABEL, MAX_VALUE, CellOutput

MAX_QUOTED_LINES = 3
_MEASURED = "measured: "
_VARYING = re.compile(rf"^{_MEASURED}|^\[\w+(?<=[a-z])\] |, (the (meta )?leader|a follower)\b")
_NO_DIGITS = str.maketrans("", "", "0123456789")
_TOKEN = re.compile(r"(?:-(?=\d))?\w+(?:[.,-]\w+)*|.")
#: A number, written as …, that is a position: after such a noun, or as `%natslab ack` reports it.
_POSITION = re.compile(r"(?i)\b(sequence(?: number)?|seq|message|revision) …|^\S+ … of \S+: ")
_NEXT_FIELD = re.compile(r"(?:[,;]| \|) (?=[\w -]+: )")


def compare_errors(original: CellOutput, yours: CellOutput) -> list[Difference]:
    """Return a difference if the original had an error, and the edited run has ended differently."""
    if original.error in ("", yours.error):
        return []
    return [Difference("error", one_line(original.error, 2 * MAX_VALUE), yours.error or "none")]


def compare_values(original: CellOutput, yours: CellOutput) -> list[Difference]:
    """Return the differences in the cell's value, and in the lines that its own code has printed."""
    differences = compare_lines(original.printed, yours.printed)
    if original.value is None or yours.value is None or original.value == yours.value:
        return differences
    label = yours.expression if original.expression == yours.expression else ""
    before, now = _read_items(original.value), _read_items(yours.value)
    keys = [key for key in now if before[key] != now[key]] if [*before] == [*now] else []
    items = [_compare_value(f"{label or 'result'}[{key}]", before[key], now[key]) for key in keys]
    return [*(items or [_compare_value(label, original.value, yours.value)]), *differences]


def _read_items(value: str) -> dict[str, str]:
    """Return the reprs of the keys and values in a literal dictionary's repr; otherwise nothing."""
    try:
        literal = ast.literal_eval(value)
    except (ValueError, TypeError, SyntaxError, RecursionError, MemoryError):
        return {}
    return {repr(key): repr(item) for key, item in literal.items()} if isinstance(literal, dict) else {}


def _compare_value(label: str, old: str, new: str) -> Difference:
    return Difference(one_line(label, MAX_VALUE) or "result", *_shorten_pair(old, new))


def compare_lines(original: Sequence[str] | None, yours: Sequence[str] | None) -> list[Difference]:
    """Return a difference for each line whose values or count have changed, and one for the other changes."""
    if original is None or yours is None or original == yours:
        return []
    before, now = Counter(original), Counter(yours)
    if before == now:
        start = _count_common(original, yours)
        quotes = _quote_pair(original[start:], yours[start:])
        return [Difference(f"order from line {start + 1}", *quotes)]
    if len(original) == len(yours) and all(map(_is_similar, original, yours)):
        pairs = zip(original, yours, strict=True)
        return [
            *dict.fromkeys(
                row for old, new in pairs if old != new for row in _compare_fields(old, new, yours)
            )
        ]

    differences = []
    removed, added = [a for a in original if a not in now], [b for b in yours if b not in before]
    for old in removed[:]:
        if new := _find_counterpart(old, removed, added):
            removed.remove(old)
            added.remove(new)
            differences += _compare_fields(old, new, yours)
    if removed or added:
        differences.append(_compare_unpaired(removed, added))
    for line in (line for line in before if now[line] not in (0, before[line])):
        times = pluralize(before[line], "time"), pluralize(now[line], "time")
        differences.append(Difference(one_line(line, MAX_LABEL), *times))
    return [*dict.fromkeys(differences)]


def _find_counterpart(old: str, removed: list[str], added: list[str]) -> str:
    """Return the added line that resembles a removed one, if no other line does; otherwise ""."""
    before, now = ([line for line in lines if _is_similar(old, line)] for lines in (removed, added))
    return now[0] if len(before) == len(now) == 1 else ""


def _compare_unpaired(removed: list[str], added: list[str]) -> Difference:
    label = "output" if removed and added else "new output" if added else "missing output"
    varies = bool(removed and added) and all(map(_VARYING.search, added))
    return Difference(label, *_quote_pair(removed, added), varies)


def _is_similar(old: str, new: str) -> bool:
    """Return whether two lines have the same label, or differ only in their digits or their last field."""
    return (
        old.partition(": ")[0] == new.partition(": ")[0]
        or old.rsplit(", ", 1)[0] == new.rsplit(", ", 1)[0]
        or old.translate(_NO_DIGITS) == new.translate(_NO_DIGITS)
    )


def _compare_fields(old: str, new: str, lines: Sequence[str]) -> list[Difference]:
    """Return a difference for each changed value in lines such as "acks: 3, naks: 1"; otherwise just one."""
    whole = _compare_line(old, new)
    before, now = (_NEXT_FIELD.split(line.removeprefix(_MEASURED)) for line in (old, new))
    if [field.partition(": ")[0] for field in before] != [field.partition(": ")[0] for field in now]:
        return [whole]
    fields = [_compare_line(a, b) for a, b in zip(before, now, strict=True) if a != b]
    has_peers = any(sum(f"{each.label}: " in line for line in lines) > 1 for each in fields)
    owner = f"{one_line(now[0], MAX_LABEL)}, " if has_peers and before[0] == now[0] else ""
    return [dataclasses.replace(d, label=owner + d.label, varies=whole.varies) for d in fields] or [whole]


def _compare_line(old: str, new: str) -> Difference:
    """Return the changed part of a line, labelled with the rest."""
    varies = bool(_VARYING.search(new))
    old, new = old.removeprefix(_MEASURED), new.removeprefix(_MEASURED)
    start, before, now, end = _split_common(old, new)
    name, colon, rest = ("", "", start) if "{" in start.partition(": ")[0] else start.partition(": ")
    if (
        not (before and now and start + end)
        or len(start + end) > MAX_LABEL
        or "[" in rest
        or ", " in before + now
    ):
        values = (line.removeprefix(name + colon) if colon else line for line in (old, new))
        return Difference(one_line(name, MAX_LABEL) if colon else "output", *_shorten_pair(*values), varies)
    if (position := _POSITION.search(f"{start}…{end}")) and (before + now).isdecimal():
        label = f"{start.removesuffix(position[1] + ' ') if position[1] else start}…{end}"
        return Difference(label, before, now, varies, (position[1] or "message").lower())
    return Difference(f"{start}…{end}".removesuffix(": …"), *_shorten_pair(before, now), varies)


def _count_common(a: Sequence[str], b: Sequence[str]) -> int:
    return sum(itertools.takewhile(bool, (x == y for x, y in zip(a, b, strict=False))))


def _split_common(old: str, new: str) -> tuple[str, str, str, str]:
    """Return the words with which both texts begin, the middle of each, and the words with which both end."""
    a, b = _TOKEN.findall(old), _TOKEN.findall(new)
    start = _count_common(a, b)
    end = _count_common(a[start:][::-1], b[start:][::-1])
    join = "".join
    return (
        join(a[:start]),
        join(a[start : len(a) - end]),
        join(b[start : len(b) - end]),
        join(a[len(a) - end :]),
    )


def _shorten_pair(old: str, new: str) -> tuple[str, str]:
    """Return both texts within MAX_VALUE characters, such that their first difference remains in sight."""
    skipped = _count_common(old, new) - MAX_VALUE // 3
    if skipped > 0 and max(len(old), len(new)) > MAX_VALUE:
        old, new = f"…{old[skipped:]}", f"…{new[skipped:]}"
    return one_line(old, MAX_VALUE) or ABSENT, one_line(new, MAX_VALUE) or ABSENT


def _quote_pair(old: Sequence[str], new: Sequence[str]) -> tuple[str, str]:
    """Return the first few lines of each run, whose first ones differ."""
    before, now = _shorten_pair("".join(old[:1]), "".join(new[:1]))
    return _quote([before, *old[1:]]), _quote([now, *new[1:]])


def _quote(lines: Sequence[str]) -> str:
    shown = [one_line(line, MAX_VALUE) for line in lines[:MAX_QUOTED_LINES]]
    if hidden := len(lines) - len(shown):
        shown.append(f"and {pluralize(hidden, 'more line')}")
    return "\n".join(shown)
