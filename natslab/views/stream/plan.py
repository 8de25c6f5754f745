"""The layout of a stream's messages: one column each, oldest on the left, with the excess collapsed."""

from __future__ import annotations

import bisect
import math
from itertools import pairwise
from typing import Literal, NamedTuple

from natslab._util.text import format_int
from natslab.drawing.scene import NARROW
from natslab.drawing.text import text_width
from natslab.views.stream.state import Gone, Stream

# Measures of the single-stream scene, in pixels.
LABEL, END = 24.0, 876.0
TOP, SHELF = 132.0, 178.0  # top of blade and gate, centre of the first shelf
MAX_SHELVES = 6  # further subjects share the last shelf
PITCH, TIGHT, BOX = 38.0, 26.25, 26.0
BLADE = 12.0  # width reserved for a blade
MAX_READERS = 6
COLLAPSED_UNITS = 3.4  # width of a collapsed column, in ordinary columns
LEAD = 3  # removed messages still drawn on the left
CARD = 414.0
MAX_COLUMNS = 24
MIN_COLUMNS = 8  # for the stored messages, if they have to be collapsed


class Coords(NamedTuple):
    """The coordinates of the single-stream scene; in a narrow one the notes are below the shelves."""

    name: float  # maximum width of a subject
    right: float  # right edge of the shelves
    gate: float
    notes: float  # left edge of the gauges and consumer status
    end: float  # right edge of the publish acks
    sign: float  # x of a publish ack's icon
    start: float  # x at which animations start
    step: float  # shelf to shelf
    under: float  # from the last shelf to the ends of blades and gate


WIDE = Coords(168.0, 659.0, 671.0, 687.0, END, 695.0, 712.0, 48.0, 34.0)
SLIM = Coords(92.0, 430.0, 442.0, LABEL, NARROW - LABEL, 0.0, 466.0, 72.0, 58.0)
GAUGE = 189.0  # width of the gauges and of a consumer's status
ASIDE = 37.0  # from a shelf to its publish ack below, when narrow


class Column(NamedTuple):
    """One column: a stored message (slot), a removed one (gone), many stored (rest) or many removed (gap)."""

    kind: Literal["slot", "gone", "gap", "rest"]
    first: int
    last: int
    x: float = 0.0  # its centre
    w: float = 0.0

    @property
    def span(self) -> str:
        """Its sequences as text, such as "4 to 9" or "4"."""
        return " to ".join(dict.fromkeys(map(format_int, (self.first, self.last))))


class Belt(NamedTuple):
    """The laid-out columns of one stream, with their `pitch` and message `box` width."""

    columns: list[Column]
    blades: list[float]  # centre of each
    left: float  # left edge of the first stored message, or of where it would be
    right: float
    pitch: float
    box: float

    def after(self, seq: int) -> float:
        """Return the x just right of message `seq`, where a cursor that has delivered it is drawn."""
        x = self.left - 3
        for c in self.columns:
            if c.last <= seq:
                x = c.x + c.w / 2 + (self.pitch - self.box) / 2
            elif c.first <= seq:
                return c.x - c.w / 2 + c.w * (seq - c.first + 1) / (c.last - c.first + 1)
            else:
                break
        return max(x, self.left - 3)


def removed_by_seq(stream: Stream) -> dict[int, Gone]:
    """Return the removal records that cover a single message, keyed by sequence."""
    return {g.seq: g for g in stream.gone if g.seq == g.last}


def choose_columns(stream: Stream, max_columns: int, lead: int = LEAD) -> list[Column]:
    """Return a stream's unplaced columns, fitted to about `max_columns` by collapsing the middle.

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
    return sum(int(COLLAPSED_UNITS + 1) if c.kind == "rest" else 1 for c in columns)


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


def layout_belt(stream: Stream, x0: float, right: float, blades: int, lead: int = LEAD) -> Belt:
    """Return the stream's columns placed between `x0` and `right`, with space for `blades` limit markers."""
    seq_width = text_width(str(max(1, stream.last)), "t11 num")
    available = right - x0 - BLADE * blades
    max_columns = max(4, min(MAX_COLUMNS, int(available / max(22.0, seq_width + 4.4))))
    columns = choose_columns(stream, max_columns, lead)
    units = sum(COLLAPSED_UNITS if c.kind == "rest" else 1 for c in columns) or 1
    pitch = min(max(PITCH, seq_width + 8), available / units)
    box = min(max(BOX if pitch > 32 else 22.0, seq_width + 5), pitch - (4.25 if pitch > TIGHT - 0.5 else 2.4))
    oldest = next((c for c in columns if c.kind != "gone"), None)
    first = oldest.first if oldest else stream.last + 1
    placed: list[Column] = []
    edges: list[float] = []
    x, left = x0, 0.0
    for c in columns:
        if c.first >= first and not left:
            edges = [x + BLADE * i + (BLADE - pitch + box) / 2 for i in range(blades)]
            x += BLADE * blades
            left = x
        w = pitch * COLLAPSED_UNITS if c.kind == "rest" else pitch
        placed.append(c._replace(x=x + w / 2 - (pitch - box) / 2, w=w - pitch + box))
        x += w
    if not left:
        edges = [x + BLADE * i + (BLADE - pitch + box) / 2 for i in range(blades)]
        left = x + BLADE * blades
    return Belt(placed, edges, left, x - (pitch - box), pitch, box)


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


def count_per_bin(stream: Stream, column: Column, subjects: set[str], bins: int) -> list[int]:
    """Return the message counts of a collapsed column in `bins` equal ranges of its sequences.

    Only `subjects` are counted. A Range's messages are spread evenly over it.
    """
    counts = [0.0] * bins
    span = column.last - column.first + 1
    if "" in subjects or subjects.issuperset(stream.subjects):  # all that the other subjects do not have
        edges = [column.first + math.ceil(span * i / bins) for i in range(bins + 1)]
        others = stream.subjects.keys() - subjects
        taken = count_per_bin(stream, column, others, bins) if others else [0] * bins
        return [
            max(0, stream.record.within(a, b - 1) - n)
            for (a, b), n in zip(pairwise(edges), taken, strict=True)
        ]
    seqs = list(stream.slots)
    for seq in seqs[bisect.bisect_left(seqs, column.first) : bisect.bisect_right(seqs, column.last)]:
        if stream.slots[seq].subject in subjects:
            counts[(seq - column.first) * bins // span] += 1
    for block in stream.ranges:
        n = sum(v for s, v in block.subjects.items() if s in subjects)
        length = block.last - block.first + 1
        for i in range(bins):
            a, b = column.first + span * i / bins, column.first + span * (i + 1) / bins
            overlap = min(b, block.last + 1) - max(a, block.first)
            if overlap > 0:
                counts[i] += n * overlap / length
    return [round(n) for n in counts]
