"""Draw the upper half of the journey picture: the publisher, the servers and their listeners."""

from __future__ import annotations

from dataclasses import dataclass
from itertools import groupby

from natslab._util.text import format_wait, natural_key, pluralize
from natslab.drawing import boxes, glyphs
from natslab.drawing.pen import Pen
from natslab.drawing.scene import MARGIN, NARROW, WIDTH
from natslab.drawing.shapes import points_path
from natslab.drawing.text import sanitize_text, short_name, text_width
from natslab.views.journey.case import Case, Column, Listener
from natslab.views.journey.state import State

R = 20  # radius of a server
LANE = 22  # px between links that pass over other servers
MAX_LISTENERS = 4  # drawn per server
MAX_INSIDE = 68  # width of a name that fits into its server's disc; a longer one is below it


@dataclass
class Plan:
    """The layout of a journey picture: the servers that fit, and the x of each."""

    width: int
    right: int
    columns: list[Column]
    x: dict[str, float]
    pitch: float


def plan_columns(case: Case, width: int) -> Plan:
    """Return the layout; if not all servers fit, keep the first and those on the path to a loss."""
    left, limit = (214, 4) if width == WIDTH else (52, 3 if width >= NARROW else 2)
    subject_lines = text_width(sanitize_text(case.subject), "t12 mono") / ((width - left) / limit - 38)
    limit -= subject_lines > boxes.MAX_LINES - 2  # each column may have to show the subject whole
    wanted = [case.columns[0].server]
    unreported = [c.server for c in case.columns if c.status != "told"]
    for server in (*(loss.server for loss in case.losses), *unreported, *(c.server for c in case.columns)):
        column = case.column(server)
        while column is not None and column.server not in wanted:
            wanted.append(column.server)
            column = case.column(column.parent)
    columns = [c for c in case.columns if c.server in wanted[:limit]]
    pitch = (width - left) // len(columns)
    return Plan(
        width, width - 24, columns, {c.server: left + pitch * i for i, c in enumerate(columns)}, pitch
    )


def draw_path(pen: Pen, state: State, case: Case, plan: Plan, top: float) -> float:
    """Draw the publisher, servers, links and listeners from `top` down, and return the y below them."""
    first, publisher = plan.x[plan.columns[0].server], Pen(f"pub/{case.publisher}")
    joined = [c for c in plan.columns if c.parent and c.parent in plan.x]
    over = [c for c in joined if plan.x[c.server] - plan.x[c.parent] > plan.pitch]
    name = boxes.text(f"{publisher.key}/name", case.publisher, "t14 w6")
    names = boxes.stack(name, boxes.text(f"{publisher.key}/subject", case.subject, "t12 mono ink2"), gap=-1)
    is_beside = plan.width == WIDTH and names(plan.width).width <= 118
    start: tuple[float, float] = first, top + 10
    if not is_beside:
        top = boxes.put(publisher, names, first + 16, top, plan.right - first - 16) + 6
    hulls = []
    for cluster, group in groupby(plan.columns, lambda c: state.clusters.get(c.server, "")):
        if cluster and (xs := [plan.x[c.server] for c in group])[1:]:
            hulls.append(
                (xs[0], xs[-1] - xs[0], boxes.text(f"hull/{xs[0]}/name", f"cluster {cluster}", "t12 ink3"))
            )
    y = top + 27 + max((name(span + 24).height for _, span, name in hulls), default=0) + LANE * len(over)
    for x, span, name in hulls:
        pen.rect(f"hull/{x}", x - 42, top, span + 84, y + 32 - top, "edge hair base-floor", 12)
        boxes.put(pen, name, x + 12, top + 3, span + 24)
    if is_beside:
        start = 150.0, y
        boxes.put(publisher, names, MARGIN, y - 18, 118)
    publisher.path("way", points_path([start, (first, y)]), "way edge flight", 3)
    publisher.add(glyphs.port(f"{publisher.key}/port", *start))
    pen.add(publisher.group(sanitize_text(f"{case.publisher} published to {case.subject}.")))

    for column in sorted(joined, key=lambda c: c.status == "told"):
        _draw_link(pen, column, plan, y, y - 14 - LANE * (over.index(column) + 1) if column in over else y)
    bottom = max(_draw_listeners(pen, case, column, plan, y) for column in plan.columns)
    for column in plan.columns:
        _draw_server(pen, column, plan.x[column.server], y)
    if rest := [c for c in case.columns if c.server not in plan.x]:
        pen.label(
            "more", 24, bottom + 4, f"and {pluralize(len(rest), 'more server')} (see the table)", "t12 ink3"
        )
        for i, column in enumerate(rest):
            x = 270 + i * min(14, (plan.right - 270) / len(rest))
            pen.circle(
                f"srv/{column.server}",
                x,
                bottom,
                4,
                "edge ink2 base-ground",
                title=sanitize_text(column.server),
            )
        bottom += 18
    return bottom


def _fits_disc(column: Column) -> bool:
    return text_width(sanitize_text(column.server), "t12 w6") <= MAX_INSIDE


