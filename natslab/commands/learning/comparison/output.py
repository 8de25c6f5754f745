"""Read what a cell has printed, returned or raised, and find the values that differ between two runs."""

from __future__ import annotations

import dataclasses
import itertools
import re
import traceback
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from natslab._util.escaping import one_line
from natslab._util.text import pluralize
from natslab.commands.common.results import Result
from natslab.commands.learning.comparison.difference import ABSENT, Difference
from natslab.playback.view import Picture

MAX_LINES, MAX_LENGTH = 200, 19_000  # a longer text is not compared; `OutputRecorder` keeps more
MAX_VALUE, MAX_LABEL, MAX_QUOTED_LINES = 100, 48, 3  # that are shown
_MEASURED = "measured: "
_VARYING = re.compile(rf"^{_MEASURED}|^\[\w+(?<=[a-z])\] |, (the (meta )?leader|a follower)\b")
_NO_DIGITS = str.maketrans("", "", "0123456789")
_TOKEN = re.compile(r"\w+(?:[.,-]\w+)*|.")
#: NUIDs, public keys, UUIDs, memory addresses, the lab's ports and times of day, which are new in each run.
_RANDOM = re.compile(
    r"\b(?!(?:[A-Z]?[a-z]{2,}+)++\b)(?=\w*[A-Z])(?=\w*[a-z\d])([^\W_]{22}|[A-Z\d]{56})\b"
    r"|\b[\da-f]{8}(-?[\da-f]{4}){6}\b"
    r"|(?<= at )0x\w+|(?<=127\.0\.0\.1:)\d+|\b\d\d:\d\d:\d\d([.,]\d+)?"
)
_NEXT_FIELD = re.compile(r"(?:[,;]| \|) (?=[\w -]+: )")


@dataclass(frozen=True)
class CellOutput:
    """The lines that a cell has `printed`, and those that its commands have `reported`.

    `value` is the repr of its last `expression`, unless that is a command's result. None means too long.
    """

    printed: tuple[str, ...] | None = ()
    reported: tuple[str, ...] | None = ()
    expression: str = ""
    value: str | None = ""
    error: str = ""

    @property
    def is_complete(self) -> bool:
        """Whether all of it can be compared."""
        return None not in (self.printed, self.reported, self.value)


def read_output(
    source: str,
    printed: str | None,
    results: Sequence[object],
    error: BaseException | None,
    mask: Callable[[str], str],
) -> CellOutput:
    """Return a cell's output. `results` are those that it displayed, then its value; `mask` hides secrets."""

    def split(text: str | None) -> tuple[str, ...] | None:
        if text is None or len(text) > MAX_LENGTH or text.count("\n") > MAX_LINES:
            return None
        return tuple(
            _RANDOM.sub("…", " ".join(line.split())) for line in mask(text).splitlines() if line.strip()
        )

    value, last_line = results[-1], source.rstrip().rpartition("\n")[2].partition("  #")[0]
    is_plain = value is not None and not type(value).__module__.startswith("natslab")
    reports = "\n".join(map(_format_result, results[:-1] if is_plain else results))
    is_named = len(last_line) <= MAX_LABEL and last_line[:1].isidentifier() and ";" not in last_line
    lines = split(_format_result(value)) if is_plain else ()
    failure = "" if error is None else getattr(error, "what", "") or traceback.format_exception_only(error)[0]
    return CellOutput(
        split(printed),
        split(reports),
        mask(last_line) if is_plain and is_named else "",
        None if lines is None else " ".join(lines),
        "" if error is None else (split(str(failure)) or [type(error).__name__])[0],
    )


def _format_result(result: object) -> str:
    """Return a result's text, with a table's headings beside their values; "" if it shows no text."""
    if isinstance(result, Picture):
        return result.text.partition("\n")[0]
    if result is None or hasattr(type(result), "widget"):  # a live view or a card
        return ""
    if isinstance(result, Result) and result.quiet:
        return ""
    if isinstance(result, Result) and any(rows and all(columns[1:]) for _, columns, rows in result.tables()):
        lines = []
        for caption, columns, rows in result.tables():
            pairs = (zip(columns, row, strict=False) for row in rows[: MAX_LINES + 1])
            lines += [caption, *(", ".join(f"{a} {b}".strip() for a, b in pair if b) for pair in pairs)]
        return "\n".join([*lines, *result.notes])
    try:
        return repr(result)
    except Exception:  # the user's own __repr__, whose failure IPython has shown
        return ""


