"""Which of a stream's messages and subjects get a row in the table. The excess is collapsed."""

from __future__ import annotations

import bisect
from typing import Literal, NamedTuple

from natslab._util.text import format_int
from natslab.views.stream.state import Stream

MAX_SHELVES = 6  # further subjects share the last shelf
MAX_READERS = 6
COLLAPSED_UNITS = 4  # ordinary columns that a collapsed one counts as
LEAD = 3  # removed messages that are still listed before the oldest stored one
MIN_COLUMNS = 8  # for the stored messages, if they have to be collapsed


class Column(NamedTuple):
    """One column: a stored message (slot), a removed one (gone), many stored (rest) or many removed (gap)."""

    kind: Literal["slot", "gone", "gap", "rest"]
    first: int
    last: int

    @property
    def span(self) -> str:
        """Its sequences as text, such as "4 to 9" or "4"."""
        return " to ".join(dict.fromkeys(map(format_int, (self.first, self.last))))


def choose_columns(stream: Stream, max_columns: int, lead: int = LEAD) -> list[Column]:
    """Return a stream's columns, fitted to about `max_columns` by collapsing the middle.

    The oldest few and the newest messages get their own columns, after up to `lead` removed ones (all of them
    if everything fits). An empty stream gets only columns of removed messages.
    """
    record, last = stream.record, stream.last
    oldest = stream.first if stream.messages else last + 1
    span = oldest - record.start
    if not stream.messages:
        return [Column("gone", s, s) for s in range(oldest - min(max_columns, span), oldest)]
    before = span if last - record.start < max_columns else min(lead, span)
    if before + stream.messages > max_columns:  # stored messages come first
        before = min(before, max(1, max_columns - MIN_COLUMNS))
    budget = max_columns - before
    seqs = list(stream.slots)
    kept = seqs[bisect.bisect(seqs, record.doubted) :]  # any of the earlier ones may be gone
    leading = kept[:3] if kept[:1] == [oldest] else []
    columns = _build_columns(stream, oldest, kept if len(kept) <= budget else leading + kept[3:][-budget:])
    while len(columns) > 1 and _measure(columns) > budget:
        drawn = [c.first for c in columns if c.kind == "slot"]
        if len(drawn) <= 1:
            break
        del drawn[len(leading) if len(drawn) > len(leading) + 1 else len(drawn) - 2]
        columns = _build_columns(stream, oldest, drawn)
    columns = _expand_gaps(columns, max(0, budget - _measure(columns)), last)
    return [Column("gone", s, s) for s in range(oldest - before, oldest)] + columns


def _measure(columns: list[Column]) -> int:
    """Return the width of columns, in ordinary ones."""
    return sum(COLLAPSED_UNITS if c.kind == "rest" else 1 for c in columns)


def _build_columns(stream: Stream, first: int, drawn: list[int]) -> list[Column]:
    """Return a column for each sequence in `drawn`, and for each run of others from `first` to the last."""
    columns, record = [], stream.record
    for seq in [*drawn, stream.last + 1]:
        if first < seq:
            columns.append(Column("rest" if record.within(first, seq - 1) else "gap", first, seq - 1))
        columns.append(Column("slot", seq, seq))
        first = seq + 1
    # Only one column is collapsed, so it also takes in what lies between two such runs.
    if collapsed := [i for i, column in enumerate(columns) if column.kind == "rest"]:
        a, b = collapsed[0], collapsed[-1]
        columns[a : b + 1] = [Column("rest", columns[a].first, columns[b].last)]
    return columns[:-1]


def _expand_gaps(columns: list[Column], spare: int, last: int) -> list[Column]:
    """Return the columns with gaps expanded to one per sequence, newest first, using `spare` more at most."""
    expanded: list[Column] = []
    for column in reversed(columns):
        kind, a, b = column[:3]
        if kind == "gap":
            single = min(b - a, spare) if b == last else b - a if b - a <= spare else 0
            spare -= single
            expanded += [Column("gone", s, s) for s in range(b, b - single, -1)]
            column = Column("gone" if single == b - a else "gap", a, b - single)
        expanded.append(column)
    return expanded[::-1]


def assign_shelves(stream: Stream) -> tuple[list[str], list[str]]:
    """Return the subjects with their own shelf, in order of appearance, and those that share the last one.

    With more than MAX_SHELVES subjects, those with the most messages get their own; otherwise all do. The
    messages of unknown subjects are on the last one, as the subject "".
    """
    subjects, unknown = stream.shelves(), [""] * ("" in stream.subjects)
    if len(subjects) + len(unknown) <= MAX_SHELVES:
        return subjects, unknown
    last_publish, counts = {a.subject: a.t for a in stream.answers.values()}, stream.subjects
    rank = sorted(subjects, key=lambda s: (-counts.get(s, 0), -last_publish.get(s, 0.0)))
    top = set(rank[: MAX_SHELVES - 1])
    return [s for s in subjects if s in top], [s for s in subjects if s not in top] + unknown
