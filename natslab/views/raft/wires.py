"""Draw the links of the ring, the walls across cut or held links, and the messages in flight."""

from __future__ import annotations

import itertools
import math

from natslab._util.text import command, join_names, pluralize
from natslab.drawing.layout import Point
from natslab.drawing.pen import Pen, path
from natslab.drawing.scene import Action, Flight, Mark
from natslab.drawing.shapes import arc_path, cross, path_points, px
from natslab.drawing.text import ago
from natslab.views.raft.placer import LabelPlacer, Spot
from natslab.views.raft.plan import Plan
from natslab.views.raft.ring import link_ends
from natslab.views.raft.state import (
    Group,
    Lost,
    Message,
    State,
    Wire,
    find_islands,
    find_wire,
    is_up,
    link_key,
    open_election,
)

VISIBLE_TIME = 0.5  # seconds for which a message stays in the picture
LANE_OFFSET = 5.0  # px between a message and the centre line of its link
WALL_OVERHANG, FLAT_OVERHANG = 70.0, 22.0  # px by which a wall extends past the links it crosses
WALL_MARGIN = 9.0  # px before a wall at which lost messages stop


class Wall:
    """A line across blocked links; `d` is its SVG path, `crossings` maps link keys to points."""

    def __init__(
        self, key: str, wires: list[Wire], names: list[str], d: str, crossings: dict[str, Point]
    ) -> None:
        self.key = key
        self.wires = wires
        self.names = names  # the servers it cuts off
        self.d = d
        self.crossings = crossings

    def crossing(self, a: str, b: str) -> Point:
        """Return the point where the wall crosses the link between two servers."""
        return self.crossings[link_key(a, b)]

    @property
    def points(self) -> list[Point]:
        """The points of the wall's path, including both ends."""
        return path_points(self.d)


