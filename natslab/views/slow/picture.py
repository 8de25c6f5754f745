"""Draw the slow consumers picture: each buffer as a tank, with its level over time below its limit."""

from __future__ import annotations

from collections import defaultdict

from natslab.drawing import boxes
from natslab.drawing.boxes import Element
from natslab.drawing.glyphs import legend_glyph
from natslab.drawing.pen import Pen, label, rect
from natslab.drawing.scene import WIDTH, Legend, Mark, Scene
from natslab.drawing.shapes import px, translate_path
from natslab.views import _parts as parts
from natslab.views._contract import REPORT_SOURCES, blank_scene
from natslab.views.slow import summary
from natslab.views.slow.axis import LONG_PAUSE, PAUSE, Axis
from natslab.views.slow.state import Lane, State, select_lanes

TITLE = "Slow consumers"
SOURCES = "from the servers and the lab's clients"

TOP, TANK_HEIGHT = 122, 64  # y of the first lane; from a tank's floor to its ceiling
BAR_PITCH = 7  # px of the time axis per bar of drops
MAX_LIMIT_RATIO = 20  # a limit more than this many times the peak is not drawn to scale


def draw(state: State) -> Scene:
    """Return the scene: a tank with its name and figures for each shown lane, on a shared time axis."""
    scene = blank_scene(
        state, "slow", TITLE, REPORT_SOURCES if state.is_attached else SOURCES, *summary.describe(state)
    )
    lanes = select_lanes(state)
    if not lanes:
        return scene
    wide = state.width == WIDTH
    axis = Axis(
        (s.t for lane in lanes for s in lane.samples),
        *((184, 640) if wide else (24, 456)),
        LONG_PAUSE if state.is_attached else PAUSE,
    )
    y: float = TOP
    for lane in lanes:
        pen = Pen(lane.key)
        name, figures = _draw_name(lane, wide), _draw_figures(lane, wide)
        if wide:
            top, low = 0.0, max(boxes.put(pen, name, 24, 12, 152), boxes.put(pen, figures, 672, 8, 204))
        else:
            pen.path("rule", "M24 -8.5H456", "edge hair")
            top = low = boxes.put(pen, boxes.stack(name, figures), 24, 0, 432) + 8
        low = max(low, _draw_tank(pen, lane, axis, top + (34 if lane.dropped else 20)))
        scene.marks.append(pen.group(f"{summary.describe_reader(lane)}. {summary.explain_lane(lane)}", y=y))
        y += low + 22
    scene.marks += _draw_ticks(axis, y - 4)
    if omitted := summary.format_omitted(state):
        more = boxes.text("more", f"{omitted}; to filter by name: %natslab view slow NAME", "t12 ink3")
        sheet = boxes.lay_out(more, state.width, y + 8)
        scene.marks += sheet.marks
        y = sheet.bottom - 4
    scene.height, scene.legend = y + 14, _build_legend(lanes)
    return scene


def _draw_name(lane: Lane, wide: bool) -> Element:
    """Return a lane's reader, where its buffer is, and what it reads."""
    locations = {
        "library": "in the client library",
        "server": f"on server {lane.place}",
        "stream": "in the stream",
    }
    texts = (
        boxes.text(f"{lane.key}/name", lane.reader, parts.NAME),
        boxes.text(f"{lane.key}/where", locations[lane.where], parts.REMARK),
        boxes.text(f"{lane.key}/reads", lane.reads, "t12 mono ink2"),
    )
    return boxes.stack(*texts, gap=0) if wide else boxes.wrap(*texts, line_gap=0)


