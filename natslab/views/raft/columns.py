"""Choose the log indexes that the RAFT view draws, and the entries above them."""

from __future__ import annotations

import itertools
from typing import NamedTuple

from natslab.views.raft import analysis
from natslab.views.raft.state import Entry, Group, State, is_up, leader_of

PITCH, GAP = 31.0, 20.0  # pixels for a column, and for an omitted range
MAX_COLUMNS = 8


class Column(NamedTuple):
    """A log column: one index if `a == b`, otherwise the omitted range from `a` to `b`."""

    a: int
    b: int


def choose_columns(state: State, group: Group) -> list[Column]:
    """Return the log columns to show: the newest indexes, scrolled in steps of four.

    Older indexes appear only where the logs differ, with gap columns between them. [] if all logs are empty.
    """
    top = group.last
    if not top:
        return []
    start = max(1, -(-(top - MAX_COLUMNS) // 4) * 4 + 1) if top > MAX_COLUMNS else 1
    required = sorted(i for i in _required_indexes(state, group, top) if 0 < i <= top)
    if not required or required[0] >= start:
        return [Column(i, i) for i in range(start, top + 1)]
    if required[0] > top - MAX_COLUMNS:
        return [Column(i, i) for i in range(top - MAX_COLUMNS + 1, top + 1)]
    return _columns_with_gaps(required, top)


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


def _columns_with_gaps(required: list[int], top: int) -> list[Column]:
    """Return columns for `top`, `required` and nearby indexes, with gaps, within MAX_COLUMNS widths."""
    shown: set[int] = set()
    for index in [top, *required, *(i for m in required for i in (m + 1, m - 1)), *range(top - 1, 0, -1)]:
        extended = shown | {index}
        if 0 < index <= top and _columns_width(extended) <= MAX_COLUMNS * PITCH:
            shown = extended
        elif len(shown) >= MAX_COLUMNS - 1:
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
