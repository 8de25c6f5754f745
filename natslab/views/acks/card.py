"""The detail card of one message at one consumer: a timeline of its attempts, and its ack subject."""

from __future__ import annotations

from natslab._util.text import command, format_int
from natslab.drawing import glyphs
from natslab.drawing.pen import Pen, label, path
from natslab.drawing.scene import WIDTH, Mark
from natslab.drawing.shapes import px
from natslab.drawing.text import fit, runs_width, sanitize_text, short_name, text_width
from natslab.tape.ledger.records import Attempt, Consumer
from natslab.views._consumer_rows import is_excluded
from natslab.views.acks import analysis
from natslab.views.acks.lanes import ack_actions
from natslab.views.acks.state import State
from natslab.views.acks.summary import format_attempt, label_cell

LEFT, X0 = 24.0, 44.0  # left edges of the card and of its text
RIGHT_PAD = 104.0  # from the end of the timeline to the card's right edge
BUTTON_ROW, SUBJECT_ROW = 28.0, 40.0  # extra rows in a narrow scene
TOOTH_HEIGHT = 30.0  # with the whole ack wait remaining
TOKENS = ("ack subject", "stream", "consumer", "attempt", "sequence", "delivery", "timestamp, ns", "pending")


class Card:
    """The detail card of the selected cell, which extends from y = `top` to `bottom`."""

    def __init__(self, state: State, consumer: Consumer, seq: int, width: int, top: float) -> None:
        self.state = state
        self.right = width - LEFT
        self.narrow = width != WIDTH
        self.consumer = consumer
        self.seq = seq
        self.cell = consumer.cells.get(seq)
        self.key = f"card/{consumer.stream}/{seq}@{consumer.name}"
        self.top = top
        has_timeline = self.cell is not None and any(a.t >= 0 for a in self.cell.attempts)
        self.inner = top  # origin of everything below the title
        if self.narrow and ack_actions(consumer, self.cell):
            self.inner += BUTTON_ROW
        self.bottom = (
            self.inner + (190 if has_timeline else 76) + (SUBJECT_ROW if has_timeline and self.narrow else 0)
        )
        self.has_timeline = has_timeline

    def draw(
        self, place: tuple[float, float] | None, below: float = 17, gap: tuple[float, float] | None = None
    ) -> list[Mark]:
        """Return all marks of the card, with a pointer to the cell at `place` unless that is None.

        The pointer starts `below` pixels under the cell and skips the y range `gap`.
        """
        top, low, right = self.top, self.bottom, self.right
        caret, pen = "", Pen(self.key)
        if place is not None:
            x = min(max(place[0], LEFT + 24), self.right - 24)
            caret = f"H{px(x - 9)}L{px(x)} {px(top - 9)}L{px(x + 9)} {px(top)}"
            through = f"V{px(gap[0])}M{px(place[0])} {px(gap[1])}" if gap is not None else ""
            pen.path(
                "caret",
                f"M{px(place[0])} {px(place[1] + below)}{through}V{px(top - 9)}",
                "edge ink none",
                1.25,
            )
        box = (
            f"M34 {px(top)}{caret}H{px(right - 10)}A10 10 0 0 1 {px(right)} {px(top + 10)}V{px(low - 10)}"
            f"A10 10 0 0 1 {px(right - 10)} {px(low)}"
            f"H34A10 10 0 0 1 24 {px(low - 10)}V{px(top + 10)}A10 10 0 0 1 34 {px(top)}Z"
        )
        pen.path("box", box, "edge line base-raised shadow")
        pen.add(*self.draw_header())
        if self.has_timeline:
            pen.add(*self.draw_timeline(), *self.draw_subject())
        else:
            max_width = self.right - X0 - 12 if self.narrow else 0
            pen.label("why", X0, self.inner + 58, self.explain_no_timeline(), "t12 ink2", max_width=max_width)
        return pen.marks

    def draw_header(self) -> list[Mark]:
        """Return the marks of the card's title and, if the lab holds the message, its ack buttons.

        For another pending message of a pull consumer, a wide card shows the command that would hold it.
        """
        y, cell = self.top + 30, self.cell
        pen = Pen(self.key)
        x, button_y = self.right - 20.5, y + (self.inner - self.top)
        actions = ack_actions(self.consumer, cell)
        for action in reversed(actions):
            width = text_width(action.label, "mono t11") + 20.5
            x -= width
            button = Pen(f"{self.key}/{action.label}")
            button.rect("box", x, button_y - 17.5, width, 25, "edge line base-raised", 6)
            button.label("word", x + width / 2, button_y - 1, action.label, "mono t11 middle")
            pen.add(button.group(classes="button", actions=[action]))
            x -= 8.6
        if self.narrow:
            x = self.right
        elif not actions and cell is not None and cell.waits and not self.consumer.push:
            line = command(
                "%js consumer next",
                sanitize_text(self.consumer.stream),
                sanitize_text(self.consumer.name),
                flags="--hold",
            )
            width = text_width(line, "mono t11")
            hint_width = text_width("to ack it yourself: ", "t11")
            if width + hint_width < 420:
                x = self.right - 20 - width
                pen.label("hint", x - hint_width, y - 1, "to ack it yourself: ", "t11 ink3")
                pen.label("hint/line", x, y - 1, line, "mono t11 ink2")
                x -= hint_width
        title = f"Message {format_int(self.seq)} for {short_name(self.consumer.name)}"
        runs = [(title, "t13 w6")]
        if cell is not None:
            runs.append((f"\u2002attempt {format_attempt(self.consumer, cell.attempt)}", "t13"))
        available = x - X0 - runs_width(runs) - 20
        subject = self.state.streams[self.consumer.stream].subjects.get(self.seq, "")
        if subject and available > 50:
            runs.append(("\u2002" + fit(subject, available - 20, "mono t12"), "mono t12 ink3"))
        return [label(f"{self.key}/title", X0, y, runs), *pen.marks]

    def explain_no_timeline(self) -> str:
        """Return a sentence that explains why this message has no attempts to draw."""
        name, cell = short_name(self.consumer.name), self.cell
        status = self.state.status(self.consumer, self.seq)
        if cell is not None:
            text = label_cell(self.consumer, cell, self.state.now)
            return (
                f"Status: {text}. It was seen only in the server’s counters, so the client and time "
                "are unknown."
            )
        if status == "stored":
            return f"The message is pending: {name} has not delivered it yet."
        if status == "settled":
            return f"No longer pending at {name}; its deliveries are not recorded."
        if status == "flight":
            return f"Ack pending at {name}; its deliveries are not recorded."
        if is_excluded(self.state, self.consumer, self.seq):
            return f"{name} does not deliver this message."
        stream = self.state.streams[self.consumer.stream]
        if self.seq > self.consumer.delivered and not stream.holds(self.seq):
            return f"The message is not in the stream, so {name} will not deliver it."
        if self.consumer.delivered < self.seq <= stream.doubted:
            return f"{name} has not delivered this message, which may have been removed."
        return f"natslab does not know whether this message was for {name}."

    # --- the timeline ----------------------------------------------------------------------------

    def draw_timeline(self) -> list[Mark]:
        """Return the marks of the message's timeline: a sawtooth for each delivery and +WPI, with labels."""
        cell, consumer = self.cell, self.consumer
        assert cell is not None
        attempts = [a for a in cell.attempts if a.t >= 0]
        now, base = self.state.now, self.inner + 106
        spans = [(a, *self.span(a)) for a in attempts]
        end = max(finish for _, _, finish in spans)
        waiting = cell.state == "nak" and cell.last is not None and cell.last.delay > 0
        if waiting and cell.last is not None:
            end = max(end, cell.last.ended + cell.last.delay)
        min_duration = 0.4 * consumer.wait(attempts[-1].n) if len(attempts) == 1 else 0.0
        until = max(now, end) if cell.waits else end
        held = [(a.t, finish) for a, _, finish in spans]
        scale = _Scale(held, end, until, min_duration, self.right - RIGHT_PAD)
        pen = Pen(self.key)
        ended = 0.0
        above: list[tuple[float, list[tuple[str, str]], str]] = []
        below: list[tuple[float, str, str, str]] = []
        for i, (a, stop, _) in enumerate(spans):
            pen.add(*self.draw_sawtooth(a, stop, scale, base))
            key = f"{self.key}/{a.n}"
            verb = "delivered" if a.n == 1 else "redelivered"
            to = f" to {short_name(a.client)}" if a.client else ""
            wait = f": {consumer.wait(a.n):g} s to ack" if i == 0 and consumer.ack != "none" else ""
            above.append((scale(a.t), [(verb, "t12 w6"), (to + wait, "t12 ink3")], f"{key}/verb"))
            below.append((scale(a.t), f"{a.t:.2f}", "t11 ink3 num", f"{key}/at"))
            for k, t in enumerate(a.wpi):
                above.append(
                    (scale(t), [("+WPI", "mono t12 w6"), (" resets the timer", "t12 ink3")], f"{key}/wpi/{k}")
                )
                if scale(t) - scale(a.t) > 30:
                    below.append((scale(t), f"{t:.2f}", "t11 ink3 middle num", f"{key}/wpi/{k}/at"))
            if a.timed_out_at:
                x = scale(min(a.timed_out_at, stop))
                pen.add(*glyphs.message(f"{key}/silence", "expired", max(x, X0 + 9), base - 9.5, 7))
                below.append((x, self.format_timeout(a), "t11 ink2 end", f"{key}/silent"))
                ended = x
            if a.end:
                x = scale(stop)
                if x - ended >= 26:  # skip end marks that would overlap
                    pen.add(*glyphs.message(f"{key}/end", a.end, max(x, X0 + 9), base - 9.5, 7))
                    ended = x
                anchor = "end" if a.end == "expired" else "middle"
                below.append((x, self.format_ending(a), f"t11 ink2 {anchor}", f"{key}/ended"))
        line_end = scale(max(end, now)) if cell.waits else scale(end)
        pen.path("line", f"M{X0:g} {px(base + 0.5)}H{px(max(line_end, X0 + 40))}", "edge ink3")
        last = attempts[-1]
        deadline = consumer.deadline(cell)
        if cell.state == "flight" and deadline is not None and deadline > now and last.n == cell.attempt:
            x, mx = scale(now), scale(deadline)
            height = TOOTH_HEIGHT * (deadline - now) / consumer.wait(last.n)
            pen.path(
                "coming", f"M{px(x)} {px(base - height)}L{px(mx)} {px(base)}", "edge flight none dash", 1.75
            )
            below.append((mx, f"{deadline:.2f}", "t11 ink3 middle num", f"{self.key}/deadline"))
            outcome = "max_deliver" if consumer.last_chance(cell) else f"attempt {cell.attempt + 1}"
            if mx + 12 + text_width(outcome, "t12") < self.right - 8:
                pen.label("then", mx + 12, base + 4, outcome, "t12 ink3")
        if waiting and cell.last is not None:
            due = cell.last.ended + cell.last.delay
            mx = scale(due)
            below.append((mx, f"{due:.2f}", "t11 ink3 middle num", f"{self.key}/due"))
            if mx + 12 + text_width("redelivery", "t12") < self.right - 8:
                pen.label("then", mx + 12, base + 4, "redelivery", "t12 ink3")
        if cell.waits:
            x = scale(now)
            pen.path("now", f"M{px(x)} {px(base - 34)}V{px(base + 5)}", "edge ink none", 2)
            below.insert(0, (x, "now", "t11 w6 middle", f"{self.key}/now/word"))
        if cell.state == "exhausted":
            x = max(scale(end) + 22, X0)
            pen.add(*glyphs.message(f"{self.key}/dead", "exhausted", x, base - 9.5, 7))
            if x + 14 + text_width("no redelivery", "t12") < self.right - 8:
                pen.label("never", x + 14, base - 5, "no redelivery", "t12 ink3")
        pen.add(
            *_place_above(above, self.inner + 66, self.right),
            *_place_below(below, self.inner + 125, self.right),
        )
        return pen.marks

    def span(self, a: Attempt) -> tuple[float, float]:
        """Return (end, extent) of an attempt in tape seconds: where its sawtooth ends and its slot ends.

        They differ only while the attempt is pending: it is drawn up to now, but extends to its deadline.
        """
        wait = self.consumer.wait(a.n)
        if a.end:
            stop = min(a.ended, a.since + wait) if a.end == "expired" else a.ended
            return max(stop, a.t), max(stop, a.t)
        newest = self.cell is not None and a.n == self.cell.attempt
        deadline = a.since + wait
        if newest and self.cell is not None and self.cell.waits:
            return min(self.state.now, deadline), max(deadline, a.t)
        if newest and self.cell is not None and not self.cell.waits:
            return min(max(self.cell.t, a.t), deadline), min(max(self.cell.t, a.t), deadline)
        return deadline, deadline

    def draw_sawtooth(self, a: Attempt, stop: float, scale: _Scale, base: float) -> list[Mark]:
        """Return the sawtooth of one attempt up to time `stop`; its height is the remaining ack wait."""
        wait = max(0.001, self.consumer.wait(a.n))
        points: list[tuple[float, float]] = [(scale(a.t), base)]
        start, stop = a.t, min(stop, a.timed_out_at or stop)
        for t in [*[w for w in a.wpi if w <= stop], None]:
            until = stop if t is None else t
            points.append((scale(start), base - TOOTH_HEIGHT))
            points.append((scale(until), base - TOOTH_HEIGHT * max(0.0, 1 - (until - start) / wait)))
            start = until
        points.append((scale(stop), base))
        d = "M" + "L".join(f"{px(x)} {px(y)}" for x, y in points) + "Z"
        return [path(f"{self.key}/{a.n}/saw", d, "flight fill" + (" inferred" if a.inferred else ""))]

    def format_timeout(self, a: Attempt) -> str:
        """Return the timeline label that says when the attempt's ack_wait or backoff ran out."""
        setting = "backoff" if self.consumer.backoff else "ack_wait"
        return f"{setting} expired\u2002≈ {a.since + self.consumer.wait(a.n):.2f}"

    def format_ending(self, a: Attempt) -> str:
        """Return the timeline label for how and when an attempt ended, e.g. "+ACK by w1 3.20"."""
        at = f"{a.ended:.2f}"
        by = f" by {short_name(a.by)}" if a.by else ""
        if a.end == "expired":
            return self.format_timeout(a)
        if a.end == "nak":
            delay = f", delay {a.delay:g} s" if a.delay else ""
            return f"-NAK{by}{delay} {at}"
        if a.end == "removed":
            return f"removed from the stream {at}"
        if a.end == "terminated":
            reason = f": {short_name(a.reason, 24)}" if a.reason else ""
            return f"+TERM{by}{reason} {at}"
        if self.cell is not None and self.consumer.certain_state(self.cell) == "settled":
            return f"no longer pending {at}"
        return f"+ACK{by} {at}" if self.consumer.ack != "none" else at

    # --- the subject -----------------------------------------------------------------------------

    def draw_subject(self) -> list[Mark]:
        """Return marks that show the latest ack subject token by token, or a note if it was not seen."""
        cell = self.cell
        assert cell is not None
        y = self.inner + 155
        last = next((a for a in reversed(cell.attempts) if a.reply), None)
        parts = last.reply.split(".") if last is not None else []
        if len(parts) != 9:
            note = short_name(last.reply, 90) if last else "The ack subject was not observed."
            max_width = self.right - X0 if self.narrow else 0
            return [label(f"{self.key}/unseen", X0, y + 8, note, "t12 ink3", max_width=max_width)]
        tokens = [f"{parts[0]}.{parts[1]}", *parts[2:]]
        per_line = 4 if self.narrow else len(tokens)
        marks: list[Mark] = []
        for k in range(0, len(tokens), per_line):
            marks += self.draw_tokens(tokens, k, k + per_line, y + SUBJECT_ROW * (k > 0))
        return marks

    def draw_tokens(self, tokens: list[str], first: int, end: int, y: float) -> list[Mark]:
        """Return marks for `tokens[first:end]` of the ack subject at baseline `y`, each with its caption."""
        available = self.right - 20 - X0
        pen = Pen()
        max_width = 200.0
        shown = list(zip(tokens, TOKENS, strict=True))[first:end]
        for max_width in (200.0, 120.0, 80.0, 50.0):
            widths = [
                max(text_width(f"{fit(t, max_width, 'mono t12')}.", "mono t12"), text_width(w, "t11"))
                for t, w in shown
            ]
            if sum(widths) + 18 * (len(shown) - 1) <= available:
                break
        space = max(6.0, min(20.0, (available - sum(widths)) / (len(shown) - 1)))
        x = X0
        for i, (token, caption) in enumerate(shown, first):
            key = f"{self.key}/token/{i}"
            classes = (
                "mono t12 ink3"
                if i == 0
                else "mono t12 w6"
                if caption in ("attempt", "sequence", "delivery", "pending")
                else "mono t12"
            )
            runs = [(fit(token, max_width, "mono t12"), classes)]
            if i < len(tokens) - 1:
                runs.append((".", "mono t12 ink3"))
            pen.label(key, x, y, runs)
            pen.label(f"{key}/word", x, y + 16, caption, "t11 ink3")
            x += widths[i - first] + space
        return pen.marks


