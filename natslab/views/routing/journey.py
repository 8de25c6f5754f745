"""Draw the trace strip of a message that visited several servers: one line of steps per server."""

from __future__ import annotations

from dataclasses import dataclass, field

from natslab._util.text import format_int, pluralize
from natslab.drawing.pen import Pen, label
from natslab.drawing.scene import Mark
from natslab.drawing.text import sanitize_text, short_name, text_width
from natslab.tape.event import Hop
from natslab.views.routing.state import LINKS, Message, is_delivery
from natslab.views.routing.steps import Step, draw_step, make_step, wanted_pitch

LINE, FIRST = 58.0, 30.0  # from one server's line to the next; x of the first step
PITCH, MIN_PITCH = 148.0, 92.0  # step to step; long labels get more if there is space
MAX_LINES = 6  # servers drawn
VIA_LABELS = {"route": "via route", "gateway": "via gateway", "leafnode": "via leafnode"}


@dataclass
class Visit:
    """One server's part of a message trace, and its position in the strip."""

    place: str
    link: str  # the servers' id of the hop that led here; "" on the first server
    via: str
    hops: list[tuple[int, Hop]] = field(default_factory=list)
    steps: list[Step] = field(default_factory=list)
    exits: dict[int, str] = field(default_factory=dict)  # step index -> id of the hop that leaves there
    column: int = 0
    row: int = 0
    parent: tuple[Visit, int] | None = None


def split_by_server(message: Message) -> list[Visit]:
    """Return the message's hops as one Visit per server, in the order in which they were reported."""
    visits: list[Visit] = []
    for i, hop in enumerate(message.hops):
        if hop.step == "in" or not visits:
            visits.append(Visit(hop.place, hop.hop if hop.step == "in" else "", hop.via))
        visit = next((v for v in reversed(visits) if v.place == hop.place), visits[-1])
        visit.hops.append((i, hop))
    return visits


def draw_journey(message: Message, y: float, right: float) -> tuple[list[Mark], float]:
    """Return the marks of a multi-server trace drawn from `y` within x = `right`, and its last line's y."""
    visits = split_by_server(message)
    for visit in visits:
        _build_steps(message, visit, False)
    _arrange(visits)
    columns = max(v.column + len(v.steps) for v in visits)
    if FIRST + columns * MIN_PITCH > right:
        for visit in visits:
            _build_steps(message, visit, True)
        _arrange(visits)
        columns = max(v.column + len(v.steps) for v in visits)
    wanted = max(PITCH, wanted_pitch([step for visit in visits for step in visit.steps]))
    pitch = min(wanted, max(MIN_PITCH, (right - FIRST + 20) // columns))
    max_columns = max(1, int((right - FIRST + 20) / pitch))
    shown = [v for v in visits if v.row < MAX_LINES and v.column < max_columns]
    for visit in shown:
        _shorten(visit, pitch)
    first = message.hops[0].t
    marks: list[Mark] = []
    for visit in shown:
        marks += _draw_line(message, visit, y, pitch, max_columns)
    for visit in shown:
        for i, step in enumerate(visit.steps[: max_columns - visit.column]):
            x = FIRST + pitch * (visit.column + i)
            marks.append(draw_step(step, x, y + LINE * visit.row, pitch, first, 0))
    low = y + LINE * max(v.row for v in shown)
    if len(shown) < len(visits):
        text = f"and {pluralize(len(visits) - len(shown), 'more server')}"
        marks.append(label("trace/servers", FIRST - 5, low + 58, text, "t12 ink2"))
        low += 22
    return marks, low


def _build_steps(message: Message, visit: Visit, compact: bool) -> None:
    """Rebuild a visit's `steps` and `exits`; `compact` merges three or more deliveries into one step."""
    visit.steps, visit.exits = [], {}
    clients = [(i, hop) for i, hop in visit.hops if is_delivery(hop)]
    for i, hop in visit.hops:
        if compact and len(clients) > 2 and is_delivery(hop):
            if hop is clients[0][1]:
                names = ", ".join(short_name(h.client, 20) for _, h in clients[:8])
                text = f"→ {format_int(len(clients))} clients"
                visit.steps.append(
                    Step(f"hop/{message.id}/{i}", "flight", text, "", hop.t, True, f"Delivered to {names}.")
                )
            continue
        step = make_step(message, i, hop)
        if hop.step == "in" and not hop.error:
            step.word = sanitize_text(visit.place)
            if visit.link or hop.via in LINKS:
                step.detail = VIA_LABELS.get(hop.via, "")
            step.title = f"{sanitize_text(visit.place)} received it {step.detail}."
        if hop.step == "egress" and hop.via in LINKS and not hop.error:
            visit.exits[len(visit.steps)] = hop.hop
        visit.steps.append(step)


def _shorten(visit: Visit, pitch: float) -> None:
    """Drop the "by route" detail from a visit's first step if it does not fit; the line shows it too."""
    step = visit.steps[0]
    if (
        step.style == "flight"
        and text_width(step.word, "t12 w6") + 8 + text_width(step.detail, "t12") > pitch - 12
    ):
        step.detail = ""


def _arrange(visits: list[Visit]) -> None:
    """Set each visit's row, column and parent, so that it starts under the step that led to it.

    Visits that start further right are placed higher.
    """
    root = visits[0]
    unplaced = visits[1:]
    root.column = root.row = 0
    rows = 0
    todo = [root]
    while todo:
        visit = todo.pop()
        visit.row = rows
        rows += 1
        children = []
        for i, link in visit.exits.items():
            child = next((v for v in unplaced if v.link == link and link), None)
            if child is not None:
                unplaced.remove(child)
                child.parent, child.column = (visit, i), visit.column + i
                children.append(child)
        todo += sorted(children, key=lambda v: v.column)
    for visit in unplaced:  # the hop that led here is unknown
        visit.parent, visit.column, visit.row = None, 0, rows
        rows += 1


def _draw_line(message: Message, visit: Visit, y: float, pitch: float, max_columns: int) -> list[Mark]:
    """Return the path marks of the line through a server's steps, and of its link from the previous one."""
    key, low = f"trace/line{visit.row}", y + LINE * visit.row
    x0 = FIRST + pitch * visit.column
    x1 = FIRST + pitch * (min(visit.column + len(visit.steps), max_columns) - 1)
    colour = "dead" if message.error else "flight"
    pen = Pen()
    if visit.parent is not None:
        top = y + LINE * visit.parent[0].row
        # Offset to pass beside the label of the step above.
        offsets = (-12.5, -9.0) if visit.via == "gateway" else (-11.0,)
        for i, dx in enumerate(offsets):
            x = round(x0 + dx, 2)
            turn = 8 - (3 if i else 0)
            d = f"M{x:g} {top:g}V{low - turn:g}A{turn} {turn} 0 0 0 {x + turn:g} {low:g}H{x0:g}"
            dash = "4 3" if visit.via == "leafnode" else ""
            link_key = f"trace/way{visit.row}{'/twin' if i else ''}"
            pen.path(link_key, d, f"edge {colour} none", 2 if len(offsets) == 1 else 1.5, dash=dash)
    if x1 > x0:
        pen.path(key, f"M{x0:g} {low:g}H{x1:g}", f"edge {colour} none", 2)
    return pen.marks
