"""Draw the individual links of the topology picture: routes and leafnode connections."""

from __future__ import annotations

import math
from typing import Any

from natslab._util.text import command, format_int, format_interval, join_names, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Element
from natslab.drawing.pen import Pen, label, path
from natslab.drawing.scene import Action, Mark
from natslab.drawing.shapes import cross
from natslab.drawing.text import isolate, sanitize_text, short_name, text_width
from natslab.views.topology.curve import Curve, Elbow
from natslab.views.topology.labels import format_link_state
from natslab.views.topology.plan import MAX_LABELLED, PADDING, Box, link_curve
from natslab.views.topology.state import Wire
from natslab.views.topology.visible import (
    Seen,
    count_stored_since,
    count_subjects,
    subjects_to_hub,
    subjects_to_leaf,
    total_rates,
)
from natslab.views.topology.walls import Walls, heal_action

DELAY = "200ms"  # the delay that the Delay action sets
LINES, LINE = 3, 15.0  # subjects under a leafnode link: maximum lines, line pitch
MIN_CROSS_GAP = 11.0  # px; closer crosses are drawn as one

Rates = tuple[float, float] | None


def stroke_width(rates: Rates) -> float:
    """Return a link's stroke width: log10 of its total messages per second, at least 1."""
    return round(max(1.0, math.log10(max(1.0, sum(rates)))), 2) if rates is not None else 1.0


def draw_cross(key: str, x: float, y: float) -> Mark:
    """Return the cross that marks where messages on a cut link are lost."""
    return path(key, cross(round(x, 2), round(y, 2), 4.5), "edge dead round", 2)


def draw_links(topo: Seen, walls: Walls, wires: list[Wire]) -> list[Mark]:
    """Return a mark for each of these links, adding walls for blocked ones to `walls`."""
    live = {n.name for n in topo.nodes if n.live}
    crossed: list[tuple[float, float]] = []
    marks: list[Mark] = []
    for wire in wires:
        curve = link_curve(topo.plan, wire)
        if curve is not None:
            marks.append(_draw_link(topo, walls, wire, curve, {wire.a, wire.b} <= live, crossed))
    return marks


def _draw_link(
    topo: Seen,
    walls: Walls,
    wire: Wire,
    curve: Curve | Elbow,
    both_up: bool,
    crossed: list[tuple[float, float]],
) -> Mark:
    """Return one link's mark with its rate and actions; add its wall to `walls`, its cross to `crossed`."""
    rates = total_rates(topo, wire)
    classes, width, dash = "edge ink2", stroke_width(rates), ""
    if wire.type == "leafnode":
        width, dash = max(1.5, width), "3 3"
    if wire.state == "delayed":
        classes, width = "edge retry", max(2.0, width)
    if not both_up or not (wire.there or wire.blocked):
        classes, width, dash = "edge line", 1.0, dash or "4 4"
    if wire.blocked:
        walls.ensure_wall(wire, curve)
    pen = Pen(wire.key)
    for i, x in enumerate(walls.gates.get(wire.key, [])):
        # Open a gap in the wall where this link passes through.
        a, b = sorted((curve.t_at_x(x - 9), curve.t_at_x(x + 9)))
        pen.path(f"gate{i}", curve.path(a, b), "edge panel none", 11)
    pieces, stop = _split_at_walls(wire, curve, walls)
    for i, (t0, t1) in enumerate(pieces):
        pen.path(f"line{i or ''}", curve.path(t0, t1), f"{classes} none", width, dash=dash)
    if stop is not None and wire.state == "cut":
        x, y = curve.at(stop)
        if all(abs(x - p) + abs(y - q) > MIN_CROSS_GAP for p, q in crossed):
            crossed.append((x, y))
            pen.add(draw_cross(f"{wire.key}/cross", x, y))
    pen.add(*_draw_label(topo, wire, curve, rates))
    if wire.type == "leafnode":
        pen.add(*_draw_leaf_details(topo, wire))
    return pen.group(**describe_link(wire, rates))


