"""The simple level of the stream view: large messages, the limit that applies, and what was removed."""

from __future__ import annotations

from natslab._util.text import command, format_int, pluralize
from natslab.drawing.pen import Pen
from natslab.drawing.scene import NARROW, RECENTLY, WIDTH, Action, Flight, Group, Scene
from natslab.drawing.shapes import px
from natslab.drawing.text import fit, short_name, text_width
from natslab.views._captions import Caption, draw_captions
from natslab.views._consumer_rows import find_status, is_abandoned
from natslab.views._contract import describe_outage
from natslab.views._dots import choose_font, draw_face, draw_timer
from natslab.views.stream import glyphs
from natslab.views.stream.belt import Row
from natslab.views.stream.consumer_rows import draw_consumers
from natslab.views.stream.jobs import find_wait
from natslab.views.stream.plan import COLLAPSED_UNITS, Belt, Column, choose_columns
from natslab.views.stream.reasons import LIMITS, SHORT_REASONS, VACANCIES
from natslab.views.stream.state import Slot, State, Stream
from natslab.views.stream.summary import (
    describe_end,
    describe_stream,
    format_bytes,
    format_duration,
    format_limits,
    format_storage,
    latest_incidents,
    refusal_reason,
)

LEFT = 24.0
TOPS = {NARROW: 128.0, WIDTH: 136.0}  # of the first stream's name, by the scene's width
MAX_PITCH, MAX_COLUMNS, MAX_STREAMS, MAX_SHELVES = 72.0, 14, 3, 4
MAX_HEIGHT = 500
LEAD = 2  # removed messages still drawn on the left
#: (height of a message, whether subjects get a row each); the first that fits is used
_LAYOUTS = ((56, True), (42, True), (30, True), (34, False))
_DEAD_ENDS = {"exhausted": "reached\nmax_deliver", "consumer": "no\nconsumer", "passed": "skipped"}


def draw_simple(state: State, scene: Scene) -> None:
    """Draw the simple level into a scene that has the detailed level's headline and note."""
    shown = state.shown
    if not shown and not describe_outage(state):
        name = f" {short_name(state.of[0])}" if state.of else ""
        scene.sentence = [(f"There is no stream{name} yet.", "")]
        scene.note = [("Once it is created, the messages that it stores will appear here.", "")]
    elif len(shown) == 1 and shown[0].exists and len(shown[0].reasons) > 1:
        scene.sentence = [(describe_stream(shown[0], has_two_lines=True), "")]
    for height, by_subject in _LAYOUTS if len(shown) == 1 else _LAYOUTS[-1:]:
        pen, y, scene.flights = Pen(), TOPS[state.width], []
        for stream in shown[:MAX_STREAMS]:
            strip = _Strip(state, stream, pen, height, by_subject=by_subject)
            y = strip.draw(y) + 26
            scene.flights += strip.flights
        if rest := shown[MAX_STREAMS:]:
            pen.label(
                "more/streams", LEFT, y - 6, f"Not shown: {pluralize(len(rest), 'more stream')}", "t12 ink3"
            )
            y += 20
        scene.marks, scene.height = pen.marks, max(130, y - 18)
        if scene.height <= MAX_HEIGHT:
            break


def describe_rule(stream: Stream) -> str:
    """Return the rule that applies: the limit that is reached or last acted, or else the retention policy."""
    if not stream.is_reported:
        return "its limits have not been reported yet"
    limits = stream.limits
    discard = "new messages are rejected" if limits.discard == "new" else "the oldest message is removed"
    each = "further messages are rejected" if limits.per_subject_too else "each subject keeps its newest"
    rules = {
        name: f"{name} {text}"
        for name, value, text in (
            ("max_msgs", limits.msgs, f"{format_int(limits.msgs)}: when full, {discard}"),
            ("max_bytes", limits.bytes, f"{format_bytes(limits.bytes)}: when full, {discard}"),
            ("max_age", limits.age, f"{format_duration(limits.age)}: older messages are removed"),
            ("max_msgs_per_subject", limits.per_subject, f"{format_int(limits.per_subject)}: {each}"),
        )
        if value
    }
    if active := rules.get(stream.full or (stream.gone[-1].why.removeprefix("new ") if stream.gone else "")):
        return active
    if limits.retention == "workqueue":
        return "work queue: a message is removed when a worker acks it"
    if limits.retention == "interest":
        if any(reader.filters for reader in stream.readers.values()):
            return "interest: kept until every matching consumer has acked it"
        return "interest: a message is kept until every consumer has acked it"
    return next(iter(rules.values()), "no limit on the number, total size or age of its messages")


