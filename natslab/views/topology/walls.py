"""Draw the walls of the topology picture, which mark cut or held links."""

from __future__ import annotations

from itertools import pairwise

from natslab._util.text import command, format_elapsed, join_names
from natslab.drawing.pen import Pen, label, rect
from natslab.drawing.scene import Action, Mark
from natslab.drawing.text import short_name, text_width
from natslab.views.topology.curve import Curve, Elbow
from natslab.views.topology.plan import Box, sag_depth
from natslab.views.topology.sides import partitions_of
from natslab.views.topology.state import Wire
from natslab.views.topology.summary import blocked_state
from natslab.views.topology.visible import Seen

AGE_WIDTH = 80.0  # px for the longest age of a wall
LABEL_RISE = 46.0  # px from a wall's label down to the top of the panels


def format_age(now: float, wires: list[Wire]) -> str:
    """Return the time since the links' last change: "just now", "4 s ago" if cut, "for 4 s" if held."""
    age = now - max((w.since for w in wires), default=now)
    if age < 0.95:
        return "just now"
    return f"{format_elapsed(age)} ago" if blocked_state(wires) == "cut" else f"for {format_elapsed(age)}"


def draw_wall(
    key: str,
    now: float,
    x: float,
    y: tuple[float, float],
    wires: list[Wire],
    label_y: float,
    ends: tuple[str, ...] = (),
    has_age: bool = True,
) -> Mark:
    """Return a vertical wall at `x` from `y[0]` to `y[1]`, labelled at `label_y`, with a Heal action.

    `ends` names the two clusters if `wires` are all the links between them.
    """
    status = blocked_state(wires)
    names = join_names([f"{short_name(w.a)} and {short_name(w.b)}" for w in wires[:3]])
    suffix = f", and {len(wires) - 3} more" if len(wires) > 3 else ""
    pen = Pen(key)
    pen.path("line", f"M{x:g} {y[0]:g}V{y[1]:g}", "wall", 3)
    pen.label("word", x, label_y, status, "t12 w6 middle")
    if has_age:
        pen.label("age", x, label_y + 14, format_age(now, wires), "t12 ink2 middle")
    return pen.group(
        f"No data passes between {names}{suffix}.",
        state={"state": status, "wires": len(wires)},
        actions=[heal_action(wires, ends)],
        classes="menu",
    )


def heal_action(wires: list[Wire], ends: tuple[str, ...] = ()) -> Action:
    """Return the Heal action for the clusters `ends`, else for a single link, else for all links."""
    if not ends and len(wires) == 1:
        ends = wires[0].a, wires[0].b
    keys = {"held": "H", "delayed": "D"}
    return Action(
        command("natslab heal", *ends), "Heal", keys.get(wires[0].state, "X") if wires else "X", "="
    )


def draw_short_wall(
    wire: Wire, curve: Curve | Elbow, now: float, *, outermost: bool
) -> tuple[Mark, list[Mark]]:
    """Return a short wall across one link, and the marks of its age label ([] if it does not fit).

    `outermost` means that no other link passes below this one.
    """
    x, y = curve.at(0.5)
    (x0, y0), (x1, _) = curve.ends
    key, curved = f"wall/{wire.a}|{wire.b}", y - y0 > 8
    pen = Pen(key)
    pen.path("line", f"M{x:g} {y - 17:g}V{y + 17:g}", "wall", 3)
    title = f"The link between {short_name(wire.a)} and {short_name(wire.b)} is {wire.state}."
    mark = pen.group(title, state={"state": wire.state}, actions=[heal_action([wire])], classes="menu")
    text = f"{wire.state} {format_age(now, [wire])}"
    width = text_width(text, "t12")
    if curved and outermost:
        return mark, [label(f"{key}/age", x + 9, y + 15, text, "t12 ink2")]
    if curved:
        # Other links may pass under a curved one, so put the label above it, beside the wall.
        ground = rect(f"{key}/ground", x + 17, y - 16, width + 6, 13, "panel fill", 3)
        return mark, [ground, label(f"{key}/age", x + 20, y - 6, text, "t12 ink2")]
    if width < abs(x1 - x0) + 10:
        return mark, [label(f"{key}/age", x, y - 24, text, "t12 ink2 middle")]
    return mark, []