def _draw_tank(pen: Pen, lane: Lane, axis: Axis, top: float) -> float:
    """Draw a lane's level over time, limit, drops and server status from `top`; return the y below them."""
    floor, sized = top + TANK_HEIGHT, summary.is_byte_limited(lane)
    levels = [sample.size if sized else sample.waiting for sample in lane.samples]
    limit, peak = lane.size_limit if sized else lane.limit, max(1, *levels)
    to_scale = bool(limit) and (limit <= MAX_LIMIT_RATIO * peak or bool(lane.dropped))
    scale = TANK_HEIGHT / (max(limit, peak) if to_scale else 1.25 * peak)
    points = [(axis.x(s.t), floor - scale * level) for s, level in zip(lane.samples, levels, strict=True)]
    end, level = points[-1][0] + 3 if lane.ended else axis.right, points[-1][1]

    pen.path("grid", "".join(f"M{px(x)} {top}V{floor}" for x, _ in axis.ticks()), "edge hair")
    outline = "".join(f"L{x:.1f} {y:.1f}" for x, y in points)
    paint = "stored fill later" if lane.where == "stream" else "flight fill"
    pen.path("level", f"M{points[0][0]:.1f} {floor}{outline}H{px(end)}V{floor}Z", paint)
    # with so few readings, show where they are: the line between is a guess
    if lane.where != "library" and len(points) <= 40:
        read = [point for point, sample in zip(points, lane.samples, strict=True) if not sample.held]
        pen.path(
            "readings", "".join(f"M{x:.1f} {y:.1f}H{x + 0.1:.1f}" for x, y in read), "edge ink2 round", 4
        )
    stop = px(end if lane.cut else axis.right)
    pen.path("floor", f"M{axis.left} {floor}H{stop}", "edge ink2", 1.5)
    if pauses := axis.pause_xs():
        zigzag = "".join(translate_path("M-8 0L-5 -4L-1 4L3 -4L6 4L8 0", x, floor) for x in pauses)
        pen.path("pauses", zigzag, "edge ink2 round", 1.5, title="Periods without changes are omitted.")
    if to_scale:
        pen.path("ceiling", f"M{axis.left} {px(floor - scale * limit)}H{stop}", "edge ink", 3)
    name, limit_text = summary.format_limit(lane)
    runs = [(f"{name} ", "t12 ink2"), (limit_text, "t12 w6")]
    if limit and not to_scale:
        runs.append((f", far above the peak of {summary.format_peak(lane)}", "t12 ink3"))
    caption, width = boxes.text(f"{lane.key}/limit", runs), axis.right - axis.left
    boxes.put(pen, caption, axis.left, top - (19 if lane.dropped else 5) - caption(width).height, width)
    _draw_drops(pen, lane, axis, top - 4)
    if lane.cut:
        pen.path("wall", f"M{px(end)} {top}V{floor + 4}", "wall")
        pen.add(*legend_glyph("cross", f"{lane.key}/cut", round(end, 2), round(level, 2), "dead fill"))
    status = [("server reports ", "t12 ink3"), (summary.format_server_view(lane), "t12 w6")]
    return boxes.put(pen, boxes.text(f"{lane.key}/says", status), axis.left, floor + 6, width)


def _draw_drops(pen: Pen, lane: Lane, axis: Axis, base: float) -> None:
    """Draw a lane's dropped messages over time as bars that rise from y = `base`."""
    bars: dict[float, float] = defaultdict(float)
    for previous, sample in zip([lane.samples[0], *lane.samples], lane.samples, strict=False):
        if sample.dropped:
            first, last = (int(axis.x(s.t) - axis.left) // BAR_PITCH for s in (previous, sample))
            # Spread the drops since the previous reading; the first drop always gets its own reading.
            bins = range(min(first + 1, last) if previous.dropped else last, last + 1)[-sample.dropped :]
            for bar in bins:
                bars[axis.left + bar * BAR_PITCH] += sample.dropped / len(bins)
    if bars:
        scale = 12 / max(bars.values())
        d = "".join(
            f"M{px(x)} {base}V{px(base - 2 - scale * n)}H{px(x + 5)}V{base}Z" for x, n in bars.items()
        )
        pen.path("drops", d, "dead fill")


def _draw_figures(lane: Lane, wide: bool) -> Element:
    """Return a lane's four figures, the first one large: in one column if `wide`, else in two."""
    (_, first, total), *others = summary.lane_figures(lane)

    def draw_figure(key: str, colour: str, caption: str, number: str) -> Element:
        radius = 2 if colour == "dead" else 5
        sign = boxes.figure(
            17,
            lambda at: (
                [rect(f"{key}/sign", at.left, at.y - 5, 10, 10, f"{colour} fill", radius)] * bool(colour)
            ),
            width=10,
        )
        name = boxes.beside(sign, boxes.text(f"{key}/what", caption, parts.REMARK))
        return boxes.spread(name, boxes.text(f"{key}/number", number, "t12 w6 num"), gap=6)

    large = boxes.spread(
        boxes.text(f"{lane.key}/what", first, "t13 w5"),
        boxes.text(f"{lane.key}/number", total, "t16 w6 num"),
        gap=6,
    )
    figures = (draw_figure(f"{lane.key}/{i}", *each) for i, each in enumerate(others))
    return boxes.columns(large, *figures, min_width=200, gap=24, line_gap=2 if wide else 0)


def _draw_ticks(axis: Axis, y: float) -> list[Mark]:
    """Return the time axis's tick labels at baseline `y`."""
    return [label(f"time/{i}", x, y, text, "t12 ink3 num middle") for i, (x, text) in enumerate(axis.ticks())]


def _build_legend(lanes: list[Lane]) -> list[Legend]:
    """Return the legend entries that apply to these lanes, with counts of drops and disconnects."""
    kinds = {lane.where for lane in lanes}
    lost, cut = sum(lane.lost for lane in lanes), sum(bool(lane.cut) for lane in lanes)
    pending = "pending data" if kinds - {"stream", "library"} else "pending messages"  # a server counts bytes
    entries = [
        (kinds - {"stream"}, Legend("flight fill", "circle", pending)),
        ("stream" in kinds, Legend("stored fill", "circle", "stored, waiting")),
        (lost, Legend("dead fill", "square", "dropped", lost)),
        (cut, Legend("dead fill", "cross", "disconnected", cut)),
        (any(lane.limit for lane in lanes), Legend("edge ink", "line", "limit")),
        (
            kinds - {"library"},
            Legend("fill ink2", "dot", "server report", title="The level between two reports is unknown."),
        ),
    ]
    return [entry for present, entry in entries if present]