def describe_link(wire: Wire, rates: Rates) -> dict[str, Any]:
    """Return the tooltip, the data and the menu of a link's mark."""
    return {
        "title": _format_tooltip(wire, rates),
        "state": _link_details(wire, rates),
        "actions": link_actions(wire),
        "classes": "menu" if wire.is_managed else "",
        "light": [f"srv/{wire.a}", f"srv/{wire.b}"],
    }


def _split_at_walls(
    wire: Wire, curve: Curve | Elbow, walls: Walls
) -> tuple[list[tuple[float, float]], float | None]:
    """Return the (t0, t1) ranges of a link's curve to draw, and the t of its cross (None if unblocked)."""
    if not wire.blocked:
        return [(0.0, 1.0)], None
    (x0, _), (x1, _) = curve.ends
    direction = 1 if x1 > x0 else -1
    pieces, start = [], 0.0
    stops = sorted(walls.stops[wire.key], key=lambda x: x * direction)
    for x in stops:
        # The cross is drawn to the left of the wall.
        before, after = (14, 7) if direction > 0 else (7, 14)
        pieces.append((start, curve.t_at_x(x - direction * before)))
        start = curve.t_at_x(x + direction * after)
    pieces.append((start, 1.0))
    return [(a, b) for a, b in pieces if b - a > 0.01], curve.t_at_x(stops[0] - 10)


def _draw_label(topo: Seen, wire: Wire, curve: Curve | Elbow, rates: Rates) -> list[Mark]:
    """Return a list with the label of a link's delay or messages per second; [] if idle or too wide.

    The simple level names a working link's type instead of its rate.
    """
    text = ""
    if not topo.state.detail:
        text = wire.type if wire.there and not wire.blocked else ""
    elif rates is not None and sum(rates) >= 0.5:
        text = format_int(round(sum(rates)))
    if wire.state == "delayed":
        text = f"+{format_interval(wire.delay)}"
    box_a, box_b = topo.plan.box(wire.a), topo.plan.box(wire.b)
    (x0, y0), (x1, y1) = curve.ends
    x, y = curve.at(0.5)
    max_width = abs(x1 - x0) + 2
    if isinstance(curve, Elbow):
        a, b = topo.plan.gap(box_a, box_b) if box_a is not None and box_b is not None else (x0, x1)
        x, y, max_width = (a + b) / 2, max(y0, y1), b - a
    flat = isinstance(curve, Elbow) or abs(y - y0) < 1
    if flat and not isinstance(curve, Elbow):
        # The leader's outer ring and badge take up some of the space.
        leaders = {topo.leads(g) for g in topo.groups}
        left, right = (wire.a, wire.b) if x0 < x1 else (wire.b, wire.a)
        low, high = min(x0, x1) + 13 * (left in leaders), max(x0, x1) - 6 * (right in leaders)
        x, max_width = (low + high) / 2, high - low + 2
    if not flat:
        clear = box_a is not None and box_a is box_b and len(box_a.nodes) <= MAX_LABELLED
        # Among more than three servers, other links pass under a curved one, and would cross out its type.
        is_type = text == wire.type and box_a is not None and len(box_a.nodes) > 3
        max_width = topo.plan.pitch - 6 if clear and not is_type else 0.0
    if not text or text_width(text, "t12") > max_width:
        return []
    strong, kind = (" w6", "late") if wire.state == "delayed" else (" ink2", "rate")
    return [label(f"{wire.key}/{kind}", x, y - 9 if flat else y + 15, text, f"t12 num middle{strong}")]


# --- leafnodes --------------------------------------------------------------------------------


def _find_leaf(topo: Seen, wire: Wire) -> tuple[Box, Box] | None:
    """Return the leafnode's panel and the hub's, if a link joins two such panels."""
    box_a, box_b = topo.plan.box(wire.a), topo.plan.box(wire.b)
    if wire.type != "leafnode" or box_a is None or box_b is None or box_a.group.leaf == box_b.group.leaf:
        return None
    return (box_a, box_b) if box_a.group.leaf else (box_b, box_a)


