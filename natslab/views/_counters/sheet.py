"""Sheets: the content of a counter-based view, as rows from which both scene and table are built."""

from __future__ import annotations

import heapq
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Any, TypeVar

from natslab.drawing.text import sanitize_text, short_name
from natslab.tape.counters import Group
from natslab.views._contract import Table
from natslab.views._counters.state import State
from natslab.views._findings import format_rule

MAX_DRAWN, MAX_LISTED = 10, 100  # rows in the scene, and in the table

#: Style classes for bar segments and RAFT members.
KEPT, USED, FREE, LACKING = "edge stored base-panel2", "fill ink2", "fill hair", "ghost"
DONE, FLIGHT, RETRY, DEAD = "fill done", "fill flight", "fill retry", "fill dead"

T = TypeVar("T")


@dataclass
class Row:
    """One row of a sheet, in three columns of two lines each.

    `name` is above `kind`, `bar` or `members` above the `left` and `right` captions, `figure` above `detail`.
    """

    key: str
    name: str
    kind: str = ""
    figure: str = ""
    detail: str = ""
    bar: list[tuple[float, str]] = field(default_factory=list)  # (size, style); no style leaves a gap
    members: list[tuple[str, str]] = field(default_factory=list)  # (server, style)
    left: str = ""
    right: str = ""
    # An age or a rate, drawn if `right` is empty. It is left out of text so that outputs are comparable.
    timed: str = ""
    gauge: float | None = None  # used fraction of the limit that `detail` names
    alarm: bool = False
    faded: bool = False
    finding: str = ""  # the doctor's message, if the row's own numbers raise no alarm

    def annotate(self, state: State, group: Group) -> Row:
        """Flag this row in place if `group` has a finding, a stale report or no leader; return it."""
        if not self.alarm and (finding := state.problems.get(group.name)):
            self.alarm, self.finding = True, finding.sentence
            self.detail = format_rule(finding.rule)
        if group.stale:
            self.right, self.timed = "", f"as of {state.since(group.stale)} ago"
            self.kind = join_parts("stale report", self.kind)
        if not group.leader:
            self.alarm, self.faded, self.figure = True, True, "no leader responding"
        return self

    def cells(self) -> list[str]:
        """Return the row's five table cells as plain text of at most 160 characters each."""
        middle = join_parts(", ".join(name for name, _ in self.members), self.left, self.right)
        return [
            sanitize_text(text)[:160] for text in (self.name, self.kind, middle, self.figure, self.detail)
        ]


@dataclass
class Sheet:
    """The content of a counter-based view: headline, note and ranked rows.

    `total` summarises all entities and says how rows are ranked. `legend` maps each style to its label.
    """

    sentence: str
    note: str = ""
    total: str = ""
    rows: list[Row] = field(default_factory=list)
    unlisted: int = 0
    legend: dict[str, str] = field(default_factory=dict)

    def add_ranked(self, entities: list[T], key: Callable[[T], Any], make_row: Callable[[T], Row]) -> None:
        """Append rows for the first MAX_LISTED entities in `key` order; add the rest to `unlisted`."""
        self.rows += map(make_row, heapq.nsmallest(MAX_LISTED, entities, key=key))
        self.unlisted += max(0, len(entities) - MAX_LISTED)

    def table(self) -> Table:
        """Return the sheet as a table: the total, if any, then all listed rows; empty without rows."""
        rows = [row.cells() for row in self.rows]
        keys = [row.key if i < MAX_DRAWN else "more" for i, row in enumerate(self.rows)]
        if rows and self.total:
            rest = f"{self.unlisted} not listed" if self.unlisted else ""
            rows, keys = [["all", "", sanitize_text(self.total), "", rest], *rows], ["total", *keys]
        return Table(["Name", "Kind", "Counters", "State", "Details"], rows, keys, ["total"])


def join_parts(*parts: object) -> str:
    """Join the truthy parts with " · "."""
    return " · ".join(str(part) for part in parts if part)


def empty_sheet(noun: str, filters: Iterable[str], note: str = "") -> Sheet:
    """Return a sheet without rows whose headline says that no `noun` was reported for `filters`."""
    query = short_name(" ".join(filters))
    return Sheet(f"The servers report no {noun}{f' matching {query}' if query else ''}.", note)