class _Scale:
    """A callable that maps tape seconds to x, compressing long periods between delivery attempts."""

    def __init__(
        self, spans: list[tuple[float, float]], end: float, now: float, min_duration: float, right: float
    ) -> None:
        """Fit the attempts' (start, end) `spans`, up to `end` or `now`, between X0 and `right`."""
        self.right = right
        held = sum(b - a for a, b in spans) or 1.0
        self.points: list[tuple[float, float]] = []  # (seconds, units)
        at, units = spans[0][0], 0.0
        self.points.append((at, units))
        for a, b in spans:
            if a > at:
                units += min(a - at, 0.12 * held)
                self.points.append((a, units))
                at = a
            if b > at:
                units += b - at
                self.points.append((b, units))
                at = b
        for t in sorted({end, max(end, now)}):
            if t > at:
                units += min(t - at, 0.25 * held) if t != end else t - at
                self.points.append((t, units))
                at = t
        self.total = max(units, min_duration, 0.001)

    def __call__(self, t: float) -> float:
        """Return the x coordinate of tape time `t`, clamped to the timeline."""
        before = self.points[0]
        for point in self.points[1:]:
            if t <= point[0]:
                share = (t - before[0]) / (point[0] - before[0]) if point[0] > before[0] else 0
                units = before[1] + max(0.0, share) * (point[1] - before[1])
                return X0 + (self.right - X0) * units / self.total
            before = point
        return self.right


