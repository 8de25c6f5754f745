"""Draw the slow consumers picture: each buffer as a tank, with its level over time below its limit."""

from __future__ import annotations

from collections import defaultdict

from natslab.drawing.glyphs import legend_glyph
from natslab.drawing.pen import Pen, label
from natslab.drawing.scene import WIDTH, Legend, Mark, Scene
from natslab.drawing.shapes import px, translate_path
from natslab.drawing.text import fit, text_width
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
    scene.width = state.width
    lanes = select_lanes(state)
    if not lanes:
        return scene
    wide = state.width == WIDTH
    axis = Axis(
        (s.t for lane in lanes for s in lane.samples),
        *((184, 640) if wide else (24, 456)),
        LONG_PAUSE if state.is_attached else PAUSE,
    )
    y = TOP
    for lane in lanes:
        pen = Pen(lane.key)
        _draw_name(pen, lane, wide)
        _draw_tank(pen, lane, axis, (34 if lane.dropped else 20) + (0 if wide else 68))
        _draw_figures(pen, lane, wide)
        scene.marks.append(pen.group(f"{summary.describe_reader(lane)}. {summary.explain_lane(lane)}", y=y))
        y += (128 if wide else 200) + (14 if lane.dropped else 0)
    scene.marks += _draw_ticks(axis, y - 2)
    if omitted := summary.format_omitted(state):
        y += 24
        scene.marks.append(
            label("more", 24, y, f"{omitted}; to filter by name: %natslab view slow NAME", "t12 ink3")
        )
    scene.height, scene.legend = y + 14, _build_legend(lanes)
    return scene


def _draw_name(pen: Pen, lane: Lane, wide: bool) -> None:
    """Draw a lane's reader, where its buffer is, and what it reads."""
    locations = {
        "library": "in the client library",
        "server": f"on server {lane.place}",
        "stream": "in the stream",
    }
    if wide:
        pen.label("name", 24, 26, lane.reader, "t14 w6", max_width=148)
        pen.label("where", 24, 45, locations[lane.where], "t12 ink2", max_width=148)
        pen.label("reads", 24, 63, lane.reads, "t12 mono ink2", max_width=148)
    else:
        pen.path("rule", "M24 -8.5H456", "edge hair")
        pen.label("name", 24, 14, lane.reader, "t14 w6", max_width=200)
        pen.label(
            "where",
            24,
            36,
            f"{locations[lane.where]}: {lane.reads}".removesuffix(": "),
            "t12 ink2",
            max_width=208,
        )


def _draw_tank(pen: Pen, lane: Lane, axis: Axis, top: float) -> None:
    """Draw a lane's tank from `top`: its level over time, limit, drops, disconnect and server status."""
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
    runs = [(f"{name} ", "t11 ink2"), (limit_text, "t11 w6")]
    if limit and not to_scale:
        runs.append((f", far above the peak of {summary.format_peak(lane)}", "t11 ink3"))
    pen.label("limit", axis.left, top - (24 if lane.dropped else 10), runs)
    _draw_drops(pen, lane, axis, top - 4)
    if lane.cut:
        pen.path("wall", f"M{px(end)} {top}V{floor + 4}", "wall")
        pen.add(*legend_glyph("cross", f"{lane.key}/cut", round(end, 2), round(level, 2), "dead fill"))
    status = fit(summary.format_server_view(lane), 320, "t12 w6")
    pen.label("says", axis.left, floor + 18, [("server reports ", "t12 ink3"), (status, "t12 w6")])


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


def _draw_figures(pen: Pen, lane: Lane, wide: bool) -> None:
    """Draw a lane's four figures, the first one large: right of its tank if `wide`, else above it."""
    (_, caption, number), *lines = summary.lane_figures(lane)
    x, y = (672, 28) if wide else (252, 14)
    pen.label("what", x, y, caption, "t13 w5", max_width=max(20, 198 - text_width(number, "t20 w6")))
    pen.label("number", x + 204, y, number, "t20 w6 num end")
    places = [(672, 51), (672, 70), (672, 89)] if wide else [(24, 55), (252, 36), (252, 55)]
    for i, ((colour, caption, number), (x, y)) in enumerate(zip(lines, places, strict=True)):
        if colour:
            pen.rect(f"{i}/sign", x, y - 9, 10, 10, f"{colour} fill", 2 if colour == "dead" else 5)
        pen.label(f"{i}/what", x + 18, y, caption, "t12 ink2", max_width=180 - text_width(number, "t12 w6"))
        pen.label(f"{i}/number", x + 204, y, number, "t12 w6 num end")


def _draw_ticks(axis: Axis, y: float) -> list[Mark]:
    """Return the time axis's tick labels at baseline `y`."""
    return [label(f"time/{i}", x, y, text, "t11 ink3 num middle") for i, (x, text) in enumerate(axis.ticks())]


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
