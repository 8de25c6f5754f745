"""The layout of the acks view: which sequences and consumers are shown, and where."""

from __future__ import annotations

import bisect
import math
from collections.abc import Callable

import msgspec

from natslab._util.text import format_int
from natslab.drawing.scene import NARROW, WIDTH
from natslab.drawing.text import text_width
from natslab.tape.ledger.cache import per_render
from natslab.tape.ledger.records import MAX_TRACKED, Consumer
from natslab.tape.ledger.stream import Stream
from natslab.views.acks.analysis import (
    blocking_seqs,
    focused_stream,
    parse_selection,
    severity,
)
from natslab.views.acks.state import State

LEFT, GRID = 112.0, 118.0  # left edges of the settled area and of the first column
RIGHT, NARROW_RIGHT = 742.0, NARROW - 30.0  # right edge of the columns: wide and narrow
PITCHES = (25.0, 21.0, 17.0, 14.0, 12.0, 10.0)  # from column to column
GAP = 30.0  # width of a column of omitted sequences
CONTEXT = 6  # settled columns before the lowest floor
MAX_COLUMNS = 60  # in the one-column-per-sequence layout
MAX_LANES, MAX_BANDS = 4, 10  # with more consumers than MAX_LANES, all but one become bands
MAX_ROWS = 5  # attempts of one message drawn below each other


class Column(msgspec.Struct, array_like=True):
    """The column for sequences `a` to `b`: a single one, an omitted range or a mosaic bar."""

    a: int
    b: int
    x: float = 0.0  # its left edge
    w: float = 0.0

    @property
    def middle(self) -> float:
        """The x of the column's centre."""
        return self.x + self.w / 2


class Plan(msgspec.Struct):
    """The layout of one scene: its columns and consumer lanes."""

    stream: Stream
    lanes: list[Consumer]  # from top to bottom, the expanded one last
    bands: list[Consumer]  # further consumers, one thin row each, above the lanes
    more: list[Consumer]  # consumers that are only counted
    columns: list[Column]
    pitch: float
    how: str  # cells | mosaic
    right: float  # right limit of the columns
    size: int = 1  # mosaic: sequences per column
    before: int = 0  # sequences up to this one are hidden left of the first column

    @property
    def expanded(self) -> Consumer | None:
        """The consumer that has a row per attempt: the last lane, or None if there are no lanes."""
        return self.lanes[-1] if self.lanes else None

    @property
    def width(self) -> int:
        """The scene's width in pixels, WIDTH or NARROW; a plan with bands is never narrow."""
        return WIDTH if self.right == RIGHT else NARROW

    @property
    def r(self) -> float:
        """The radius of a cell in pixels."""
        return min(8.0, round(self.pitch * 0.36, 2))

    def edge(self, seq: int) -> float:
        """Return the x of the boundary just right of sequence `seq`, clamped to the columns."""
        columns = self.columns
        if not columns or seq < columns[0].a:
            return columns[0].x if columns else GRID
        i = bisect.bisect_right([c.a for c in columns], seq) - 1
        c = columns[i]
        return c.x + c.w * min(1.0, (seq - c.a + 1) / (c.b - c.a + 1))

    def column(self, seq: int) -> Column | None:
        """Return the column that holds only `seq`, or None if that sequence has no column of its own."""
        i = bisect.bisect_right([c.a for c in self.columns], seq) - 1
        column = self.columns[i] if i >= 0 else None
        return column if column is not None and column.a == column.b == seq else None

    @property
    def singles(self) -> list[Column]:
        """The columns that hold exactly one sequence."""
        return [c for c in self.columns if c.a == c.b]


@per_render
def build_plan(state: State) -> Plan | None:
    """Return the layout for the focused stream, or None if it has no consumer or never had a message."""
    name = focused_stream(state)
    stream = state.streams.get(name)
    if stream is None:
        return None
    lanes, bands, hidden = _assign_lanes(state, name)
    if not lanes:
        return None
    consumers = [*bands, *lanes]
    right = RIGHT if bands or state.width == WIDTH else NARROW_RIGHT
    last = max([stream.last, *(c.delivered for c in consumers)])
    if not last:
        return None
    tracked = sum(len(c.cells) for c in consumers)
    if not any(c.runs or c.unlisted for c in consumers) and tracked <= MAX_TRACKED:
        plan = _plan_cells(state, stream, lanes, bands, hidden, last, right)
        if plan is not None:
            return plan
    return _plan_mosaic(stream, lanes, bands, hidden, last, right)


