"""The simple level of the acks view: a few large, labelled messages, and the ack floor."""

from __future__ import annotations

from natslab._util.text import format_elapsed, format_int, pluralize
from natslab.drawing.pen import Pen
from natslab.drawing.scene import NARROW, RECENTLY, WIDTH, Flight, Group, Scene
from natslab.drawing.shapes import px
from natslab.drawing.text import fit, short_name, text_width
from natslab.tape.event import ABSENT, SKIPPED
from natslab.tape.ledger.records import Consumer
from natslab.tape.ledger.stream import Stream
from natslab.tape.observations.observation import is_user
from natslab.views._captions import Caption, draw_captions
from natslab.views._consumer_rows import Status, draw_name_and_counts, find_status, is_abandoned
from natslab.views._contract import describe_outage, describe_staleness
from natslab.views._dots import choose_font, draw_face, draw_timer
from natslab.views.acks import analysis
from natslab.views.acks.controls import REPLIES, fetch_actions, find_target, reply_action
from natslab.views.acks.lanes import Lanes, ack_actions
from natslab.views.acks.plan import Plan, build_plan
from natslab.views.acks.state import State, compute_totals
from natslab.views.acks.summary import describe, describe_reset, format_counts, format_messages
from natslab.views.acks.workers import draw_workers

LEFT = 24.0
TOPS = {NARROW: 124.0, WIDTH: 134.0}  # of the stream's name, by the scene's width
MAX_PITCH, MAX_MESSAGES, MAX_CONSUMERS = 54.0, 15, 3
MAX_HEIGHT = 500

#: The ledger's reasons for which a message is due again.
_CAUSES = {"nak": "nak", "expired": "ack wait\nexpired", "flight": "its worker\nhas gone"}


def draw_simple(state: State, scene: Scene) -> bool:
    """Fill an empty scene with the simple level. Return False if that could not be truthful."""
    stream, plan = state.streams.get(analysis.focused_stream(state)), build_plan(state)
    scene.width = state.width
    if stream is not None:
        ranked = [*plan.lanes[::-1], *plan.bands[::-1]] if plan else []
        for count in range(MAX_CONSUMERS, 0, -1):
            canvas = _Canvas(state, stream, plan, ranked[:count])
            if not canvas.is_known():
                return False
            scene.height = canvas.draw()
            if scene.height <= MAX_HEIGHT:
                break
        scene.marks, scene.flights = canvas.pen.marks, canvas.flights
        scene.controls = fetch_actions(ranked)
    sentence, note = _summarize(state, stream, plan)
    scene.sentence, scene.note = [(sentence, "")], [(note, "")] if note else []
    return True


def _summarize(state: State, stream: Stream | None, plan: Plan | None) -> tuple[str, str]:
    """Return the headline and the note."""
    if stream is None:
        note = "Its messages will appear here, and below them what a consumer has done with each."
        name = f" {short_name(state.of[0])}" if state.of else ""
        return describe(state) if describe_outage(state) else (f"There is no stream{name} yet.", note)
    consumers = state.of_stream(stream.name)
    if plan is not None:
        # A consumer that has finished must not hide one that has not.
        ranked = [*plan.lanes[::-1], *plan.bands[::-1]]
        focus = next((c for c in ranked if c.pending or compute_totals(state, c).stored), ranked[0])
        sentence, note = _describe_consumer(state, focus, named=len(consumers) > 1)
    elif consumers or describe_outage(state):
        sentence, note = describe(state)
    else:
        sentence = f"Stream {short_name(stream.name)} has {pluralize(stream.messages, 'message')}."
        name = f"Consumer {short_name(state.of[1])}" if len(state.of) > 1 else "A consumer"
        note = f"{name} will appear below it, once it is created."
    names = [stream.name, *(c.key for c in consumers)]
    return sentence, describe_staleness(state, [c.place for c in consumers], names) or note