class Wires:
    """Draws the links, walls and messages of one group, reserving their space in `placer`."""

    def __init__(self, state: State, group: Group, plan: Plan, placer: LabelPlacer) -> None:
        self.state = state
        self.group = group
        self.plan = plan
        self.placer = placer
        self.walls = self._find_walls()
        self.wall_by_link = {link_key(w.a, w.b): wall for wall in self.walls for w in wall.wires}

    # --- wires -----------------------------------------------------------------------------------

    def draw_links(self) -> list[Mark]:
        """Return one link mark for each pair of members, and reserve the links' space."""
        return [self.draw_link(a, b) for a, b in itertools.combinations(self.group.peers, 2)]

    def draw_link(self, a: str, b: str) -> Mark:
        """Return the mark of the link between two members, and reserve its space.

        It is solid, split at a wall, faint (a server is not up), dotted (not connected), or two arrows during
        a vote.
        """
        state = self.state
        key, link = f"link/{link_key(a, b)}", find_wire(state, a, b)
        wall = self.wall_by_link.get(link_key(a, b))
        p, q = link_ends(self.plan, a, b)
        pen = Pen(key)
        self.reserve_line((p, q))
        if wall is not None:
            crossing = wall.crossing(a, b)
            for i, (end, name, peer) in enumerate(((p, a, b), (q, b, a))):
                lost = self.group.gone.get(f"{name}>{peer}")
                stop = point_before(end, crossing, WALL_MARGIN if lost else 12.0)
                pen.path(f"{i}", line_path(end, stop), "edge ink3 none")
        elif not (is_up(state, a) and is_up(state, b)):
            pen.path("0", line_path(p, q), "edge line none")
        elif link is not None and link.was_connected and not link.connected:
            pen.path("0", line_path(p, q), "edge ink3 dots none")
        elif self.carries_votes(a, b):
            for i, (x, y) in enumerate(((a, b), (b, a))):
                d = line_path(*link_ends(self.plan, x, y, LANE_OFFSET + 3))
                pen.path(f"way{i}", d, "edge ink3 none", arrow=True)
        else:
            pen.path("0", line_path(p, q), "edge ink3 none")
        return pen.group(
            describe_link(self.group, a, b, link),
            classes="menu" if link is not None else "",
            state={"state": link.state} if link is not None else {},
            actions=build_link_actions(a, b, link),
        )

    def carries_votes(self, a: str, b: str) -> bool:
        """Return whether `a` or `b` is the candidate of a running election."""
        election = open_election(self.group)
        return election is not None and election.candidate in (a, b)

    # --- walls -----------------------------------------------------------------------------------

    def _find_walls(self) -> list[Wall]:
        """Return a wall for each part of the ring that is cut off, and one per remaining blocked link."""
        peers, places = self.group.peers, self.plan.places
        broken = {
            key: w
            for a, b in itertools.combinations(peers, 2)
            if (w := self.state.wires.get(key := link_key(a, b))) is not None and w.state in ("cut", "held")
        }
        walls: list[Wall] = []
        done: set[str] = set()
        for part in find_islands(peers, set(broken)):
            crossing = [w for k, w in broken.items() if (w.a in part) != (w.b in part) and k not in done]
            wall = self._wall_around(part, crossing) if crossing else None
            if wall is not None:
                walls.append(wall)
                done.update(wall.crossings)
        for key, link in broken.items():
            if key not in done:
                p, q = places[link.a], places[link.b]
                ends = perpendicular(midpoint(p, q), (q[0] - p[0], q[1] - p[1]), 18.0)
                walls.append(Wall(key, [link], [link.a, link.b], line_path(*ends), {key: midpoint(p, q)}))
        return walls

    def _wall_around(self, part: list[str], wires: list[Wire]) -> Wall | None:
        """Return a wall between the servers `part` and the rest (a line or an arc), or None if none fits."""
        places, key = self.plan.places, "+".join(part)
        ends = find_chord(self.plan, part, wires)
        if ends is not None:
            crossings = {link_key(w.a, w.b): intersect(places[w.a], places[w.b], *ends) for w in wires}
            return Wall(key, wires, part, line_path(*ends), crossings)
        if len(part) > 1:
            return None
        (x, y), (cx, cy) = places[part[0]], self.plan.centre
        r = self.plan.r + 24
        turn = math.atan2(cy - y, cx - x) / (2 * math.pi) + 0.25
        crossings = {}
        for link in wires:
            q = places[link.b if link.a == part[0] else link.a]
            u = r / (math.dist((x, y), q) or 1.0)
            crossings[link_key(link.a, link.b)] = (x + (q[0] - x) * u, y + (q[1] - y) * u)
        return Wall(key, wires, part, arc_path(x, y, r, turn - 0.24, turn + 0.24), crossings)

    def draw_walls(self) -> list[Mark]:
        """Return the marks of all walls, with lost-message crosses and ages, and reserve their space."""
        marks: list[Mark] = []
        for wall in self.walls:
            marks += self.draw_wall(wall)
        for wall in self.walls:
            marks += self.draw_losses(wall)
            marks += self.draw_wall_label(wall)
        return marks

    def draw_wall(self, wall: Wall) -> list[Mark]:
        """Return a list with one mark, a wall's line with its Heal action, and reserve its space."""
        for p, q in itertools.pairwise(wall.points):
            self.reserve_line((p, q))
        held = all(w.state == "held" for w in wall.wires)
        status = "held" if held else "cut"
        pairs = join_names([f"{w.a}–{w.b}" for w in wall.wires])
        heal = "natslab heal" if len(self.walls) == 1 else command("natslab heal", wall.names[0])
        if len(wall.wires) == 1:
            heal = command("natslab heal", wall.wires[0].a, wall.wires[0].b)
        return [
            path(
                f"wall/{wall.key}",
                wall.d,
                "wall menu",
                3,
                title=f"{pairs} {status}: no data passes.",
                state={"wires": len(wall.wires)},
                actions=[Action(heal, "Heal", "X", "=")],
            )
        ]

    def reserve_line(self, ends: tuple[Point, Point]) -> None:
        """Reserve the line between two points so that no label is placed on it."""
        (x0, y0), (x1, y1) = ends
        steps = max(1, int(math.hypot(x1 - x0, y1 - y0) / 14))
        for i in range(steps + 1):
            x, y = x0 + (x1 - x0) * i / steps, y0 + (y1 - y0) * i / steps
            self.placer.reserve(x - 2, y - 2, x + 2, y + 2)

    def draw_losses(self, wall: Wall) -> list[Mark]:
        """Return a cross in front of `wall` for each direction that lost messages, and its count if it fits.

        Reserve their space.
        """
        marks: list[Mark] = []
        for link in wall.wires:
            for a, b in ((link.a, link.b), (link.b, link.a)):
                lost = self.group.gone.get(f"{a}>{b}")
                if lost is None or not lost.total:
                    continue
                p, _ = link_ends(self.plan, a, b)
                x, y = point_before(p, wall.crossing(a, b), WALL_MARGIN)
                key, c = f"lost/{a}>{b}", 4.5
                d = cross(x, y, c)
                summary = format_lost(lost)
                marks.append(
                    path(
                        key,
                        d,
                        "edge dead none round",
                        2,
                        state={"lost": lost.total},
                        title=f"{summary} from {a} did not reach {b}.",
                    )
                )
                self.placer.reserve(x - 6, y - 6, x + 6, y + 6)
                spots: list[Spot] = [(x + 11, y + 1, ""), (x - 11, y + 1, "end"), (x, y - 10, "middle")]
                if x < self.plan.centre[0]:
                    spots = [spots[1], spots[0], spots[2]]
                text = self.placer.place(f"{key}/words", summary, "t12 ink2", spots) or self.placer.place(
                    f"{key}/words", str(lost.total), "t12 ink2", spots
                )
                marks += [text] if text is not None else []
        return marks

    def draw_wall_label(self, wall: Wall) -> list[Mark]:
        """Return the labels "cut" or "held" and the wall's age, at one of its ends; [] if nothing fits.

        Reserve their space.
        """
        held = all(w.state == "held" for w in wall.wires)
        status = "held" if held else "cut"
        age = self.state.now - max(w.since for w in wall.wires)
        age_text = ago(age)
        (x0, y0), *_, (x1, y1) = sorted(wall.points)
        spots: list[Spot] = []
        for x, y, align, dx in ((x1, y1, "", 8), (x0, y0, "end", -8)):
            spots += [(x + dx, y + 4, align), (x + dx, y + 20, align), (x + dx, y - 20, align)]
            spots += [(x, y + 20, "middle"), (x, y - 24, "middle")]
        key = f"wall/{wall.key}"
        both = self.placer.place_block(key, [(status, "t12 w6"), (age_text, "t12 ink2")], spots)
        if both:
            return both
        single = self.placer.place(f"{key}/0", f"{status} {age_text}", "t12 w6", spots)
        single = single or self.placer.place(f"{key}/0", status, "t12 w6", spots)
        return [single] if single is not None else []

    # --- messages --------------------------------------------------------------------------------

    def visible_messages(self) -> list[Message]:
        """Return the recent messages to draw, oldest first.

        Live: the newest request and reply in each direction. Otherwise: the newest one that is still pending.
        """
        live = self.state.mode == "live"
        newest: dict[tuple[str, str, bool], Message] = {}
        senders: set[str] = set()  # servers that sent a later message
        for m in reversed(self.group.recent_messages):
            later_senders, senders = senders, senders | {m.a}
            if self.state.now - max(m.t, m.arrives_at) > VISIBLE_TIME or m.a not in self.plan.places:
                continue
            if m.b not in self.plan.places or (m.what == "propose" and not live):
                continue
            if not live and (m.answered or (not m.is_request and m.b in later_senders)):
                continue  # it arrived, and the receiver has already reacted
            if not live and m.arrives_at < 0 and link_key(m.a, m.b) in self.wall_by_link:
                continue  # drawn as a cross instead
            key = (m.a, m.b, m.is_request and live)
            newest.setdefault(key, m)
        return sorted(newest.values(), key=lambda m: m.n)

    def draw_labels(self) -> list[Mark]:
        """Return the labels beside the links: their delays and, for up to five peers, the vote messages.

        Reserve their space, and omit those that do not fit.
        """
        marks: list[Mark] = []
        for a, b in itertools.combinations(self.group.peers, 2):
            link = find_wire(self.state, a, b)
            if link is not None and link.state == "delayed":
                p, q = link_ends(self.plan, a, b)
                text = f"{link.delay:g} s each way"
                marks += self.place_beside(f"link/{link_key(a, b)}/words", text, "t11 ink2", p, q)
        if len(self.group.peers) > 5:
            return marks
        for m in self.visible_messages():
            if m.what in ("vote", "voted") and link_key(m.a, m.b) not in self.wall_by_link:
                text = f"vote for {m.a}, term {m.term}?" if m.is_request else "granted" if m.ok else "refused"
                p, q = link_ends(self.plan, m.a, m.b, LANE_OFFSET + 3)
                marks += self.place_beside(
                    f"says/{m.a}>{m.b}/{m.what}", text, "t12" if m.is_request else "t12 w6", p, q
                )
        return marks

    def place_beside(self, key: str, text: str, classes: str, p: Point, q: Point) -> list[Mark]:
        """Return a list with a label beside the middle of the line p–q, preferably on its left.

        Reserve its space; return [] if nothing fits.
        """
        (x, y), length = midpoint(p, q), math.dist(p, q) or 1.0
        nx, ny = (q[1] - p[1]) / length, -(q[0] - p[0]) / length
        spots: list[Spot] = []
        for side in (1, -1):
            for distance in (14, 24):
                sx, sy = x + nx * distance * side, y + ny * distance * side
                align = "middle" if abs(nx) < 0.4 else "" if nx * side > 0 else "end"
                spots.append((sx, sy + 4 + (3 * side * ny if align == "middle" else 0), align))
        placed = self.placer.place(key, text, classes, spots)
        return [placed] if placed is not None else []

    def draw_flights(self) -> list[Flight]:
        """Return a Flight for each visible message."""
        return [self.draw_flight(m) for m in self.visible_messages()]

    def draw_flight(self, m: Message) -> Flight:
        """Return the Flight for one message: a filled dot for a request, hollow with + or − for a reply."""
        live = self.state.mode != "paused"  # animate it all the way
        voting = self.carries_votes(m.a, m.b)
        wall = self.wall_by_link.get(link_key(m.a, m.b))
        side = 0.0 if wall is not None else LANE_OFFSET + (3 if voting else 0)
        p, q = link_ends(self.plan, m.a, m.b, side)
        slow = m.arrives_at > m.t + 0.05
        stop = 1.0
        if wall is not None and m.arrives_at < 0:
            end = point_before(p, wall.crossing(m.a, m.b), WALL_MARGIN)
            stop = math.dist(p, end) / (math.dist(p, q) or 1.0)
        progress = 1.0 if live else 0.62 if m.is_request else 0.5
        if m.arrives_at < 0:
            progress = stop
        elif slow and not live:
            progress = min(1.0, max(0.0, (self.state.now - m.t) / (m.arrives_at - m.t)))
        x, y = p[0] + (q[0] - p[0]) * progress, p[1] + (q[1] - p[1]) * progress
        heartbeat = m.what == "append" and not m.entries
        classes, sign, r = "flight fill", "", 8.0
        if not m.is_request:
            classes = "flight edge base-ground" if m.ok else "dead edge base-ground"
            sign, r = ("+" if m.ok else "−"), 7.0
        elif heartbeat or m.what == "propose":
            r = 5.0
        elif m.what == "vote":
            sign = "?"
        else:
            sign = str(m.entries) if m.entries < 100 else ""
        if m.count > 1:
            sign = str(m.count) if m.count < 100 else "…"
        if m.arrives_at < 0 and wall is None and m.is_request:
            classes, sign = "flight edge base-ground", "?"
        return Flight(
            key=f"rpc/{self.group.name}/{m.n}",
            d=line_path(p, q),
            x=round(x, 2),
            y=round(y, 2),
            t0=round(m.t, 4),
            t1=round(m.arrives_at, 4) if m.arrives_at >= 0 else None,
            end="delivered" if m.arrives_at >= 0 else "lost" if wall is not None else "open",
            stop=round(stop, 3),
            r=r,
            classes=classes + (" inferred" if m.is_inferred else ""),
            title=describe_message(m),
            sign=sign,
            delay=0.0 if m.is_request else 1.0,
            group=f"rpc/{self.group.name}/{m.to or m.n}",
            exact=slow,
        )


