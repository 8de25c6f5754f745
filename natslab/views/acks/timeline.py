"""A consumer's deliveries on a time axis: by worker, and by message for those that were delivered again."""

from __future__ import annotations

import math
from collections.abc import Iterator
from itertools import islice, pairwise
from typing import NamedTuple

from natslab._util.text import format_int, format_interval, natural_key, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Element, Frame
from natslab.drawing.pen import label, path
from natslab.drawing.scene import Mark
from natslab.drawing.shapes import px
from natslab.drawing.text import text_width
from natslab.tape.ledger.records import Attempt, Cell, Consumer
from natslab.views import _parts as parts
from natslab.views.acks import analysis
from natslab.views.acks.state import State, list_retried

MAX_MESSAGES, MAX_LANES, MAX_TRACKS, MAX_RETRIED = 120, 6, 6, 3
MAX_IDLE = 30.0  # seconds without a delivery, before which the axis does not reach back

#: How an attempt ended -> the colour of its bar
_COLOURS = {
    "": "flight", "acked": "done", "nak": "retry", "expired": "retry", "terminated": "dead",
    "removed": "line",
}  # fmt: skip


class _Bar(NamedTuple):
    """One delivery, from its start to its end in tape seconds."""

    start: float
    end: float
    colour: str
    client: str
    restarts: list[float]  # the times of its in-progress acks


class _Axis(NamedTuple):
    """A time axis that begins at the tape time `start`, with a tick every `step` seconds."""

    start: float
    step: float
    ticks: int

    def locate(self, at: Frame, t: float) -> float:
        """Return the x of a tape time in a frame that the axis spans."""
        return at.left + (at.right - at.left) * (t - self.start) / (self.step * self.ticks)