def _draw_server(pen: Pen, column: Column, x: float, y: float) -> None:
    """Draw a server's named disc at (x, y), dashed if it sent no trace or never got the message."""
    disc, reported = Pen(f"srv/{column.server}"), column.status == "told"
    name = short_name(column.server) if _fits_disc(column) else "server"
    classes = f"{'t13' if len(name) < 4 else 't12'} {'w6' if _fits_disc(column) else 'ink2'} middle"
    half = max(R, text_width(name, classes) / 2 + 5)
    edge = "edge ink base-ground" if reported else "edge ink3 base-ground dash"
    disc.rect("disc", -half, -R, 2 * half, 2 * R, edge, R, width=2 if reported else 1.25)
    disc.label("name", 0, 4.5, name, classes if reported else f"{classes} ink3")
    tooltips = {
        "told": "received the message",
        "silent": "has not sent a trace",
        "missed": "did not receive the message",
    }
    pen.add(disc.group(f"{sanitize_text(column.server)} {tooltips[column.status]}.", x=x, y=y))


def _draw_link(pen: Pen, column: Column, plan: Plan, y: float, lane: float) -> None:
    """Draw the link from a column's parent to its server at height `lane`, with its latency or a loss."""
    link, a, b = Pen(f"way/{column.server}"), plan.x[column.parent], plan.x[column.server]
    d = points_path([(a, y), (b, y)] if lane == y else [(a, y), (a, lane), (b, lane), (b, y)])
    middle = b - plan.pitch / 2
    if column.status == "missed":
        link.path("line", d, "way edge ink3", dash="4 3")
        link.add(*glyphs.message(f"{link.key}/lost", "terminated", middle, lane, 8))
    else:
        link.path("line", d, "way edge flight", 3, dash="" if column.status == "told" else "2 6")
        took = f"+{format_wait(round(column.after * 1e9))}" if column.status == "told" else ""
        if lane == y:
            link.label("via", middle, y + 17, column.via, "t12 ink3 middle")
        text = took if lane == y else f"{column.via} {took}"
        link.label("took", middle, lane - 7, text, "t12 ink2 num middle")
    pen.add(link.group(sanitize_text(f"The {column.via or 'link'} from {column.parent} to {column.server}.")))


def _draw_listeners(pen: Pen, case: Case, column: Column, plan: Plan, top: float) -> float:
    """Draw one server's listeners below it, losses first, and return the y below them."""
    rows = list(column.listeners)
    drawn = any(
        c.status == "missed" or any(entry.fate == "lost" for entry in c.listeners) for c in case.columns
    )
    if case.loss is not None and case.loss.server == column.server and not drawn:
        rows.append(Listener("", "lost", "lost here"))
    rows.sort(key=lambda entry: (entry.fate != "lost", entry.fate == "passed", natural_key(entry.name)))
    hidden = rows[MAX_LISTENERS - 1 :] if rows[MAX_LISTENERS:] else []
    x, y, key = plan.x[column.server], top + 58, f"listener/{column.server}"
    width, marks = plan.pitch - (24 if column is plan.columns[-1] else 10), len(pen.marks)
    if not _fits_disc(column):
        name = boxes.text(f"srv/{column.server}/caption", column.server, "t12 w6")
        y = boxes.put(pen, name, x + 10, top + 35, width - 10) + 20
    for i, entry in enumerate(rows[: len(rows) - len(hidden)]):
        row = Pen(f"{key}/{i}")
        got, passed = entry.fate in ("delivered", "stored"), entry.fate == "passed"
        d = points_path([(x, top + R), (x, y), (x + (20 if entry.fate == "lost" else 40), y)], 8)
        row.path("way", d, "way edge line" if passed else "way edge flight", 1 if passed else 3)
        if entry.fate == "lost":
            row.add(*glyphs.message(f"{row.key}/lost", "terminated", x + 21, y, 8))
        elif entry.fate == "stored":
            row.rect("stored", x + 14, y - 7, 14, 14, "fill stored halo", 3)
        elif got:
            row.circle("copy", x + 21, y, 7, "fill flight halo")
        if entry.name:
            row.add(glyphs.port(f"{row.key}/port", x + 40, y, got))
            name = boxes.text(f"{row.key}/name", entry.name, "t13 ink2" if passed else "t13 w6")
            texts = boxes.stack(name, boxes.text(f"{row.key}/words", entry.words, "t12 ink2"), gap=-3)
            if name(width - 52).height > 40:  # more than two lines beside the port, so it goes below
                y = boxes.put(row, texts, x + 12, y + 9, width - 12) + 19
            else:
                y = boxes.put(row, texts, x + 52, y - 14, width - 52) + 19
        else:
            y = (
                boxes.put(
                    row, boxes.text(f"{row.key}/words", entry.words, "t12 w6"), x + 38, y - 9, width - 38
                )
                + 26
            )
        # The thick lines of the first rows are drawn last.
        pen.marks.insert(marks, row.group(sanitize_text(f"{entry.name or column.server}: {entry.words}.")))
    if hidden:
        pen.label(f"{key}/more", x + 52, y - 2, f"{len(hidden)} more", "t12 ink3")
    return y + (12 if hidden else -8)
