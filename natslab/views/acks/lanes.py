"""Draw the consumer lanes: cells, the ack floor and delivered lines, and the pending count."""

from __future__ import annotations

import math

from natslab._util.text import command, format_elapsed, format_int, pluralize
from natslab.drawing import glyphs
from natslab.drawing.layout import Box, overlaps_any
from natslab.drawing.pen import Pen, label, path, rect
from natslab.drawing.scene import WIDTH, Action, Group, Mark, Text
from natslab.drawing.shapes import px
from natslab.drawing.text import fit, short_name, text_width
from natslab.tape.ledger.records import SETTLED, Attempt, Cell, Consumer
from natslab.views.acks import analysis, margin
from natslab.views.acks.mosaic import draw_bars
from natslab.views.acks.plan import GRID, LEFT, MAX_ROWS, Plan, count_attempt_rows
from natslab.views.acks.state import State, compute_totals, find_drawn_state, is_certainly_stored
from natslab.views.acks.summary import (
    STATE_LABELS,
    format_attempt,
    format_counts,
    format_overflow,
    label_cell,
    label_status,
    pinned_cells,
)

TOP = 149.0
HEAD, FIRST, NEXT = 21.0, 30.0, 40.0  # lane top to its name, name to first row, row to row
SECONDS = 5.0  # extra space below the first row, for the countdowns
LANE = 99.0  # height of a lane with one row
BAND = 24.0
MAX_PIPS = 16

_Label = tuple[float, str, float, float, str, str]  # urgency, key, x, y, text, classes