def _assign_lanes(state: State, name: str) -> tuple[list[Consumer], list[Consumer], list[Consumer]]:
    """Split the consumers of stream `name` into (lanes, thin bands, those only counted).

    The last lane is the expanded one: the selected consumer, else the most severe. With more than MAX_LANES
    consumers, it is the only lane.
    """
    consumers = state.of_stream(name)
    if not consumers:
        return [], [], []
    selection = parse_selection(state)
    worst = max(consumers, key=lambda c: severity(state, c))
    expanded = next((c for c in consumers if selection and c.name == selection[2]), worst)
    others = [c for c in consumers if c is not expanded]
    if len(consumers) <= MAX_LANES:
        return [*others, expanded], [], []
    others.sort(key=lambda c: -severity(state, c))
    bands = others[:MAX_BANDS]
    return [expanded], bands[::-1], others[MAX_BANDS:]


def _required_seqs(state: State, stream: Stream, consumers: list[Consumer], last: int) -> list[int] | None:
    """Return the sorted sequences up to `last` that must be visible, or None if there are too many."""
    seqs: set[int] = {last}
    for consumer in consumers:
        for line in (consumer.floor, consumer.delivered):
            seqs.update(s for s in (line, line + 1) if stream.first <= s <= last)
        for seq, cell in consumer.cells.items():
            if cell.waits or cell.state == "exhausted" or (seq > consumer.floor and (
                cell.state in ("terminated", "removed") or cell.attempt > 1
            )):  # fmt: skip
                seqs.add(seq)
        if len(seqs) > 4 * MAX_COLUMNS:
            return None
    selection = parse_selection(state)
    if selection is not None and selection[0] == stream.name and 0 < selection[1] <= last:
        seqs.add(selection[1])
    return sorted(seqs)


def _plan_cells(
    state: State, stream: Stream, lanes: list[Consumer], bands: list[Consumer], hidden: list[Consumer],
    last: int, right: float,
) -> Plan | None:  # fmt: skip
    """Return a layout with one column per visible sequence up to `last`, or None if none fits.

    If necessary, columns are narrowed and uneventful ranges are collapsed into one column each.
    """
    seqs = _required_seqs(state, stream, [*bands, *lanes], last)
    if seqs is None:
        return None
    low = seqs[0]
    first = max(1, min(stream.first, low))
    starts = sorted(
        {max(first, low - n) for n in (0, 1, 2, CONTEXT)} | ({first} if last - first < MAX_COLUMNS else set())
    )
    plan: Plan | None = None

    def try_layout(pitch: float, columns: list[Column]) -> bool:
        """Lay out `columns` at this pitch; if they fit, store the result in `plan` and return True."""
        nonlocal plan
        if not columns or len(columns) > MAX_COLUMNS:
            return False
        candidate = Plan(stream, lanes, bands, hidden, columns, pitch, "cells", right)
        candidate.before = columns[0].a - 1 if columns[0].a > first else 0
        if _place_columns(candidate):
            plan = candidate
        return plan is not None

    for start in starts:
        if last - start < MAX_COLUMNS and try_layout(
            PITCHES[0], [Column(s, s) for s in range(start, last + 1)]
        ):
            return plan
    squeezed = _collapse_gaps(seqs, low, last)
    for pitch in PITCHES:
        if try_layout(pitch, squeezed):
            return plan
        start = max(first, low - 1)
        if last - start < MAX_COLUMNS and try_layout(pitch, [Column(s, s) for s in range(start, last + 1)]):
            return plan
    return None


def _collapse_gaps(seqs: list[int], low: int, last: int) -> list[Column]:
    """Return columns for `seqs` and their neighbours, with each gap of three or more as one column."""
    shown: set[int] = set()
    for seq in seqs:
        shown.update(s for s in (seq - 1, seq, seq + 1) if low <= s <= last)
    columns: list[Column] = []
    for seq in sorted(shown):
        end = columns[-1].b if columns else seq - 1
        if seq - end - 1 > 2:
            columns.append(Column(end + 1, seq - 1))
        else:
            columns += [Column(s, s) for s in range(end + 1, seq)]
        columns.append(Column(seq, seq))
    return columns


