"""Draw a stream's messages as a row of dots, and below it each consumer's state of the same messages."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import pairwise

from natslab._util.text import format_int, pluralize
from natslab.drawing.pen import Pen, label, path
from natslab.drawing.scene import Mark
from natslab.drawing.shapes import px
from natslab.drawing.text import short_name, text_width
from natslab.tape.ledger.records import Consumer
from natslab.tape.ledger.stream import Stream
from natslab.views._consumer_rows import count_progress, draw_absence, draw_heading, draw_legend
from natslab.views._dots import draw_timer
from natslab.views.flow.consumers import find_drawn_status
from natslab.views.flow.dots import RADIUS, STREAM_LEG_TIME, draw_dot, format_more, name_message
from natslab.views.flow.gaps import describe_removals
from natslab.views.flow.layout import SLOT, SMALL_LINE, ConsumerRow, Row
from natslab.views.flow.state import Options, State


def locate_slot(row: Row, seq: int = 0) -> float:
    """Return the x of a message's dot in a row. Without one, return that of the place after the last dot."""
    index = row.sequences.index(seq) if seq in row.sequences else min(len(row.sequences), row.slots - 1)
    return row.text_x + SLOT * (index + 0.5)


def find_latest_trip(state: State, row: Row, consumers: Sequence[str] = ()) -> str:
    """Return the latest dot to travel to a stream, or back to these consumers. Counts wait for it."""
    for key, trip in reversed(state.trips.items()):
        is_answer = trip.kind != "deliver" and trip.consumer_name in consumers
        if trip.channel == row.key and (trip.kind == "send" or is_answer):
            return key
    return ""


def draw_belt(options: Options, row: Row, stream: Stream) -> Iterator[Mark]:
    """Yield a stream's dots, with the oldest on the left."""
    channel, y = row.channel, row.box.y + row.box.port
    if row.newer:
        yield label(f"msg/{row.key}/more", locate_slot(row), y + 4, format_more(row.newer), "t11 w6 middle")
    if not stream.messages:
        text = describe_removals(stream) or "empty"
        yield label(f"removed/{row.key}", row.text_x, y + 4, text, "t11 ink3", max_width=row.text_width)
    older = stream.within(0, row.sequences[0] - 1) - stream.unlocated if row.sequences else 0
    if older > 0:
        title = f"{pluralize(older, 'older message is', 'older messages are')} not drawn."
        yield label(f"older/{row.key}", row.text_x - 8, y + 1, "…", "t11 ink2", title=title)
    for seq in row.sequences:
        number, arrival = channel.find_number(seq), channel.arrivals.get(seq, "")
        title = f"{name_message(options, number)} is stored at sequence {format_int(seq)}."
        at = locate_slot(row, seq), y
        yield draw_dot(
            f"msg/{stream.name}/{seq}", at, number, "stored", title, f"{stream.name} {seq}", arrival
        )
    yield from _draw_gaps(row, stream, row.key, y)


def _draw_gaps(row: Row, stream: Stream, key: str, y: float) -> Iterator[Mark]:
    """Yield a dashed line between neighbouring dots that have stored messages between them."""
    for before, seq in pairwise(row.sequences):
        if stream.within(before + 1, seq - 1):
            d = f"M{px(locate_slot(row, seq) - SLOT / 2)} {px(y - 16)}V{px(y + 16)}"
            yield path(f"gap/{key}/{before}", d, "edge ink2 dash", title="Some messages are left out here.")


def draw_consumers(state: State, options: Options, row: Row) -> Iterator[Mark]:
    """Yield the rows of a stream's consumers."""
    for entry in row.consumers:
        yield _draw_texts(state, row, entry)
        if entry.consumer and entry.has_dots:
            y = entry.box.y + entry.box.port
            for seq in row.sequences:
                yield _draw_message(state, options, row, entry.consumer, seq, y)
            yield from _draw_gaps(row, state.ledger.streams[row.channel.name], entry.key, y)


def _draw_texts(state: State, row: Row, entry: ConsumerRow) -> Mark:
    """Return a consumer's name and settings, and the legend with its counts."""
    pen, box, stream = Pen(entry.key), entry.box, row.channel.name
    left, room = row.text_x, row.text_width
    pen.rect("area", left - 8, box.y, room + 16, box.h, "fill ground", opacity=0)  # it takes the clicks
    if box.y > row.box.y + 3:
        pen.path("divider", f"M{px(left - 8)} {px(box.y)}H{px(box.right - 6)}", "edge line")
    if is_group := len(entry.names) > 1:
        name = pluralize(len(entry.names), "more consumer" if len(row.consumers) > 1 else "consumer")
        pen.label("name", left, box.y + 17, name, "t12 w6", max_width=room)
    else:
        name = f"Consumer {short_name(entry.names[0])}"
        taken = text_width(entry.aside, "t11") + 8 if entry.aside else 0
        draw_heading(pen, left, box.y + 17, "consumer", entry.names[0], room - taken)
    if entry.aside:
        pen.label("aside", left + room, box.y + 17, entry.aside, "t11 ink2 end")
    y = box.y + 17
    for i, line in enumerate(entry.remarks):
        pen.label(f"line/{i}", left, y := y + SMALL_LINE, line, "t11 ink2", max_width=room)
    y = box.y + box.port + 18 if entry.has_dots else y
    draw_legend(pen, entry.legend, (left, y), room, find_latest_trip(state, row, entry.names))
    consumers = [each for n in entry.names if (each := state.ledger.find(stream, n))]
    if not consumers:
        return pen.group(f"{name}: deleted.")
    counts = count_progress(state, consumers)
    title = f"{name}: {', '.join(f'{count} {words}' for words, count in counts.items())}."
    return pen.group(title, state=counts, opens=["acks", stream, *entry.names * (not is_group)])


def _draw_message(state: State, options: Options, row: Row, consumer: Consumer, seq: int, y: float) -> Mark:
    """Return the dot of a message at a consumer, with its timer; a dash if it is not for that consumer."""
    status, number = find_drawn_status(state, consumer, seq), row.channel.find_number(seq)
    key, message = f"msg/consumer/{consumer.key}/{seq}", name_message(options, number)
    at = locate_slot(row, seq), y
    if not status.words:
        return draw_absence(key, at, state, consumer, seq, message)
    cell, colour, title = consumer.cells.get(seq), status.colour, status.describe(message, consumer)
    ack = (
        f"ack/{consumer.key}/{seq}/{cell.acked_attempt}"
        if cell and cell.acked_attempt and not status.span
        else ""
    )
    if ack in state.trips and state.mode == "live" and state.now - state.trips[ack].t < STREAM_LEG_TIME:
        colour, ack = "flight", ""  # its ack is still seen travelling
    arrival = row.channel.arrivals.get(seq, "")
    dot = draw_dot(key, at, number, colour, title, f"{consumer.stream} {seq}", arrival, ack)
    if status.span:
        draw_timer(ring := Pen(key), 0, 0, RADIUS, colour, status.span)
        dot.marks += ring.marks
    return dot
