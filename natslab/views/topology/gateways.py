"""Draw the gateway connections between two clusters as one line per direction."""

from __future__ import annotations

from typing import Any

from natslab._util.text import format_int, format_interval, pluralize
from natslab.drawing.pen import Pen, label, path
from natslab.drawing.scene import Action, Group, Mark
from natslab.drawing.text import sanitize_text, text_width
from natslab.views.topology.curve import Curve
from natslab.views.topology.plan import NOTE, Box
from natslab.views.topology.state import Wire
from natslab.views.topology.summary import blocked_state
from natslab.views.topology.visible import Seen, gateway_bundles, total_rates
from natslab.views.topology.walls import LABEL_RISE, Walls, draw_wall, heal_action
from natslab.views.topology.wires import Rates, draw_cross, fault_actions, stroke_width

LINE_OFFSET = 8.0  # px between each of the two lines and the axis


def draw_gateways(topo: Seen, walls: Walls) -> list[Mark]:
    """Return one mark per pair of clusters joined by gateways, adding any walls to `walls`."""
    core = [b for b in topo.plan.boxes if b.side == "core"]
    marks: list[Mark] = []
    for a, b, wires in gateway_bundles(topo):
        left = next(box for box in core if box.group is a)
        right = next(box for box in core if box.group is b)
        adjacent = core.index(right) - core.index(left) == 1
        marks.append(_draw_pair(topo, walls, left, right, wires, adjacent))
    return marks


def _draw_pair(topo: Seen, walls: Walls, a: Box, b: Box, wires: list[Wire], adjacent: bool) -> Mark:
    """Return the gateway mark for two clusters; add a wall to `walls` if adjacent and fully blocked."""
    key = f"gw/{a.group.name}>{b.group.name}"
    rates = total_rates(topo, *wires) if topo.state.detail else None
    connected, blocked = sum(w.there for w in wires), [w for w in wires if w.blocked]
    classes, dash = "edge ink2", ""
    if any(w.state == "delayed" for w in wires):
        classes = "edge retry"
    elif not connected and not blocked:
        classes, dash = "edge line", "4 4"
    all_blocked = bool(blocked) and len(blocked) == len(wires)
    if adjacent:
        marks = _draw_adjacent(key, a, b, wires, rates, f"{classes} none", dash, all_blocked)
    else:
        marks = _draw_distant(key, a, b, wires, rates, f"{classes} none", dash or "7 5" * all_blocked)
    if all_blocked and adjacent:
        x = round((a.end + b.x) / 2, 2)
        y = a.top + 4, a.axis + 42
        walls.marks.append(
            draw_wall(
                f"wall/{key[3:]}", topo.state.now, x, y, blocked, a.top - LABEL_RISE, _cluster_names(a, b)
            )
        )
    return Group(key=key, marks=marks, **describe_gateways(a, b, wires, rates))


def describe_gateways(a: Box, b: Box, wires: list[Wire], rates: Rates) -> dict[str, Any]:
    """Return the tooltip, the data and the menu of the mark for the gateways between two clusters."""
    title = (
        f"Gateways between {sanitize_text(a.group.name)} and {sanitize_text(b.group.name)}: "
        f"{format_status(wires)}."
    )
    if rates is not None:
        from_, back = (pluralize(round(r), "message") for r in rates)
        title += f" {from_} per second from {sanitize_text(a.group.name)}, and {back} in the other direction."
    return {
        "title": title,
        "state": {"connections": sum(w.there for w in wires)},
        "actions": _build_actions(wires, _cluster_names(a, b)),
        "classes": "menu" if any(w.is_managed for w in wires) else "",
    }


