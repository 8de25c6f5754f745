"""The rows of the acks view: a stream's messages, and their states at a consumer around its ack floor."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from natslab._util.text import format_elapsed, format_int, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Block, Element, Sheet
from natslab.drawing.pen import circle, label, rect
from natslab.drawing.text import short_name, text_width
from natslab.tape.event import ABSENT, SKIPPED
from natslab.tape.ledger.records import Cell, Consumer
from natslab.tape.ledger.settle import MAX_IN_PROGRESS_ACKS
from natslab.tape.ledger.stream import Stream
from natslab.views import _parts as parts
from natslab.views._captions import draw_captions
from natslab.views._columns import GAP, Column, align
from natslab.views._consumer_rows import COLOURS, Status
from natslab.views._counts import Count, list_some
from natslab.views._message_rows import (
    describe_partial,
    draw_consumer_dots,
    draw_key,
    draw_notes,
    draw_stored_range,
    list_causes,
)
from natslab.views.acks import analysis
from natslab.views.acks.controls import Held, ack_actions
from natslab.views.acks.phrases import format_attempt, format_counts, label_cell
from natslab.views.acks.state import State, compute_totals, is_certainly_stored

_FLAG = 22.0  # height of the ack floor's label


def draw_stream(stream: Stream, columns: list[Column], rate: Element | None) -> Element:
    """Return a stream's name and count, its `rate` if it is busy, and its row of dots."""
    key, count = f"stream/{stream.name}", pluralize(stream.messages, "message")
    heading = parts.heading(key, stream.name, "stream", count=f"{count} stored")
    dots = align(
        (each, _draw_message(stream, each.first) if each.is_single else draw_stored_range(stream, each))
        for each in columns
    )
    captions = draw_captions(f"captions/{stream.name}", [(c, describe_partial(stream, c)) for c in columns])
    title = f"Stream {short_name(stream.name)} stores {count}."
    return boxes.stack(boxes.group(key, heading, title=title), rate, dots, captions, gap=5)


def _draw_message(stream: Stream, seq: int) -> Element:
    may_be_unused = stream.is_mirror or stream.drops.get(SKIPPED) or stream.drops.get(ABSENT)
    colour, verb = "ghost", "is not" if may_be_unused else "is no longer"
    if stream.holds(seq):
        colour, verb = "stored", "may still be" if stream.unlocated else "is stored"
    title = f"Message {format_int(seq)} {verb} in the stream."
    return parts.dot(
        f"col/{stream.name}/{seq}", str(seq), colour, title=title, message=f"{stream.name} {seq}"
    )


def draw_consumer(
    state: State, consumer: Consumer, columns: list[Column], held: list[Held], *, is_alone: bool
) -> Element:
    """Return a consumer's name, its dots and its totals. One that `is_alone` has room for more labels."""
    key, totals = f"lane/{consumer.key}", compute_totals(state, consumer)

    def describe(seq: int, status: Status) -> dict[str, Any]:
        cell, message = consumer.cells.get(seq), f"Message {format_int(seq)}"
        details, actions = {"state": status.words}, ack_actions(consumer, cell)
        if cell:
            details["attempt"] = format_attempt(consumer, cell.attempt)
            details |= {"client": cell.last.client} if cell.last and cell.last.client else {}
        return {
            "key": f"msg/{consumer.stream}/{seq}@{consumer.name}",
            "title": _describe_cell(state, consumer, cell) if cell else status.describe(message, consumer),
            "classes": "card" * bool(actions and held),
            "state": details,
            "actions": actions,
            "message": f"{consumer.stream} {seq}",
        }

    dots, states = draw_consumer_dots(state, consumer, columns, describe)
    words = set().union(*states.values())
    floor, x = f"ack floor {format_int(consumer.floor)}", _locate_floor(consumer, columns)
    has_flag = is_alone and x is not None
    kind, filters = "paused " * consumer.paused + "consumer", list_some(consumer.filters, 2)
    heading = parts.heading(key, consumer.name, kind, filters and f"filter {filters}", floor * (not has_flag))
    title = f"Consumer {short_name(consumer.name)}: {format_counts(state, consumer)}."
    details = {"ack floor": consumer.floor, "ack pending": totals.ack_pending, "pending": totals.stored}
    is_stuck = not all(map(consumer.last_chance, analysis.stuck_cells(state, consumer)))
    now = state.now if is_alone and consumer.pending else None
    if held and held[0][0] is consumer and not state.selection.startswith("msg/"):
        dots = _circle_target(dots, f"msg/{consumer.stream}/{held[0][1]}@{consumer.name}")
    return boxes.stack(
        boxes.group(key, heading, title=title, state=details),
        boxes.pad(dots if x is None else _add_floor(dots, consumer, x, floor * has_flag), top=4, bottom=3),
        draw_notes(consumer, columns, now),
        boxes.pad(draw_key(f"{key}/key", _list_tally(state, consumer, states), words), top=2),
        None
        if now is None
        else boxes.text(f"{key}/timers", _explain_timers(consumer, columns, now), "t12 ink3"),
        boxes.text(f"{key}/wpi", _describe_progress_acks(consumer, columns), parts.REMARK),
        boxes.text(f"{key}/waits", "The redelivery waits for a pull." * is_stuck, "t12 ink3"),
        gap=2,
    )


def _list_drawn_cells(consumer: Consumer, columns: list[Column]) -> list[Cell]:
    return [cell for each in columns if each.is_single and (cell := consumer.cells.get(each.first))]


