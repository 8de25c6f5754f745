"""Compute the topology picture's layout. Positions depend only on names, so they stay stable."""

from __future__ import annotations

from collections.abc import Callable
from itertools import pairwise

import msgspec

from natslab._util.text import natural_key
from natslab.drawing.layout import Point
from natslab.drawing.scene import WIDTH
from natslab.drawing.text import text_width
from natslab.views.topology.curve import Curve, Elbow
from natslab.views.topology.sides import Group, links_between
from natslab.views.topology.state import Node, State, Wire

LABELS, LEFT = 24.0, 112.0  # x of the row labels; x of everything else
CLIENTS = 170.0  # baseline of the lowest line of clients
TOP, AXIS = 198.0, 70.0  # top of the panels; from there to the servers' centres
MARGIN = 12.0  # from a cluster to the outline of its supercluster
ROW = 100.0  # vertical gap between panels, which holds the clients
PITCH = (46.0, 58.0, 170.0)  # server to server: when crowded, normal minimum, maximum
GATEWAY_GAP, LEAF_GAP, PLAIN_GAP = (100.0, 150.0), (112.0, 170.0), (56.0, 120.0)  # gaps: (min, max)
NARROW_GAP = 60.0  # minimum gap between clusters in a narrow picture
MAX_LABELLED = 5  # in larger clusters the curved links have no space for rates
SINGLE_WIDTH = 140.0  # the width of a panel with one server
SLIM_WIDTH = 100.0  # the same, when three such panels share a narrow picture
MAX_SERVERS, MAX_LEAFS, MAX_CLUSTERS = 7, 6, 3  # drawn: servers per cluster, leafnodes, clusters
LANE, LINES, LINE = 80.0, 4, 15.0  # client names: least column width, lines per column, line pitch


class Box(msgspec.Struct):
    """The panel of a cluster or single server, with its position in pixels."""

    group: Group
    nodes: list[Node]  # the servers that are drawn
    side: str  # core | left | right
    row: int = 0
    slim: bool = False
    x: float = 0.0
    w: float = 0.0
    top: float = TOP
    axis: float = TOP + AXIS
    title: float = 0.0  # baseline of the caption's first line
    bottom: float = 0.0

    @property
    def end(self) -> float:
        """The x of the panel's right edge."""
        return self.x + self.w

    @property
    def middle(self) -> float:
        """The x of the panel's centre."""
        return self.x + self.w / 2

    @property
    def hidden(self) -> int:
        """The number of the group's servers that are not drawn for lack of space."""
        return len(self.group.nodes) - sum(node.state != "removed" for node in self.nodes)


NOTE, R = 18.0, 26.0  # from a title to its note; radius of a server
PADDING = 12.0  # beside a panel's caption
GUTTER = 44.0  # to the left of stacked panels, for the links between them


class Plan(msgspec.Struct):
    """The layout of one topology picture, in pixels."""

    boxes: list[Box]
    places: dict[str, tuple[float, float]]  # centre of each server
    r: float  # radius of a server that shares its panel
    pitch: float
    labels: bool  # whether the row labels are drawn on the left
    rest: list[Group]  # groups that are not drawn
    width: int  # of the picture
    is_stacked: bool = False  # the panels are one below the other, because they do not fit side by side
    is_supercluster: bool = False
    outline: tuple[float, float, float, float] | None = None  # x, y, w, h of the supercluster
    bottom: float = 0.0

    @property
    def right(self) -> float:
        """The x of the picture's right margin."""
        return self.width - LABELS

    def box(self, name: str) -> Box | None:
        """Return the panel in which server `name` is drawn, or None."""
        return next((b for b in self.boxes if any(n.name == name for n in b.nodes)), None)

    def gap(self, one: Box, other: Box) -> tuple[float, float]:
        """Return the x range of the gap to the right of the leftmost of two panels.

        A gap between a leafnode and a supercluster excludes the supercluster's outline.
        """
        left, right = (one, other) if one.x < other.x else (other, one)
        x0, x1 = left.end, min([b.x for b in self.boxes if b.x > left.x] or [right.x])
        if self.outline is not None and left.side != right.side:
            ox, _, ow, _ = self.outline
            x0 = ox + ow if left.side == "core" else x0
            x1 = ox if right.side == "core" else x1
        return x0, x1

    def radius(self, name: str) -> float:
        """Return the radius of a server's circle: R if it is alone in its panel, else the shared `r`."""
        box = self.box(name)
        return R if box is not None and len(box.nodes) == 1 else self.r

    def room(self, name: str) -> float:
        """Return the width available to a server's clients; 0 if the server is not drawn."""
        box = self.box(name)
        if box is None:
            return 0.0
        if len(box.nodes) > 1:
            return self.pitch
        return min(
            2 * (self.right - box.middle),
            2 * (box.middle - (LEFT if self.labels else LABELS)),
            max(box.w + 24, 40.0 if len(self.boxes) > 1 else 900.0),
        )


