"""Draw the upper half of the journey picture: the publisher, the servers and their listeners."""

from __future__ import annotations

from dataclasses import dataclass
from itertools import groupby

from natslab._util.text import format_wait, natural_key, pluralize
from natslab.drawing import glyphs
from natslab.drawing.pen import Pen
from natslab.drawing.scene import WIDTH
from natslab.drawing.shapes import points_path
from natslab.drawing.text import fit, sanitize_text, text_width
from natslab.views.journey.case import Case, Column, Listener
from natslab.views.journey.state import State

R = 20  # radius of a server
LANE = 22  # px between links that pass over other servers
ROW, MAX_LISTENERS = 36, 4  # listener pitch; listeners drawn per server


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
    left, limit = (214, 4) if width == WIDTH else (52, 3)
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
    wide, first = plan.width == WIDTH, plan.x[plan.columns[0].server]
    joined = [c for c in plan.columns if c.parent and c.parent in plan.x]
    over = [c for c in joined if plan.x[c.server] - plan.x[c.parent] > plan.pitch]
    top += 0 if wide else 40
    y = top + 44 + LANE * len(over)
    for cluster, group in groupby(plan.columns, lambda c: state.clusters.get(c.server, "")):
        xs = [plan.x[c.server] for c in group]
        if cluster and xs[1:]:
            span, height = xs[-1] - xs[0] + 84, y + 32 - top
            pen.rect(f"hull/{xs[0]}", xs[0] - 42, top, span, height, "edge hair base-floor", 12)
            pen.label(
                f"hull/{xs[0]}/name", xs[0] + 12, top + 16, f"cluster {cluster}", "t11 ink3", max_width=140
            )

    publisher = Pen(f"pub/{case.publisher}")
    start, text_x, max_width = ((150.0, y), 24.0, 118) if wide else ((first, top - 26), first + 16, 380)
    publisher.path("way", points_path([start, (first, y)]), "way edge flight", 3)
    publisher.add(glyphs.port(f"{publisher.key}/port", *start))
    publisher.label("name", text_x, start[1] - 3, case.publisher, "t14 w6", max_width=max_width)
    publisher.label("subject", text_x, start[1] + 13, case.subject, "t11 mono ink2", max_width=max_width)
    pen.add(publisher.group(sanitize_text(f"{case.publisher} published to {case.subject}.")))

    for column in sorted(joined, key=lambda c: c.status == "told"):
        _draw_link(pen, column, plan, y, y - 14 - LANE * (over.index(column) + 1) if column in over else y)
    bottom = max(_draw_listeners(pen, case, column, plan, y) for column in plan.columns)
    for column in plan.columns:
        _draw_server(pen, column, plan.x[column.server], y)
    if rest := [c for c in case.columns if c.server not in plan.x]:
        pen.label(
            "more", 24, bottom + 4, f"and {pluralize(len(rest), 'more server')} (see the table)", "t11 ink3"
        )
        for i, column in enumerate(rest):
            x = 244 + i * min(14, 200 / len(rest))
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


def _draw_server(pen: Pen, column: Column, x: float, y: float) -> None:
    """Draw a server's named disc at (x, y), dashed if it sent no trace or never got the message."""
    disc, reported = Pen(f"srv/{column.server}"), column.status == "told"
    classes = f"{'t13' if len(column.server) < 4 else 't11'} w6 middle"
    half = max(R, min(36, text_width(column.server, classes) / 2 + 5))
    edge = "edge ink base-ground" if reported else "edge ink3 base-ground dash"
    disc.rect("disc", -half, -R, 2 * half, 2 * R, edge, R, width=2 if reported else 1.25)
    disc.label(
        "name",
        0,
        4.5,
        fit(column.server, 2 * half - 4, classes, 3),
        classes if reported else f"{classes} ink3",
    )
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
            link.label("via", middle, y + 17, column.via, "t11 ink3 middle")
        text = took if lane == y else f"{column.via} {took}"
        link.label("took", middle, lane - 7, text, "t11 ink2 num middle")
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
    x, max_width = plan.x[column.server], plan.pitch - 62
    bottom = top + 58 + ROW * (len(rows) - len(hidden))
    # thick lines are drawn last
    for i, entry in reversed(list(enumerate(rows[: len(rows) - len(hidden)]))):
        row, y = Pen(f"listener/{column.server}/{i}"), top + 58 + ROW * i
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
            row.label(
                "name", x + 52, y - 1, entry.name, "t13 ink2" if passed else "t13 w6", max_width=max_width
            )
            row.label("words", x + 52, y + 13, entry.words, "t11 ink2", max_width=max_width)
        else:
            row.label("words", x + 38, y + 4, entry.words, "t12 w6", max_width=max_width + 14)
        pen.add(row.group(sanitize_text(f"{entry.name or column.server}: {entry.words}.")))
    if hidden:
        pen.label(f"listener/{column.server}/more", x + 52, bottom - 2, f"{len(hidden)} more", "t11 ink3")
    return bottom + (12 if hidden else -8)
