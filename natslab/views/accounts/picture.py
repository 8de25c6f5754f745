"""Draw the accounts picture: a wall between each two accounts, with a gap for each import."""

from __future__ import annotations

from typing import NamedTuple

from msgspec.structs import replace

from natslab._util.text import format_int
from natslab.drawing import boxes
from natslab.drawing.glyphs import port
from natslab.drawing.pen import Pen
from natslab.drawing.scene import RECENTLY, Flight, Legend, Scene
from natslab.drawing.shapes import cross, translate_path
from natslab.views._contract import blank_scene
from natslab.views._counts import Count
from natslab.views.accounts import summary
from natslab.views.accounts.state import Import, State, Stop, VisibleRows, select_rows

TITLE = "Accounts"
SOURCES = "from the server's message traces"
FLUID = True

TOP, GAP = 122, 15  # y of the first names; half the height of a gap in the wall
MIN_WIDE = 800  # width of a scene whose labels are beside their lines
ICON_CLASSES = "edge ink base-ground"


class Side(NamedTuple):
    """One side of the wall: `away` is -1 for the left and 1 for the right, and `text` the labels' left x."""

    away: int
    port: float
    text: float
    align: boxes.Align


class Plan(NamedTuple):
    """The layout of the accounts picture; labels go beside the lines if it `is_wide`, or else above."""

    left: Side
    right: Side
    wall: float
    text_width: float
    is_wide: bool


def _plan(width: int) -> Plan:
    """Return the layout for a scene of this width."""
    wall = width / 2
    if width >= MIN_WIDE:
        return Plan(
            Side(-1, wall - 160, 24, "start"),
            Side(1, wall + 160, wall + 176, "start"),
            wall,
            wall - 200,
            True,
        )
    return Plan(Side(-1, 29, 24, "start"), Side(1, width - 29, wall + 14, "end"), wall, wall - 38, False)


def draw(state: State) -> Scene:
    """Return the scene: a section per pair of accounts, with their imports and the stopped messages."""
    scene = blank_scene(state, "accounts", TITLE, SOURCES, *summary.describe(state))
    plan, visible = _plan(state.width), select_rows(state)
    y: float = TOP
    for pair, rows in visible.borders.items():
        y = _draw_border(scene, state, plan, pair, rows, y) + 24
    notes = (boxes.text(key, note, "t12 ink3") for key, note in summary.build_footnotes(state).items())
    sheet = boxes.lay_out(boxes.stack(*notes), state.width, y - 12)
    scene.marks += sheet.marks
    scene.height, scene.legend = max(scene.height, sheet.bottom + 8), _build_legend(visible)
    return scene


def _draw_border(
    scene: Scene, state: State, plan: Plan, pair: tuple[str, str], rows: list[Import | Stop], top: float
) -> float:
    """Add the wall and rows between two accounts to `scene.marks`, and return the y below them.

    An import that a message just crossed also adds to `scene.flights`.
    """
    sides = dict(zip(pair, (plan.left, plan.right), strict=True))
    frame = Pen(f"border/{' '.join(pair)}")
    if top > TOP:
        frame.path("rule", f"M24 {top - 10.5}H{state.width - 24}", "edge hair")
    y = top
    for name, side in sides.items():
        text = boxes.text(
            f"{frame.key}/{side.away}", name or "other accounts", "t14 w6" if name else "t13 ink3", side.align
        )
        inset = 0 if plan.is_wide else 26  # for the word above the wall
        y = max(y, boxes.put(frame, text, side.text + inset * (side.away > 0), top, plan.text_width - inset))
    frame.label("word", plan.wall, top + 14, "boundary", "t12 ink3 middle")
    wall = f"M{plan.wall} {top + 22}"
    for row in rows:
        pen = Pen(row.key)
        if isinstance(row, Import):
            ends = [
                (sides[row.exporter], row.subject, f"{row.kind} export"),
                (sides[row.importer], row.local, f"{row.kind} import"),
            ]
        else:
            ends = [(sides[row.account], row.subject, summary.format_reason(state, row))]
        height = max(_draw_endpoint(pen, plan, *end) for end in ends)
        above, below = (height / 2 + 10,) * 2 if plan.is_wide else (height + 22, 24)
        y += above
        if isinstance(row, Import):
            wall += f"V{y - GAP}M{plan.wall} {y + GAP}"
            source, target = (sides[name] for name in summary.flow_direction(row))
            _draw_crossing(pen, plan, row, source, target)
            if row.count and state.now - row.last < RECENTLY:
                key, d, x = f"{row.key}/{row.count}", f"M{source.port} {y}H{target.port}", target.port
                scene.flights.append(Flight(key=key, d=d, x=x, y=y, t0=row.last, t1=row.last, r=6))
        else:
            _draw_stop(pen, plan, row, sides[row.account])
        scene.marks.append(pen.group(summary.describe_row(state, row), y=y))
        y += below
    frame.path("wall", f"{wall}V{y + 2}", "edge ink none", 3)
    scene.marks += frame.marks
    return y + 2


