"""Draw the servers view as small multiples: a row per server, with one scale per column."""

from __future__ import annotations

from itertools import pairwise
from statistics import median
from typing import NamedTuple

from natslab._util.text import format_elapsed, pluralize
from natslab.drawing import boxes
from natslab.drawing.pen import Pen
from natslab.drawing.scene import WIDTH, Legend, Scene
from natslab.drawing.text import short_name
from natslab.views._contract import blank_scene
from natslab.views.servers import summary
from natslab.views.servers.state import RATES, State

TITLE = "Servers"
SOURCES = "from the servers' monitoring data (varz)"

TOP, ROW, CHART, GAP = 156, 104, 48, 10
_MIN_SCALE = {"cpu": 100}  # so that an idle server looks idle
_MAX_GAP = 4  # a line breaks after this many typical intervals without a report
_LAB_INTERVAL = 1.5  # seconds, at least; so the five seconds between an idle lab's polls are no gap


class _Column(NamedTuple):
    """The position, value scale and time range shared by the charts of one VARZ field."""

    field: str
    left: float
    width: float
    max_value: float
    begin: float
    span: float

    def x(self, t: float) -> float:
        """Return the x of tape time `t` in this column's charts."""
        return self.left + 3 + (self.width - 6) * (t - self.begin) / self.span

    def y(self, value: float) -> float:
        """Return the y of `value`, relative to the top of a server's row."""
        return 28 + CHART - 3 - (CHART - 6) * value / self.max_value


def draw(state: State) -> Scene:
    """Return the scene: a row of charts for each shown server, with restarts and slow consumers marked."""
    scene = blank_scene(state, "servers", TITLE, SOURCES, *summary.describe(state))
    shown = state.shown
    if not shown:
        return scene
    columns, pen = _build_columns(state, shown), Pen("axis")
    for column in columns:
        pen.label(column.field, column.left, TOP - 24, summary.FIELDS[column.field], "t12 w5")
        scale = ("0 to " if state.width == WIDTH else "≤ ") + summary.format_value(
            column.field, column.max_value
        )
        pen.label(f"{column.field}/scale", column.left, TOP - 9, scale, "t12 ink3")
    end, rows = float(TOP), []
    for name in shown:
        row, rise = _draw_row(state, name, columns)
        rows.append(row.group(f"{short_name(name)} is {state.servers[name]}.", y=end + rise))
        end += rise + ROW
    for column in columns:
        _draw_time_axis(pen, state, column, end)
    pen.label("span", 24, end + 40, "The number below each chart is its latest value.", "t12 ink3")
    scene.marks = [*pen.marks, *rows]
    scene.height = end + 54
    if any(map(state.slow, shown)):
        scene.legend.append(Legend("dead fill", "circle", "slow consumer"))
    if any(map(state.restarts, shown)):
        scene.legend.append(Legend("retry fill", "square", "restart"))
    return scene


def _build_columns(state: State, shown: list[str]) -> list[_Column]:
    """Return a column per VARZ field, scaled to the shown servers' values, on a common time range."""
    # A server that went down long ago must not compress the others' time axis.
    begin = min(state.series[name][0].t for name in list(filter(state.answers, shown)) or shown)
    span = max(1.0, max(state.series[name][-1].t for name in shown) - begin)
    pitch = (state.width - 48 + GAP) / len(summary.FIELDS)
    columns = []
    for i, field in enumerate(summary.FIELDS):
        values = [value for name in shown for t, value in state.points(name, field) if t >= begin]
        max_value = max([_MIN_SCALE.get(field, 10), *values])
        columns.append(_Column(field, 24 + i * pitch, pitch - GAP, max_value, begin, span))
    return columns


def _draw_time_axis(pen: Pen, state: State, column: _Column, y: float) -> None:
    """Draw a column's time axis at `y`, with ticks at both ends and, in a wide picture, in the middle."""
    newest = "now" if any(map(state.answers, state.shown)) else "last"
    d = f"M{column.left:.1f} {y}H{column.left + column.width:.1f}"
    for i, anchor in enumerate(("", " middle", " end")):
        if i == 1 and state.width != WIDTH:
            continue
        x, age = column.left + column.width * i / 2, column.span * (1 - i / 2)
        text = f"−{format_elapsed(age, hours=True)}" if age else newest
        pen.label(f"{column.field}/tick{i}", x, y + 17, text, f"t12 ink3{anchor}")
        d += f"M{x:.1f} {y}V{y + 4}"
    pen.path(f"{column.field}/time", d, "edge ink3")


def _draw_row(state: State, name: str, columns: list[_Column]) -> tuple[Pen, float]:
    """Return a pen with a server's name, state, charts and slow consumer markers.

    Also return the pixels by which a heading of several lines rises above the pen's y = 0.
    """
    pen, count = Pen(f"srv/{name}"), state.series[name][-1].slow_consumers
    status = "" if state.answers(name) else f"  {state.servers[name]}"
    slow = f"{pluralize(count, 'slow consumer')} since startup" * bool(count)
    heading = boxes.spread(
        boxes.text(f"{pen.key}/name", [(name, "t13 w6"), (status, "t12 ink2")]),
        boxes.text(f"{pen.key}/slow", slow, "t12 ink2"),
    )(state.width - 48)
    rise = heading.height - 18
    pen.path("rule", f"M24 {0.5 - rise:g}H{state.width - 24}", "edge hair")
    heading.paint(boxes.Sheet(pen.marks), 24, 6 - rise, heading.height)
    for column in columns:
        _draw_chart(pen, state, name, column)
    last = columns[-1]
    for t, _ in state.slow(name)[-20:]:
        if t >= last.begin:
            pen.circle(f"slow/{t}", last.x(t), last.y(0) - 2, 4, "dead fill")
    return pen, rise


def _draw_chart(pen: Pen, state: State, name: str, column: _Column) -> None:
    """Draw one server's chart of one field, broken at restarts and gaps, with its latest value below."""
    field = column.field
    pen.rect(f"{field}/ground", column.left, 28, column.width, CHART, "fill panel", 3)
    if state.width == WIDTH:
        pen.path(f"{field}/grid", f"M{column.left + column.width / 2:.1f} 28V{28 + CHART}", "edge hair")
    restarts = [t for t in state.restarts(name) if t >= column.begin]
    if restarts:
        bars = "".join(f"M{column.x(t):.0f} 28v{CHART}" for t in restarts)
        pen.path(f"{field}/restarts", bars, "edge retry", 2)
    points = [point for point in state.points(name, field) if point[0] >= column.begin]
    typical = median([b[0] - a[0] for a, b in pairwise(points)] or [0])
    interval = max(30.0 if state.is_attached else _LAB_INTERVAL, typical)
    d, last_t = "", float("-inf")
    for t, value in points:
        pos = f"{column.x(t):.1f} {column.y(value):.0f}"
        broken = t - last_t > _MAX_GAP * interval or any(last_t < restart <= t for restart in restarts)
        d, last_t = d + (f"M{pos}L{pos}" if broken else f"L{pos}"), t
    if points:
        colour = "flight" if field in RATES else "ink2"
        pen.path(f"{field}/line", d, f"edge {colour} none round", 1.5)
        pen.circle(f"{field}/end", column.x(last_t), column.y(points[-1][1]), 2.5, f"fill {colour}")
    newest = summary.format_current(state, name, field)
    pen.label(f"{field}/now", column.left + column.width, 44 + CHART, newest, "t12 num end")