def plan_topology(state: State, groups: list[Group], wires: list[Wire]) -> Plan:
    """Return the widest-spaced layout that fits. Panels that do not fit side by side are stacked.

    Everything has its x; `place_rows` or the stacked drawing then gives it its y.
    """
    leafs = [g for g in groups if g.leaf]
    core = [g for g in groups if not g.leaf]
    rest = core[MAX_CLUSTERS:] + leafs[MAX_LEAFS:]
    boxes = [Box(g, _nodes_to_draw(state, g), "core") for g in core[:MAX_CLUSTERS]]
    beside = [Box(g, _nodes_to_draw(state, g), "left", i) for i, g in enumerate(leafs[:MAX_LEAFS])]
    supercluster = any(w.type == "gateway" for w in wires)
    narrow, available = state.width < WIDTH, state.width - 2 * LABELS
    # The simple level has no subjects on its links, so leafnodes fit on both sides of a single hub.
    slim = narrow and not state.detail and len(boxes) == 1 < len(beside)
    slim = slim and all(len(box.nodes) == 1 for box in (*boxes, *beside))
    for box in (*boxes, *beside):
        box.slim = slim
    sides = ["right" if i % 2 else "left" for i in range(len(beside))]
    if supercluster and boxes:  # next to its hub
        sides = ["left" if links_between(wires, leaf.group, boxes[0].group) else "right" for leaf in beside]
    boxes += beside

    def fits(pitch: float, width: float) -> bool:
        return _min_width(boxes, pitch, wires, supercluster, narrow) <= width

    for choice in (sides, sides[:1] * len(sides)):
        for i, (leaf, side) in enumerate(zip(beside, choice, strict=True)):
            leaf.side, leaf.row = side, choice[:i].count(side)
        if fits(PITCH[0], available):
            labels = state.detail and not narrow and fits(PITCH[1], available + LABELS - LEFT)
            room = available + (LABELS - LEFT) * labels
            pitch = next(p for p in range(int(PITCH[2]), 0, -1) if fits(p, room))
            plan = Plan(
                boxes, {}, _radius(pitch), float(pitch), labels, rest, state.width, False, supercluster
            )
            _place_columns(plan, wires)
            if not any(map(_has_long_names, boxes)):
                return plan
            break
    return _stack(boxes, rest, state.width)


def _radius(pitch: float) -> float:
    """Return the radius of servers that are `pitch` px apart."""
    return R if pitch >= 84 else 20.0 if pitch >= 56 else 17.0


def _has_long_names(box: Box) -> bool:
    """Return whether the name of a panel, or of one of its servers, would take more than two of its lines."""
    names = (box.group.name, *(node.name.removeprefix(f"{box.group.name}-") for node in box.nodes))
    return any(text_width(name, "t14 w6") > 2 * (box.w - 2 * PADDING) for name in names)


def _stack(boxes: list[Box], rest: list[Group], width: int) -> Plan:
    """Return the layout in which each panel takes the whole width, apart from a gutter for the links."""
    x = LABELS + GUTTER * (len(boxes) > 1)
    inner, gaps = width - LABELS - x, max(1, *(len(box.nodes) - 1 for box in boxes))
    pitch = min(
        PITCH[2], (inner - 2 * R - 8) // gaps, max(PITCH[0], (inner - 2 * _padding(PITCH[2])) // gaps)
    )
    plan = Plan(boxes, {}, min(_radius(pitch), pitch / 2 - 3), pitch, False, rest, width, is_stacked=True)
    for box in boxes:
        box.x, box.w, box.row, box.slim = x, inner, 0, False
        place_servers(plan, box)
    return plan