def _draw_endpoint(pen: Pen, plan: Plan, side: Side, subject: str, caption: str) -> float:
    """Draw a row's subject, its caption and its port on one side of the wall; return the text's height."""
    text = boxes.stack(
        boxes.text(f"{pen.key}/subject{side.away}", subject, "t13 mono", side.align),
        boxes.text(f"{pen.key}/what{side.away}", caption, "t12 ink2", side.align),
        gap=-1,
    )
    height = text(plan.text_width).height
    boxes.put(pen, text, side.text, -height / 2 if plan.is_wide else -height - 9, plan.text_width)
    pen.add(port(f"{pen.key}/port{side.away}", side.port, 0))
    return height


def _draw_crossing(pen: Pen, plan: Plan, imp: Import, source: Side, target: Side) -> None:
    """Draw an import's line through the wall, with its icon and the number of messages that crossed."""
    _draw_line(pen, source, target.port - 5 * target.away, imp.count)
    direction = target.away
    shape = (
        f"M{-7 * direction} -9L{9 * direction} 0L{-7 * direction} 9Z"
        if imp.kind == "stream"
        else "M0 -10L10 0L0 10L-10 0Z"
    )
    pen.path("sign", translate_path(shape, plan.wall, 0), ICON_CLASSES, 1.5)
    if imp.kind == "service":
        _draw_caption(pen, plan, source, "requests →" if direction > 0 else "← requests", "t12 ink2")
    _draw_caption(pen, plan, target, f"{format_int(imp.count)} crossed", "t12 w6 num")


def _draw_stop(pen: Pen, plan: Plan, stop: Stop, side: Side) -> None:
    """Draw a line that ends at the wall, with a cross and a count if any messages stayed."""
    _draw_line(pen, side, plan.wall + 23 * side.away, stop.count)
    if stop.count:
        pen.path("cross", cross(plan.wall + 13 * side.away, 0, 4.5), "edge dead round", 2)
        _draw_caption(
            pen, plan, side, f"{Count(stop.count, stop.is_exact).abbreviate()} stayed", "t12 ink2 num"
        )


def _draw_line(pen: Pen, source: Side, end_x: float, count: int) -> None:
    """Draw a horizontal line from a side's port to `end_x`, highlighted if `count` is nonzero."""
    classes, width = ("edge flight", 2.5) if count else ("edge ink3", 1)
    pen.path("way", f"M{source.port - 5 * source.away} 0H{end_x}", classes, width)


def _draw_caption(pen: Pen, plan: Plan, side: Side, text: str, classes: str) -> None:
    """Draw `text` next to the wall on the given side."""
    x, y = plan.wall + 26 * side.away, -10 if plan.is_wide else 19
    pen.label(f"caption{side.away}", x, y, text, classes + " end" * (side.away < 0))


def _build_legend(visible: VisibleRows) -> list[Legend]:
    """Return legend entries that count stream imports, service imports and stopped messages, if nonzero.

    If some rows are omitted, they have no counts, which would read as totals.
    """
    rows = visible.rows
    kinds = [row.kind for row in rows if isinstance(row, Import)]
    entries = [
        Legend(ICON_CLASSES, "triangle", "stream import", kinds.count("stream")),
        Legend(ICON_CLASSES, "diamond", "service import", kinds.count("service")),
        Legend(
            "edge dead",
            "lost",
            "stayed in its account",
            sum(row.count for row in rows if isinstance(row, Stop)),
        ),
    ]
    return [replace(entry, count=None) if visible.more else entry for entry in entries if entry.count]