def _describe_wait(state: State, stream: Stream, slot: Slot) -> str:
    """Return the caption of a stored message: what it waits for, or what is special about it, or ""."""
    if stream.limits.retention == "limits":
        if slot.marker or slot.ttl > 0:
            return "marker" if slot.marker else f"TTL\n{format_duration(slot.ttl)}"
        return "ring:\nits age" if stream.expires(slot) else ""
    wait = find_wait(stream, slot)
    if wait in _DEAD_ENDS:
        return _DEAD_ENDS[wait]
    names = [r.name for r in stream.readers.values() if r.wants(slot.subject) and not r.settled(slot.seq)]
    if not names:
        return "done"
    if stream.limits.retention == "workqueue":
        consumer = state.ledger.find(stream.name, names[0])
        status = consumer and find_status(state, consumer, slot.seq, is_abandoned(state, consumer, slot.seq))
        if status and status.words == "due again":
            return "due\nagain"
        return "ack\npending" if wait == "ack" else "pending" if wait else ""
    return f"kept for\n{short_name(names[0]) if len(names) == 1 else f'{len(names)} consumers'}"


class _Strip:
    """Draws one stream into `pen`. With `by_subject`, its subjects get a row each if they are few."""

    def __init__(self, state: State, stream: Stream, pen: Pen, height: float, *, by_subject: bool) -> None:
        self.state, self.stream, self.pen = state, stream, pen
        self.flights: list[Flight] = []
        self.alone, self.right = len(state.shown) == 1, state.width - LEFT
        narrowest = text_width(str(stream.last), "t12") + 12
        for count in range(MAX_COLUMNS, 0, -1):
            columns = choose_columns(stream, count, LEAD)
            units = [COLLAPSED_UNITS if c.kind == "rest" else 1 for c in columns]
            if sum(units) * narrowest <= self.right - LEFT:
                break
        pitch, x = min(max(MAX_PITCH, narrowest), (self.right - LEFT + 6) / (sum(units) or 1)), LEFT
        for i, size in enumerate(units):
            columns[i] = columns[i]._replace(x=round(x + size * pitch / 2 - 3, 2), w=size * pitch - 6)
            x += size * pitch
        self.belt = Belt(columns, [], LEFT, x - 6, pitch, pitch - 6)
        self.row = Row(state, stream, self.belt)
        self.shelves: dict[str, list[Column]] = {}
        for column in columns:
            self.shelves.setdefault(self.subject(column), []).append(column)
        if not by_subject or "" in self.shelves or not 0 < len(self.shelves) <= MAX_SHELVES:
            self.shelves = {"": columns}
        self.height = min(height, max(34, int(pitch)))

    def subject(self, column: Column) -> str:
        """Return the subject of a column's messages, or "" if it is unknown or they may have several."""
        if column.first != column.last:
            subjects = self.stream.shelves() + [""] * ("" in self.stream.subjects)
            return subjects[0] if len(subjects) == 1 else ""
        message = self.stream.slots.get(column.first) or self.row.removed.get(column.first)
        return message.subject if message else ""

    def draw(self, y: float) -> float:
        """Draw the stream with its name at `y`, and return the y below it."""
        self.draw_heading(y)
        y += 22
        if not self.stream.exists:
            return y
        name = self.stream.name
        for subject, columns in self.shelves.items():
            if subject:
                y += 24
                runs = [("subject ", "t12 ink2"), (fit(subject, 370, "mono t12"), "mono t12")]
                self.pen.label(f"shelf/{name}/{subject}", LEFT, y - 2, runs)
            y += 6
            for column in columns:
                self.draw_column(column, y + self.height / 2)
            if not columns:
                self.pen.rect(f"empty/{name}", LEFT, y, self.right - LEFT, self.height, "panel fill", 7)
                self.pen.label(
                    f"empty/{name}/words",
                    self.state.width / 2,
                    y + self.height / 2 + 4,
                    "no messages yet",
                    "t12 ink2 middle",
                )
            pen = Pen(f"captions/{name}")
            captions = [
                Caption(str(c.first), c.x, self.caption(c) * (c in columns)) for c in self.belt.columns
            ]
            y = draw_captions(pen, captions, self.belt.pitch, y + self.height + 3, self.state.width)
            self.pen.add(*pen.marks)
        y = self.draw_incidents(y)
        return draw_consumers(self.pen, self.state, self.stream, self.belt, y) if self.alone else y

    def draw_heading(self, y: float) -> None:
        """Draw the stream's name, its counts, and the rule that applies."""
        stream, pen = self.stream, Pen(f"stream/{self.stream.name}")
        counts = f"{format_int(stream.messages)} stored"
        if stream.came > stream.messages:
            counts += f" · {stream.totals[1].format()} removed"
        name = fit(stream.name, self.right - LEFT - 64 - text_width(counts, "t12"), "t13 w6")
        pen.label("name", LEFT, y, [("stream ", "t13 ink2"), (name, "t13 w6")])
        pen.label("total", self.right, y, counts, "t12 ink2 num end")
        rule = describe_rule(stream) if stream.exists else f"It {describe_end(stream)}."
        pen.label("how", LEFT, y + 18, rule, "t12 ink2", max_width=self.right - LEFT)
        title = f"{short_name(stream.name)}: {format_limits(stream)}; {format_storage(stream)}."
        purge = Action(command("js stream purge", stream.name, flags="-f"), "Purge all messages")
        self.pen.add(pen.group(title, state={"messages": stream.messages}, actions=[purge] * stream.exists))

    def caption(self, column: Column) -> str:
        """Return what a column's message waits for, or why it was removed; "" if there is nothing to say."""
        if column.kind == "rest":
            return ""
        if column.kind == "slot":
            return _describe_wait(self.state, self.stream, self.stream.slots[column.first])
        why = self.stream.explain_vacancy(column.first, column.last).why
        if why not in SHORT_REASONS:
            return VACANCIES[why][0] if why in VACANCIES else "removed"
        reason = SHORT_REASONS[why]
        if why in ("deleted", "purged", "lost"):
            return reason
        return f"removed{' by' if why in LIMITS else ':'}\n{reason}"

    def draw_column(self, column: Column, y: float) -> None:
        """Draw one column centred on `y`, with the key, tooltip and actions of the detailed level."""
        w, h, text = column.w, self.height, str(column.first)
        r, colour, note = min(w, h) / 2, "stored" if column.kind in ("slot", "rest") else "ghost", ""
        font = choose_font(str(self.stream.last), 2 * r)
        if column.kind == "slot":
            mark = self.row.draw_slot(column, y)
        elif column.kind == "gone":
            mark = self.row.draw_ghost(column, y)
        elif column.kind == "gap":
            mark, text, font = self.row.draw_gap(column, y, y), "…", "t12"
        else:
            text, font = f"{column.first} … {column.last}" if column.first < column.last else text, "t12"
            title = f"Messages {column.first} to {column.last} are not drawn individually."
            mark = Pen(f"rest/{self.stream.name}/{column.first}").group(title, x=column.x, y=y)
        assert isinstance(mark, Group)
        pen = Pen(mark.key)
        slot = self.stream.slots[column.first] if column.kind == "slot" else None
        due = self.stream.expires(slot) if slot else 0
        if slot and slot.text != text and h > 40 and (w > 60 or text_width(slot.text, "t11") <= w - 6):
            note = slot.text
        width = min(w, max(text_width(text, font), 0 if due else text_width(note, "t11")) + 10)
        draw_face(pen, 0, 0, r, fit(text, w, font), colour, font=font, width=width, note=note)
        if slot:
            if due and due > self.state.now and width <= 2 * r:
                draw_timer(pen, 0, 0, r, "ink2", (slot.t, due))
            self.add_flight(slot, column.x + max(r, width / 2) - 0.3 * r, y - 0.7 * r)
            if delivery := self.row.find_delivery(slot.seq):
                mark.actions = [*self.row.ack_actions(*delivery, slot.seq, delivery[1].state), *mark.actions]
            mark.classes = "menu"
        mark.marks = pen.marks
        self.pen.add(mark)

    def add_flight(self, slot: Slot, x: float, y: float) -> None:
        """Let the newest message fly in from the right to (x, y), if it was just stored."""
        arrived = self.state.change.kind in ("stored", "turnover") and self.state.now - slot.t < RECENTLY
        if arrived and slot.seq == self.stream.last:
            key, d = f"fly/{self.stream.name}/{slot.seq}", f"M{self.state.width - 6} {px(y)}H{px(x)}"
            title = f"Message {slot.seq} is stored in {short_name(self.stream.name)}."
            self.flights.append(Flight(key=key, d=d, x=x, y=y, t0=slot.t, t1=slot.t, r=5, title=title))

    def draw_incidents(self, y: float) -> float:
        """Draw a line each for rejected messages and duplicates below `y`, and return the y below them."""
        stream, pen = self.stream, Pen(f"answer/{self.stream.name}")
        _, duplicate, refused = latest_incidents(stream)
        if stream.refused:
            y += 26
            text = f"{pluralize(stream.refused, 'message')} rejected"
            text += f"{', latest' * (stream.refused > 1)}: {refusal_reason(refused)}" if refused else ""
            pen.add(*glyphs.draw_cross(pen.key, LEFT + 8, y - 8))
            pen.label("refused", LEFT + 24, y - 3.5, text, "t13", max_width=self.right - LEFT - 24)
        if stream.duplicates:
            y += 26
            text = f"{pluralize(stream.duplicates, 'duplicate')} not stored"
            text += (
                f"{', latest' * (stream.duplicates > 1)}: same ID as message {duplicate.seq}"
                if duplicate
                else ""
            )
            pen.add(glyphs.draw_equals(f"{pen.key}/twice", LEFT + 8, y - 8, 6, 5.2, 2))
            pen.label("duplicate", LEFT + 24, y - 3.5, text, "t13", max_width=self.right - LEFT - 24)
        self.pen.add(*pen.marks)
        return y
