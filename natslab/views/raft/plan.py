"""Compute the layout of the RAFT picture: ring positions, log columns and rows."""

from __future__ import annotations

import itertools
import math

import msgspec

from natslab._util.text import format_int
from natslab.drawing.layout import Point
from natslab.drawing.scene import NARROW, WIDTH
from natslab.drawing.text import text_width
from natslab.views.raft import analysis
from natslab.views.raft.state import Entry, Group, State, is_up, leader_of

RADIUS = 146.0
LEFT, NAMES, GRID, END = 24.0, 456.0, 504.0, 876.0  # x of the ring, row names, first column, right edge
RING_END, NARROW_END = 436.0, NARROW - 24.0  # right edge of the ring; of a narrow picture
HEAD = 137.0  # baseline of the indexes in a wide picture
CELL, PITCH, GAP = 22.0, 31.0, 20.0  # cell size, column pitch, width of an omitted range
MAX_COLUMNS = 8
MAX_NAME_WIDTH = 118.0  # px
LINES = 8  # of the story in a wide picture
#: A narrow picture's story ends above this y if it can, so that the picture fits a lesson's pane on a laptop.
NARROW_BOTTOM = 596.0
MAX_FLAT = 3  # up to this many peers, a narrow picture flattens the ring


class Spacing(msgspec.Struct, frozen=True):
    """The vertical distances below the ring, in pixels; each is measured from the part above it."""

    lane: float  # the first publish lane
    next_lane: float
    row: float  # the first log
    next_row: float
    partition: float  # added between the logs of two partitions
    notes: float
    bar: float  # the first quorum bar
    next_bar: float
    story: float  # its first line
    next_line: float


ROOMY = Spacing(25, 28, 44, 32, 10, 35, 56, 34, 54, 22)
TIGHT = Spacing(20, 23, 26, 30, 5, 33, 22, 25, 30, 19)


class Column(msgspec.Struct, array_like=True):
    """A log column: one index if `a == b`, otherwise the omitted range from `a` to `b`."""

    a: int
    b: int
    x: float = 0.0  # centre


class Plan(msgspec.Struct):
    """The layout of one group's picture, in pixels."""

    places: dict[str, Point]  # centre of each member's circle
    r: float  # radius of a member's circle
    centre: Point
    right: float  # right edge of the ring area
    names: float  # x of the row names
    end: float  # right edge of the picture
    head: float  # baseline of the indexes
    columns: list[Column]
    grid: float  # left edge of the first column
    lanes: list[tuple[str, list[Entry]]]  # publish lanes: (server or "", visible entries)
    rows: dict[str, float]  # centre y of each member's row
    verdict: float  # x of the text to the right of the columns
    notes: float  # baseline of the captions under the rows
    bars: float  # centre y of the first quorum bar
    story: float  # baseline of the first story line
    lines: int  # number of story lines
    bottom: float
    spacing: Spacing
    flat: bool  # the ring is flattened, and its top server is level with the title

    @property
    def is_tight(self) -> bool:
        """Whether the parts below the ring are packed closely, without their headings."""
        return self.spacing is TIGHT

    def x(self, index: int) -> float | None:
        """Return the centre x of the column for `index`, or None if that index is not shown."""
        return next((c.x for c in self.columns if c.a == c.b == index), None)


