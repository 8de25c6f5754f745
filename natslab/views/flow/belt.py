"""Draw a stream's messages as a row of dots, and below it each consumer's state of the same messages."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import pairwise

from natslab._util.text import format_int, format_interval, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Element, Frame
from natslab.drawing.pen import Pen, label, path
from natslab.drawing.scene import Mark
from natslab.drawing.shapes import px
from natslab.drawing.text import short_name
from natslab.tape.ledger.records import Consumer
from natslab.views import _parts as parts
from natslab.views._consumer_rows import COLOURS, count_progress, is_excluded, list_exceptions
from natslab.views._dots import draw_timer
from natslab.views.flow.canvas import Canvas, at_least, delay, draw_scope, headed, list_remarks, locate
from natslab.views.flow.consumers import choose_sequences, find_drawn_status, list_settings
from natslab.views.flow.details import list_consumers
from natslab.views.flow.dots import STREAM_LEG_TIME, draw_dot, format_more, name_message
from natslab.views.flow.gaps import describe_removals
from natslab.views.flow.model import ConsumerRow, Row
from natslab.views.flow.news import find_notice
from natslab.views.flow.state import State

PADDING = 12
_HEIGHT = 2 * parts.DOT_RADIUS + 6  # with room for a timer's ring


def find_latest_trip(state: State, row: Row, consumers: Sequence[str] = ()) -> str:
    """Return the latest dot to travel to a stream, or back to these consumers. Counts wait for it."""
    for key, trip in reversed(state.trips.items()) if not row.rate else ():
        is_answer = trip.kind != "deliver" and trip.consumer_name in consumers
        if trip.channel == row.key and (trip.kind == "send" or is_answer):
            return key
    return ""


def draw_section(key: str, *elements: Element | None, **fields: object) -> Element:
    """Return elements as a padded group with these fields, whose whole area takes clicks."""
    content = boxes.stack(*elements, gap=0)
    area = boxes.panel(f"{key}/area", content, "fill ground", padding=(PADDING, 5), radius=0, opacity=0)
    return boxes.group(key, area, **fields)


def draw_rate(row: Row) -> Element:
    """Return a busy channel's messages a second, as a number and as a chart of the last minute."""
    points = [(float(second), float(count)) for second, count in row.channel.history.items()][:-1]
    text = boxes.text(f"{row.key}/rate", f"{format_int(round(row.rate))} msgs/s", "t12 num", "end")
    chart = parts.sparkline(f"{row.key}/chart", points, "stored", _HEIGHT - 10)
    return at_least(boxes.pad(boxes.row((chart, None), (text, 100), align="end"), top=5), _HEIGHT)


