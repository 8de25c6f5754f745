"""Draw the accounts picture: a wall between each two accounts, with a gap for each import."""

from __future__ import annotations

from typing import NamedTuple

from msgspec.structs import replace

from natslab._util.text import format_int
from natslab.drawing.glyphs import port
from natslab.drawing.pen import Pen, label
from natslab.drawing.scene import RECENTLY, WIDTH, Flight, Legend, Scene
from natslab.drawing.shapes import cross, translate_path
from natslab.views._contract import blank_scene
from natslab.views._counts import Count
from natslab.views.accounts import summary
from natslab.views.accounts.state import Import, State, Stop, VisibleRows, select_rows

TITLE = "Accounts"
SOURCES = "from the server's message traces"

TOP, GAP = 136, 15  # baseline of the first names; half the height of a gap in the wall
ICON_CLASSES = "edge ink base-ground"


class Side(NamedTuple):
    """The x positions on one side of the wall; `away` is -1 for the left and 1 for the right."""

    away: int
    port: float
    text: float
    anchor: str


class Plan(NamedTuple):
    """The layout of the accounts picture; labels go beside the lines, or `lift` px above if narrow."""

    left: Side
    right: Side
    wall: float
    text_width: float
    lift: float
    pitch: float


_WIDE = Plan(Side(-1, 272, 24, ""), Side(1, 628, 644, ""), 450, 232, 0, 54)
_NARROW = Plan(Side(-1, 29, 24, ""), Side(1, 451, 456, " end"), 240, 200, 30, 84)


def draw(state: State) -> Scene:
    """Return the scene: a section per pair of accounts, with their imports and the stopped messages."""
    scene = blank_scene(state, "accounts", TITLE, SOURCES, *summary.describe(state))
    scene.width = state.width
    plan, visible = _WIDE if state.width == WIDTH else _NARROW, select_rows(state)
    y: float = TOP
    for pair, rows in visible.borders.items():
        y = _draw_border(scene, state, plan, pair, rows, y) + 36
    for key, note in summary.build_footnotes(state).items():
        scene.marks.append(label(key, 24, y - 8, note, "t12 ink3"))
        y += 22
    scene.height, scene.legend = max(scene.height, y - 18), _build_legend(visible)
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
        frame.path("rule", f"M24 {top - 22.5}H{state.width - 24}", "edge hair")
    for name, side in sides.items():
        classes = ("t14 w6" if name else "t13 ink3") + side.anchor
        frame.label(
            str(side.away), side.text, top, name or "other accounts", classes, max_width=plan.text_width - 20
        )
    frame.label("word", plan.wall, top, "boundary", "t11 ink3 middle")
    wall, y = f"M{plan.wall} {top + 10}", top - 14
    for row in rows:
        y += plan.pitch
        pen = Pen(row.key)
        if isinstance(row, Import):
            wall += f"V{y - GAP}M{plan.wall} {y + GAP}"
            source, target = (sides[name] for name in summary.flow_direction(row))
            _draw_endpoint(pen, plan, sides[row.exporter], row.subject, f"{row.kind} export")
            _draw_endpoint(pen, plan, sides[row.importer], row.local, f"{row.kind} import")
            _draw_crossing(pen, plan, row, source, target)
            if row.count and state.now - row.last < RECENTLY:
                key, d, x = f"{row.key}/{row.count}", f"M{source.port} {y}H{target.port}", target.port
                scene.flights.append(Flight(key=key, d=d, x=x, y=y, t0=row.last, t1=row.last, r=6))
        else:
            _draw_endpoint(pen, plan, sides[row.account], row.subject, summary.format_reason(state, row))
            _draw_stop(pen, plan, row, sides[row.account])
        scene.marks.append(pen.group(summary.describe_row(state, row), y=y))
    frame.path("wall", f"{wall}V{y + 28}", "edge ink none", 3)
    scene.marks += frame.marks
    return y + 28


def _draw_endpoint(pen: Pen, plan: Plan, side: Side, subject: str, caption: str) -> None:
    """Draw a row's subject, its caption and its port on one side of the wall."""
    pen.label(
        f"subject{side.away}",
        side.text,
        -1 - plan.lift,
        subject,
        f"t13 mono{side.anchor}",
        max_width=plan.text_width,
    )
    pen.label(
        f"what{side.away}",
        side.text,
        16 - plan.lift,
        caption,
        f"t11 ink2{side.anchor}",
        max_width=plan.text_width,
    )
    pen.add(port(f"{pen.key}/port{side.away}", side.port, 0))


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
        _draw_caption(pen, plan, source, "requests →" if direction > 0 else "← requests", "t11 ink2")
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
    x, y = plan.wall + 26 * side.away, 18 if plan.lift else -9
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