def _explain_timers(consumer: Consumer, columns: list[Column], now: float) -> str:
    """Return a sentence on what the times under a consumer's dots mean; "" if there are none."""
    waits = {
        "nak delay" if cell.state == "nak" else "ack wait"
        for cell in _list_drawn_cells(consumer, columns)
        if (consumer.due(cell) or 0) > now and not (cell.state == "nak" and consumer.last_chance(cell))
    }
    return f"The time under a dot is what remains of its {' or '.join(sorted(waits))}." * bool(waits)


def _describe_progress_acks(consumer: Consumer, columns: list[Column]) -> str:
    """Return a sentence on the drawn message whose ack wait a worker restarted last; "" if there is none."""
    cells = _list_drawn_cells(consumer, columns)
    restarts = [(cell.last.wpi[::-1], cell.seq) for cell in cells if cell.last and cell.last.wpi]
    if not restarts:
        return ""
    times, seq = max(restarts)
    count = Count(len(times), len(times) < MAX_IN_PROGRESS_ACKS).format("in-progress ack")
    return f"Message {format_int(seq)}: {count} restarted its ack wait."


def _locate_floor(consumer: Consumer, columns: list[Column]) -> float | None:
    """Return the x of the gap between columns in which the ack floor lies; None if there is no such gap."""
    if columns and consumer.floor < columns[0].first:
        return -GAP / 2 - 1
    return next((c.left + c.width + GAP / 2 for c in columns if c.last == consumer.floor), None)


def _add_floor(dots: Element, consumer: Consumer, offset: float, text: str) -> Element:
    """Return a row of dots with the ack floor's line `offset` pixels from its start, and `text` above."""
    key, top = f"floor/{consumer.key}", _FLAG * bool(text)
    title = f"The ack floor: {short_name(consumer.name)} has finished with every message up to this line."

    def measure(available: float) -> Block:
        block = dots(available)
        height = top + max(block.height, 2 * parts.DOT_RADIUS)

        def paint(sheet: Sheet, x: float, y: float, _: float) -> None:
            block.paint(sheet, x, y + top, block.height)
            line = rect(f"{key}/line", x + offset - 1, y - 2, 2, height + 5, "fill ink", 1, title=title)
            sheet.marks.append(line)
            if text:
                width = text_width(text, "t13 w6")
                is_left = offset > width + 7
                left, classes = (offset - 7, "t13 w6 end") if is_left else (offset + 7, "t13 w6")
                sheet.marks.append(label(key, x + left, y + 11, text, classes, title=title))

        return Block(available, height, paint)

    return measure


def _circle_target(dots: Element, key: str) -> Element:
    """Return a row of dots with a circle around the one to which the reply buttons apply."""

    def measure(available: float) -> Block:
        block = dots(available)

        def paint(sheet: Sheet, x: float, y: float, height: float) -> None:
            block.paint(sheet, x, y, height)
            if (at := sheet.frames.get(key)) and at.right - at.left < 2 * parts.DOT_RADIUS + 1:
                sheet.marks.append(
                    circle("target", at.x, at.y, parts.DOT_RADIUS + 4.5, "edge ink none", 1.25)
                )

        return block._replace(paint=paint)

    return measure


def _list_tally(
    state: State, consumer: Consumer, states: dict[Column, set[str]]
) -> Iterator[tuple[str, str]]:
    """Yield the (colour, text) of each of a consumer's totals, and of the other states among its dots."""
    totals, words = compute_totals(state, consumer), set().union(*states.values())
    done = "delivered" if consumer.ack == "none" else "acked"
    if totals.acked:
        yield "done", f"{Count(totals.acked, not totals.unknown).format()} {done}"
    elif done in words:
        yield "done", done
    if totals.unknown or ("done" in words and not totals.acked):
        yield "done", "done, ack not seen"
    if totals.ack_pending:
        limit = f" of {format_int(consumer.limit)}" * analysis.is_full(consumer)
        yield "flight" if totals.flight else "retry", f"{format_int(totals.ack_pending)}{limit} ack pending"
    yield from (("retry", cause) for cause in list_causes(state, consumer, states))
    ends = {
        "terminated": totals.terminated,
        "reached max_deliver": totals.exhausted,
        "removed": totals.removed,
    }
    for word, count in ends.items():
        if count or word in words:
            yield COLOURS[word], f"{format_int(count)} " * bool(count and word != "removed") + word
    yield "stored", f"{format_int(totals.stored)} pending"


def _describe_cell(state: State, consumer: Consumer, cell: Cell) -> str:
    """Return the tooltip of a delivered message."""
    stream, last, status = state.streams[consumer.stream], cell.last, consumer.shown(cell, state.now)
    subject = stream.subjects.get(cell.seq, "")
    text = f"Message {format_int(cell.seq)}" + f", {short_name(subject)}," * bool(subject)
    text += f" for {short_name(consumer.name)}: attempt {format_attempt(consumer, cell.attempt)}"
    text += f" to {short_name(last.client)}" if last and last.client else ""
    text += f", {label_cell(consumer, cell, state.now)}"
    if status == "flight" and (end := consumer.deadline(cell)) is not None:
        text += f", {format_elapsed(end - state.now)} left"
    if status == "nak" and last and last.delay and not consumer.last_chance(cell):
        text += f", redelivery in {format_elapsed(last.ended + last.delay - state.now)}"
    if status == "expired":
        text += " (≈ inferred, because the server does not report ack timeouts)"
    if status == "exhausted":
        is_kept = is_certainly_stored(stream, cell.seq)
        text += f"; it {'remains in the stream but ' * is_kept}will not be redelivered"
    return text + (f" ({short_name(last.reason, 60)})." if last and last.reason else ".")
