"""Draw a stream's messages as a row of dots, in the states that the ledger has for them."""

from __future__ import annotations

import heapq
import math
from collections.abc import Iterator
from itertools import groupby, islice
from typing import NamedTuple

from natslab.drawing.pen import circle, label, path
from natslab.drawing.scene import Mark
from natslab.drawing.shapes import arc_path, px
from natslab.drawing.text import text_width
from natslab.tape.ledger.records import Consumer, Stream
from natslab.views.flow.dots import RADIUS, STREAM_LEG_TIME, draw_dot, format_more, name_message
from natslab.views.flow.gaps import describe_removals
from natslab.views.flow.plan import Row, choose_consumer
from natslab.views.flow.state import Options, State

PITCH = 35.0
COLOURS = {
    "due again": "retry",
    "unacked": "flight",
    "waiting": "stored",
    "given up": "dead",
    "acked": "done",
    "delivered": "done",
    "stored": "stored",
}
_WORDS = {
    "flight": "unacked", "nak": "due again", "expired": "due again", "stored": "waiting", "acked": "acked",
    "settled": "delivered", "terminated": "given up", "exhausted": "given up",
}  # fmt: skip
_KEY = ("waiting", "unacked", "acked")
_RING = arc_path(0, 0, RADIUS + 2.25, 0, 0.9999)
_MAX_SCANNED = 300  # sequences that are searched for stored messages


class Status(NamedTuple):
    """A stored message's delivery status at one consumer."""

    words: str
    span: tuple[float, float] | None = None  # the wait before it can be delivered again, in tape seconds
    ack: str = ""  # the trip that has settled it


def find_status(state: State, consumer: Consumer | None, seq: int) -> Status:
    """Return a stored message's status at a consumer."""
    if consumer is None:
        return Status("stored")
    cell = consumer.cells.get(seq)
    if cell is None:
        return Status(_WORDS.get(state._ledger.status(consumer, seq), "stored"))
    words, last, due = _WORDS.get(consumer.shown(cell, state.now), "stored"), cell.last, consumer.due(cell)
    if words == "acked" and consumer.ack == "none":
        return Status("delivered")
    if words == "due again" and consumer.last_chance(cell):
        return Status("given up")
    if last is None or due is None or due <= state.now:
        return Status(words, ack=f"ack/{consumer.key}/{seq}/{cell._acked}" if cell._acked else "")
    holder = state.clients.get(last.client)
    if holder and holder.left >= last.t and not consumer.last_chance(cell):
        words = "due again"
    return Status(words, (round(last.ended if cell.state == "nak" else last.since, 3), round(due, 3)))


def _choose_sequences(stream: Stream, consumer: Consumer | None, room: int) -> tuple[list[int], int]:
    """Return the sequences to draw, newest first, and how many newer ones are left out.

    Unacked messages come first, then those that are next in line, then the latest of the others.
    """
    cells = consumer.cells.values() if consumer and consumer.waiting else ()
    chosen = set(
        heapq.nsmallest(room - 1, (cell.seq for cell in cells if cell.waits and stream.holds(cell.seq)))
    )
    front = max(stream.first - 1, consumer.delivered if consumer and consumer.dseq else stream.last)
    ahead = filter(stream.holds, range(front + 1, min(stream.last, front + _MAX_SCANNED) + 1))
    chosen.update(islice(ahead, max(0, room - len(chosen) - (front >= stream.first and room > 4))))
    behind = (s for s in range(front, max(stream.first - 1, front - _MAX_SCANNED), -1) if stream.holds(s))
    chosen.update([*islice((s for s in behind if s not in chosen), room - len(chosen))])
    sequences = sorted(chosen, reverse=True)
    if len(sequences) == room and stream.within(sequences[0] + 1, stream.last):
        del sequences[0]
    return sequences, stream.within(sequences[0] + 1 if sequences else 0, stream.last)