class Lanes:
    """The layout and drawing of all consumer lanes in a scene; `bottom` is the y at which they end."""

    def __init__(self, state: State, plan: Plan) -> None:
        self.state = state
        self.plan = plan
        self.names: dict[str, float] = {}  # consumer key -> baseline of its name
        self.rows: dict[str, list[float]] = {}  # consumer key -> y of each row
        self.places: dict[str, tuple[float, float]] = {}  # cell key -> position of its current mark
        self.extents: list[tuple[Consumer, float, float]] = []  # (consumer, top, bottom)
        self.below: set[str] = set()  # keys of cells with a label directly below
        self.counters_y: dict[str, float] = {}  # consumer key -> y of its counters, if below the lane
        self.bottom = TOP
        self._compute_layout()

    def _compute_layout(self) -> None:
        """Compute the y positions of every band and lane, filling in the position attributes and `bottom`."""
        y = TOP
        for consumer in self.plan.bands:
            self.names[consumer.key] = y + 16
            self.rows[consumer.key] = [y + 12]
            self.extents.append((consumer, y, y + BAND))
            y += BAND
        if self.plan.more:
            y += BAND
        if self.plan.bands:
            y += 6
        for consumer in self.plan.lanes:
            name_y = y + HEAD
            self.names[consumer.key] = name_y
            rows = [name_y + FIRST]
            height = LANE
            if consumer is self.plan.expanded and self.plan.how == "cells":
                stuck = {c.seq for c in analysis.stuck_cells(self.state, consumer)}
                for i in range(1, count_attempt_rows(consumer, self.plan, stuck.__contains__)):
                    rows.append(rows[-1] + NEXT + (SECONDS if i == 1 else 0))
            if consumer is self.plan.expanded:
                mismatches = len(analysis.find_mismatches(self.state, consumer))
                height = max(rows[-1] + 20 - y, HEAD + margin.height(consumer, mismatches))
            self.rows[consumer.key] = rows
            if self.plan.width != WIDTH:
                self.counters_y[consumer.key] = y + max(LANE, rows[-1] + 38 - y)
                height = self.counters_y[consumer.key] - y + margin.LINE * (consumer is self.plan.lanes[0])
                height += 8 + margin.height_below(
                    self.state, consumer, expanded=consumer is self.plan.expanded
                )
            self.extents.append((consumer, y, y + height))
            y += height
        self.bottom = y

    def draw_counters(self) -> list[Mark]:
        """Return the marks of the server's counters below each lane; [] in a wide scene."""
        marks: list[Mark] = []
        for consumer, _, end in self.extents:
            y = self.counters_y.get(consumer.key)
            if y is None:
                continue
            width, low = self.plan.width - 24.0, end + (2 if end == self.bottom else 0)
            key = f"says/{consumer.key}"
            marks.append(rect(f"{key}/ground", 12, y - 4, width, low - y + 4, "fill ground"))
            y += 10
            if consumer is self.plan.lanes[0]:
                marks += margin.draw_heading(self.plan.lanes, margin.LEFT, y)
                y += margin.LINE + 6
            marks += margin.draw_below(self.state, consumer, y, expanded=consumer is self.plan.expanded)
        return marks

    # --- background ------------------------------------------------------------------------------

    def draw_settled_area(self) -> Mark:
        """Return the shaded area left of the ack floor line."""
        floors = [self.plan.edge(c.floor) for c, _, _ in self.extents]
        shape = f"M{LEFT:g} {TOP:g}H{px(floors[0])}"
        for i in range(1, len(self.extents)):
            shape += f"V{px(self.step_y(i, 0))}H{px(floors[i])}"
        return path("settled", f"{shape}V{px(self.bottom)}H{LEFT:g}Z", "panel fill")

    def draw_boundaries(self) -> list[Mark]:
        """Return the thin delivered line and the thick ack floor line, which run through all lanes."""
        ends = [self.plan.edge(c.delivered) for c, _, _ in self.extents]
        floors = [self.plan.edge(c.floor) for c, _, _ in self.extents]
        thin, thick = f"M{px(ends[0])} {TOP:g}", f"M{px(floors[0])} {TOP:g}"
        for i in range(1, len(self.extents)):
            thick += f"V{px(self.step_y(i, 0))}H{px(floors[i])}"
            thin += f"V{px(self.step_y(i, 1))}H{px(ends[i])}"
        pen, low = Pen(), px(self.bottom)
        title = "The thin line marks the last message that each consumer has delivered."
        pen.path("delivered", f"{thin}V{low}", "edge ink3 none", title=title)
        title = "The thick line is the ack floor: the consumer has finished with every message to its left."
        pen.path("floor", f"{thick}V{low}", "edge ink none", 3, title=title)
        return pen.marks

    def step_y(self, i: int, line: int) -> float:
        """Return the y at which a line (0: ack floor, 1: delivered) steps sideways into lane `i`.

        The two lines get different values so that they never overlap.
        """
        top = self.extents[i][1]
        band = self.extents[i][0] in self.plan.bands
        return top - 0.5 + (1.5 if line else 0) if band else top - 13 + 6 * line

    def draw_axis(self) -> list[Mark]:
        """Return the sequence labels that fit above the columns, with the selected one highlighted."""
        plan = self.plan
        selection = analysis.parse_selection(self.state)
        pen = Pen()
        pen.label("axis", 24, 136, "sequence", "t11 ink3")
        if plan.how == "mosaic":
            return [*pen.marks, *self._draw_mosaic_axis()]
        picked = [
            c for c in plan.singles if selection and selection[1] == c.a and selection[0] == plan.stream.name
        ]
        order = [*picked, *plan.singles[-1:], *plan.singles[:1], *plan.singles]
        taken = [(c.middle - 7, c.middle + 7) for c in plan.columns if c.a != c.b]
        taken.append((plan.right + 4, plan.width))
        done: set[int] = set()
        for column in order:
            text = format_int(column.a)
            half = text_width(text, "t11 w6" if column in picked else "t11") / 2 + 3
            x = column.middle
            if column.a in done or any(a < x + half and x - half < b for a, b in taken):
                continue
            done.add(column.a)
            key = f"col/{plan.stream.name}/{column.a}"
            if column in picked:
                radius = max(10.0, half + 3)
                a, b = px(x - radius + 9), px(x + radius - 9)
                d = f"M{a} 123H{b}A9 9 0 0 1 {b} 141H{a}A9 9 0 0 1 {a} 123Z"
                pen.path(f"{key}/pill", d, "fill ink")
                pen.label(key, x, 136, text, "t11 w6 middle num ground")
                taken.append((x - radius, x + radius))
            else:
                pen.label(key, x, 136, text, "t11 ink3 middle num")
                taken.append((x - half, x + half))
        for column in plan.columns:
            if column.a != column.b:
                title = (
                    f"{format_int(column.b - column.a + 1)} messages, {format_int(column.a)} "
                    f"to {format_int(column.b)}, "
                )
                title += "are hidden because they have no activity."
                pen.label(f"gap/{column.a}", column.middle, 136, "…", "t11 ink3 middle", title=title)
        return pen.marks

    def _draw_mosaic_axis(self) -> list[Mark]:
        """Return the axis labels of a mosaic: the first sequence of some columns, and the last sequence."""
        plan = self.plan
        pen = Pen(f"col/{plan.stream.name}")
        right = -1.0
        last = plan.columns[-1]
        for column in plan.columns:
            text = format_int(column.a)
            width = text_width(text, "t11")
            if column.x > right and (column.x + width + 12 < last.x or column is plan.columns[0]):
                pen.label(str(column.a), column.x, 136, text, "t11 ink3 num")
                right = column.x + width + 26
        last_seq = max(plan.stream.last, max(c.delivered for c, _, _ in self.extents))
        end = last.x + last.w
        width = text_width(format_int(last_seq), "t11")
        if end - width > right - 16:
            pen.label(str(last_seq), end, 136, format_int(last_seq), "t11 ink3 num end")
        return pen.marks

    # --- the lanes -------------------------------------------------------------------------------

    def draw(self) -> list[Mark]:
        """Return the marks of all bands and lanes, and of the "n more" row if there is one.

        Record the cells' positions in `places`, and the cells with a label under them in `below`.
        """
        marks: list[Mark] = []
        for consumer in self.plan.bands:
            marks += self.draw_band(consumer)
        if self.plan.more:
            marks.append(self.draw_overflow())
        for consumer in self.plan.lanes:
            marks += self.draw_lane(consumer)
        return marks

    def draw_heading(self, consumer: Consumer, size: str) -> Mark:
        """Return the mark with a consumer's name (in font class `size`), its clients and a tooltip."""
        pen, y = Pen(f"lane/{consumer.key}"), self.names[consumer.key]
        title = f"Consumer {short_name(consumer.name)}: {format_counts(self.state, consumer)}."
        # The client behind `--hold` acts for the user, and "to hold" would read as a verb.
        clients = ["you" if name == "hold" else name for name in consumer.workers]
        pen.label("name", 24, y, consumer.name, f"{size} w6", max_width=84)
        if clients:
            shared = len(clients) > 1
            listed = ", ".join(map(short_name, clients[:6])) + " and others" * (len(clients) > 6)
            title += f" It delivers to {listed}" + (
                ". These clients share the consumer, so each message goes to only one of them."
                if shared
                else "."
            )
            text = ("shared: " if shared else "to ") + ", ".join(clients)
            if shared and text_width(text, "t11") > 88:
                text = f"shared by {len(clients)}{'+' * consumer.has_more_clients}"
            if consumer not in self.plan.bands:
                # Above the cells, the settled area is empty up to the ack floor line.
                free = self.plan.edge(consumer.floor) - 32 if self.plan.how == "cells" else 0
                pen.label("who", 24, y + 14, text, "t11 ink3", max_width=max(88, free))
        if consumer.filters:
            title += f" It filters on {', '.join(short_name(f) for f in consumer.filters[:3])}."
        if consumer.reconstructed:
            title += (
                " Its state is reconstructed from events because an in-memory consumer has no state file."
            )
        if consumer.paused:
            title += " It is paused."
        totals = compute_totals(self.state, consumer)
        counts = {
            "ack pending": totals.ack_pending,
            "redelivered": totals.redelivered,
            "pending": totals.stored,
        }
        return pen.group(
            title, state={"ack floor": consumer.floor, "delivered": consumer.delivered, **counts}
        )

    def draw_band(self, consumer: Consumer) -> list[Mark]:
        """Return the marks of a consumer drawn as one thin row: its cells, name and ack pending count.

        Record the cells' positions in `places`.
        """
        y = self.rows[consumer.key][0]
        if self.plan.how == "mosaic":
            marks = draw_bars(self.state, self.plan, consumer, y - 8, 16)
        else:
            marks = [
                m
                for seq in self.visible_seqs(consumer)
                for m in self.draw_cell(consumer, seq, [y], min(5.0, self.plan.r))
            ]
        key = f"says/{consumer.key}"
        pending = format_int(consumer.reported["pending"]) if consumer.reported_at >= 0 else "-"
        return [
            *marks,
            self.draw_heading(consumer, "t12"),
            margin.draw_row(f"{key}/ack pending", y + 4, "ack pending", pending),
        ]

    def draw_overflow(self) -> Mark:
        """Return the "n more" row that sums up the consumers with neither a lane nor a band."""
        y = TOP + BAND * len(self.plan.bands) + 16
        pending = sum(c.reported.get("pending", 0) for c in self.plan.more)
        pen = Pen("more")
        pen.label("words", 24, y, f"{format_int(len(self.plan.more))} more", "t12 ink3")
        pen.add(margin.draw_row("more/pending", y, "ack pending", format_int(pending)))
        return pen.group(f"{format_overflow(self.plan)}. These consumers are counted but not drawn.")

    def draw_lane(self, consumer: Consumer) -> list[Mark]:
        """Return the marks of a consumer's lane: heading, labels, cells and, in a wide scene, counters.

        Record the cells' positions in `places`, and the cells with a label under them in `below`.
        """
        y, rows = self.names[consumer.key], self.rows[consumer.key]
        expanded = consumer is self.plan.expanded
        marks = [self.draw_heading(consumer, "t14"), *self.draw_line_labels(consumer, y)]
        key = f"lane/{consumer.key}"
        if self.plan.how == "mosaic":
            marks += draw_bars(self.state, self.plan, consumer, y + 24, 44)
            right = GRID
            for cell in pinned_cells(self.state, self.plan, consumer):
                x = max(self.plan.edge(cell.seq), right)
                right = x + 12
                marks += self.draw_current(consumer, cell.seq, cell, x, y + 17, 4.6)
        else:
            seqs = self.visible_seqs(consumer)
            for seq in seqs:
                marks += self.draw_cell(consumer, seq, rows, self.plan.r)
            marks += self.draw_gaps(consumer, rows[0])
            labels, boxes = self.draw_annotations(consumer, seqs, rows)
            marks += [*labels, *self.draw_receivers(consumer, seqs, rows[0], boxes)]
            retried = any(
                (tracked := consumer.cells.get(seq)) is not None and tracked.attempt > 1 for seq in seqs
            )
            single = len(rows) == 1 and (retried or len(self.plan.lanes) > 1)
            if expanded and not single:
                for i, row in enumerate(rows):
                    text = f"attempt {i + 1}"
                    if i + 1 == consumer.max_deliver:
                        text += f" of {consumer.max_deliver}"
                    elif i + 1 == MAX_ROWS:
                        text += "+"
                    marks.append(label(f"{key}/row/{i + 1}", 24, row + 4, text, "t11 ink3"))
            else:
                marks.append(label(f"{key}/row", 24, rows[0] + 4, "all attempts", "t11 ink3"))
        if consumer.key not in self.counters_y:
            lines = 4 if not expanded else 9
            marks += margin.draw_counters(self.state, consumer, y, lines, expanded=expanded)
        return marks

    def draw_line_labels(self, consumer: Consumer, y: float) -> list[Mark]:
        """Return a lane's "ack floor" and "delivered" labels and, if it fits, the ack pending bracket."""
        pen = Pen(f"lane/{consumer.key}")
        a, b = self.plan.edge(consumer.floor), self.plan.edge(consumer.delivered)
        floor, delivered = (
            (format_int(consumer.floor), "t12 w6 num"),
            (format_int(consumer.delivered), "t12 w6 num"),
        )
        pen.label("floor", a - 9, y, [("ack floor ", "t12 ink3 end"), floor])
        # The label is above the undelivered messages, so its arrow points back at the line.
        pen.label("delivered", b + 6, y, [("← delivered ", "t12 ink3"), delivered])
        if b - a >= 9:
            pen.add(*self.draw_bracket(consumer, a + 7, b - 6, y))
        return pen.marks

    def draw_bracket(self, consumer: Consumer, a: float, b: float, y: float) -> list[Mark]:
        """Return the bracket from x = `a` to `b` that shows the acks pending out of max_ack_pending."""
        pen, count, limit = Pen(f"pending/{consumer.key}"), consumer.pending, consumer.limit
        ratio = f"{format_int(count)} of {format_int(limit)}" if limit > 0 else format_int(count)
        available = b - a - 2 * 8
        pips_width = 7 * limit + 8 if 0 < limit <= MAX_PIPS else 0
        choices = [
            (f"{ratio} ack pending", pips_width),
            (f"{ratio} ack pending", 0),
            (ratio, pips_width),
            (ratio, 0),
            (format_int(count), 0),
        ]
        text, pip = next(
            ((w, p) for w, p in choices if text_width(w, "t12") + p + 8 <= available), (choices[-1][0], 0)
        )
        width = text_width(text, "t12") + (pip + 4 if pip else 0)
        left = (a + b - width) / 2
        foot = f"M{px(a)} {px(y + 4)}V{px(y - 4)}"
        if left - 6 > a:
            foot += f"H{px(left - 6)}M{px(left + width + 6)} {px(y - 4)}H{px(b)}V{px(y + 4)}"
        else:
            foot += f"M{px(b)} {px(y - 4)}V{px(y + 4)}"
        if b - a >= text_width(text, "t12") + 4:
            pen.path("feet", foot, "edge ink none", 1.25)
            pen.label("words", left, y, text, "t12 num")
        if pip:
            x = left + text_width(text, "t12") + 10
            pen.add(*glyphs.pips(f"{pen.key}/pip", x, y - 9, count, limit, 10))
        title = f"{pluralize(count, 'message')} delivered but not yet acked"
        title += f"; delivery of new messages stops at {format_int(limit)}." if limit > 0 else "."
        return [pen.group(title, state={"ack pending": count, "max_ack_pending": limit})]

    # --- cells -----------------------------------------------------------------------------------

    def visible_seqs(self, consumer: Consumer) -> list[int]:
        """Return the sequences that have their own column and belong to this consumer."""
        return [c.a for c in self.plan.singles if self.state.status(consumer, c.a)]

    def key(self, consumer: Consumer, seq: int) -> str:
        """Return the mark key of a cell, e.g. "msg/ORDERS/5@billing"."""
        return f"msg/{consumer.stream}/{seq}@{consumer.name}"

    def side_key(self, consumer: Consumer, seq: int) -> str:
        """Return the key prefix for marks that accompany a cell, e.g. "try/ORDERS/5@billing"."""
        return f"try/{consumer.stream}/{seq}@{consumer.name}"

    def time_left(self, consumer: Consumer, cell: Cell, status: str) -> float | None:
        """Return the remaining fraction of a cell's ack wait or nak delay; negative once it has passed.

        Return None if `status` is neither "flight" nor a delayed "nak", or if the delivery time is unknown.
        """
        last, now = cell.last, self.state.now
        if last is None or last.t < 0:
            return None
        if status == "flight":
            return 1 - (now - last.since) / max(0.001, consumer.wait(cell.attempt))
        return 1 - (now - last.ended) / last.delay if status == "nak" and last.delay > 0 else None

    def draw_cell(self, consumer: Consumer, seq: int, rows: list[float], r: float) -> list[Mark]:
        """Return the marks of one message at one consumer: its current mark, below its earlier attempts.

        Earlier attempts are omitted with a single row, or if the message is settled at or below the ack
        floor. The current mark's position is recorded in `places`.
        """
        column = self.plan.column(seq)
        assert column is not None
        x = column.middle
        cell = consumer.cells.get(seq)
        below = seq <= consumer.floor
        if cell is None or len(rows) == 1 or (below and cell.state != "exhausted"):
            return self.draw_current(consumer, seq, cell, x, rows[0], r)
        marks: list[Mark] = []
        current = min(cell.attempt, len(rows))
        attempts = {a.n: a for a in cell.attempts}
        for i in range(1, current):
            # With more attempts than rows, the last row shows the newest and the others the earliest.
            attempt = attempts.get(i)
            key, y = f"{self.side_key(consumer, seq)}/{i}", rows[i - 1]
            marks.append(self.draw_past_attempt(key, cell.seq, i, attempt, x, y, r))
            stop = rows[i] - (18 if self.is_selected(consumer, seq) and i + 1 == current else 13)
            marks.append(path(f"{key}/link", f"M{px(x)} {px(y + 12)}V{px(stop)}", "edge ink3"))
        return [*marks, *self.draw_current(consumer, seq, cell, x, rows[current - 1], r)]

    def is_selected(self, consumer: Consumer, seq: int) -> bool:
        """Return whether the cell of this consumer and sequence is selected."""
        return analysis.parse_selection(self.state) == (consumer.stream, seq, consumer.name)

    def draw_past_attempt(
        self, key: str, seq: int, i: int, attempt: Attempt | None, x: float, y: float, r: float
    ) -> Mark:
        """Return the mark of finished attempt number `i` of a message; `attempt` is None if it was unseen."""
        state = "unseen" if attempt is None else attempt.end or "expired"
        title = f"Message {format_int(seq)}, attempt {i}: "
        if attempt is None:
            title += "not observed."
        else:
            title += f"delivered to {short_name(attempt.client)}, " if attempt.client else ""
            title += f"{STATE_LABELS[state]}."
        return Group(key=key, marks=glyphs.message(key, state, x, y, r), title=title)

    def draw_current(
        self, consumer: Consumer, seq: int, cell: Cell | None, x: float, y: float, r: float
    ) -> list[Mark]:
        """Return a message's current mark followed by its side icons; record its position in `places`."""
        key = self.key(consumer, seq)
        self.places[key] = (x, y)
        below = seq <= consumer.floor
        status = find_drawn_state(self.state, consumer, seq)
        level = self.time_left(consumer, cell, status) if cell is not None else None
        small = status in SETTLED and below
        glyph = "unseen" if status == "settled" else status
        if cell is not None and status == "nak" and consumer.last_chance(cell):
            glyph = "exhausted"  # it will not come again
        # The renderer draws a ring around the mark, so the signs beside it stay outside the group.
        parts, side = (
            glyphs.message(key, glyph, x, y, r, level=level, small=small),
            self.side_key(consumer, seq),
        )
        marks: list[Mark] = [m for m in parts if not isinstance(m, Text)]
        signs: list[Mark] = [m for m in parts if isinstance(m, Text)]
        if cell is not None and status == "flight" and cell.last is not None and cell.last.wpi and r >= 7:
            offset = 4.5 if self.is_selected(consumer, seq) else 0
            signs += draw_wpi_icon(side, x + offset, y - offset)
        state: dict[str, object] = {"state": label_status(consumer, status)}
        if cell is not None:
            state["state"] = label_cell(consumer, cell, self.state.now)
            state["attempt"] = format_attempt(consumer, cell.attempt)
            if cell.last is not None and cell.last.client:
                state["client"] = cell.last.client
        group = Group(
            key=key,
            classes="card",
            marks=marks,
            title=self.describe_cell(consumer, seq, cell, status),
            state=state,
            actions=ack_actions(consumer, cell),
            message=f"{consumer.stream} {seq}",
        )
        return [group, *signs]

    def describe_cell(self, consumer: Consumer, seq: int, cell: Cell | None, status: str) -> str:
        """Return the tooltip sentence that describes a message's state at a consumer."""
        name, subject = short_name(consumer.name), self.plan.stream.subjects.get(seq, "")
        message = f"Message {format_int(seq)}" + (f", {short_name(subject)}," if subject else "")
        if cell is None:
            if status == "stored":
                return f"{message} is pending: {name} has not delivered it yet."
            if seq > consumer.floor:
                return f"{message} is {'ack pending' if status == 'flight' else 'settled'} on {name}."
            return f"{message} is at or below the ack floor of {name}."
        last, to = cell.last, ""
        if last is not None and last.client:
            to = f" to {short_name(last.client)}"
        attempt = format_attempt(consumer, cell.attempt)
        text = f"{message} for {name}: attempt {attempt}{to}, {label_cell(consumer, cell, self.state.now)}"
        end = consumer.deadline(cell)
        if status == "flight" and end is not None:
            text += f", {format_elapsed(end - self.state.now)} left"
        if status == "nak" and last is not None and last.delay and not consumer.last_chance(cell):
            text += f", redelivery in {format_elapsed(last.ended + last.delay - self.state.now)}"
        if status == "expired":
            text += " (≈ inferred, because the server does not report ack timeouts)"
        if status == "exhausted":
            is_kept = is_certainly_stored(self.plan.stream, seq)
            text += f"; it {'remains in the stream but ' * is_kept}will not be redelivered"
        if last is not None and last.reason:
            text += f" ({short_name(last.reason, 60)})"
        return text + "."

    def draw_annotations(
        self, consumer: Consumer, seqs: list[int], rows: list[float]
    ) -> tuple[list[Mark], list[Box]]:
        """Return the countdown, attempt and hint labels that fit near the cells, and all occupied boxes.

        The most urgent labels are placed first. Cells that get a label under them are added to `below`.
        """
        labels, unit = self._list_labels(consumer, seqs, rows)
        boxes = self._find_obstacles(consumer, seqs, rows)
        pen = Pen()
        pen.add(*self._place_labels(labels, boxes))
        if unit:
            pen.label(f"lane/{consumer.key}/seconds", 24, rows[0] + 23, unit, "t11 ink3")
        if consumer is self.plan.expanded:
            ends = self.plan.edge(consumer.delivered)
            pen.add(*self.draw_hints(consumer, seqs, rows, [b for b in boxes if not b[0] < ends < b[2]]))
        return pen.marks, boxes

    def _list_labels(
        self, consumer: Consumer, seqs: list[int], rows: list[float]
    ) -> tuple[list[_Label], str]:
        """Return the cells' attempt and countdown labels, and the caption of the countdowns' row or ""."""
        now, expanded = self.state.now, consumer is self.plan.expanded
        labels: list[_Label] = []
        dues = (consumer.due(c) for c in map(consumer.cells.get, seqs) if c is not None and c.waits)
        remaining = [due - now for due in dues if due is not None and due > now]
        minutes = min(remaining, default=0) >= 119.5  # true for every pending cell
        unit = ""
        for seq in seqs:
            cell = consumer.cells.get(seq)
            if cell is not None and cell.state in SETTLED and cell.attempt > 1:
                x, y = self.places[self.key(consumer, seq)]
                if y == rows[0]:  # otherwise its attempts are drawn above it
                    times = f"{self.side_key(consumer, seq)}/times"
                    labels.append((math.inf, times, x, y + 23, f"×{cell.attempt}", "t11 ink2 middle"))
            if cell is None or not cell.waits:
                continue
            status = consumer.shown(cell, now)
            due = None if status == "nak" and consumer.last_chance(cell) else consumer.due(cell)
            x, y = self.places[self.key(consumer, seq)]
            label_key = f"{self.key(consumer, seq)}/left"
            if not expanded and cell.attempt > 1:
                badge = (
                    f"{cell.attempt}/{consumer.max_deliver}"
                    if consumer.max_deliver > 0
                    else f"×{cell.attempt}"
                )
                labels.append((0, label_key, x, y + 23, badge, "t11 w6 middle"))
            elif status in ("flight", "nak") and due is not None and due > now:
                left = due - now
                text = f"{left:.0f}" if left >= 9.95 else f"{left:.1f}"
                if left >= 119.5:
                    text = f"{left / 60:.0f}" + ("" if minutes else " min")
                if y == rows[0] or not expanded:
                    unit = "minutes left" if minutes else "seconds left"
                    labels.append((left, label_key, x, y + 23, text, "t11 ink2 middle num"))
                else:
                    ring = 12 if self.is_selected(consumer, seq) else 4
                    labels.append((left, label_key, x + 8 + ring, y + 4, text, "t11 ink2 num"))
        return labels, unit

    def _find_obstacles(self, consumer: Consumer, seqs: list[int], rows: list[float]) -> list[Box]:
        """Return the boxes that labels must avoid: cells, icons, earlier attempts and vertical lines."""
        plan, expanded = self.plan, consumer is self.plan.expanded
        boxes: list[Box] = []
        for seq in seqs:
            x, y = self.places[self.key(consumer, seq)]
            boxes.append((x - plan.r - 1, y - plan.r, x + plan.r + 1, y + plan.r))
            tracked = consumer.cells.get(seq)
            if (
                tracked is not None
                and tracked.state == "flight"
                and tracked.last is not None
                and tracked.last.wpi
            ):
                boxes.append((x + 6, y - 23, x + 22, y - 5))  # the +WPI icon
        cells = consumer.cells
        for seq in seqs:
            if expanded and (cell := cells.get(seq)) is not None and seq > consumer.floor:
                x = self.places[self.key(consumer, seq)][0]
                for row in rows[: min(cell.attempt, len(rows))]:
                    boxes.append((x - plan.r - 1, row - plan.r, x + plan.r + 9, row + 2))
                for row in rows[: min(cell.attempt, len(rows)) - 1]:
                    boxes.append((x - 2, row, x + 2, row + 27))
        for line in (consumer.floor, consumer.delivered):
            boxes.append((plan.edge(line) - 1.5, rows[0], plan.edge(line) + 1.5, rows[-1] + 30))
        selection = analysis.parse_selection(self.state)
        if (
            selection
            and (selection[0], selection[2]) == (consumer.stream, consumer.name)
            and selection[1] in seqs
        ):
            x, y = self.places[self.key(consumer, selection[1])]
            boxes.append((x - 1.5, y + 27, x + 1.5, self.bottom))  # the line down to its card
        return boxes

    def _place_labels(self, labels: list[_Label], boxes: list[Box]) -> list[Mark]:
        """Return the marks of the labels that fit between `boxes`, most urgent first; extend `boxes`.

        Cells that get a label under them are added to `below`.
        """
        pen = Pen()
        max_labels = 2 if self.plan.pitch < 17 else len(labels)  # among dense cells, more are ambiguous
        for _, label_key, x, y, text, classes in sorted(labels)[:max_labels]:
            width = text_width(text, classes)
            middle = "middle" in classes
            for dx in (0, 5, -5, 8, -8) if middle else (0,):
                left = x + dx - (width / 2 if middle else 0)
                box = (left, y - 8, left + width, y + 2)
                if not overlaps_any(box, boxes):
                    boxes.append(box)
                    pen.label(label_key, x + dx, y, text, classes)
                    if middle:
                        self.below.add(label_key.removesuffix("/left"))
                    break
        return pen.marks

    def draw_receivers(self, consumer: Consumer, seqs: list[int], row: float, boxes: list[Box]) -> list[Mark]:
        """Return labels under the cells naming the client that got each run of messages; [] unless shared.

        Labels that would hit one of `boxes` are dropped; the boxes of the others are appended to it.
        """
        if len(consumer.workers) < 2:
            return []
        runs: list[tuple[str, list[int]]] = []
        for seq in seqs:
            cell = consumer.cells.get(seq)
            last = cell.last if cell is not None and not cell.waits else None  # pending: countdown
            client = (
                last.client if last is not None and self.places[self.key(consumer, seq)][1] == row else ""
            )
            if (
                runs
                and runs[-1][0] == client
                and self.plan.pitch * 1.5 > self._x(seq) - self._x(runs[-1][1][-1])
            ):
                runs[-1][1].append(seq)
            else:
                runs.append((client, [seq]))
        pen = Pen()
        for client, run in runs:
            a, b = self._x(run[0]), self._x(run[-1])
            text = fit(client, b - a + self.plan.pitch - 2, "t11")
            if not client or (text != client and len(text) < 4):
                continue
            half, middle = text_width(text, "t11") / 2, (a + b) / 2
            box = (min(a - 5, middle - half), row + 13, max(b + 5, middle + half), row + 30)
            if overlaps_any(box, boxes):
                continue
            boxes.append(box)
            key = f"{self.side_key(consumer, run[0])}/to"
            if b > a:
                d = f"M{px(a - 5)} {px(row + 12)}V{px(row + 15)}H{px(b + 5)}V{px(row + 12)}"
                pen.path(f"{key}/span", d, "edge ink3 none")
            pen.label(key, middle, row + 28, text, "t11 ink2 middle")
        if pen.marks and not any(c.waits for c in consumer.cells.values()):
            pen.label(f"lane/{consumer.key}/to", 24, row + 28, "delivered to", "t11 ink3")
        return pen.marks

    def _x(self, seq: int) -> float:
        """Return the x of the centre of a sequence's column."""
        column = self.plan.column(seq)
        assert column is not None
        return column.middle

    def draw_hints(
        self, consumer: Consumer, seqs: list[int], rows: list[float], boxes: list[Box]
    ) -> list[Mark]:
        """Return the "blocks the floor" and "waits for a pull" hints of the expanded lane."""
        pen = Pen()
        for seq in analysis.blocking_seqs(consumer)[:1]:
            place = self.places.get(self.key(consumer, seq))
            selection = analysis.parse_selection(self.state)
            crossed = (
                selection is not None and selection[2] == consumer.name and selection[1] <= consumer.floor
            )
            if seq == consumer.floor + 1 and place is not None and place[1] > rows[0] and not crossed:
                x = self.plan.edge(consumer.floor) - 9
                pen.label("blocks", x, place[1] + 4, "blocks ack floor", "t11 ink2 end")
        labelled = False
        for cell in analysis.stuck_cells(self.state, consumer):
            place = self.places.get(self.key(consumer, cell.seq))
            if place is None or consumer.last_chance(cell):
                continue
            x, y = place
            after = next((r for r in rows if r > y), None)
            if after is None:
                continue
            key = self.key(consumer, cell.seq)
            pen.path(f"{key}/wait", f"M{px(x)} {px(y + 13)}V{px(after - 9)}", "edge ink3 none dots")
            text = "waiting for a pull"
            width = text_width(text, "t11")
            for left in (x, x - width / 2, x - width) if not labelled else ():
                box = (left - 3, after - 6, left + width + 3, after + 6)
                if left > GRID and not overlaps_any(box, boxes):
                    pen.label("waits", left, after + 4, text, "t11 ink2 halo")
                    labelled = True
                    break
        return pen.marks

    def draw_gaps(self, consumer: Consumer, y: float) -> list[Mark]:
        """Return a mark of three dots at `y` for each range of omitted sequences.

        It is coloured by the status of the range's middle sequence.
        """
        marks: list[Mark] = []
        for column in self.plan.columns:
            if column.a == column.b:
                continue
            x, key = column.middle, f"gap/{column.a}@{consumer.name}"
            middle = (column.a + column.b) // 2
            status = find_drawn_state(self.state, consumer, middle)
            ink = {"stored": "stored", "acked": "done"}.get(status, "line")
            d = "".join(f"M{px(x + dx - 0.01)} {px(y)}H{px(x + dx + 0.01)}" for dx in (-6, 0, 6))
            text = label_status(consumer, status) if status else "removed, or not for this consumer"
            title = (
                f"{format_int(column.a)} to {format_int(column.b)} for {short_name(consumer.name)}. "
                f"Message {format_int(middle)}: {text}."
            )
            marks.append(path(key, d, f"edge {ink} none round", 3.4, title=title))
        return marks