def _describe_consumer(state: State, consumer: Consumer, *, named: bool) -> tuple[str, str]:
    """Return the headline and the note on a consumer's ack floor, and on what the consumer waits for."""
    name, totals = short_name(consumer.name), compute_totals(state, consumer)
    floor = f"The ack floor{f' of {name}' if named else ''} is {format_int(consumer.floor)}."
    pending = f"{pluralize(totals.stored, 'message is', 'messages are')} pending: not delivered yet."
    if reset := describe_reset(state, consumer):
        return reset
    if not consumer.dseq and totals.stored:
        return f"{name} has not delivered any message yet.", "A message is pending until it is delivered."
    if not consumer.pending and totals.stored and not totals.exhausted:
        return (
            f"{name} has {pluralize(totals.stored, 'message')} still to deliver.",
            f"{floor} No ack is pending.",
        )
    if consumer.floor + 1 in analysis.blocking_seqs(consumer)[:1]:
        floor += f" Message {format_int(consumer.floor + 1)} holds it back, but is not ack pending."
    if not consumer.pending:
        return describe(state)[0], f"{floor} {pending}" if totals.stored else floor
    if analysis.blocking_seqs(consumer) or analysis.stuck_cells(state, consumer):
        return describe(state)[0], floor
    if analysis.is_full(consumer):
        limit = f"{name} has reached max_ack_pending, which is {format_int(consumer.limit)}."
        return limit, f"New deliveries wait until fewer messages are ack pending. {floor}"
    waiting = sorted(seq for seq, cell in consumer.cells.items() if cell.waits)
    retried = [seq for seq in waiting if not consumer.last_chance(consumer.cells[seq])]
    note = "A message is redelivered if its timer runs out before an ack." if retried else ""
    if naks := [seq for seq in retried if consumer.cells[seq].state == "nak"]:
        note = f"{format_messages(naks)} will be delivered again, because of a nak."
    if waiting and (totals.acked or totals.terminated):
        return f"{floor} Message {format_int(waiting[0])} holds it back.", note
    acks = "ack" if consumer.pending == 1 else "acks"
    return f"{name} is waiting for the {acks} of {pluralize(consumer.pending, 'delivered message')}.", note


def _describe_presence(stream: Stream, seq: int) -> str:
    """Return the verb for whether a sequence is in a stream, such as "is no longer"."""
    if stream.holds(seq):
        return "may still be" if stream.unlocated else "is stored"
    may_be_unused = stream.is_mirror or stream.drops.get(SKIPPED) or stream.drops.get(ABSENT)
    return "is not" if may_be_unused else "is no longer"


def _is_passed_over(stream: Stream, consumer: Consumer, seq: int) -> bool:
    """Return whether only its start keeps a consumer from a message. A purge also moves its position."""
    is_wanted = consumer.wants(stream.subjects[seq]) if seq in stream.subjects else not consumer.filters
    return seq < consumer.first and is_wanted and stream.holds(seq)


def _format_timer(seconds: float) -> str:
    """Return a remaining time in at most four characters, such as "1.5s" or "30m"."""
    if seconds >= 99 * 3600:
        return f"{seconds / 86_400:.0f}d"
    return format_elapsed(seconds, hours=True).replace(" min", "m").replace(" ", "")