def format_status(wires: list[Wire]) -> str:
    """Return the gateways' status, e.g. "1 of 4 cut", "+200 ms each way" or "4 connections".

    If all are blocked, the text does not say so: it is the connection count, or "no connection".
    """
    blocked = [w for w in wires if w.blocked]
    if blocked and len(blocked) < len(wires):
        return f"{len(blocked)} of {len(wires)} {blocked_state(blocked)}"
    slow = next((w for w in wires if w.state == "delayed"), None)
    if slow is not None:
        return f"+{format_interval(slow.delay)} each way"
    connected = sum(w.there for w in wires)
    return pluralize(connected, "connection") if connected else "no connection"


def _cluster_names(a: Box, b: Box) -> tuple[str, str]:
    """Return the cluster names of two panels, for use as command arguments."""
    return a.group.name, b.group.name


def _build_actions(wires: list[Wire], ends: tuple[str, str]) -> list[Action]:
    """Return Heal if any gateway link is not open, else Cut, Hold and Delay; [] for unmanaged links."""
    changed = [w for w in wires if w.state != "open"]
    if changed:
        return [heal_action(changed, ends)]
    return fault_actions(*ends) if any(w.is_managed for w in wires) else []


def _draw_adjacent(
    key: str, a: Box, b: Box, wires: list[Wire], rates: Rates, classes: str, dash: str, all_blocked: bool
) -> list[Mark]:
    """Return two lines, one per direction, with rates and status in the gap between adjacent panels."""
    x0, x1 = a.end + 4, b.x - 4
    x = round((x0 + x1) / 2, 2)
    pen = Pen(key)
    for i, y in enumerate((a.axis - LINE_OFFSET, a.axis + LINE_OFFSET)):
        per_second = None if rates is None else rates[i]
        width = max(2.0, stroke_width((per_second or 0.0, 0.0)))
        pieces = [(x0, x - 14), (x + 7, x1)] if all_blocked else [(x0, x1)]
        d = "".join(f"M{p:g} {y:g}H{q:g}" for p, q in pieces)
        pen.path(f"way{i}", d, classes, width, dash=dash)
        if all_blocked and blocked_state(wires) == "cut":
            pen.add(draw_cross(f"{key}/cross{i}", x - 10, y))
        if per_second is not None and round(per_second) > 0:
            text = f"← {format_int(round(per_second))}" if i else f"{format_int(round(per_second))} →"
            baseline = y + 19 if i else y - 11
            pen.label(f"rate{i}", x, baseline, text, "t12 w6 num middle")
    pen.label("word", x, a.title, "gateways", "t12 middle")
    if text_width(format_status(wires), "t12") <= x1 - x0 + 4:
        pen.label("note", x, a.title + NOTE, format_status(wires), "t12 ink3 middle")
    return pen.marks


def trace_gateway(a: Box, b: Box, *, is_adjacent: bool) -> Curve:
    """Return the line from one cluster's panel to another's."""
    side = 1 if a.x < b.x else -1
    if is_adjacent:
        x0, x1 = (a.end + 4, b.x - 4) if a.x < b.x else (a.x - 4, b.end + 4)
        return Curve.straight((x0, a.axis - side * LINE_OFFSET), (x1, a.axis - side * LINE_OFFSET))
    y = a.bottom
    return Curve((a.middle, y), (a.middle + 30 * side, y + 36), (b.middle - 30 * side, y + 36), (b.middle, y))


def _draw_distant(
    key: str, a: Box, b: Box, wires: list[Wire], rates: Rates, classes: str, dash: str
) -> list[Mark]:
    """Return two marks, a curve and its label, that join non-adjacent panels below those between them."""
    curve = trace_gateway(a, b, is_adjacent=False)
    text = blocked_state(wires) if all(w.blocked for w in wires) else format_status(wires)
    if rates is not None and round(sum(rates)) > 0:
        text = f"{format_int(round(rates[0]))} →, ← {format_int(round(rates[1]))}"
    x, low = curve.at(0.5)
    return [
        path(f"{key}/way", curve.path(), classes, max(2.0, stroke_width(rates)), dash=dash),
        label(f"{key}/rate", x, low - 7, text, "t12 ink2 num middle"),
    ]