def ack_actions(consumer: Consumer, cell: Cell | None) -> list[Action]:
    """Return the ack, nak, wpi and term actions for a pending message that the lab holds, else []."""
    last = cell.last if cell is not None else None
    if cell is None or last is None or not last.held or not cell.waits or consumer.ack == "none":
        return []
    if cell.state == "nak":  # the lab has given it back
        return []
    target = consumer.stream, consumer.name, cell.seq
    return [
        Action(command("natslab ack", *target), "+ACK"),
        Action(command("natslab nak", *target), "-NAK"),
        Action(command("natslab nak", *target, flags="--delay 5s"), "-NAK 5s"),
        Action(command("natslab wpi", *target), "+WPI"),
        Action(command("natslab term", *target), "+TERM"),
    ]


def draw_wpi_icon(key: str, x: float, y: float) -> list[Mark]:
    """Return the marks of the +WPI icon at the upper right of the cell centred on (x, y)."""
    x, y = x + 10.5, y - 10
    arc = f"M{px(x + 3.64)} {px(y - 2.1)}A4.2 4.2 0 1 1 {px(x - 0.37)} {px(y - 4.18)}"
    head = f"M{px(x - 1.37)} {px(y - 6.98)}L{px(x + 2.23)} {px(y - 3.98)}L{px(x - 1.77)} {px(y - 1.38)}Z"
    return [path(f"{key}/wpi", arc, "edge ink none round", 1.25), path(f"{key}/wpi/head", head, "fill ink")]