def _to_bar(consumer: Consumer, cell: Cell, attempt: Attempt, now: float) -> _Bar:
    """Return the time for which a worker had a message: until its reply, or else the end of its ack wait."""
    deadline, end, outcome = attempt.since + consumer.wait(attempt.n), attempt.ended, attempt.end
    if not outcome and attempt is cell.last and cell.waits:
        # Whole seconds keep a waiting view from being redrawn all the time.
        end, outcome = min(deadline, attempt.t + (now - attempt.t) // 1), "expired" * (now > deadline)
    elif not outcome:
        end, outcome = min(deadline, cell.t), "removed"
    elif outcome == "expired":
        end = min(deadline, end)
    elif outcome == "acked" and consumer.certain_state(cell) == "settled":
        outcome = "removed"
    is_last = attempt is cell.last and outcome in ("nak", "expired") and consumer.last_chance(cell)
    colour = "dead" if is_last else _COLOURS[outcome]
    return _Bar(attempt.t, max(attempt.t, end, attempt.since), colour, attempt.client, attempt.wpi)


def _list_bars(state: State, consumer: Consumer, cell: Cell) -> list[_Bar]:
    return [_to_bar(consumer, cell, each, state.now) for each in cell.attempts if each.t >= 0]


def _fit_axis(bars: list[_Bar], width: int) -> _Axis:
    start = min(bar.start for bar in bars)
    length, max_ticks = max(0.004, max(bar.end for bar in bars) - start), min(8, width // 90)
    power = 10 ** math.floor(math.log10(length / max_ticks))
    step = next(power * factor for factor in (1, 2, 5, 10) if power * factor * max_ticks >= length * 0.999)
    return _Axis(start, step, math.ceil(length / step))


def _draw_axis(key: str, axis: _Axis) -> Element:
    def draw(at: Frame) -> Iterator[Mark]:
        xs = [axis.locate(at, axis.start + axis.step * i) for i in range(axis.ticks + 1)]
        ticks = "".join(f"M{px(x)} {px(at.top)}V{px(at.top + 4)}" for x in xs)
        yield path(key, f"M{px(at.left)} {px(at.top)}H{px(at.right)}{ticks}", "edge ink3")
        for i, x in enumerate(xs):
            anchor = " end" if i == axis.ticks else " middle" * bool(i)
            text = format_interval(round(axis.step * i, 6)) if i else "0"
            yield label(f"{key}/{i}", x, at.top + 17, text, f"t12 ink3{anchor}")

    return boxes.figure(21, draw)


def _draw_lane(key: str, axis: _Axis, bars: list[_Bar]) -> Element:
    """Return bars in the order of their starts. Those that overlap, as in a batch, are on thinner tracks."""
    placed: list[tuple[_Bar, int, list[float]]] = []  # a bar, its track, and the ends of its batch's tracks
    ends: list[float] = []
    for bar in bars:
        ends = [] if all(end <= bar.start for end in ends) else ends
        track = next((i for i, end in enumerate(ends) if end <= bar.start), len(ends))
        track = track if track < MAX_TRACKS else ends.index(min(ends))
        ends[track : track + 1] = [bar.end]
        placed.append((bar, track, ends))
    height = max(14, 5 * max(len(ends) for _, _, ends in placed))

    def draw(at: Frame) -> Iterator[Mark]:
        shapes, notches = dict.fromkeys(_COLOURS.values(), ""), ""
        for bar, track, batch in placed:
            left, pitch = min(axis.locate(at, bar.start), at.right - 2), height / len(batch)
            right, top = max(left + 2, axis.locate(at, bar.end) - 1), at.top + pitch * track
            shapes[bar.colour] += f"M{px(left)} {px(top)}H{px(right)}V{px(top + pitch - 1)}H{px(left)}Z"
            for x in (axis.locate(at, t) for t in bar.restarts):
                notches += f"M{px(x - 1)} {px(top)}H{px(x + 1)}V{px(top + pitch - 1)}H{px(x - 1)}Z"
        yield from (path(f"{key}/{colour}", d, f"fill {colour}") for colour, d in shapes.items() if d)
        if notches:
            yield path(
                f"{key}/wpi", notches, "fill ground", title="An in-progress ack restarted the ack wait."
            )

    return boxes.figure(height, draw)


def draw_deliveries(state: State, consumer: Consumer) -> Element | None:
    """Return the section with a lane of recent deliveries for each worker; None if none was seen."""
    cells = islice(reversed(consumer.cells.values()), MAX_MESSAGES)
    bars: list[_Bar] = []
    busy_until, lanes = 0.0, dict[str, list[_Bar]]()
    for bar in sorted(bar for cell in cells for bar in _list_bars(state, consumer, cell)):
        if bar.start > busy_until + MAX_IDLE:
            bars.clear()
        bars.append(bar)
        busy_until = max(busy_until, bar.end)
    if not bars:
        return None
    for bar in bars:
        lanes.setdefault("you" if bar.client == "hold" else bar.client, []).append(bar)
    axis, names, rows = _fit_axis(bars, state.width), sorted(lanes, key=natural_key), []
    for name in names[:MAX_LANES]:
        key = f"deliveries/{consumer.key}/{name}"
        text = boxes.text(f"{key}/name", name or "unknown client", parts.REMARK)
        rows.append(boxes.stack(text, _draw_lane(key, axis, lanes[name]), gap=1))
    if others := sorted(bar for name in names[MAX_LANES:] for bar in lanes[name]):
        text = boxes.text("deliveries/rest", pluralize(len(names) - MAX_LANES, "more worker"), parts.REMARK)
        rows.append(boxes.stack(text, _draw_lane("deliveries/rest", axis, others), gap=1))
    remark = "each bar runs from a delivery to its reply or timeout"
    remark += "; a gap in it is an in-progress ack" * any(bar.restarts for bar in bars)
    return parts.section(
        "deliveries", "Recent deliveries", *rows, _draw_axis("deliveries/axis", axis), remark=remark
    )


def draw_retries(state: State, consumer: Consumer) -> Element | None:
    """Return the section with the attempts of the latest messages that were delivered again, or None."""
    _, selected, name = analysis.parse_selection(state) or ("", 0, "")
    cells = [
        cell
        for cell in list_retried(consumer)[-MAX_RETRIED:]
        if (cell.seq, consumer.name) != (selected, name)
    ]
    rows = []
    for cell in cells:
        key = f"retries/{consumer.key}/{cell.seq}"
        if attempts := draw_attempts(key, state, consumer, cell):
            text = f"message {format_int(cell.seq)}, delivered {format_int(cell.attempt)} times"
            rows.append(boxes.stack(boxes.text(f"{key}/name", text, parts.REMARK), attempts, gap=2))
    remark = "the time from each delivery to the next"
    return parts.section("retries", "Redeliveries", *rows, remark=remark, gap=10) if rows else None


def draw_attempts(key: str, state: State, consumer: Consumer, cell: Cell) -> Element | None:
    """Return one message's deliveries on an axis, with the times between them; None if none was seen."""
    if not (bars := _list_bars(state, consumer, cell)):
        return None
    axis, seen = _fit_axis(bars, state.width), [each for each in cell.attempts if each.t >= 0]

    def draw(at: Frame) -> Iterator[Mark]:
        starts = "".join(
            f"M{px(axis.locate(at, each.t))} {px(at.top + 2)}V{px(at.bottom + 14)}" for each in seen
        )
        yield path(f"{key}/starts", starts, "edge ink", 1.5)
        for earlier, later in pairwise(seen):
            left, right = axis.locate(at, earlier.t), axis.locate(at, later.t)
            text = format_interval(float(f"{later.t - earlier.t:.2g}"))
            if later.n == earlier.n + 1 and text_width(text, "t12 w6") + 6 <= right - left:
                yield label(f"{key}/gap/{earlier.n}", (left + right) / 2, at.top + 12, text, "t12 w6 middle")

    intervals = boxes.figure(16 * (len(seen) > 1), draw)
    return boxes.stack(intervals, _draw_lane(key, axis, bars), _draw_axis(f"{key}/axis", axis), gap=1)
