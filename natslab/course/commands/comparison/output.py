"""Read what a cell has printed, returned or raised."""

from __future__ import annotations

import re
import traceback
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from natslab.commands.common.results import Result
from natslab.playback.view import Picture

MAX_LINES, MAX_LENGTH = 200, 19_000  # a longer text is not compared; `OutputRecorder` keeps more
MAX_VALUE, MAX_LABEL = 100, 48  # characters that are shown
#: NUIDs, public keys, UUIDs, memory addresses, the lab's ports and times of day, which are new in each run.
_RANDOM = re.compile(
    r"\b(?!(?:[A-Z]?[a-z]{2,}+)++\b)(?=\w*[A-Z])(?=\w*[a-z\d])([^\W_]{22}|[A-Z\d]{56})\b"
    r"|\b[\da-f]{8}(-?[\da-f]{4}){6}\b"
    r"|(?<= at )0x\w+|(?<=127\.0\.0\.1:)\d+|\b\d\d:\d\d:\d\d([.,]\d+)?"
)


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


def read_output(
    source: str,
    printed: str | None,
    results: Sequence[object],
    error: BaseException | None,
    mask: Callable[[str], str],
    mask_report: Callable[[str], str] | None = None,
) -> CellOutput:
    """Return a cell's output. `results` are those that it displayed, then its value.

    `mask` hides secrets; `mask_report`, if given, does so in the results of natslab's commands.
    """

    def split(text: str | None, mask: Callable[[str], str] = mask) -> tuple[str, ...] | None:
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
        split(reports, mask_report or mask),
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