def describe_link(group: Group, a: str, b: str, link: Wire | None) -> str:
    """Return a link's tooltip: its state and the messages lost in each direction."""
    if link is None:
        return f"The lab does not manage the link between {a} and {b}, so its traffic is not visible."
    status = {
        "open": "is open",
        "cut": "is cut: its connection was reset, and new connections are refused",
        "held": "is held: the connection stays open, but no data passes",
        "delayed": f"is delayed by {link.delay:g} s in each direction",
    }[link.state]
    if link.state == "open" and link.was_connected and not link.connected:
        status = "is open but not currently connected"
    lost = [
        f" Lost from {x} to {y}: {format_lost(counts)}."
        for x, y in ((a, b), (b, a))
        if (counts := group.gone.get(f"{x}>{y}")) is not None
    ]
    return f"The link between {a} and {b} {status}.{''.join(lost)}"


def build_link_actions(a: str, b: str, link: Wire | None) -> list[Action]:
    """Return a link's menu actions (cut, hold, delay, heal) for its state; [] if `link` is None."""
    if link is None:
        return []
    heal = Action(command("natslab heal", a, b), "Heal", "X", "=")
    cut = Action(command("natslab cut", a, b), "Cut", "X", "┇", cross=True)
    if link.state in ("cut", "held"):
        return [heal]
    actions = [cut, Action(command("natslab hold", a, b), "Hold", "H", "‖")]
    if link.state == "delayed":
        return [*actions, Action(command("natslab heal", a, b), "Heal", "D", "=")]
    return [*actions, Action(command("natslab delay", a, b, "300ms"), "Delay 0.3 s", "D", "…")]