def compare_errors(original: CellOutput, yours: CellOutput) -> list[Difference]:
    """Return a difference if the runs have ended differently."""
    if original.error == yours.error:
        return []
    if not original.error:
        return [Difference("error", ABSENT, yours.error, "The cell now ends with the error above.", True)]
    sentence = (
        "The cell now ends with another error." if yours.error else "The cell now ends without an error."
    )
    return [
        Difference("error", one_line(original.error, 2 * MAX_VALUE), yours.error or "none", sentence, True)
    ]


def compare_values(original: CellOutput, yours: CellOutput) -> list[Difference]:
    """Return the differences in the cell's value, and in the lines that its own code has printed."""
    differences = compare_lines(original.printed, yours.printed)
    if original.value is None or yours.value is None or original.value == yours.value:
        return differences
    label = yours.expression if original.expression == yours.expression else ""
    before, now = _shorten_pair(original.value, yours.value)
    sentence = f"{label or 'The result'} is now {now}." if now == yours.value else ""
    return [Difference(label or "result", before, now, sentence, len(now) > MAX_LABEL // 2), *differences]


def compare_lines(original: Sequence[str] | None, yours: Sequence[str] | None) -> list[Difference]:
    """Return a difference for each line whose values or count have changed, and one for the other changes."""
    if original is None or yours is None or original == yours:
        return []
    before, now = Counter(original), Counter(yours)
    if before == now:
        start = _count_common(original, yours)
        quotes = _quote_pair(original[start:], yours[start:])
        return [Difference(f"from line {start + 1}", *quotes, "The same lines come in another order.")]
    if len(original) == len(yours) and all(map(_is_similar, original, yours)):
        pairs = zip(original, yours, strict=True)
        return [*dict.fromkeys(row for old, new in pairs if old != new for row in _compare_fields(old, new))]

    differences = []
    removed, added = [a for a in original if a not in now], [b for b in yours if b not in before]
    for old in removed[:]:
        if new := _find_counterpart(old, removed, added):
            removed.remove(old)
            added.remove(new)
            differences += _compare_fields(old, new)
    if removed or added:
        differences.append(_compare_unpaired(removed, added))
    for line in (line for line in before if now[line] not in (0, before[line])):
        quoted, times = one_line(line, MAX_LABEL), pluralize(now[line], "time")
        sentence = f"The cell now shows “{quoted}” {times}."
        differences.append(Difference(quoted, pluralize(before[line], "time"), times, sentence, True))
    return [*dict.fromkeys(differences)]


def _find_counterpart(old: str, removed: list[str], added: list[str]) -> str:
    """Return the added line that resembles a removed one, if no other line does; otherwise ""."""
    before, now = ([line for line in lines if _is_similar(old, line)] for lines in (removed, added))
    return now[0] if len(before) == len(now) == 1 else ""


def _compare_unpaired(removed: list[str], added: list[str]) -> Difference:
    label = "output" if removed and added else "new output" if added else "missing output"
    sentence = _announce(added[0]) if added else _announce(removed[0], "no longer")
    varies = bool(removed and added) and all(map(_VARYING.search, added))
    return Difference(label, *_quote_pair(removed, added), sentence, len(added) == 1, varies)


def _is_similar(old: str, new: str) -> bool:
    """Return whether two lines have the same label, or differ only in their digits."""
    return old.partition(": ")[0] == new.partition(": ")[0] or old.translate(_NO_DIGITS) == new.translate(
        _NO_DIGITS
    )


def _compare_fields(old: str, new: str) -> list[Difference]:
    """Return a difference for each changed value in lines such as "acks: 3, naks: 1"; otherwise just one."""
    whole = _compare_line(old, new)
    before, now = (_NEXT_FIELD.split(line.removeprefix(_MEASURED)) for line in (old, new))
    if [field.partition(": ")[0] for field in before] != [field.partition(": ")[0] for field in now]:
        return [whole]
    fields = [_compare_line(a, b) for a, b in zip(before, now, strict=True) if a != b]
    return [dataclasses.replace(each, varies=whole.varies) for each in fields] or [whole]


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
        difference = Difference(one_line(name, MAX_LABEL) if colon else "output", *_shorten_pair(*values))
    else:
        difference = Difference(f"{start}…{end}".removesuffix(": …"), *_shorten_pair(before, now))
    return dataclasses.replace(
        difference,
        sentence=_announce(new) if len(start + now) < MAX_VALUE else "",
        is_quoted=difference.yours == new,
        varies=varies,
    )


def _announce(line: str, when: str = "now") -> str:
    return f"The cell {when} shows “{one_line(line.removesuffix('.'), MAX_VALUE)}”."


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
