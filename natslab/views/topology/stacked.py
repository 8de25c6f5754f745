"""Draw the topology's panels one below the other, for when they do not fit side by side.

A link between two panels runs down the gutter on their left, and ends at a line of text in the lower one.
"""

from __future__ import annotations

from typing import Any, NamedTuple

from natslab._util.text import format_int
from natslab.drawing import boxes
from natslab.drawing.boxes import Element, Frame, Sheet
from natslab.drawing.layout import Point
from natslab.drawing.pen import Pen
from natslab.drawing.scene import Mark
from natslab.drawing.shapes import points_path
from natslab.views.topology.gateways import describe_gateways, format_status
from natslab.views.topology.labels import format_link_state, tag_servers
from natslab.views.topology.panels import describe_panel, draw_caption, list_clients
from natslab.views.topology.plan import AXIS, GUTTER, LABELS, PADDING, Box, R, place_servers, sag_depth
from natslab.views.topology.sides import partitions_of
from natslab.views.topology.state import Wire
from natslab.views.topology.summary import blocked_state
from natslab.views.topology.visible import (
    Seen,
    count_stored_since,
    gateway_bundles,
    single_links,
    total_rates,
)
from natslab.views.topology.walls import format_age
from natslab.views.topology.wires import describe_link, draw_cross, list_subjects, stroke_width

#: The points of the line from one server to another.
Ways = dict[tuple[str, str], list[Point]]


class _Bridge(NamedTuple):
    """The links that one line stands for, between the panels with these indexes."""

    key: str
    upper: int
    lower: int
    wires: list[Wire]
    text: Element
    fields: dict[str, Any]  # of its mark


def draw_stack(topo: Seen) -> tuple[list[Mark], Ways]:
    """Return the panels and the links between them. This gives the panels and their servers their places."""
    plan, bridges = topo.plan, _list_bridges(topo)
    panels = (
        _draw_panel(topo, box, [bridge for bridge in bridges if bridge.lower == i])
        for i, box in enumerate(plan.boxes)
    )
    sheet = boxes.lay_out(boxes.pad(boxes.stack(*panels, gap=10), plan.boxes[0].x - LABELS), plan.width)
    plan.bottom = sheet.bottom
    for box in plan.boxes:
        area = sheet.frames[f"area/{box.nodes[0].name}"]
        box.axis = area.top + _measure_rise(topo, box)
        box.top = box.axis - AXIS  # a partition's wall and its label are placed from there
        place_servers(plan, box, area.x)
    ways: Ways = {}
    for lane, bridge in enumerate(bridges):
        points = _trace_bridge(topo, sheet, bridges, lane)
        sheet.marks.append(_draw_bridge(topo, bridge, points))
        for wire in bridge.wires:
            a, b = (wire.a, wire.b) if plan.box(wire.a) is plan.boxes[bridge.upper] else (wire.b, wire.a)
            ways[a, b], ways[b, a] = points, points[::-1]
    return sheet.marks, ways


def _list_bridges(topo: Seen) -> list[_Bridge]:
    """Return the gateways and the other links between panels, the shortest first."""
    panels, bridges = topo.plan.boxes, []
    index = {node.name: i for i, box in enumerate(panels) for node in box.nodes}
    for a, b, wires in gateway_bundles(topo):
        key, upper, lower = f"gw/{a.name}>{b.name}", index[a.nodes[0].name], index[b.nodes[0].name]
        rates = total_rates(topo, *wires) if topo.state.detail else None
        text = _draw_text(topo, key, f"gateways to {a.name}", wires, format_status(wires))
        fields = describe_gateways(panels[upper], panels[lower], wires, rates)
        bridges.append(_Bridge(key, upper, lower, wires, text, fields))
    for wire in single_links(topo):
        (upper, far), (lower, near) = sorted((index[name], name) for name in (wire.a, wire.b))
        if upper != lower:
            name = wire.type + f" from {near}" * (len(panels[lower].nodes) > 1) + f" to {far}"
            status = format_link_state(wire)
            text = _draw_text(topo, wire.key, name, [wire], status * (status != "open"))
            text = boxes.stack(text, list_subjects(wire) if topo.state.detail else None, gap=0)
            fields = describe_link(wire, total_rates(topo, wire))
            bridges.append(_Bridge(wire.key, upper, lower, [wire], text, fields))
    return sorted(bridges, key=lambda bridge: (bridge.lower - bridge.upper, bridge.upper))