def describe_message(m: Message) -> str:
    """Return a message's tooltip, with the count if it stands for several messages."""
    return describe_single(m) + (f" This is the last of {m.count} similar messages." if m.count > 1 else "")


def describe_single(m: Message) -> str:
    """Return a sentence that describes one RAFT message, ignoring its count."""
    if m.what == "vote":
        return f"{m.a} requests a vote from {m.b} in term {m.term}."
    if m.what == "voted":
        return f"{m.a} {'votes' if m.ok else 'refuses to vote'} for {m.b} in term {m.term}."
    if m.what == "append":
        if not m.entries:
            return f"A heartbeat from {m.a} to {m.b}, term {m.term}."
        entries = pluralize(m.entries, "entry", "entries")
        return f"{m.a} sends {entries} to {m.b} at index {m.index + 1}, term {m.term}."
    if m.what == "catchup":
        return f"{m.a} sends {m.b} an entry that it missed (index {m.index + 1})."
    if m.what == "appended":
        status = "has all entries up to" if m.ok else "rejects the append; its log ends at index"
        return f"{m.a} {status} {m.index}."
    return f"{m.a} forwards a proposal to {m.b}."


def format_lost(lost: Lost) -> str:
    """Return the lost messages as a count: "3 heartbeats" if of one kind, otherwise "5 messages"."""
    parts = [
        pluralize(count, noun, "replies" if noun == "reply" else "")
        for count, noun in (
            (lost.heartbeats, "heartbeat"),
            (lost.appends, "append"),
            (lost.votes, "vote request"),
            (lost.answers, "reply"),
            (lost.others, "message"),
        )
        if count
    ]
    return parts[0] if len(parts) == 1 else pluralize(lost.total, "message")


