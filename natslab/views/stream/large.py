"""Draw a single stream in detail: subject shelves, limits, publish acks, gauges and consumers."""

from __future__ import annotations

from natslab._util.text import command, format_int, quoted
from natslab.drawing.pen import Pen, label, path
from natslab.drawing.scene import RECENTLY, WIDTH, Action, Flight, Mark
from natslab.drawing.text import fit, short_name, text_width
from natslab.views._counts import Count
from natslab.views.stream import glyphs
from natslab.views.stream.belt import Row, draw_consumers, place_reasons
from natslab.views.stream.plan import (
    ASIDE,
    GAUGE,
    LABEL,
    SHELF,
    SLIM,
    TOP,
    WIDE,
    Column,
    assign_shelves,
    layout_belt,
)
from natslab.views.stream.reasons import SHORT_REASONS, VACANCIES
from natslab.views.stream.state import DEFAULT_WINDOW, Answer, Slot, State, Stream
from natslab.views.stream.summary import (
    RETENTION_LABELS,
    describe_other_subjects,
    describe_removal,
    format_bytes,
    format_duration,
    format_limits,
    format_storage,
    format_used,
    next_to_expire,
    refusal_reason,
)


def _reason_style(y: float) -> tuple[float, str, bool]:
    """Return (baseline, font, whether to draw a stem) for a removal reason above the shelf at `y`."""
    return (142, "t12", True) if y == SHELF else (y - 17, "t11", False)