def plan_group(state: State, group: Group) -> Plan:
    """Return a group's layout: logs to the right of the ring, or below it in a narrow picture."""
    peers, narrow = group.peers, state.width != WIDTH
    flat, spacing = narrow and len(peers) <= MAX_FLAT, TIGHT if narrow else ROOMY
    places, r, centre = _place_flat(peers) if flat else place_on_ring(peers, 14.0 if narrow else 0.0)
    ring_bottom = max([places[p][1] for p in peers], default=300.0) + r + 90
    right, left, end, head = (RING_END, NAMES, END, HEAD)
    if narrow:
        # with three peers the votes go in a corner, otherwise below the ring
        ring_bottom += -44 if len(peers) == 3 else 16
        right, left, end, head = NARROW_END, LEFT, NARROW_END, ring_bottom + 20
    grid = grid_left(peers) + left - NAMES
    columns = choose_columns(state, group)
    x = grid
    for column in columns:
        width = PITCH if column.a == column.b else GAP
        column.x = round(x + width / 2 - (PITCH - CELL) / 2, 2)
        x += width
    lanes = build_lanes(state, group, columns)
    y = head + spacing.lane + spacing.next_lane * (len(lanes) - 1) + spacing.row
    rows: dict[str, float] = {}
    breaks = _partition_breaks(state, group)
    for i, name in enumerate(peers):
        rows[name] = y
        y += spacing.next_row + (spacing.partition if i + 1 in breaks else 0)
    notes = y - spacing.next_row + spacing.notes
    bars = notes + spacing.bar
    has_second_bar = len(analysis.find_partitions(state, group)) > 1 if narrow else len(peers) > 1
    story = bars + spacing.next_bar * has_second_bar + spacing.story
    count = LINES
    if narrow:
        count = max(1, int((NARROW_BOTTOM - story) // spacing.next_line) + 1) if flat else LINES // 2
    return Plan(
        places, r, centre, right, left, end, head, columns, grid, lanes, rows,
        round(max(x, grid + 2 * PITCH) + 8, 2), notes, bars, story, count,
        max(story + spacing.next_line * (count - 1) + 8, ring_bottom), spacing, flat,
    )  # fmt: skip


def grid_left(peers: list[str]) -> float:
    """Return the x of the first log column in a wide picture, to the right of the longest name."""
    return max(
        GRID, NAMES + min(MAX_NAME_WIDTH, max([text_width(p, "t14 w6") for p in peers], default=0)) + 10
    )


def place_on_ring(peers: list[str], shift: float = 0.0) -> tuple[dict[str, Point], float, Point]:
    """Return each peer's position (clockwise), the radius of a server's circle and the ring's centre.

    `shift` moves everything to the right by that many pixels.
    """
    n = len(peers)
    r, x = 30.0 if n < 5 else 28.0, 226.0 + shift
    if n == 1:
        return {peers[0]: (x, 330.0)}, r, (x, 330.0)
    if n == 2:
        return {peers[0]: (x - 110, 330.0), peers[1]: (x + 110, 330.0)}, r, (x, 330.0)
    centre = (x, 350.0) if n == 3 else (x - 4, 352.0)
    start = -90.0 if n == 3 else -90 - 180 / n
    places = {}
    for i, name in enumerate(peers):
        angle = math.radians(start + 360 / n * i)
        places[name] = (
            round(centre[0] + RADIUS * math.cos(angle), 2),
            round(centre[1] + RADIUS * math.sin(angle), 2),
        )
    return places, r, centre


def _place_flat(peers: list[str]) -> tuple[dict[str, Point], float, Point]:
    """Return what `place_on_ring` does, for up to three peers in as little height as their labels need."""
    x = NARROW / 2
    if len(peers) == 3:
        return (
            dict(zip(peers, ((x, 154.0), (x + 140, 260.0), (x - 140, 260.0)), strict=True)),
            25.0,
            (x, 225.0),
        )
    offsets = (-110, 110) if len(peers) == 2 else (0,)
    return {name: (x + dx, 200.0) for name, dx in zip(peers, offsets, strict=False)}, 25.0, (x, 200.0)


def _partition_breaks(state: State, group: Group) -> set[int]:
    """Return the row numbers where a new partition starts; empty if partitions overlap or interleave."""
    sides = analysis.find_partitions(state, group)
    side_of = {name: i for i, side in enumerate(sides) for name in (*side.names, *side.silent)}
    if len(side_of) < sum(len(side.names) + len(side.silent) for side in sides):
        return set()  # a member is in two partitions
    order = [side_of.get(p, -1) for p in group.peers]
    changes = {i for i in range(1, len(order)) if order[i] != order[i - 1] and -1 not in order[i - 1 : i + 1]}
    return changes if len(changes) == len(set(order) - {-1}) - 1 else set()


# --- columns ------------------------------------------------------------------------------------


def choose_columns(state: State, group: Group) -> list[Column]:
    """Return the log columns to show, without x: the newest indexes, scrolled in steps of four.

    Older indexes appear only where the logs differ, with gap columns between them. [] if all logs are empty.
    """
    top = group.last
    if not top:
        return []
    limit = int((GRID + MAX_COLUMNS * PITCH + 1 - grid_left(group.peers)) / PITCH)
    start = max(1, -(-(top - limit) // 4) * 4 + 1) if top > limit else 1
    required = sorted(i for i in _required_indexes(state, group, top) if 0 < i <= top)
    if not required or required[0] >= start:
        return [Column(i, i) for i in range(start, top + 1)]
    if required[0] > top - limit:
        return [Column(i, i) for i in range(top - limit + 1, top + 1)]
    return _columns_with_gaps(required, top, limit)


def _required_indexes(state: State, group: Group, top: int) -> set[int]:
    """Return the indexes to keep visible: the newest two and the ends of ranges where logs differ.

    The set may include 0.
    """
    indexes = {top, top - 1}
    leader = leader_of(state, group)
    for member in group.members.values():
        if not member.log.last:
            continue
        first, last = analysis.divergent_range(state, group, member)
        if first:
            indexes |= {first - 1, first, last}
        first, last = analysis.uncommitted_range(member)
        if first and (leader is None or member is leader):
            indexes |= {first, last}
        if is_up(state, member.name) and member.log.last < top:
            indexes.add(member.log.last)
    return indexes


def _columns_with_gaps(required: list[int], top: int, limit: int) -> list[Column]:
    """Return columns for `top`, `required` and nearby indexes, with gaps, within `limit` column widths."""
    shown: set[int] = set()
    for index in [top, *required, *(i for m in required for i in (m + 1, m - 1)), *range(top - 1, 0, -1)]:
        extended = shown | {index}
        if 0 < index <= top and _columns_width(extended) <= limit * PITCH:
            shown = extended
        elif len(shown) >= limit - 1:
            break
    columns: list[Column] = []
    for index in sorted(shown):
        end = columns[-1].b if columns else index - 1
        if index > end + 1:
            columns.append(Column(end + 1, index - 1))
        columns.append(Column(index, index))
    return columns


def _columns_width(shown: set[int]) -> float:
    """Return the width in pixels of columns for the indexes `shown`, including the gaps between them."""
    indexes = sorted(shown)
    gaps = sum(b - a > 1 for a, b in itertools.pairwise(indexes))
    return len(indexes) * PITCH + gaps * GAP


# --- lanes --------------------------------------------------------------------------------------


def build_lanes(state: State, group: Group, columns: list[Column]) -> list[tuple[str, list[Entry]]]:
    """Return up to three publish lanes as (server, visible entries), the main lane first.

    Each leader whose entries conflict with the main lane gets its own. A lone main lane has the server "".
    """
    shown = {c.a for c in columns if c.a == c.b}
    leader = leader_of(state, group)
    main: list[Entry] = []
    conflicting: dict[str, list[Entry]] = {}
    for entry in sorted(group.entries.values(), key=lambda e: (e.index, -e.term)):
        if entry.index not in shown or not analysis.find_holders(group, entry.index, entry.term):
            continue
        if (
            (leader is not None and leader.log.term(entry.index) not in (0, entry.term))
            or (main and main[-1].index == entry.index)
            or (leader is not None and entry.index > leader.log.last and entry.by != leader.name)
        ):
            conflicting.setdefault(entry.by, []).append(entry)
        else:
            main.append(entry)
    lanes = [(leader.name if leader is not None and conflicting else "", main)]
    return [*lanes, *sorted(conflicting.items())][:3]


def visible_uncommitted(state: State, group: Group) -> list[Entry]:
    """Return the uncommitted entries that are drawn in a publish lane."""
    lanes = build_lanes(state, group, choose_columns(state, group))
    drawn = {(e.index, e.term) for _, lane in lanes for e in lane}
    return [e for e in analysis.uncommitted_entries(group) if (e.index, e.term) in drawn]


def format_index(index: int, i: int) -> str:
    """Return `index` as the heading of column `i`; from 10,000 on, "" for all but every third column."""
    return format_int(index) if index < 10_000 or i % 3 == 0 else ""