# --- geometry -----------------------------------------------------------------------------------


def line_path(p: Point, q: Point) -> str:
    """Return an SVG path for the straight line from `p` to `q`."""
    return f"M{px(p[0])} {px(p[1])}L{px(q[0])} {px(q[1])}"


def find_chord(plan: Plan, part: list[str], wires: list[Wire]) -> tuple[Point, Point] | None:
    """Return the ends of a straight wall between the servers `part` and the rest, or None if none fits."""
    places, (cx, cy) = plan.places, plan.centre
    mx = sum(places[p][0] for p in part) / len(part) - cx
    my = sum(places[p][1] for p in part) / len(part) - cy
    length = math.hypot(mx, my)
    if length < 1:
        return None
    ux, uy = mx / length, my / length  # unit vector from the ring's centre to the part
    projected = {
        p: ((x - cx) * ux + (y - cy) * uy, (y - cy) * ux - (x - cx) * uy) for p, (x, y) in places.items()
    }
    inner = min(projected[p][0] for p in part)
    outer = max(projected[p][0] for p in places if p not in part)
    if inner <= outer + 1:
        return None
    offset = min((inner + outer) / 2, inner - plan.r - 20) if len(places) > 2 else 0.0

    def point_at(side: float) -> Point:
        return round(cx + ux * offset - uy * side, 2), round(cy + uy * offset + ux * side, 2)

    crossings = []
    for link in wires:
        (pa, sa), (pb, sb) = projected[link.a], projected[link.b]
        crossings.append(sa + (sb - sa) * (offset - pa) / (pb - pa) if abs(pb - pa) > 1 else (sa + sb) / 2)
    overhang = FLAT_OVERHANG if plan.flat else WALL_OVERHANG
    low, high = min(crossings) - overhang, max(crossings) + overhang
    first, last = min(crossings), max(crossings)
    for along, side in projected.values():
        if abs(along - offset) < plan.r + 16:
            if first - plan.r - 16 < side < last + plan.r + 16:
                return None  # it would go through a server
            low, high = (
                (low, min(high, side - plan.r - 16)) if side > last else (max(low, side + plan.r + 16), high)
            )
    return clip_line(point_at(low), point_at(high), 40.0, plan.right - 70)


