"""Draw the members' logs aligned by index, with the publishes above them."""

from __future__ import annotations

from typing import Any

from natslab._util.text import format_int, join_names, pluralize
from natslab.drawing import glyphs
from natslab.drawing.pen import Pen, label, path, rect
from natslab.drawing.scene import Group as Marks
from natslab.drawing.scene import Mark, Rect
from natslab.drawing.text import ago, runs_width, text_width
from natslab.views.raft import analysis
from natslab.views.raft.plan import CELL, GAP, MAX_NAME_WIDTH, PITCH, Plan, format_index
from natslab.views.raft.state import Ask, Entry, Group, Member, State, is_up, leader_of, match_index

IN_FLIGHT_TIME = 1.0  # seconds for which a new entry is drawn as in flight
FAILURE_TIME = 30.0  # seconds for which a failed publish is shown
HALF = CELL / 2
#: Labels for RAFT's internal entries whose operation names are unclear.
OP_LABELS = {
    "peers": "member list",
    "add peer": "member added",
    "remove peer": "member removed",
    "leader transfer": "leadership transfer",
    "old snapshot": "snapshot",
}


class LogMatrix:
    """Draws the log of every member of a group, aligned by index, and counts the marks for the legend."""

    def __init__(self, state: State, group: Group, plan: Plan) -> None:
        self.state = state
        self.group = group
        self.plan = plan
        self.leader = leader_of(state, group)
        self.counts: dict[str, int] = {}  # marks drawn per kind, for the legend
        self.kinds: set[str] = set()  # labels of the internal entries drawn

    def draw(self) -> list[Mark]:
        """Return the marks of the headings, publish lanes, log rows and notes; update the legend counts.

        If the plan has no columns, return only the members' names and a placeholder.
        """
        if not self.plan.columns:
            y = self.plan.rows[self.group.peers[0]] if self.group.peers else self.plan.head + 69
            placeholder = label("log/none", self.plan.grid, y + 4, "no log entries observed yet", "t12 ink3")
            return [
                *(self.draw_row_name(name) for name in self.group.peers),
                *([] if len(self.group.peers) < 1 else [placeholder]),
            ]
        return [
            *self.draw_headings(),
            *self.draw_lanes(),
            *self.draw_rows(),
            *self.draw_term_rule(),
            *self.draw_match_indexes(),
            *self.draw_notes(),
        ]

    def draw_headings(self) -> list[Mark]:
        """Return the index labels above the columns, with "…" for omitted ranges."""
        pen = Pen()
        pen.label("log/head", self.plan.names, self.plan.head, "index", "t11 ink3")
        for i, column in enumerate(self.plan.columns):
            if column.a == column.b:
                text = format_index(column.a, i)
                if text:
                    x, align = (column.x, "middle") if column.a < 10_000 else (column.x - HALF, "")
                    pen.label(f"index/{column.a}", x, self.plan.head, text, f"t12 ink2 num {align}".strip())
            else:
                title = f"Entries {format_int(column.a)} to {format_int(column.b)} are not shown."
                pen.label(f"gap/{column.a}", column.x, self.plan.head, "…", "t12 ink3 middle", title=title)
        return pen.marks

    def count_marks(self, kind: str, n: int = 1) -> None:
        """Add `n` to the legend count for a kind of mark."""
        self.counts[kind] = self.counts.get(kind, 0) + n

    # --- publishes ---------------------------------------------------------------------------------

    def draw_lanes(self) -> list[Mark]:
        """Return the marks of the lanes above the logs, and update the legend counts.

        They show each entry's publish status, then the failed publishes.
        """
        is_stream = self.group.type == "stream"
        pen = Pen()
        for i, (server, entries) in enumerate(self.plan.lanes):
            y = self.plan.head + self.plan.spacing.lane + self.plan.spacing.next_lane * i
            heading = "publish" if is_stream else "entry"
            if i == 0 and (entries or is_stream):
                pen.label("lane/head", self.plan.names, y + 4, heading, "t11 ink3")
            for entry in entries:
                pen.add(*self.draw_entry(entry, y))
            if server:
                pen.label(f"lane/{i}/at", self.plan.verdict, y + 4, f"on {server}", "t12 ink2", max_width=100)
        return [*pen.marks, *self.draw_failures(self.plan.head + self.plan.spacing.lane)]

    def draw_entry(self, entry: Entry, y: float) -> list[Mark]:
        """Return a list with an entry's mark: internal, acked, in flight or unanswered.

        Count it for the legend, and add an internal entry's operations to `kinds`. Return [] if it has no
        column.
        """
        x = self.plan.x(entry.index)
        if x is None:
            return []
        key = f"entry/{entry.index}/{entry.term}"
        requests = [
            a
            for a in self.state.asks.values()
            if (a.group, a.index, a.term) == (self.group.name, entry.index, entry.term)
        ]
        kinds = [OP_LABELS.get(op, op) for op in entry.ops]
        contents = (
            pluralize(entry.messages, "message") if entry.messages else ", ".join(kinds) or "no message"
        )
        title = f"Entry {format_int(entry.index)}, created by {entry.by} in term {entry.term}: {contents}."
        if entry.is_inferred:
            title = (
                f"Entry {format_int(entry.index)}, created by {entry.by} in term {entry.term}, was "
                "inferred rather than observed."
            )
        marks: list[Mark]
        if not entry.messages:
            marks = [rect(f"{key}/o", x - 2.5, y - 2.5, 5, 5, "fill ink3", 2.5)]
            self.count_marks("own")
            self.kinds.update(kinds)
            title += " Committed." if entry.done >= 0 else " Not committed yet."
        elif entry.done >= 0:
            marks = glyphs.message(key, "acked", x, y, 8)
            self.count_marks("acked")
            stored_as = (
                f" Stored as {join_names([f'message {format_int(s)}' for s in entry.seqs[:3]])}."
                if entry.seqs
                else ""
            )
            title += f" It is committed, so the publisher receives its PubAck.{stored_as}"
        else:
            age = self.state.now - entry.t
            waiting = [a for a in requests if not a.outcome]
            if age < IN_FLIGHT_TIME and (waiting or not requests):
                marks = glyphs.message(key, "flight", x, y, 8, level=1 - age / IN_FLIGHT_TIME)
                self.count_marks("way")
                title += " It is being replicated while the publisher waits."
            else:
                marks = draw_unanswered(key, x, y)
                self.count_marks("open")
                title += " It is not committed and the publisher has no PubAck, but it may still be stored."
        return [Marks(key=key, marks=marks, title=title, state={"index": entry.index, "term": entry.term})]

    def draw_failures(self, y: float) -> list[Mark]:
        """Return marks for recent publishes that were refused or timed out without becoming an entry.

        Those sent before the newest committed message are skipped. Timeouts are counted for the legend.
        """
        last = max((e.t for e in self.group.entries.values() if e.messages and e.done >= 0), default=-1.0)
        x = self.plan.verdict + (
            text_width("on " + self.plan.lanes[0][0], "t12") + 12 if self.plan.lanes[0][0] else 0
        )
        marks: list[Mark] = []
        for kind in ("refused", "timeout"):
            requests = [
                a
                for a in self.state.asks.values()
                if a.outcome == kind
                and a.group == self.group.name
                and a.t > last
                and self.state.now - a.ended < FAILURE_TIME
                and not a.index
            ]
            if requests:
                marks += self.draw_failure(kind, requests, x, y)
                y += 20
        return marks

    def draw_failure(self, kind: str, requests: list[Ask], x: float, y: float) -> list[Mark]:
        """Return a list with one mark for all `requests` that failed the same way, "refused" or "timeout".

        Its caption shows their number. Timeouts are counted for the legend.
        """
        newest = requests[-1]
        key = f"publish/{kind}"
        prefix = f"{len(requests)} " if len(requests) > 1 else ""
        if kind == "refused":
            marks, caption = glyphs.message(key, "terminated", x + 8, y, 8), f"{prefix}{newest.why}"
        else:
            marks, caption = draw_unanswered(key, x + 8, y), f"{prefix}timed out"
            self.count_marks("open", len(requests))
        max_width = self.plan.end - x - 24
        place = f" on {newest.place}" if newest.place else ""
        title = f"{pluralize(len(requests), 'publish', 'publishes')}{place}: {caption.removeprefix(prefix)}."
        text = label(f"{key}/words", x + 23, y + 4, caption, "t12 ink2", max_width=max_width)
        return [Marks(key=key, marks=[*marks, text], title=title, state={"count": len(requests)})]

    # --- the logs ------------------------------------------------------------------------------------

    def draw_rows(self) -> list[Mark]:
        """Return the name label and the log row of every member, and count the cells for the legend."""
        marks: list[Mark] = []
        for name in self.group.peers:
            marks.append(self.draw_row_name(name))
            marks += self.draw_row(name)
        return marks

    def draw_row_name(self, name: str) -> Mark:
        """Return the name label of a member's row, dimmed if the server is not up."""
        ink = "" if is_up(self.state, name) else " ink3"
        return label(
            f"log/{name}/name",
            self.plan.names,
            self.plan.rows[name] + 5,
            name,
            f"t14 w6{ink}",
            max_width=MAX_NAME_WIDTH,
        )

    def draw_row(self, name: str) -> list[Mark]:
        """Return the marks of a member's row, and count its cells for the legend.

        The log cells are followed by its commit index and lag, or by when it was last seen if it is not up.
        """
        member = self.group.members.get(name) or Member(name=name)
        y = self.plan.rows[name]
        cells = [self.draw_cell(member, c.a, c.x, y) for c in self.plan.columns if c.a == c.b]
        gaps: list[Mark] = [
            path(f"gap/{name}/{c.a}", f"M{c.x - 5:g} {y:g}H{c.x + 5:g}", "edge ink3 dots none")
            for c in self.plan.columns
            if c.a != c.b and member.log.last >= c.a
        ]
        key = f"log/{name}"
        marks: list[Mark] = [Marks(key=key, marks=[*cells, *gaps])]
        max_width = self.plan.end - self.plan.verdict
        if not is_up(self.state, name):
            status = "unknown"
            if member.seen >= 0:
                age = ago(self.state.now - member.seen)
                variants = (f"last seen {age}", f"seen {age}")
                status = next((t for t in variants if text_width(t, "t12") <= max_width), age)
            marks.append(label(f"{key}/of", self.plan.verdict, y + 4, status, "t12 ink3"))
        elif member.log.last or member.commit:
            number = (format_int(member.commit), "t12 w6 num")
            lag = self.leader.log.last - member.log.last if self.leader is not None else 0
            runs = [("commit ", "t12 ink2"), number]
            if lag > 2:
                lag_run = (f"{format_int(lag)} behind", "t12 ink3")
                runs = next(
                    variant
                    for variant in (
                        [*runs, ("  ", "t12"), lag_run],
                        [number, (", ", "t12 ink3"), lag_run],
                        runs,
                    )
                    if runs_width(variant) <= max_width or variant is runs
                )
            text = label(f"{key}/of", self.plan.verdict, y + 4, "")
            text.runs = runs
            marks.append(text)
        return marks

    def draw_cell(self, member: Member, index: int, x: float, y: float) -> Mark:
        """Return the cell for `index` in a member's log, styled by status; count it for the legend."""
        status = analysis.entry_status(self.state, self.group, member, index)
        offline = not is_up(self.state, member.name)
        self.count_marks("silent" if offline and status in ("committed", "stored") else status)
        term = member.log.term(index)
        if not term and status == "committed":
            # A committed entry has the same term in every log.
            term = max(
                (m.log.term(index) for m in self.group.members.values() if m.commit >= index), default=0
            )
        key = f"cell/{member.name}/{index}"
        text = str(term) if 0 < term < 1000 else ""
        marks: list[Mark]
        box: dict[str, Any] = {"x": round(x - HALF, 2), "y": round(y - HALF, 2), "w": CELL, "h": CELL, "r": 4}
        size = "t12" if term < 100 else "t11"
        if status == "committed":
            marks = [Rect(key=f"{key}/o", classes="done fill", **box),
                     label(f"{key}/t", x, y + 4.5, text, f"{size} w6 on done middle")]  # fmt: skip
            title = f"{member.name} has entry {format_int(index)} and knows that it is committed."
        elif status == "stored":
            marks = [
                Rect(key=f"{key}/o", classes="stored edge none", dash="5 3", width=1.75, **box),
                label(f"{key}/t", x, y + 4.5, text, f"{size} middle"),
            ]
            title = f"{member.name} has entry {format_int(index)} but has not learned that it is committed."
        elif status == "divergent":
            d = f"M{x:g} {y - 12.5:g}L{x + 12.5:g} {y:g}L{x:g} {y + 12.5:g}L{x - 12.5:g} {y:g}Z"
            marks = [
                path(f"{key}/o", d, "dead edge none", 1.75),
                label(f"{key}/t", x, y + 4.5, text, f"{size} middle"),
            ]
            title = (
                f"Entry {format_int(index)} on {member.name} differs from the leader's and will be discarded."
            )
        else:
            marks = [Rect(key=f"{key}/o", classes="ink3 edge dots none", width=1.25, **box)]
            title = f"{member.name} does not have entry {format_int(index)}."
        if term and status != "missing":
            title += f" The entry is from term {format_int(term)}."
        if offline:
            marks[0].classes += " stale"
        return Marks(key=key, marks=marks, title=title)

    # --- annotations -----------------------------------------------------------------------------------

    def draw_term_rule(self) -> list[Mark]:
        """Return a dashed vertical line where the newest visible term begins; [] if there is none."""
        boundary = self.find_term_start()
        if boundary is None:
            return []
        term, x = boundary
        top, bottom = self.plan.head + 8, self.plan.notes - 19
        return [
            path(
                f"rule/{term}",
                f"M{x:g} {top:g}V{bottom:g}",
                "edge ink2 none",
                dash="4 4",
                title=f"Term {format_int(term)} begins.",
            )
        ]

    def find_term_start(self) -> tuple[int, float] | None:
        """Return the newest term that begins between two columns and the x of that boundary, or None."""
        log = (
            self.leader.log
            if self.leader is not None
            else max(
                (m.log for m in self.group.members.values()),
                key=lambda g: (g.term(g.last), g.last),
                default=None,
            )
        )
        if log is None:
            return None
        for left, column in reversed(list(zip(self.plan.columns, self.plan.columns[1:], strict=False))):
            term = log.term(column.a)
            if term and column.a == column.b and log.term(left.b) not in (0, term):
                width = PITCH if left.a == left.b else GAP + 6
                return term, round(column.x - width / 2, 2)
        return None

    def draw_match_indexes(self) -> list[Mark]:
        """Return a triangle under each follower's row at the last index it has acked to the leader."""
        marks: list[Mark] = []
        if self.leader is None:
            return marks
        for name in self.group.peers:
            index = match_index(self.group, name, self.state.now)
            x = self.plan.x(index) if name != self.leader.name else None
            if x is None:
                continue
            y = self.plan.rows[name] + HALF + 3
            title = (
                f"{name} has confirmed to {self.leader.name} that it has all entries up to "
                f"{format_int(index)}."
            )
            d = f"M{x:g} {y - 1:g}L{x + 4:g} {y + 5:g}H{x - 4:g}Z"
            marks.append(path(f"known/{name}", d, "fill ink halo", title=title))
        return marks

    def draw_notes(self) -> list[Mark]:
        """Return the captions under the rows (term start, unreplicated tail, triangle key) that fit."""
        y = self.plan.notes
        lines = (y,) if self.plan.is_tight else (y, y + 17)
        wanted: list[tuple[str, float, str, str]] = []
        boundary = self.find_term_start()
        if boundary is not None:
            wanted.append(("rule/words", boundary[1], f"term {format_int(boundary[0])} begins", "middle"))
        only = self.find_unreplicated()
        if only is not None:
            wanted.append(("only", only[1], only[0], "middle"))
        signs = [m.key for m in self.draw_match_indexes()]
        if signs and self.leader is not None:
            wanted.append(("known/words", self.plan.grid, f"▲ last entry acked to {self.leader.name}", ""))
        marks: list[Mark] = []
        taken: list[tuple[float, float, float]] = []
        for key, x, text, align in wanted:
            width = text_width(text, "t12")
            spots = [x - width / 2 if align else x, self.plan.grid, self.plan.end - width]
            for left, base in (
                (max(self.plan.names, min(s, self.plan.end - width)), b) for s in spots for b in lines
            ):
                if all(base != b or left + width + 10 <= a or left >= c + 10 for b, a, c in taken):
                    taken.append((base, left, left + width))
                    marks.append(label(key, left, base, text, "t12 ink2"))
                    break
        return marks

    def find_unreplicated(self) -> tuple[str, float] | None:
        """Return the caption "only on <name>" and its x for a log tail that one member alone has, or None."""
        last = self.group.last
        longest = [m for m in self.group.members.values() if m.log.last == last]
        if len(longest) != 1 or len(self.group.peers) < 2:
            return None
        next_last = max((m.log.last for m in self.group.members.values() if m is not longest[0]), default=0)
        if next_last >= last or (longest[0] is self.leader and longest[0].commit >= last):
            return None
        xs = [x for i in range(next_last + 1, last + 1) if (x := self.plan.x(i)) is not None]
        return (f"only on {longest[0].name}", (xs[0] + xs[-1]) / 2) if xs else None


def draw_unanswered(key: str, x: float, y: float) -> list[Mark]:
    """Return the symbol of an unanswered publish: a "?" in a box that is open on the right."""
    d = (
        f"M{x + 10:g} {y - 10:g}H{x - 7:g}A3 3 0 0 0 {x - 10:g} {y - 7:g}"
        f"V{y + 7:g}A3 3 0 0 0 {x - 7:g} {y + 10:g}H{x + 10:g}"
    )
    return [
        path(f"{key}/o", d, "flight edge none", 1.75),
        label(f"{key}/q", x, y + 4.5, "?", "t12 w6 middle"),
    ]