def _fit_subjects(topo: Seen, wire: Wire, leaf: Box, hub: Box) -> list[tuple[str, str]] | None:
    """Return the (text, suffix) lines of subjects below a leafnode link; None if one is too long for that."""
    x0, x1 = topo.plan.gap(leaf, hub)
    arrows = "→←" if (leaf.side == "left") == (wire.a in leaf.group.names) else "←→"
    directions = zip((subjects_to_hub(wire), subjects_to_leaf(wire)), arrows, strict=True)
    lines = _layout_subjects([each for each in directions if each[0] and topo.state.detail], x1 - x0 - 6)
    fits = all(text_width(text, "t12 mono") + text_width(tail, "t12") <= x1 - x0 for text, tail in lines)
    return lines if fits else None


def has_long_subjects(topo: Seen, wire: Wire) -> bool:
    """Return whether a leafnode link's subjects have no room below it."""
    panels = _find_leaf(topo, wire)
    return panels is not None and _fit_subjects(topo, wire, *panels) is None


def list_subjects(wire: Wire, *, has_ends: bool = False) -> Element:
    """Return a leafnode link's first subjects in each direction; `has_ends` also names their origin."""
    lines = []
    for a, b, subjects in ((wire.a, wire.b, subjects_to_hub(wire)), (wire.b, wire.a, subjects_to_leaf(wire))):
        key, font = f"{wire.key}/to/{b}", "t12 mono" + " strike ink3" * wire.blocked
        more = f"and {count_subjects(subjects, LINES).format()} more" * (len(subjects) > LINES)
        way = (f"from {a} " * has_ends + f"to {b}:") * bool(subjects)
        shown = (boxes.text(f"{key}/{i}/name", subject, font) for i, subject in enumerate(subjects[:LINES]))
        texts = boxes.text(key, way, "t12 ink3"), *shown, boxes.text(f"{key}/more", more, "t12 ink3")
        lines.append(boxes.wrap(*texts, gap=10, line_gap=0))
    return boxes.stack(*lines, gap=0)


def _draw_leaf_details(topo: Seen, wire: Wire) -> list[Mark]:
    """Return the marks for a leafnode link's subjects and for messages stored while it is blocked.

    Return [] unless it joins a drawn leafnode panel to a hub panel.
    """
    if (panels := _find_leaf(topo, wire)) is None:
        return []
    leaf, x, font = panels[0], sum(topo.plan.gap(*panels)) / 2, "t12 mono" + " strike ink3" * wire.blocked
    marks: list[Mark] = [
        label(
            f"{wire.key}/subject{i}", x, leaf.title + LINE * i, [(text, f"{font} middle"), (tail, "t12 ink3")]
        )
        for i, (text, tail) in enumerate(_fit_subjects(topo, wire, *panels) or ())
    ]
    count = count_stored_since(topo.state, wire)
    if count > 0 and leaf.group.domain and wire.a in leaf.group.names:
        marks += _draw_stored(wire, leaf, count)
    return marks


def _layout_subjects(directions: list[tuple[list[str], str]], max_width: float) -> list[tuple[str, str]]:
    """Return at most LINES (text, suffix) lines for the (subjects, arrow) pairs of both directions."""
    needs = [len(_wrap_subjects(subjects, arrow, max_width, LINES)) for subjects, arrow in directions]
    # Each direction gets at least one line; the first gets all that the second leaves.
    second = min(needs[1], LINES - 1 if needs[0] == 1 else 1) if len(needs) > 1 else 0
    shares = [LINES - second, second]
    return [
        line
        for (subjects, arrow), max_lines in zip(directions, shares, strict=False)
        for line in _wrap_subjects(subjects, arrow, max_width, max_lines)
    ]


