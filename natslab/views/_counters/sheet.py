"""A sheet: what a view has to say from counters, as rows that picture and table are both made of."""

from __future__ import annotations

import heapq
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Any, TypeVar

from natslab.drawing.text import plain, short_name
from natslab.tape.counters import Group
from natslab.views._contract import Table
from natslab.views._counters.state import State

DRAWN, LISTED = 10, 100  # rows in the picture, and in the table

#: The looks of a part of a bar, or of a member of a group.
KEPT, USED, ROOM, LACKING = "edge stored base-panel2", "fill ink2", "fill hair", "ghost"
DONE, FLIGHT, RETRY, DEAD = "fill done", "fill flight", "fill retry", "fill dead"

T = TypeVar("T")


@dataclass
class Row:
    """Three columns of two lines: name over kind, a bar or members over captions, figure over more."""

    key: str
    name: str
    kind: str = ""
    figure: str = ""
    more: str = ""
    bar: list[tuple[float, str]] = field(default_factory=list)  # amount and look; no look: a gap
    members: list[tuple[str, str]] = field(default_factory=list)  # server and look
    left: str = ""
    right: str = ""
    timed: str = (
        ""  # an age or a rate: drawn where `right` is not, and kept out of text, so that outputs compare
    )
    gauge: float | None = None  # how much is used of the limit that `more` names
    alarm: bool = False
    faded: bool = False
    finding: str = ""  # the doctor's sentence, where the row's own figures raise no alarm

    def dated(self, state: State, one: Group) -> Row:
        """The same, marked if the doctor reports it, or if its figures are not of the newest round."""
        if not self.alarm and (finding := state.troubles.get(one.name)):
            self.alarm, self.more, self.finding = True, finding.rule, finding.sentence
        if one.stale:
            self.right, self.timed = "", f"as of {state.since(one.stale)} ago"
            self.kind = phrase("old report", self.kind)
        if not one.leader:
            self.alarm, self.faded, self.figure = True, True, "no word from a leader"
        return self

    def cells(self) -> list[str]:
        """Its row of the table."""
        middle = phrase(", ".join(name for name, _ in self.members), self.left, self.right)
        return [plain(text)[:160] for text in (self.name, self.kind, middle, self.figure, self.more)]


@dataclass
class Sheet:
    """`total` sums up all that there is, and says how rows are ranked; `legend` has a word for each look."""

    sentence: str
    note: str = ""
    total: str = ""
    rows: list[Row] = field(default_factory=list)
    unlisted: int = 0
    legend: dict[str, str] = field(default_factory=dict)

    def rank(self, things: list[T], by: Callable[[T], Any], row: Callable[[T], Row]) -> None:
        """Add rows for the first of `things`, and count the rest."""
        self.rows += map(row, heapq.nsmallest(LISTED, things, key=by))
        self.unlisted += max(0, len(things) - LISTED)

    def table(self) -> Table:
        """The total, then the rows."""
        rows = [row.cells() for row in self.rows]
        keys = [row.key if i < DRAWN else "more" for i, row in enumerate(self.rows)]
        if rows and self.total:
            rest = f"{self.unlisted} not listed" if self.unlisted else ""
            rows, keys = [["all", "", plain(self.total), "", rest], *rows], ["total", *keys]
        return Table(["Name", "What", "Counters", "State", "More"], rows, keys, ["total"])


def phrase(*parts: object) -> str:
    """Those of the parts that say something, in a line."""
    return " · ".join(str(part) for part in parts if part)


def unreported(what: str, words: Iterable[str], note: str = "") -> Sheet:
    """The sheet without rows."""
    asked = short_name(" ".join(words), 24)
    return Sheet(f"The reports have no {what}{f' for {asked}' if asked else ''}.", note)