def draw_belt(state: State, options: Options, row: Row, stream: Stream) -> Iterator[Mark]:
    """Yield a stream's dots, the newest on the left, with their timers and captions."""
    box, channel, consumer = row.box, row.channel, choose_consumer(state, stream.name)
    room, y = int((box.w - 20) // PITCH), box.y + box.port
    left = box.x + (box.w - PITCH * (room - 1)) / 2
    sequences, newer = _choose_sequences(stream, consumer, room)
    if newer:
        yield label(f"msg/{row.key}/more", left, y + 4, format_more(newer), "t11 w6 middle")
    if not stream.messages and stream.dropped >= 0:
        text = describe_removals(channel) or "all removed"
        yield label(
            f"removed/{row.key}", box.x + box.w / 2, y + 4, text, "t11 ink2 middle", max_width=box.w - 24
        )
    placed: list[tuple[float, Status]] = []
    for i, seq in enumerate(sequences, bool(newer)):
        status, number, x = find_status(state, consumer, seq), channel.find_number(seq), left + PITCH * i
        title, colour = f"{name_message(options, number)} is {status.words}.", COLOURS[status.words]
        key, arrival = f"msg/{stream.name}/{seq}", channel.arrivals.get(seq, "")
        ack = state.trips.get(status.ack)
        if ack and state.mode == "live" and state.now - ack.t < STREAM_LEG_TIME:
            colour, status = "flight", status._replace(ack="")  # its ack is still seen travelling
        dot = draw_dot(key, (x, y), number, colour, title, f"{stream.name} {seq}", arrival, status.ack)
        if status.span:
            dot.marks.append(path(f"{key}/track", _RING, "edge odd", 2))
            dot.marks.append(path(f"{key}/timer", _RING, f"edge {colour}", 2, span=status.span))
        if placed and stream.within(seq + 1, sequences[len(placed) - 1] - 1):
            gap = f"M{px(-PITCH / 2)} -20V20"
            dot.marks.append(
                path(f"{key}/gap", gap, "edge ink2 dash", title="Some messages are left out here.")
            )
        placed.append((x, status))
        yield dot
    yield from _draw_captions(state, row, placed)


def _draw_captions(state: State, row: Row, placed: list[tuple[float, Status]]) -> Iterator[Mark]:
    """Yield the captions or the key of the colours, and a countdown for the message that is due first."""
    box, y = row.box, row.box.y + row.box.port
    taken: dict[str, tuple[float, float]] = {}
    shown = {status.words for _, status in placed}
    # Moving dots change their colour only when their ack arrives, which a caption below them would precede.
    has_key = state.mode == "live" and box.w > 240 and bool(shown) and shown <= {*_KEY, "due again"}
    base = y + (38 if has_key else 54)

    def clamp(x: float, half: float) -> float:
        return min(max(x, box.x + 6 + half), box.right - 6 - half)

    if due := [
        (status.span[1] if status.span else 0, x) for x, status in placed if status.words == "due again"
    ]:
        t, x = min(due)
        text = f"due again in {math.ceil(t - state.now)} s" if t else "due again"
        yield path(f"due/{row.key}/stem", f"M{px(x)} {px(y + 18)}V{px(base - 13)}", "edge retry", 1.5)
        yield label(f"due/{row.key}", clamp(x, text_width(text, "t12 w6") / 2), base, text, "t12 w6 middle")
        taken["due again"] = x - 1, x + 1
    if has_key:
        for i, words in enumerate(_KEY):
            x, classes = (
                box.x + box.w / 2 - 100 + 78 * i,
                f"fill {COLOURS[words]}" if i else "edge stored base-panel2",
            )
            yield circle(f"key/{row.key}/{words}/sign", x, y + 52, 5, classes)
            yield label(f"key/{row.key}/{words}", x + 9, y + 56, words, "t11 ink2")
        return
    runs = [(words, [x for x, _ in run]) for words, run in groupby(placed, lambda each: each[1].words)]
    for words, xs in sorted(runs, key=lambda run: -len(run[1])):
        half = text_width(words, "t11") / 2 + 2
        x = clamp((xs[0] + xs[-1]) / 2, half)
        if words not in taken and all(x + half <= a or x - half >= b for a, b in taken.values()):
            taken[words] = x - half, x + half
            yield label(f"caption/{row.key}/{words}", x, y + 36, words, "t11 ink2 middle")