def _wrap_subjects(
    subjects: list[str], arrow: str, max_width: float, max_lines: int
) -> list[tuple[str, str]]:
    """Return subjects wrapped into (text, arrow suffix) lines; the last suffix counts those omitted."""
    lines: list[tuple[str, str]] = []
    rest = subjects
    while rest and len(lines) < max_lines:
        for take in range(len(rest), 0, -1):
            omitted = len(rest) - take if len(lines) == max_lines - 1 else 0
            more = f" +{omitted}" if count_subjects(subjects).is_exact else " +more"
            text, tail = ", ".join(rest[:take]), f"{more * bool(omitted)} {arrow}"
            if take == 1 or text_width(text, "t12 mono") + text_width(tail, "t12") <= max_width:
                lines.append((isolate(text), tail))
                rest = rest[take:]
                break
    return lines


def _draw_stored(wire: Wire, leaf: Box, count: int) -> list[Mark]:
    """Return the marks in a leafnode's panel for `count` messages stored since its link was blocked."""
    y, slots = leaf.title - 19, min(2, count)
    number, suffix = format_int(count), " stored"
    width = text_width(number, "t12 w6") + text_width(suffix, "t12")
    if 13 * slots + 4 + width > leaf.w - 18:
        slots, suffix = 0, suffix if leaf.slim and width <= leaf.w - 18 else ""
    pen, x = Pen(wire.key), leaf.x + PADDING
    for i in range(slots):
        pen.rect(f"slot{i}", x + 13 * i, y - 10, 11, 11, "stored edge base-ground", 2.5, width=1.5)
    x += 13 * slots + 4 if slots else 0
    pen.label("stored", x, y, [(number, "t12 w6 num"), (suffix, "t12 ink2")])
    return pen.marks


# --- tooltips and actions ---------------------------------------------------------------------


def _format_tooltip(wire: Wire, rates: Rates) -> str:
    """Return a link's tooltip: its state, rates, leafnode subjects and why it is not connected."""
    a, b = short_name(wire.a), short_name(wire.b)
    text = f"The {wire.type} between {a} and {b} is {format_link_state(wire)}."
    if wire.type == "leafnode":
        text += f" The connection is always opened by {a}, never by {b}."
    if rates is not None:
        text += (
            f" It carries {pluralize(round(rates[0]), 'message')} per second from {a} and "
            f"{format_int(round(rates[1]))} in the other direction, including server traffic."
        )
    for server, subjects in ((b, subjects_to_hub(wire)), (a, subjects_to_leaf(wire))):
        rest = [f"{count_subjects(subjects, 6).format()} more"] * (len(subjects) > 6)
        text += f" {server} has interest in {join_names([*subjects[:6], *rest])}." * bool(subjects)
    if wire.why:
        text += f" {sanitize_text(wire.why)}."
    return text


def _link_details(wire: Wire, rates: Rates) -> dict[str, object]:
    """Return a link's state, rates and account as a dict for the inspector."""
    details: dict[str, object] = {"state": format_link_state(wire)}
    if rates is not None:
        details["per second"] = f"{format_int(round(rates[0]))} out, {format_int(round(rates[1]))} back"
    if wire.account:
        details["account"] = sanitize_text(wire.account)
    return details


def link_actions(wire: Wire) -> list[Action]:
    """Return Cut, Hold and Delay for an open managed link, Heal for a faulted one, else []."""
    if not wire.is_managed:
        return []
    return fault_actions(wire.a, wire.b) if wire.state == "open" else [heal_action([wire])]


def fault_actions(a: str, b: str) -> list[Action]:
    """Return the Cut, Hold and Delay actions for the links between two servers or clusters."""
    return [
        Action(command("natslab cut", a, b), "Cut", "X", "┇", cross=True),
        Action(command("natslab hold", a, b), "Hold", "H", "‖"),
        Action(command("natslab delay", a, b, DELAY), "Delay 0.2 s", "D", "…"),
    ]