class Walls:
    """Collects the walls of a picture and where links meet them; it starts with partitioned clusters."""

    def __init__(self, topo: Seen) -> None:
        self.topo = topo
        self.plan = topo.plan
        self.marks: list[Mark] = []
        self.labels: list[Mark] = []  # labels drawn on top of the links
        self.stops: dict[str, list[float]] = {}  # key of a blocked link -> x of the walls across it
        # key of an open link -> x of the walls that it passes through
        self.gates: dict[str, list[float]] = {}
        for box in self.plan.boxes:
            if box.group.cluster:
                self._add_partition_walls(box)

    def _add_partition_walls(self, box: Box) -> None:
        """Append to `marks` a wall between adjacent servers of a cluster that are in different partitions.

        Record its x in `stops` for the blocked links that cross it, and in `gates` for the open ones.
        """
        parts = partitions_of(box.group, self.topo.wires)
        if len(parts) < 2:
            return
        side = {name: i for i, part in enumerate(parts) for name in part}
        drawn = [n.name for n in box.nodes if n.name in side]
        routes = [w for w in self.topo.wires if w.a in self.plan.places and w.b in self.plan.places]
        routes = [w for w in routes if w.a in box.group.names and w.b in box.group.names]
        free = 0.0  # x from which another wall's age has room
        for left, right in pairwise(drawn):
            if side[left] == side[right]:
                continue
            x = self.plan.places[right][0] - self.plan.pitch / 2
            across = [w for w in routes if self._crosses(w, x)]
            for wire in across:
                (self.stops if wire.blocked else self.gates).setdefault(wire.key, []).append(x)
            blocked = [w for w in across if w.blocked]
            sag = max([sag_depth(len(box.nodes), self._span(w)) for w in blocked] or [0.0])
            y = box.top + 38, box.axis + max(30.0, sag + 12)
            key, has_age = f"wall/{left}|{right}", x >= free
            self.marks.append(draw_wall(key, self.topo.state.now, x, y, blocked, box.top + 16, (), has_age))
            free = x + AGE_WIDTH if has_age else free

    def _crosses(self, wire: Wire, x: float) -> bool:
        """Return whether `x` lies between the two servers of a link."""
        a, b = self.plan.places[wire.a][0], self.plan.places[wire.b][0]
        return min(a, b) < x < max(a, b)

    def _span(self, wire: Wire) -> int:
        """Return how many server positions apart the two ends of a link are, at least 1."""
        a, b = self.plan.places[wire.a][0], self.plan.places[wire.b][0]
        return max(1, round(abs(a - b) / self.plan.pitch))

    def ensure_wall(self, wire: Wire, curve: Curve | Elbow) -> None:
        """Append to `marks` a wall across a blocked link unless it has one, and record its x in `stops`.

        The wall stands between two panels, or else is a short one whose age label goes to `labels`.
        """
        if wire.key in self.stops:
            return
        box_a, box_b = self.plan.box(wire.a), self.plan.box(wire.b)
        if box_a is None or box_b is None or box_a is box_b:
            self.stops[wire.key] = [curve.at(0.5)[0]]
            outermost = box_a is not None and box_a is box_b and self._span(wire) == len(box_a.nodes) - 1
            mark, labels = draw_short_wall(wire, curve, self.topo.state.now, outermost=outermost)
            self.marks.append(mark)
            self.labels += labels
            return
        lower = box_a if box_a.row > box_b.row or (box_a.row == box_b.row and box_a.group.leaf) else box_b
        x0, x1 = self.plan.gap(box_a, box_b)
        x = round((x0 + x1) / 2, 2)
        self.stops[wire.key] = [x]
        y = lower.top + 4, lower.title - 22
        key = f"wall/{wire.a}|{wire.b}"
        self.marks.append(draw_wall(key, self.topo.state.now, x, y, [wire], lower.top - LABEL_RISE))