class _Canvas:
    """Draws a window of a stream's messages, and a row for each consumer; the first has the focus."""

    def __init__(self, state: State, stream: Stream, plan: Plan | None, consumers: list[Consumer]) -> None:
        self.state, self.stream, self.consumers = state, stream, consumers
        self.lanes = Lanes(state, plan) if plan else None
        self.pen, self.top, self.right = Pen(), TOPS[state.width], state.width - LEFT
        self.flights: list[Flight] = []
        self.last = stream.last  # a reset can move a consumer beyond it
        size = min(MAX_MESSAGES, int((self.right - LEFT) / (text_width(str(self.last), "t12") + 11)))
        # The window begins just before the oldest message that the consumer has not finished.
        start = stream.first
        for focus in consumers[:1]:
            waiting = (seq for seq, cell in focus.cells.items() if cell.waits)
            start = min(
                [*waiting, *analysis.blocking_seqs(focus)], default=max(focus.delivered + 1, stream.first)
            )
        start = max(stream.start, min(start - size // 3, self.last - size + 1))
        self.seqs = range(start, min(start + size, self.last + 1))
        self.pitch = (self.right - LEFT) / max(len(self.seqs), min(size, (self.right - LEFT) / MAX_PITCH))
        self.box = min(int(self.pitch) - 6, 48 if len(consumers) < 2 else 32)
        self.r = self.box / 2 - (2 if self.box > 40 else 0)
        self.font = choose_font(str(self.last), 2 * self.r)
        self.width = min(
            self.pitch - 4, text_width(str(self.last), self.font) + 5
        )  # a long number needs more
        self.is_roomy = len(consumers) == 1 and all(map(is_user, consumers[0].clients))  # no workers to draw
        self.held = [(c, seq) for c in consumers for seq in self.seqs if ack_actions(c, c.cells.get(seq))]
        self.target = find_target(state, self.held) if state.mode == "live" else None

    def x(self, seq: float) -> float:
        """Return the x of the centre of a sequence's column."""
        return round(LEFT + self.pitch * (seq - self.seqs.start + 0.5), 2)

    def draw_dot(self, pen: Pen, x: float, y: float, seq: int, colour: str, note: str = "") -> None:
        """Draw a message with its sequence number."""
        font = "t15" if note and self.font == "t20" else self.font
        draw_face(pen, x, y, self.r, str(seq), colour, font=font, width=self.width, note=note)

    def is_known(self) -> bool:
        """Return whether the state of every message in the window is known, and the server agrees."""
        return not any(
            analysis.find_mismatches(self.state, c) or (c.unlisted and self.seqs[-1] > c.horizon)
            for c in self.consumers
        )

    def draw(self) -> float:
        """Draw everything into `pen` and `flights`, and return the scene's height."""
        y = self.draw_stream()
        everyone, drawn = self.state.of_stream(self.stream.name), {c.name for c in self.consumers}
        for consumer in everyone:  # in a fixed order, so that rows stay put when the focus moves
            if consumer.name in drawn:
                y = self.draw_consumer(consumer, y + (36 if self.is_roomy else 18))
        if self.target:
            y = self.draw_buttons(*self.target, y + 16)
        hidden = {
            "consumer": len(everyone) - len(drawn) if drawn else 0,
            "stream": len(self.state.streams) - 1,
        }
        if parts := [pluralize(n, f"more {noun}") for noun, n in hidden.items() if n]:
            y += 20
            self.pen.label("more", LEFT, y, f"Not shown: {', '.join(parts)}", "t12 ink3")
        return y + 10

    def draw_stream(self) -> float:
        """Draw the stream's name and a dot for each message, and return the y below them."""
        stream, top = self.stream, self.top + 10
        heading = Pen(f"stream/{stream.name}")
        heading.label(
            "name", LEFT, self.top, [("stream ", "t13 ink2"), (fit(stream.name, 140, "t13 w6"), "t13 w6")]
        )
        count = pluralize(stream.messages, "message")
        visible = stream.within(self.seqs.start, self.seqs.stop - 1)
        is_partial = visible < stream.messages and not stream.unlocated
        text = f"showing {visible} of {count}" if is_partial else f"{count} stored"
        heading.label("count", self.right, self.top, text, "t12 ink2 end", max_width=236)
        self.pen.add(heading.group(f"Stream {short_name(stream.name)} stores {count}."))
        for seq in self.seqs:
            pen, kept = Pen(f"col/{stream.name}/{seq}"), stream.holds(seq)
            self.draw_dot(pen, 0, self.box / 2, seq, "stored" if kept else "ghost")
            title = f"Message {format_int(seq)} {_describe_presence(stream, seq)} in the stream."
            self.pen.add(pen.group(title, x=self.x(seq), y=top, message=f"{stream.name} {seq}"))
        return top + self.box

    def draw_consumer(self, consumer: Consumer, y: float) -> float:
        """Draw a consumer's heading at `y`, its messages and its ack floor; return the y below them."""
        self.draw_heading(consumer, y)
        cells = [consumer.cells.get(seq) for seq in self.seqs]
        top = y + (22 if any(cell and cell.attempt > 1 for cell in cells) else 13)
        states = []
        for seq, cell in zip(self.seqs, cells, strict=True):
            status = find_status(self.state, consumer, seq, is_abandoned(self.state, consumer, seq))
            text = status.words.replace(" ", "\n") or "before\nits start" * _is_passed_over(
                self.stream, consumer, seq
            )
            if cell and status.words == "due again":
                text = f"due again:\n{_CAUSES[consumer.shown(cell, self.state.now)]}"
            if status.words:
                self.draw_message(consumer, seq, status, top + self.r)
            states.append(Caption(f"state/{seq}", self.x(seq), text))
        pen = Pen(f"captions/{consumer.key}")
        visible = self.seqs.start - 1 <= consumer.floor < self.seqs.stop
        line = self.x(consumer.floor + 0.5) if visible else 0
        low = draw_captions(pen, states, self.pitch, top + 2 * self.r + 5, self.state.width, line)
        start = low
        if len(self.consumers) == 1:
            low = max(low + 6, top + 2 * self.r + 49)  # the buttons stay put when a caption wraps
        index = len(self.pen.marks)
        low = self.draw_floor(consumer, line, top - 4, low)
        if consumer is self.consumers[0] and (len(self.consumers) == 1 or consumer.pending):
            workers, columns = Pen(), {seq: self.x(seq) for seq in self.seqs}
            low = draw_workers(workers, self.state, consumer, columns, start, low + 28) or low
            self.pen.marks[index:index] = workers.marks  # their lines pass behind the ack floor's label
        self.pen.add(*pen.marks)
        return low

    def draw_heading(self, consumer: Consumer, y: float) -> None:
        """Draw a consumer's name, and its counts over the whole stream."""
        totals, pen = compute_totals(self.state, consumer), Pen(f"lane/{consumer.key}")
        counts = {"ack pending": totals.ack_pending, "pending": totals.stored}
        draw_name_and_counts(
            pen, consumer, {k: format_int(n) for k, n in counts.items()}, LEFT, self.right, y
        )
        title = f"Consumer {short_name(consumer.name)}: {format_counts(self.state, consumer)}."
        self.pen.add(pen.group(title, state={"ack floor": consumer.floor, **counts}))

    def draw_message(self, consumer: Consumer, seq: int, status: Status, y: float) -> None:
        """Draw a message's state at a consumer, with its timer, and its flight if it was just delivered."""
        assert self.lanes is not None
        cell, x, now = consumer.cells.get(seq), self.x(seq), self.state.now
        mark = self.lanes.draw_current(consumer, seq, cell, x, y, self.r)[0]
        assert isinstance(mark, Group)
        pen, side, r = Pen(mark.key), self.lanes.side_key(consumer, seq), self.r
        left = _format_timer(status.span[1] - now) if status.span and r >= 19 else ""
        self.draw_dot(pen, x, y, seq, status.colour, left)
        if status.span and self.width <= 2 * r:
            draw_timer(pen, x, y, r, status.colour, status.span)
        mark.marks = pen.marks
        mark.classes = "card" if mark.actions and self.target else ""
        mark.state = {**mark.state, "state": status.words}
        if cell is None and status.words != "pending":
            mark.title = status.describe(f"Message {format_int(seq)}", consumer)
        self.pen.add(mark)
        if cell and cell.attempt > 1:
            title = f"Message {format_int(seq)} was delivered {format_int(cell.attempt)} times."
            self.pen.label(
                f"{side}/times",
                x,
                y - self.r - 7,
                f"×{cell.attempt}",
                "t11 w6 middle",
                title=title,
                max_width=self.pitch,
            )
        delivering = self.state.change.kind in ("delivered", "redelivered", "working")
        if delivering and cell and cell.last and cell.state == "flight" and now - cell.last.t < RECENTLY:
            end, t = y - r, cell.last.t
            d = f"M{px(x)} {px(self.top + 10 + self.box)}V{px(end)}"
            key = f"fly/{consumer.key}/{seq}/{cell.attempt}"
            self.flights.append(Flight(key=key, d=d, x=x, y=end, t0=t, t1=t, r=4, title=mark.title))
        if (
            self.target
            and self.target[0] is consumer
            and self.target[1] == seq
            and self.state.selection != mark.key
        ):
            self.pen.circle("target", x, y, self.r + 4.5, "edge ink none", 1.5)

    def draw_floor(self, consumer: Consumer, x: float, top: float, y: float) -> float:
        """Draw the ack floor's line at `x` (0 if outside the window) and its label; return the y below."""
        pen = Pen(f"floor/{consumer.key}")
        lines = [(f"ack floor: {format_int(consumer.floor)}", "t14 w6")]
        if x and self.is_roomy:
            blocked = "message 1 is not done yet" if self.state.status(consumer, 1) else ""
            lines.append(("all done up to here" if consumer.floor else blocked, "t12 ink2"))
        left = x - 9 - max(text_width(*line) for line in lines) >= 4
        for i, (text, font) in enumerate(lines):
            pen.label(
                str(i),
                x - 9 if left else x + 9 if x else LEFT,
                y + 12 + 17 * i,
                text,
                font + " halo" + " end" * left,
            )
        low = y + 17 * len(lines)
        if x:
            pen.rect("line", x - 1.5, top, 3, low - top, "ink fill")
        title = f"The ack floor: {short_name(consumer.name)} has finished with every message up to this one."
        self.pen.add(pen.group(title, state={"ack floor": consumer.floor}))
        return low

    def draw_buttons(self, consumer: Consumer, seq: int, y: float) -> float:
        """Draw the ack, nak and term buttons for a held message from `y` down; return the y below them."""
        self.pen.rect("reply/box", LEFT, y, self.right - LEFT, 52, "edge line none", 9)
        self.pen.label("reply/to", LEFT + 12, y + 22, f"Reply to message {seq}", "t13 w6", max_width=215)
        hint = "Or click another unacked message." if len(self.held) > 1 else "A click runs the command."
        self.pen.label("reply/hint", LEFT + 12, y + 40, hint, "t12 ink2")
        for i, (verb, meaning) in enumerate(REPLIES.items()):
            pen, x = Pen(f"reply/{verb}"), self.right - 196 + 64 * i
            pen.rect("box", x, y + 10, 58, 32, "edge ink3 base-raised" if i else "ink fill", 6)
            pen.label("word", x + 29, y + 30.5, verb, "t13 middle" if i else "t13 middle ground")
            action = reply_action(verb, consumer, seq)
            self.pen.add(pen.group(f"{verb} message {seq}: {meaning}.", classes="button", actions=[action]))
        return y + 52