def _draw_text(topo: Seen, key: str, name: str, wires: list[Wire], status: str) -> Element:
    """Return the name of a line between two panels, its status or fault, and in detail its rate."""
    if all(wire.blocked for wire in wires):
        status = f"{blocked_state(wires)} {format_age(topo.state.now, wires)}"
    if wires[0].type == "leafnode" and (stored := count_stored_since(topo.state, wires[0])) > 0:
        status += f", {format_int(stored)} stored since"
    rate = round(sum(total_rates(topo, *wires) or ())) * topo.state.detail
    return boxes.wrap(
        boxes.text(f"{key}/word", name, "t12 ink2"),
        boxes.text(f"{key}/note", status, "t12 w6" if any(w.state != "open" for w in wires) else "t12 ink3"),
        boxes.text(f"{key}/rate", f"{format_int(rate)} a second" * bool(rate), "t12 ink3 num"),
        gap=10,
        line_gap=0,
    )


def _measure_rise(topo: Seen, box: Box) -> float:
    """Return the pixels above the centres of a panel's servers, which a partition's label increases."""
    if len(box.nodes) == 1:
        return R + 6
    return AXIS if len(partitions_of(box.group, topo.wires)) > 1 else topo.plan.r + 14


def _draw_panel(topo: Seen, box: Box, bridges: list[_Bridge]) -> Element:
    """Return a panel with the texts of its incoming links, its caption and clients, and room for servers."""
    count, radius = len(box.nodes), topo.plan.radius(box.nodes[0].name)
    has_word = any(node.state != "up" or node.version != topo.nodes[0].version for node in topo.nodes)
    drop = max(radius + (24 if has_word or count > 1 else 4), sag_depth(count, count - 1) + 22)
    area = boxes.figure(_measure_rise(topo, box) + drop, lambda at: (), key=f"area/{box.nodes[0].name}")
    tags = tag_servers(box, radius)
    clients = [list_clients(topo, node, tags[node.name] * (count > 1)) for node in box.nodes]
    if count == 1:
        body = boxes.row((area, 2 * R + 14), (boxes.stack(draw_caption(topo, box), *clients, gap=2), None))
    else:
        body = boxes.stack(draw_caption(topo, box), area, *clients, gap=2)
    content = boxes.stack(*(bridge.text for bridge in bridges), body)
    key, title = f"group/{box.group.name}/box", describe_panel(topo, box)
    return boxes.panel(key, content, "panel fill", padding=(PADDING, 8), title=title)


def _trace_bridge(topo: Seen, sheet: Sheet, bridges: list[_Bridge], lane: int) -> list[Point]:
    """Return the corners of the line in this lane, from its upper panel to its text in the lower one."""
    bridge = bridges[lane]
    start: Frame = sheet.frames[f"group/{topo.plan.boxes[bridge.upper].group.name}/box"]
    siblings = [each for each in bridges if each.upper == bridge.upper]
    pitch = min(12.0, (start.bottom - start.top - 30) / len(siblings))
    x = start.left - 16 - lane * min(12.0, (GUTTER - 12) / max(1, len(bridges) - 1))
    y0, y1 = start.bottom - 16 - pitch * siblings.index(bridge), sheet.frames[f"{bridge.key}/word"].top + 8.5
    return [(start.left, y0), (x, y0), (x, y1), (start.left + 5, y1)]


def _draw_bridge(topo: Seen, bridge: _Bridge, points: list[Point]) -> Mark:
    """Return the line between two panels, with a cross at its end if it is cut."""
    wires, pen = bridge.wires, Pen(bridge.key)
    ink, dash, is_blocked = "ink2", "3 3" * (wires[0].type == "leafnode"), all(wire.blocked for wire in wires)
    if is_blocked or not any(wire.there for wire in wires):
        ink, dash = "dead" if is_blocked else "line", "4 4"
    elif any(wire.state == "delayed" for wire in wires):
        ink = "retry"
    width = max(1.5, stroke_width(total_rates(topo, *wires)))
    pen.path("line", points_path(points), f"edge {ink} none", width, dash=dash)
    if is_blocked and blocked_state(wires) == "cut":
        pen.add(draw_cross(f"{bridge.key}/cross", points[-1][0] - 5, points[-1][1]))
    return pen.group(**bridge.fields)