def _place_above(
    labels: list[tuple[float, list[tuple[str, str]], str]], y: float, right: float
) -> list[Mark]:
    """Return marks for the (x, runs, key) labels above the timeline, cut or dropped to avoid overlap."""
    marks: list[Mark] = []
    taken: list[tuple[float, float]] = []
    starts = sorted(x for x, _, _ in labels)
    # Deliveries go first; +WPI labels get the remaining space.
    for x, runs, key in sorted(labels, key=lambda w: ("/wpi/" in w[2], w[0])):
        limit = min([s - 6 for s in starts if s > x + 60], default=right - 10)
        for k in range(len(runs), 0, -1):
            end = x + runs_width(runs[:k])
            if end <= limit and not any(a < end + 4 and x - 4 < b for a, b in taken):
                marks.append(label(key, x, y, runs[:k]))
                taken.append((x, end))
                break
    return marks


def _place_below(labels: list[tuple[float, str, str, str]], y: float, right: float) -> list[Mark]:
    """Return marks for the (x, text, classes, key) labels below the timeline.

    Earlier labels take priority; a later one that would overlap is shifted, shortened or dropped.
    """
    marks: list[Mark] = []
    taken: list[tuple[float, float]] = []
    for x, text, classes, key in labels:
        width = text_width(text, classes)
        a = x - width if "end" in classes.split() else x - width / 2 if "middle" in classes.split() else x
        short = text.rsplit("\u2002", 1)[-1] if "\u2002" in text else text.rsplit(" ", 1)[-1]
        unaligned = " ".join(c for c in classes.split() if c not in ("middle", "end"))
        candidates = []
        for variant in dict.fromkeys((text, short)):
            width = text_width(variant, classes)
            a = x - width if "end" in classes.split() else x - width / 2 if "middle" in classes.split() else x
            candidates.append((a, width, variant))
            # Also try just right of a colliding label, if that is close enough.
            candidates += [
                (q + 10, width, variant)
                for p, q in taken
                if p < a + width + 4 and a - 4 < q and q + 10 - x < 60
            ]
        for at, width, variant in candidates:
            a = min(max(at, X0), right - 12 - width)
            if not any(p < a + width + 4 and a - 4 < q for p, q in taken):
                taken.append((a, a + width))
                marks.append(label(key, a, y, variant, unaligned))
                break
    return marks


def build_card(state: State, width: int, top: float) -> Card | None:
    """Return the Card of the selected cell at y = `top`, or None if no known consumer's cell is selected."""
    selection = analysis.parse_selection(state)
    if selection is None or not selection[2]:
        return None
    return Card(state, state.consumer(selection[0], selection[2]), selection[1], width, top)