def clip_line(p: Point, q: Point, left: float, right: float) -> tuple[Point, Point]:
    """Return the ends of the line p–q, clipped to the x range from `left` to `right`."""
    ends = []
    for (x, y), (ox, oy) in ((p, q), (q, p)):
        for edge in (left, right):
            if (x < edge) if edge == left else (x > edge):
                y = y + (oy - y) * (edge - x) / (ox - x) if abs(ox - x) > 1 else y
                x = edge
        ends.append((round(x, 2), round(y, 2)))
    return ends[0], ends[1]


def midpoint(p: Point, q: Point) -> Point:
    """Return the point halfway between `p` and `q`."""
    return (p[0] + q[0]) / 2, (p[1] + q[1]) / 2


def perpendicular(centre: Point, direction: Point, half: float) -> tuple[Point, Point]:
    """Return the ends of a line through `centre`, perpendicular to `direction`, `half` px each way."""
    length = math.hypot(*direction) or 1.0
    ux, uy = -direction[1] / length * half, direction[0] / length * half
    return (round(centre[0] - ux, 2), round(centre[1] - uy, 2)), (
        round(centre[0] + ux, 2),
        round(centre[1] + uy, 2),
    )


def intersect(p: Point, q: Point, a: Point, b: Point) -> Point:
    """Return where the line p–q meets a–b, clamped to 5–95 % of p–q; its midpoint if they are parallel."""
    rx, ry = q[0] - p[0], q[1] - p[1]
    sx, sy = b[0] - a[0], b[1] - a[1]
    det = rx * sy - ry * sx
    if abs(det) < 1e-6:
        return midpoint(p, q)
    u = ((a[0] - p[0]) * sy - (a[1] - p[1]) * sx) / det
    u = min(0.95, max(0.05, u))
    return p[0] + rx * u, p[1] + ry * u


def point_before(p: Point, at: Point, by: float) -> Point:
    """Return the point `by` px before `at` on the line from `p`, but not beyond `p`."""
    length = math.dist(p, at) or 1.0
    u = max(0.0, (length - by) / length)
    return round(p[0] + (at[0] - p[0]) * u, 2), round(p[1] + (at[1] - p[1]) * u, 2)