class Belt:
    """The messages of a stream that fit a width, at the same x for the stream and for its consumers."""

    def __init__(self, canvas: Canvas, row: Row, width: float) -> None:
        self.canvas, self.state, self.row = canvas, canvas.state, row
        self.stream = stream = self.state.ledger.streams[row.channel.name]
        largest = max(row.channel.numbers.values(), default=stream.last)
        self.pitch = parts.dot_width("0" * len(str(largest))) + 6
        consumers = [entry.consumers[0] for entry in row.consumers if entry.has_dots]
        room = max(2, int((width - 2 * PADDING + 6) // self.pitch)) if row.has_belt and not row.rate else 0
        self.sequences, self.newer = (
            choose_sequences(stream, consumers, room, self._find_topic()) if room else ([], 0)
        )

    def _find_topic(self) -> int:
        """Return the sequence that the headline is about, or 0. A running shop keeps its dots in place."""
        notice, channel = find_notice(self.state), self.row.channel
        if not notice or notice.subject != channel.name or self.canvas.plan.options.has_controls:
            return 0
        matches = (seq for seq, number in channel.numbers.items() if number == notice.number)
        return next(matches, 0) if channel.numbers else notice.number

    def _locate(self, at: Frame, index: int) -> tuple[float, float]:
        return at.left - 3 + self.pitch * (index + 0.5), at.y

    def draw_stream(self) -> Element:
        """Return the stream's dots, with the oldest on the left."""
        key, port = self.row.key, f"port/{self.row.key}"
        if self.row.rate:
            return locate(port, draw_rate(self.row))
        if not (self.stream.messages or self.sequences):
            text = boxes.text(f"removed/{key}", describe_removals(self.stream) or "empty", "t12 ink3")
            return locate(port, at_least(boxes.pad(text, top=9), _HEIGHT))
        return self.canvas.reserve(_HEIGHT, self._draw_stored, port)

    def _draw_stored(self, at: Frame) -> Iterator[Mark]:
        row, stream, channel = self.row, self.stream, self.row.channel
        if self.newer:
            x, y = self._locate(at, len(self.sequences))
            yield label(
                f"msg/{row.key}/more", x - self.pitch / 2 + 2, y + 4, format_more(self.newer), "t12 ink2"
            )
        if self.sequences and (older := stream.within(0, self.sequences[0] - 1) - stream.unlocated) > 0:
            title = f"{pluralize(older, 'older message is', 'older messages are')} not drawn."
            d = f"M{px(at.left - 9)} {px(at.y)}H{px(at.left - 1)}"
            yield path(f"older/{row.key}", d, "edge ink2", 1.5, dash="1.5 1.5", title=title)
        for i, seq in enumerate(self.sequences):
            number, is_held = channel.find_number(seq), stream.surely_holds(seq)
            fate = f"is stored at sequence {format_int(seq)}" if is_held else "was removed"
            title = f"{name_message(self.canvas.plan.options, number)} {fate}."
            key, colour = f"msg/{stream.name}/{seq}", "stored" if is_held else "ghost"
            message, after = f"{stream.name} {seq}", channel.arrivals.get(seq, "")
            yield draw_dot(key, self._locate(at, i), str(number or ""), colour, title, message, after)
        yield from self._draw_gaps(row.key, at)

    def _draw_gaps(self, key: str, at: Frame) -> Iterator[Mark]:
        """Yield a dashed line between neighbouring dots that have stored messages between them."""
        for i, (before, seq) in enumerate(pairwise(self.sequences)):
            if self.stream.within(before + 1, seq - 1):
                d = f"M{px(self._locate(at, i)[0] + self.pitch / 2)} {px(at.top + 2)}V{px(at.bottom - 2)}"
                yield path(
                    f"gap/{key}/{before}", d, "edge ink2 dash", title="Some messages are left out here."
                )

    def draw_consumer(self, entry: ConsumerRow) -> Element:
        """Return a consumer's name, settings, dots and counts; or the totals of several."""
        state, options, key = self.state, self.canvas.plan.options, entry.key
        if not entry.consumers:
            heading = parts.title(key, entry.label, "consumer" * (len(entry.names) == 1))
            title = f"Consumer {short_name(entry.label)}: deleted."
            return draw_section(key, heading, *list_remarks(key, ["deleted"]), title=title)
        counts, scope = count_progress(state, entry.consumers), draw_scope(key, entry.scope)
        progress = ", ".join(f"{count} {words}" for words, count in counts.items())
        if entry.names[1:]:
            size = pluralize(len(entry.names), "consumer") if "*" in entry.label else ""
            is_open = state.selection == key or entry.label in state.of
            members = boxes.pad(list_consumers(state, entry, f"{key}/member"), top=4) if is_open else None
            elements = parts.title(key, entry.label, remark=size), scope, self._draw_counts(entry, counts)
            title = f"{short_name(entry.label)}: {progress}."
            return draw_section(key, *elements, members, title=title, state=counts, classes="card")
        (consumer,) = entry.consumers
        has_wait = options.shows_ack_wait and consumer.ack != "none" and consumer.reported_at >= 0
        aside = boxes.text(
            f"{key}/aside", f"ack wait {format_interval(consumer.ack_wait)}" * has_wait, parts.COUNT
        )
        return draw_section(
            key,
            headed(parts.title(key, entry.label, "consumer"), aside),
            *list_remarks(key, list_settings(consumer)),
            scope,
            self._draw_states(entry) if entry.has_dots else None,
            self._draw_counts(entry, counts),
            title=f"Consumer {short_name(entry.label)}: {progress}.",
            state=counts,
            opens=["acks", self.stream.name, entry.label],
        )

    def _draw_states(self, entry: ConsumerRow) -> Element | None:
        """Return a consumer's dots or, while its stream is busy, a chart of its pending messages."""
        if self.row.rate:
            points = self.row.channel.backlogs.get(entry.label, [])
            chart = boxes.pad(parts.sparkline(f"{entry.key}/chart", points, "flight", _HEIGHT - 10), top=5)
            return locate(f"port/{entry.key}", at_least(chart, _HEIGHT))

        def draw(at: Frame) -> Iterator[Mark]:
            for i, seq in enumerate(self.sequences):
                yield self._draw_message(entry.consumers[0], seq, self._locate(at, i))
            yield from self._draw_gaps(entry.key, at)

        # A live row keeps the room for dots while its stream is empty, so that it does not jump.
        has_room = self.sequences or self.state.mode == "live"
        return self.canvas.reserve(_HEIGHT, draw, f"port/{entry.key}") if has_room else None

    def _draw_counts(self, entry: ConsumerRow, counts: dict[str, str]) -> Element:
        """Return a consumer's counts, which also explain the colours of its dots."""
        state, consumer = self.state, entry.consumers[0]
        has_acks = any(each.ack != "none" for each in entry.consumers)
        entries = [
            (COLOURS[words], f"{n} {words}") for words, n in counts.items() if has_acks or words == "pending"
        ]
        if counts["ack pending"] == "0" and (state.mode == "paused" or not entry.has_dots):
            del entries[:-1]
        statuses = [find_drawn_status(state, consumer, seq) for seq in self.sequences if entry.has_dots]
        drawn = {each.words for each in statuses}
        if "due again" in drawn and "ack pending" not in drawn:  # the count includes those dots
            entries = [("retry" if colour == "flight" else colour, text) for colour, text in entries]
        is_steady = self.canvas.plan.options.has_controls and entry.has_dots
        if is_steady or drawn & {"acked", "done", "delivered"}:
            words = "delivered" if not has_acks else "done" if "done" in drawn else "acked"
            entries.insert(0, ("done", words))
        tally = parts.tally(f"{entry.key}/key", entries + list_exceptions(statuses, state.now))
        tally = delay(tally, find_latest_trip(state, self.row, entry.names))
        # A running shop has room for the rarer entries, so that nothing moves when one appears.
        return lambda available: at_least(tally, is_steady * (36 if available > 250 else 55))(available)

    def _draw_message(self, consumer: Consumer, seq: int, at: tuple[float, float]) -> Mark:
        """Return the dot of a message at a consumer, with its timer; a dash if it is not for that one."""
        state, channel, (x, y) = self.state, self.row.channel, at
        status, number = find_drawn_status(state, consumer, seq), channel.find_number(seq)
        key, message = f"msg/consumer/{consumer.key}/{seq}", name_message(self.canvas.plan.options, number)
        if not status.words and is_excluded(state, consumer, seq):
            title = f"This consumer's filter or start excludes {message}."
            return path(f"{key}/none", f"M{px(x - 4)} {px(y)}H{px(x + 4)}", "edge ink3", 1.5, title=title)
        if not status.words:
            title = f"natslab does not know whether {message} is for this consumer."
            return label(f"{key}/unknown", x, y + 4, "?", "t12 ink3 middle", title=title)
        cell, colour, title = consumer.cells.get(seq), status.colour, status.describe(message, consumer)
        attempt = cell.acked_attempt if cell and not status.span else 0
        ack = f"ack/{consumer.key}/{seq}/{attempt}" if attempt else ""
        if ack in state.trips and state.mode == "live" and state.now - state.trips[ack].t < STREAM_LEG_TIME:
            colour, ack = "flight", ""  # its ack is still seen travelling
        sign, arrival = str(number or ""), channel.arrivals.get(seq, "")
        dot = draw_dot(key, at, sign, colour, title, f"{consumer.stream} {seq}", arrival, ack)
        if status.span and len(sign) < 3:  # a stretched dot has no ring
            draw_timer(ring := Pen(key), 0, 0, parts.DOT_RADIUS, colour, status.span)
            dot.marks += ring.marks
        return dot