class Large:
    """Draws one stream across the whole scene, with a shelf (row) for each subject."""

    def __init__(self, state: State, stream: Stream) -> None:
        self.state = state
        self.stream = stream
        self.at = WIDE if state.width == WIDTH else SLIM
        self.named, self.rest = assign_shelves(stream)
        limits = stream.limits
        self.blades = [("max_age", format_duration(limits.age))] if limits.age else []
        if limits.discard == "old":
            self.blades += [("max_msgs", format_int(limits.msgs))] if limits.msgs else []
            self.blades += [("max_bytes", format_bytes(limits.bytes))] if limits.bytes else []
        self.gated = limits.discard == "new" and bool(limits.msgs or limits.bytes or limits.per_subject)
        # Subjects are untrusted text of any length; their labels take the width they need from the columns.
        self.rest_name, self.rest_count = describe_other_subjects(stream, self.named, self.rest)
        names = [*self.named, self.rest_name]
        max_count = Count(max([self.rest_count, *stream.subjects.values()]), "" not in self.rest)
        needed = max([text_width(fit(s, self.at.name, "mono t12"), "mono t12") for s in names])
        needed = max(needed, text_width(max_count.format("message"), "t11"))
        self.x0 = max(120.0, min(LABEL + self.at.name + 4, LABEL + needed + 14))
        if limits.per_subject and limits.per_subject <= 10:
            size = text_width(f"{limits.per_subject} of {limits.per_subject}", "t11 w6")
            pips = LABEL + size + 8 + 7 * limits.per_subject + 8
            self.x0 = max(self.x0, min(LABEL + self.at.name + 4, pips))
        if self.blades:
            label_width = max(text_width(f"{n} {v}", "t12") + 12 for n, v in self.blades) + LABEL
            lead = stream.first > limits.first
            self.x0 = max(self.x0, label_width - (40 if lead else 0))
        self.belt = layout_belt(stream, self.x0, self.at.right, len(self.blades))
        self.row = Row(state, stream, self.belt, 17.0 if self.at is SLIM else 0.0)
        rows = max(1, len(self.named) + bool(self.rest))
        self.bottom = SHELF + self.at.step * (rows - 1) + self.at.under
        self.height = self.bottom

    def shelf_y(self, subject: str) -> float:
        """Return the centre y of the shelf that holds a subject's messages."""
        if subject in self.named:
            return SHELF + self.at.step * self.named.index(subject)
        return SHELF + self.at.step * len(self.named) if self.rest else SHELF

    def draw(self) -> list[Mark]:
        """Return all marks in drawing order, and set `height`."""
        marks = [
            self.draw_header(),
            *self.draw_shelves(),
            *self.draw_messages(),
            *self.draw_edges(),
            *self.draw_answers(),
        ]
        y = self.bottom + 18
        low = y + 16 * max(0, len(self.blades) - 1)
        if self.shows_window():
            under = y + 16 * max(0, len(self.blades) - 2)  # the blades' labels
            window, window_low = self.draw_window(under + 20)
            marks.append(window)
            low = max(low, window_low)
        narrow = self.at is SLIM
        gauges, gauge_low = ([], 0.0) if narrow else self.draw_gauges(y)
        marks += gauges
        readers: list[Mark] = []
        if self.stream.readers or self.stream.limits.retention == "workqueue":
            # Consumer status goes under the gauges, or in a narrow scene under each cursor.
            start = max(low + 30, gauge_low + 10)
            status_x = self.x0 if narrow else self.at.notes
            readers, low = draw_consumers(self.row, start, LABEL, self.x0 - LABEL - 8, status_x)
        if narrow:
            gauges, gauge_low = self.draw_gauges(low + 30)
            readers += gauges
        self.height = max(low, gauge_low) + 16
        return marks + readers

    def draw_header(self) -> Mark:
        """Return the stream's mark: its per-subject limit or retention, discard policy and purge action."""
        stream, limits = self.stream, self.stream.limits
        pen = Pen(f"stream/{stream.name}")
        each = f"{format_int(limits.per_subject)} per subject" if limits.per_subject else ""
        pen.label("per", LABEL, 142, each or RETENTION_LABELS.get(limits.retention, ""), "t11 ink3")
        if not each and limits.retention in RETENTION_LABELS:
            pen.label("retention", LABEL, 129, "retention:", "t11 ink3")
        if runs := self.discard_runs():
            pen.label("discard", self.discard_end(), 142, runs)
        title = f"{short_name(stream.name)}: {format_limits(stream)}; {format_storage(stream)}."
        actions = [Action(command("js stream purge", stream.name, flags="-f"), "Purge all messages")]
        return pen.group(
            title,
            actions=actions,
            state={
                "messages": stream.messages,
                "bytes": stream.bytes if stream.record.is_report_current else "?",
            },
        )

    def discard_runs(self) -> list[tuple[str, str]]:
        """Return the discard policy as text runs, e.g. "discard old"; [] without a count or size limit."""
        limits = self.stream.limits
        if not (limits.msgs or limits.bytes or limits.per_subject):
            return []
        each = [(" per subject", "t12 ink2")] if limits.per_subject_too else []
        return [("discard ", "t12 ink2 end"), (limits.discard, "t12 w6"), *each]

    def discard_end(self) -> float:
        """Return the x at which the discard label ends: at the gate, or left of a blade in the way."""
        end, size = self.at.right + 2, text_width("".join(t for t, _ in self.discard_runs()), "t12 w6")
        for x in sorted(self.belt.blades, reverse=True):
            if end - size - 4 < x + 4 and x - 4 < end:
                end = round(x - 10, 2)
        return end

    def draw_shelves(self) -> list[Mark]:
        """Return a mark for each subject's shelf, with its name, message count and purge action.

        The remaining subjects share one shelf without an action. Without subjects, return an empty shelf and
        a label with the stream's first subject pattern.
        """
        stream, right, max_width = self.stream, self.at.right + 4, self.x0 - LABEL - 8
        limit = stream.limits.per_subject
        if not self.named and not self.rest:
            pattern = stream.limits.subjects[0] if stream.limits.subjects else ""
            return [
                path("shelf/none", f"M{self.x0 - 4:g} {SHELF + 17.5:g}H{right:g}", "edge line"),
                label("shelf/waits", LABEL, SHELF - 1, pattern, "mono t12 ink3", max_width=max_width),
            ]
        marks: list[Mark] = []
        for subject in [*self.named, *([""] if self.rest else [])]:
            is_named = subject in self.named
            y = self.shelf_y(subject) if is_named else SHELF + self.at.step * len(self.named)
            key = f"shelf/{stream.name}/{subject}" if is_named else f"shelf/{stream.name}"
            count = stream.count_subject(subject) if is_named else Count(self.rest_count)
            n, caption = count.n, subject if is_named else "×" * ("" not in self.rest) + self.rest_name
            classes = "mono t12" if is_named else "t12 ink2"
            pen = Pen(key)
            pen.label("name", LABEL, y - 1, caption, classes, max_width=max_width)
            pen.path("board", f"M{self.x0 - 4:.2f} {y + 17.5:g}H{right:g}", "edge line")
            size = count.format("message") if n or count.is_exact else "count unknown"
            if not count.is_exact:
                pen.label("size", LABEL, y + 15, size, "t11 ink2")
            elif limit and is_named:
                text = f"{format_int(n)} of {format_int(limit)}"
                pen.label("size", LABEL, y + 15, text, "t11 num " + ("w6" if n >= limit else "ink2"))
                x = LABEL + text_width(f"{format_int(limit)} of {format_int(limit)}", "t11 w6") + 8
                if limit <= int((self.x0 - 8 - x) / 7):
                    pen.add(*glyphs.draw_pips(f"{key}/pip", x, y + 6.5, n, limit))
                elif self.x0 - 12 - x > 16:
                    pen.add(*glyphs.draw_gauge(f"{key}/bar", x, y + 9, self.x0 - 12 - x, n / limit))
            else:
                pen.label("size", LABEL, y + 15, size, "t11 num ink2")
            title = f"{short_name(subject) if is_named else caption}: {size}"
            title += f"; the limit per subject is {format_int(limit)}." if limit and is_named else "."
            line = command("js stream purge", stream.name, flags=f"--subject {quoted(subject)} -f")
            actions = [Action(line, f"Purge {short_name(subject)}")] if is_named and subject else []
            marks.append(pen.group(title, state={"messages": n if count.is_exact else "?"}, actions=actions))
        return marks

    def draw_messages(self) -> list[Mark]:
        """Return the marks of stored and removed messages, gaps and collapsed ranges, each on its shelf."""
        stream, row = self.stream, self.row
        marks: list[Mark] = []
        rows = [self.shelf_y(s) for s in self.named]
        rows += [SHELF + self.at.step * len(self.named)] if self.rest else []
        taken: list[tuple[float, float, float]] = []
        signs: list[tuple[float, float, float]] = []  # occupied space above the slots
        text = "".join(t for t, _ in self.discard_runs())
        if text:
            signs.append((self.discard_end() - text_width(text, "t12 w6"), self.discard_end() + 39, SHELF))
        for x in self.belt.blades:
            cut = [(x - 4, x + 4, y) for y in rows or [SHELF]]
            taken, signs = [*taken, *cut], [*signs, *cut]
        ghosts: dict[float, list[tuple[Column, float, str]]] = {}  # by shelf
        for c in self.belt.columns:
            if c.kind == "slot":
                y = self.shelf_y(stream.slots[c.first].subject)
                marks.append(row.draw_slot(c, y))
                taken.append((c.x - c.w / 2, c.x + c.w / 2, y))
                if stream.slots[c.first].twice:
                    over = y - row.height / 2 - 5.8
                    marks.append(glyphs.draw_equals(f"{row.key(c.first)}/twice", c.x, over, 3.5, 3.6, 1.25))
                    signs.append((c.x - 5, c.x + 5, y))
            elif c.kind == "gone":
                gone = row.removed.get(c.first)
                y = self.shelf_y(gone.subject if gone is not None else "")
                marks.append(row.draw_ghost(c, y))
                taken.append((c.x - c.w / 2, c.x + c.w / 2, y))
                text = self.format_reason(c)
                on_shelf = ghosts.setdefault(y, [])
                if on_shelf and on_shelf[-1][2] == text:
                    on_shelf.pop()  # label only the last of a run with the same reason
                on_shelf.append((c, y, text))
            elif c.kind == "gap":
                # A gap with several subjects spans all shelves.
                names = [gone.subject for seq, gone in row.removed.items() if c.first <= seq <= c.last]
                is_uniform = len(names) > c.last - c.first and len(set(names)) == 1
                spans = [self.shelf_y(names[0])] if is_uniform else rows or [SHELF]
                marks.append(row.draw_gap(c, spans[0], spans[-1]))
                band = [(c.x - c.w / 2, c.x + c.w / 2, y) for y in spans]
                taken += band
                signs += band[1:]
            else:
                marks += self.draw_collapsed(c)
                taken += [(c.x - c.w / 2, c.x + c.w / 2, y) for y in rows]
                half = text_width(f"{c.span} not shown", "t11") / 2
                signs.append((c.x - half, c.x + half, SHELF))
        due = next_to_expire(stream)
        if due is not None and (falling := self.draw_countdown(due, taken, signs)) is not None:
            marks.append(falling)
        flat = [g for on_shelf in ghosts.values() for g in on_shelf]
        marks += place_reasons(row, flat, taken, signs, _reason_style)
        return marks

    def format_reason(self, column: Column) -> str:
        """Return the short reason shown beside a removed message; "" if unknown or evident from a blade."""
        gone = self.stream.explain_vacancy(column.first, column.last)
        if gone.why in {name for name, _ in self.blades} and column.first < self.stream.first:
            return ""
        if gone.successor:
            return f"{column.first} replaced by {gone.successor}"
        if gone.why in VACANCIES:
            return VACANCIES[gone.why][0]
        return SHORT_REASONS.get(gone.why, short_name(gone.why, 14))

    def draw_collapsed(self, column: Column) -> list[Mark]:
        """Return the marks of a collapsed column: a "not drawn" label, and a histogram on each shelf."""
        pen, record = Pen(f"rest/{self.stream.name}/{column.first}"), self.stream.record
        hidden = Count(
            max(0, record.within(column.first, column.last) - record.unlocated), not record.unlocated
        )
        noun = "message " * (column.first == column.last)  # a single number would read as a count
        text = f"{noun}{column.span} not shown"
        pen.label("words", column.x, 160, text, "t11 ink3 middle")
        marks: list[Mark] = [pen.group(f"{text}: {hidden.format('message')}." if hidden.n else f"{text}.")]
        for subject in self.named:
            y = self.shelf_y(subject) + 17.5
            marks += self.row.draw_histogram(column, y, {subject}, f"{pen.key}/{subject}")
        if self.rest:
            y = SHELF + self.at.step * len(self.named) + 17.5
            marks += self.row.draw_histogram(column, y, set(self.rest), f"{pen.key}/")
        return marks

    def draw_countdown(
        self, slot: Slot, taken: list[tuple[float, float, float]], signs: list[tuple[float, float, float]]
    ) -> Mark | None:
        """Return a label with the time until `slot` expires; None if it is not drawn or none fits.

        The label's extent is appended to `taken` if it is beside the slot, or to `signs` if it is above.
        """
        column = next((c for c in self.belt.columns if c.kind == "slot" and c.first == slot.seq), None)
        if column is None:
            return None
        text = format_duration(max(0.0, self.stream.expires(slot) - self.state.now))
        y, x = self.shelf_y(slot.subject), column.x + column.w / 2 + 5
        end = x + text_width(text, "t12 w6")
        key = f"{self.row.key(slot.seq)}/left"
        if all(not (cy == y and a < end + 3 and x - 2 < b) for a, b, cy in taken) and end < self.at.right:
            taken.append((x, end, y))
            return label(key, x, y + 4, text, "t12 num w6")
        x = column.x - column.w / 2
        for a, b, cy in sorted(signs):
            if cy == y and a < x + text_width(text, "t11 w6") + 3 and x - 3 < b:
                x = b + 4  # beside the sign of a duplicate, not over it
        end = x + text_width(text, "t11 w6")
        if end > self.state.width:
            return None
        signs.append((x, end, y))
        return label(key, x, y - 17, text, "t11 num w6")

    # --- edges -------------------------------------------------------------------------------

    def draw_edges(self) -> list[Mark]:
        """Return the marks at the stream's ends: limit blades, the gate, and the first and last sequence."""
        stream, belt, marks = self.stream, self.belt, Pen()
        y = self.bottom + 18
        for i, ((limit, value), x) in enumerate(zip(self.blades, belt.blades, strict=True)):
            pen, flag = Pen(f"blade/{stream.name}/{limit}"), limit.replace("_", "-")
            end = max(belt.blades[0] - 9, LABEL + text_width(f"{limit} {value}", "t12"))
            if not i and stream.messages:  # "first" must fit beside it
                end = min(end, self.at.right - text_width(f"first {format_int(stream.first)}", "t12 w6") - 10)
            pen.path("wedge", f"M{x - 3:.2f} {TOP:g}H{x + 3:.2f}L{x + 0.4:.2f} {self.bottom:g}Z", "ink fill")
            pen.label("words", end, y + 16 * i, [(f"{limit} ", "t12 ink2 end"), (value, "t12 num w6")])
            title = f"The limit {limit} {value} removes the oldest messages from this end."
            title += f" To change it: {command('%js stream edit', stream.name, flags=f'--{flag} …')}"
            marks.add(pen.group(title, state={"limit": limit, "value": value}))
        if self.gated:
            marks.add(self.draw_gate())
        if stream.messages:
            first, last = format_int(stream.first), format_int(stream.record.last)
            size = text_width(f"first {first}", "t12 w6")
            x = min(belt.left, self.at.right - size)
            marks.label(f"first/{stream.name}", x, y, [("first ", "t12 ink2"), (first, "t12 num w6")])
            start = x + size + 16 + text_width(f"last {last}", "t12 w6")
            end = max(start, belt.right)
            if stream.first != stream.last and end <= self.at.right + 13:
                marks.label(f"last/{stream.name}", end, y, [("last ", "t12 ink2 end"), (last, "t12 num w6")])
        elif stream.came:
            following = format_int(stream.record.last + 1)
            if belt.left + text_width(f"next {following}", "t12 w6") < self.at.right:
                runs = [("next ", "t12 ink2"), (following, "t12 num w6")]
                marks.label(f"last/{stream.name}", belt.left, y, runs)
        return marks.marks

    def draw_gate(self) -> Mark:
        """Return the "discard new" gate: a bar with an opening at each shelf that would accept a message."""
        stream, pen = self.stream, Pen(f"gate/{self.stream.name}")
        rows = [(s, self.shelf_y(s)) for s in self.named] or [("", SHELF)]
        if self.rest:
            rows.append(("", SHELF + self.at.step * len(self.named)))
        parts, top = [], TOP
        for subject, y in rows:
            if stream.lets_in(subject):
                parts.append(f"M{self.at.gate:g} {top:g}V{y - 15:g}")
                top = y + 15
        parts.append(f"M{self.at.gate:g} {top:g}V{self.bottom:g}")
        shut = [s for s in self.named if not stream.lets_in(s)]
        status = (
            f"It currently rejects {', '.join(short_name(s) for s in shut[:4])}"
            if shut
            else "It currently accepts them"
        )
        pen.path("bar", "".join(parts), "edge ink none", 3)
        title = f"With discard new, a full stream rejects new messages. {status}."
        return pen.group(title, state={"shut": len(shut)})

    # --- publish acks ------------------------------------------------------------------------

    def latest_answers(self) -> dict[float, Answer]:
        """Return the latest publish ack on each shelf, keyed by the shelf's y."""
        latest: dict[float, Answer] = {}
        for answer in self.stream.answers.values():
            if answer.subject in self.named or self.rest:
                y = self.shelf_y(answer.subject)
                if y not in latest or answer.t >= latest[y].t:
                    latest[y] = answer
        return latest

    def draw_answers(self) -> list[Mark]:
        """Return a mark for each shelf's latest publish ack; an arrow marks the last stored message."""
        marks: list[Mark] = []
        answers = self.latest_answers()
        latest = max((a.t for a in answers.values()), default=0.0)
        narrow = self.at is SLIM
        for y, answer in answers.items():
            key = f"answer/{self.stream.name}/{answer.subject}"
            pen = Pen(key)
            x, line = (self.x0 + 4, y + ASIDE) if narrow else (self.at.sign, y)
            if answer.what == "stored":
                pen.add(*glyphs.draw_ack_state(key, "acked", x, line, 1, 8))
                name, detail = f"stored as {format_int(answer.seq)}", self.describe_stored(answer)
                fresh = self.state.mode == "live" and answer.t >= self.state.now - RECENTLY
                shut = self.gated and not self.stream.lets_in(answer.subject)  # closed since
                if (
                    answer.t == latest and answer.seq in self.stream.slots and not fresh
                    and not shut and not narrow
                ):  # fmt: skip
                    arrow = f"M{x - 9:g} {y:g}H{self.at.right + 6:g}"
                    pen.path("way", arrow, "edge ink none", 1.25, arrow=True)
            elif answer.what == "duplicate":
                pen.add(glyphs.draw_equals(f"{key}/sign", x, line, 5, 5.2, 2))
                name, detail = f"duplicate of {format_int(answer.seq)}", "same Nats-Msg-Id"
            else:
                pen.add(*glyphs.draw_cross(key, x, line))
                name = "rejected" if answer.count == 1 else f"rejected {format_int(answer.count)} times"
                detail = f"error {answer.code}, {refusal_reason(answer)}"
            name_, x = fit(name, self.at.end - x - 19, "t13 w6"), x + 19
            pen.label("name", x, line + (4.5 if narrow else -2), name_, "t13 w6")
            x += text_width(name_, "t13 w6") + 8 if narrow else 0
            why, max_width = detail, self.at.end - x
            if answer.what == "refused" and text_width(detail, "t12") > max_width:
                why = refusal_reason(answer)  # the tooltip has the error code
            pen.label("why", x, line + (4.5 if narrow else 14), why, "t12 ink3", max_width=max_width)
            client = f" to {short_name(answer.client)}" if answer.client else ""
            title = f"The server's reply{client} for {short_name(answer.subject, 60)}: {name}, {detail}."
            light = [self.row.key(answer.seq)] if answer.seq else []
            details = {"answer": answer.what, "seq": answer.seq, "code": answer.code}
            marks.append(pen.group(title, state=details, light=light))
        return marks

    def describe_stored(self, answer: Answer) -> str:
        """Return a remark on a stored message: what it displaced, why it is gone, who sent it, or ""."""
        displaced = [g.seq for g in self.stream.gone[-20:] if g.successor == answer.seq]
        if displaced:
            return f"replaced {format_int(displaced[-1])}"
        if not self.stream.record.holds(answer.seq):
            gone = self.stream.explain_vacancy(answer.seq, answer.seq)
            text = gone.why if gone.why in ("deleted", "purged") else f"removed: {describe_removal(gone)}"
            return text if gone.why in SHORT_REASONS and text_width(text, "t12") <= GAUGE - 26 else "removed"
        return f"from {short_name(answer.client)}" if answer.client else ""

    # --- gauges ------------------------------------------------------------------------------

    def shows_window(self) -> bool:
        """Return whether to draw the duplicate window: messages exist, and ids or a custom window too."""
        return self.stream.limits.window > 0 and bool(self.stream.slots) and (
            self.stream.ids or self.stream.limits.window != DEFAULT_WINDOW)  # fmt: skip

    def draw_window(self, y: float) -> tuple[Mark, float]:
        """Return a labelled bracket at `y` along the messages in the duplicate window, and the y below it.

        If no drawn message is inside the window, the mark has only the label.
        """
        stream, pen = self.stream, Pen(f"window/{self.stream.name}")
        since = self.state.now - stream.limits.window
        inside = [c for c in self.belt.columns if c.kind == "slot" and stream.slots[c.first].t >= since]
        text = f"duplicate window {format_duration(stream.limits.window)}"
        title = "A message that repeats a Nats-Msg-Id from the last "
        title += f"{format_duration(stream.limits.window)} is not stored."
        half = text_width(text, "t12") / 2 + 8
        if not inside:
            text += ": expired for all"
            x = min(self.belt.left, self.at.right - text_width(text, "t12"))
            pen.label("words", x, y + 10, text, "t12 ink2")
            return pen.group(title), y + 10
        a, b = inside[0].x - inside[0].w / 2, inside[-1].x + inside[-1].w / 2
        middle = min(max((a + b) / 2, self.belt.left + half), self.at.right - half)
        gap, x, base, anchor = "", middle, y + 10, " middle"
        if b - a > 2 * half + 16:
            gap = f"H{middle - half:.2f}M{middle + half:.2f} {y + 6:g}"
        elif b + 8 + 2 * half < self.at.right:
            x, anchor = b + 8, ""
        elif a - 2 * half > 0:
            x, anchor = a - 8, " end"
        else:
            base += 12
        pen.path("bracket", f"M{a:.2f} {y:g}V{y + 6:g}{gap}H{b:.2f}V{y:g}", "edge ink none", 1.25)
        pen.label("words", x, base, text, f"t12 ink2{anchor}")
        return pen.group(title), base

    def draw_gauges(self, y: float) -> tuple[list[Mark], float]:
        """Return the gauges of the stream's messages, bytes and, if limited, consumers, and the y below them.

        Without a limit a gauge is only a number. A warning is added if the server's count differs from the
        view's.
        """
        stream, limits = self.stream, self.stream.limits
        rows: list[tuple[str, str, str, float, str]] = []
        n = stream.messages
        if limits.msgs:
            rows.append(
                ("messages", format_int(n), f" of {format_int(limits.msgs)}", n / limits.msgs, "max-msgs")
            )
        else:
            rows.append(("messages", format_int(n), "", -1, "max-msgs"))
        if limits.bytes:
            used, max_bytes = format_used(stream).split(), format_bytes(limits.bytes).split()
            size = used[0] if used[1] == max_bytes[1] else " ".join(used)
            rows.append(
                (
                    "bytes",
                    size,
                    f" of {' '.join(max_bytes)}",
                    stream.bytes / limits.bytes if stream.record.is_report_current else -1,
                    "max-bytes",
                )
            )
        else:
            rows.append(("bytes", format_used(stream), "", -1, "max-bytes"))
        if limits.consumers:
            k, max_consumers = len(stream.readers), limits.consumers
            rows.append(
                (
                    "consumers",
                    format_int(k),
                    f" of {format_int(max_consumers)}",
                    k / max_consumers,
                    "max-consumers",
                )
            )
        marks: list[Mark] = []
        for name, value, suffix, share, flag in rows:
            pen = Pen(f"gauge/{stream.name}/{name}")
            pen.label("what", self.at.notes, y, name, "t12 ink3")
            runs = [(value, "t12 num w6 end"), *([(suffix, "t12 num ink2")] if suffix else [])]
            pen.label("value", self.at.notes + GAUGE, y, runs)
            if share >= 0:
                pen.add(*glyphs.draw_gauge(f"{pen.key}/bar", self.at.notes, y + 6, GAUGE, share))
            limit = f"{value}{suffix}" if suffix else f"{value}, no limit"
            line = f"To change it: {command('%js stream edit', stream.name, flags=f'--{flag} …')}"
            marks.append(pen.group(f"{name}: {limit}. {line}", state={name: value}))
            y += 30 if share >= 0 else 20
        if stream.differs and self.state.now > stream.settled_at:
            pen, x = Pen(f"differs/{stream.name}"), self.at.notes
            pen.path("sign", f"M{x + 5:g} {y - 9:g}L{x + 10:g} {y:g}H{x:g}Z", "dead edge none", 1.5)
            pen.label("words", x + 16, y, f"this view counts {format_int(n - stream.differs)}", "t12 ink2")
            marks.append(
                pen.group(
                    "The server's message count differs from the number of messages that this view observed."
                )
            )
            y += 20
        return marks, y - 12

    # --- flights -----------------------------------------------------------------------------

    def flights(self) -> list[Flight]:
        """Return animations of recent publishes, into their slot or refused at the gate; [] unless live."""
        flights: list[Flight] = []
        if self.state.mode != "live":
            return flights
        for y, answer in self.latest_answers().items():
            if answer.t < self.state.now - RECENTLY:
                continue
            name = self.stream.name
            key = f"fly/{name}/{answer.subject}/{answer.seq}/{answer.count}"
            column = next((c for c in self.belt.columns if c.kind == "slot" and c.first == answer.seq), None)
            flight = Flight(key=key, d="", x=self.at.gate + 9, y=y, t0=answer.t, t1=answer.t, r=5)
            if answer.what == "stored" and column is not None:
                flight.x = round(column.x + column.w / 2 + 8, 2)
                flight.d = f"M{self.at.start:g} {y:g}H{flight.x:g}"
                flight.title = f"Message {answer.seq} is stored in {short_name(name)}."
            elif answer.what == "refused":
                flight.d = f"M{self.at.start:g} {y:g}H{self.at.gate + 6:g}"
                flight.end, flight.classes = "refused", "dead fill"
                flight.title = f"A message on {short_name(answer.subject, 60)} was rejected."
            else:
                continue
            flights.append(flight)
        return flights