def place_servers(plan: Plan, box: Box, middle: float | None = None) -> None:
    """Set the places of a panel's servers: on its axis, around `middle` or else its own."""
    first = (box.middle if middle is None else middle) - plan.pitch * (len(box.nodes) - 1) / 2
    for i, node in enumerate(box.nodes):
        plan.places[node.name] = (round(first + plan.pitch * i, 2), box.axis)


def _nodes_to_draw(state: State, group: Group) -> list[Node]:
    """Return up to MAX_SERVERS of a group's servers to draw.

    Removed servers that sort before the last one are included, so that the others keep their places.
    """
    alive = group.nodes[:MAX_SERVERS]
    if not group.cluster or not alive:
        return alive
    removed = [n for n in state.nodes.values() if n.state == "removed" and n.cluster == group.name]
    last = natural_key(alive[-1].name)
    kept = [n for n in removed if natural_key(n.name) < last]
    return sorted([*alive, *kept], key=lambda n: natural_key(n.name))[:MAX_SERVERS]


def _padding(pitch: float) -> float:
    """Return the distance from a panel's edge to the centre of its outermost server."""
    return 52.0 if pitch >= 84 else 40.0


def _box_width(box: Box, pitch: float) -> float:
    """Return a panel's width when its servers are `pitch` px apart."""
    if len(box.nodes) == 1:
        return SLIM_WIDTH if box.slim else SINGLE_WIDTH
    return max(2 * _padding(pitch) + pitch * (len(box.nodes) - 1), 130.0)


def _top_row(boxes: list[Box]) -> list[Box]:
    """Return the panels of the top row, from left to right."""
    first = [b for b in boxes if b.row == 0]
    return [b for side in ("left", "core", "right") for b in first if b.side == side]


def _gap_range(a: Box, b: Box, wires: list[Wire], narrow: bool) -> tuple[float, float]:
    """Return the minimum and maximum gap between two adjacent panels, in pixels."""
    if a.side != b.side:
        return (NARROW_GAP, LEAF_GAP[1]) if a.slim else LEAF_GAP
    min_gap, max_gap = (
        GATEWAY_GAP if any(w.type == "gateway" for w in links_between(wires, a.group, b.group)) else PLAIN_GAP
    )
    return (min(min_gap, NARROW_GAP) if narrow else min_gap), max_gap


def _min_width(
    boxes: list[Box], pitch: float, wires: list[Wire], supercluster: bool, narrow: bool = False
) -> float:
    """Return the width that the top row of panels needs with minimal gaps."""
    top_row = _top_row(boxes)
    gaps = sum(_gap_range(a, b, wires, narrow)[0] for a, b in pairwise(top_row))
    return sum(_box_width(b, pitch) for b in top_row) + gaps + (2 * MARGIN if supercluster else 0)


def sag_depth(count: int, distance: int) -> float:
    """Return how many px a link sags between servers `distance` places apart, in a cluster of `count`.

    A link between neighbours is straight: 0.
    """
    if distance < 2:
        return 0.0
    return 52.0 + 32 * (distance - 2) if count <= MAX_LABELLED else 46.0 + 16 * (distance - 2)


