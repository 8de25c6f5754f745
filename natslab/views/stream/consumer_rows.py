"""The consumers at the stream view's simple level: a row each, with its state of the messages above it."""

from __future__ import annotations

from natslab._util.text import format_int, pluralize
from natslab.drawing.pen import Pen
from natslab.drawing.text import fit, short_name, text_width
from natslab.tape.ledger.records import Consumer
from natslab.views._consumer_rows import (
    COLOURS,
    Status,
    count_progress,
    draw_absence,
    draw_legend,
    draw_name_and_counts,
    find_status,
    is_abandoned,
    is_excluded,
    list_consumers,
    list_exceptions,
    wrap_legend,
)
from natslab.views._dots import draw_face, draw_timer
from natslab.views.stream.plan import Belt, Column
from natslab.views.stream.state import State, Stream
from natslab.views.stream.summary import format_position

MAX_ROWS, MAX_LARGE_ROWS = 6, 4
#: The room above a row's name, from there to its dots' centres, and their radius.
_LARGE, _SMALL = (20, 22, 13), (18, 15, 9)
_USUAL = ("acked", "done", "delivered", "ack pending", "pending")  # in the legend's order
_EXCLUDED, _UNKNOWN = "not for this consumer", "unknown"


def draw_consumers(pen: Pen, state: State, stream: Stream, belt: Belt, y: float) -> float:
    """Draw a stream's consumers and their legend below `y`, and return the y below them."""
    consumers, right = list_consumers(state, stream.name), state.width - belt.left
    above, below, radius = _LARGE if len(consumers) <= MAX_LARGE_ROWS else _SMALL
    statuses: list[Status] = []
    y += 6 * bool(consumers)
    for consumer in consumers[:MAX_ROWS]:
        row, y = Pen(f"reader/{stream.name}/{consumer.name}"), y + above
        counts = count_progress(state, [consumer])
        if counts["ack pending"] == "0":
            del counts["ack pending"]
        draw_name_and_counts(row, consumer, counts, belt.left, right, y)
        position = format_position(stream.readers[consumer.name])
        title = f"Consumer {short_name(consumer.name)}: {position}."
        pen.add(row.group(title, opens=["acks", stream.name, consumer.name]))
        statuses += [_draw_message(pen, state, consumer, each, y + below, radius) for each in belt.columns]
        y += (below + radius) * bool(belt.columns)
    if rest := consumers[MAX_ROWS:]:
        text, y = f"Not shown: {pluralize(len(rest), 'more consumer')}", y + 20
        pen.label(f"reader/{stream.name}", belt.left, y, text, "t12 ink3")
    present = {each.words for each in statuses}
    entries = [(COLOURS[words], words) for words in _USUAL if words in present]
    entries += list_exceptions(statuses, state.now)
    entries += [
        (sign, words) for sign, words in (("none", _EXCLUDED), ("unknown", _UNKNOWN)) if words in present
    ]
    lines = wrap_legend(entries, right - belt.left)
    legend = Pen(f"legend/{stream.name}")
    y = draw_legend(legend, lines, (belt.left, y + 6 * bool(lines)), right - belt.left)
    pen.add(*legend.marks)
    return y


def _draw_message(
    pen: Pen, state: State, consumer: Consumer, column: Column, y: float, radius: float
) -> Status:
    """Draw a consumer's state of a column's message, and return it, or the words for its sign."""
    seq, key = column.first, f"at/{consumer.key}/{column.first}"
    if column.kind == "rest":
        pen.label(f"{key}/rest", column.x, y + 2, "…", "t12 ink3 middle")
    # Only a delivery tells what became of a removed message: the consumer may never have had it.
    if not (column.kind == "slot" or (column.kind == "gone" and seq in consumer.cells)):
        return Status("")
    status = find_status(state, consumer, seq, is_abandoned(state, consumer, seq))
    if not status.words:
        pen.add(draw_absence(key, (column.x, y), state, consumer, seq, f"message {format_int(seq)}"))
        return Status(_EXCLUDED if is_excluded(state, consumer, seq) else _UNKNOWN)
    dot, text = Pen(key), fit(str(seq), column.w, "t12")
    radius, width = min(radius, column.w / 2), min(column.w, text_width(text, "t12") + 4)
    draw_face(dot, 0, 0, radius, text, status.colour, width=width)
    if status.span and width <= 2 * radius:
        draw_timer(dot, 0, 0, radius, status.colour, status.span)
    title, message = status.describe(f"Message {format_int(seq)}", consumer), f"{consumer.stream} {seq}"
    pen.add(dot.group(title, x=column.x, y=y, classes="button", message=message))
    return status