def _place_columns(plan: Plan) -> bool:
    """Set each column's x and width in place; return whether the columns and line labels fit."""
    x = 0.0
    for column in plan.columns:
        column.x = x
        column.w = plan.pitch if column.a == column.b else GAP
        x += column.w
    shift = GRID
    for consumer in plan.lanes:
        available = shift + plan.edge(consumer.floor) - LEFT
        shift += max(0.0, floor_label_width(plan, consumer) - available)
    for column in plan.columns:
        column.x = round(column.x + shift, 2)
    end = plan.right + 2
    lines = [plan.edge(c.delivered) + delivered_label_width(c) for c in plan.lanes]
    return x + shift <= plan.right + 1 and all(line <= end for line in lines)


def floor_label_width(plan: Plan, consumer: Consumer) -> float:
    """Return the pixels needed by the labels left of a consumer's ack floor line."""
    width = text_width("ack floor ", "t12") + text_width(format_int(consumer.floor), "t12 w6") + 14
    if (
        plan.how == "cells"
        and consumer is plan.expanded
        and any(s == consumer.floor + 1 for s in blocking_seqs(consumer))
    ):
        width = max(width, text_width("blocks ack floor", "t11") + 14)
    return width


def delivered_label_width(consumer: Consumer) -> float:
    """Return the pixels needed by the label right of a consumer's delivered line."""
    return text_width("← delivered ", "t12") + text_width(format_int(consumer.delivered), "t12 w6") + 8


def _plan_mosaic(
    stream: Stream, lanes: list[Consumer], bands: list[Consumer], hidden: list[Consumer],
    last: int, end: float,
) -> Plan:  # fmt: skip
    """Return a layout in which each column is a bar for a range of sequences, up to `last`."""
    consumers = [*bands, *lanes]
    held = [
        seq - 1 for c in consumers for seq, cell in c.cells.items() if cell.waits or cell.state == "exhausted"
    ]
    low = max(0, min([c.floor for c in consumers] + held + [last]))
    first = max(1, min(stream.first, low + 1))
    start = max(first, low + 1 - max(1, (last - low) // 8)) if low > first else first
    template = Plan(stream, lanes, bands, hidden, [], 10.0, "mosaic", end)
    left = max(floor_label_width(template, c) for c in lanes) - (GRID - LEFT)
    right = max(delivered_label_width(c) for c in lanes)
    # Add padding beside the bars only if the line labels do not fit without it.
    for pads in ((0.0, 0.0), (left, 0.0), (0.0, right), (left, right)):
        plan = _with_bars(template, start, last, *pads)
        fits = all(
            plan.edge(c.floor) - LEFT >= floor_label_width(plan, c)
            and plan.edge(c.delivered) + delivered_label_width(c) <= end + 2
            for c in lanes
        )
        if fits:
            break
    plan.before = plan.columns[0].a - 1 if plan.columns[0].a > first else 0
    return plan


def _with_bars(plan: Plan, start: int, last: int, left: float, right: float) -> Plan:
    """Return a copy of `plan` with mosaic columns for `start` to `last`, padded by `left` and `right`."""
    available = plan.right - GRID - left - right
    size = _round_size((last - start + 1) / max(1, int(available / 9)))
    a = (start - 1) // size * size + 1
    pitch = min(25.0, math.floor(available / math.ceil((last - a + 1) / size) * 4) / 4)
    columns, x = [], GRID + left
    while a <= last:
        columns.append(Column(a, a + size - 1, round(x, 2), pitch))
        a, x = a + size, x + pitch
    return msgspec.structs.replace(plan, columns=columns, pitch=pitch, size=size)


def _round_size(minimum: float) -> int:
    """Return the smallest round integer (1, 2, 3, 4, 5, 8, 10, 15, 20, 25, …) that is at least `minimum`."""
    scale = 1
    while True:
        for tenths in (10, 15, 20, 25, 30, 40, 50, 80):
            if scale * tenths % 10 == 0 and scale * tenths >= 10 * minimum:
                return scale * tenths // 10
        scale *= 10


def count_attempt_rows(consumer: Consumer, plan: Plan, is_stuck: Callable[[int], bool]) -> int:
    """Return how many rows, 1 to MAX_ROWS, the attempts of the visible messages need.

    `is_stuck(seq)` tells whether a message awaits another attempt, which needs one more row.
    """
    rows = 1
    for column in plan.singles:
        cell = consumer.cells.get(column.a)
        if cell is not None and (column.a > consumer.floor or cell.state == "exhausted"):
            extra = is_stuck(column.a) and not consumer.last_chance(cell)
            rows = max(rows, cell.attempt + extra)
    return min(rows, MAX_ROWS)