def _place_columns(plan: Plan, wires: list[Wire]) -> None:
    """Set the x and the width of every panel."""
    top_row, narrow, start = _top_row(plan.boxes), plan.width < WIDTH, LEFT if plan.labels else LABELS
    gaps = [_gap_range(a, b, wires, narrow) for a, b in pairwise(top_row)]
    free = plan.right - start - _min_width(plan.boxes, plan.pitch, wires, plan.is_supercluster, narrow)
    grown = [max(0.0, min(max_gap - min_gap, free / len(gaps))) for min_gap, max_gap in gaps]
    x = start + max(0.0, free - sum(grown)) / 2
    if len(top_row) == 1:  # centred, as far as the row labels allow
        x = max(start, (plan.width - _box_width(top_row[0], plan.pitch)) / 2)
    for i, box in enumerate(top_row):
        is_outlined = plan.is_supercluster and box.side == "core"
        x += MARGIN * (is_outlined and (i == 0 or top_row[i - 1].side != "core"))
        box.x, box.w = x, _box_width(box, plan.pitch)
        x += box.w + MARGIN * (is_outlined and (i + 1 == len(top_row) or top_row[i + 1].side != "core"))
        x += gaps[i][0] + grown[i] if i < len(gaps) else 0
    for box in plan.boxes:
        above = next(b for b in top_row if b.side == box.side) if box.row else box
        box.x, box.w = above.x, above.w
        place_servers(plan, box)


def place_rows(plan: Plan, measure_caption: Callable[[Box], float]) -> None:
    """Set the y of panels that are side by side, and of their servers, given their captions' heights."""
    extra = 16.0 if any(b.group.leaf for b in plan.boxes) else 0.0  # a line for a leafnode's stored messages
    for row in range(1 + max(b.row for b in plan.boxes)):
        boxes = [box for box in plan.boxes if box.row == row]
        sag = max(sag_depth(len(box.nodes), len(box.nodes) - 1) for box in boxes)
        top = plan.bottom + ROW if row else TOP
        axis = top + (30 + R if row else AXIS)
        title = axis + max(R + 38 + extra, sag + 36 if sag else 0.0)
        plan.bottom = title - 4 + max(2 * NOTE, *map(measure_caption, boxes))
        for box in boxes:
            box.top, box.axis, box.title, box.bottom = top, axis, title, plan.bottom
            place_servers(plan, box)
        core = [box for box in boxes if box.side == "core"]
        if plan.is_supercluster and len(core) > 1:
            plan.bottom += 44.0 if len(core) > 2 else MARGIN
            x, y = core[0].x - MARGIN, top - MARGIN
            plan.outline = (x, y, core[-1].end + MARGIN - x, plan.bottom - y)


def link_curve(plan: Plan, wire: Wire) -> Curve | Elbow | None:
    """Return the line of a link from `wire.a` to `wire.b`, or None if either server is not drawn."""
    a, b = plan.places.get(wire.a), plan.places.get(wire.b)
    box_a, box_b = plan.box(wire.a), plan.box(wire.b)
    if a is None or b is None or box_a is None or box_b is None:
        return None
    if box_a.row != box_b.row:
        return _build_elbow(box_a, box_b, a, b)
    flip = a[0] > b[0]
    if flip:
        a, b = b, a
    ra, rb = (plan.radius(n) for n in ((wire.b, wire.a) if flip else (wire.a, wire.b)))
    steps = 1 + sum(a[0] < x < b[0] and y == a[1] for x, y in plan.places.values())
    if steps == 1:
        curve = Curve.straight((a[0] + ra, a[1]), (b[0] - rb, b[1]))
    else:
        count = len(box_a.nodes) if box_a is box_b else MAX_LABELLED
        sa, sb = ra * 0.72, rb * 0.72
        low = a[1] + (sag_depth(count, steps) - 0.25 * sa) * 4 / 3
        lean = min(0.3 * (b[0] - a[0]), 60.0)
        start, end = (a[0] + sa, a[1] + sa), (b[0] - sb, b[1] + sb)
        curve = Curve(start, (start[0] + lean, low), (end[0] - lean, low), end)
    return Curve(*reversed(curve.points)) if flip else curve


def _build_elbow(box_a: Box, box_b: Box, a: Point, b: Point) -> Elbow:
    """Return the elbow from a leafnode in a lower row to the bottom of its hub's panel."""
    upper, lower = (box_a, box_b) if box_a.row < box_b.row else (box_b, box_a)
    up, low = (a, b) if upper is box_a else (b, a)
    left = lower.side == "left"
    # Offset by row, so that the vertical legs do not overlap.
    x = round(up[0] + (-12.0 if left else 12.0) * lower.row, 2)
    start = (low[0] + (R if left else -R), low[1])
    return Elbow(start, (x, upper.bottom), flip=lower is box_b)
