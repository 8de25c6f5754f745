"""The scene of the queue view: publishers on the left, members on the right, a brick per message."""

from __future__ import annotations

from natslab._util.text import command, pluralize, quoted
from natslab.drawing.glyphs import port
from natslab.drawing.layout import Point
from natslab.drawing.pen import Pen, path
from natslab.drawing.scene import RECENTLY, Action, Flight, Legend, Mark, Path, Scene
from natslab.drawing.shapes import points_path
from natslab.drawing.text import short_name, text_width
from natslab.tape.subject import matches
from natslab.views._contract import blank_scene
from natslab.views.queue.counters import build_chart
from natslab.views.queue.lanes import Lanes
from natslab.views.queue.plan import (
    MAX_PLAIN,
    MAX_PUBLISHERS,
    PUBLISHER_PITCH,
    Columns,
    split_groups,
    split_lanes,
)
from natslab.views.queue.state import MAX_CLIENTS, Brick, Lane, Message, State, iter_lanes, publishes_to
from natslab.views.queue.summary import describe, describe_simply

TITLE = "Queue group"
SIMPLE = True
SOURCES = "from the lab's clients and message traces"


def draw(state: State) -> Scene:
    """Return the scene: publishers, plain subscribers, and a box per group with a lane per member.

    For an attached NATS, return a bar chart of the servers' counters instead.
    """
    if state.is_attached:
        return build_chart(state).to_scene(state, "queue", TITLE)
    sentence, note = describe(state) if state.detail else describe_simply(state)
    scene = blank_scene(state, "queue", TITLE, SOURCES, sentence, note)
    scene.width = state.width
    scene.controls = _controls(state)
    if state.groups:
        canvas = _Canvas(state)
        scene.marks, scene.height = canvas.draw(), canvas.bottom
        scene.flights, scene.legend = canvas.flights(), canvas.legend() if state.detail else []
    return scene


def _controls(state: State) -> list[Action]:
    """Return buttons that publish a few or many messages for one group, and one that adds a member to it.

    That is the newest drawn group in the default account, where the buttons act, preferably one with members;
    return [] if there is none. Publishing needs a subject of that group that was published to, or a
    subscription without wildcards. If there are several groups, the labels name it.
    """
    groups = [group for group in split_groups(state)[0] if not group.account and not group.consumer]
    if not groups:
        return []
    group = max(reversed(groups), key=lambda group: bool(group.alive))
    lanes = group.lanes.values()
    patterns = [p for lane in lanes if lane.alive for p in lane.subs.values()]
    patterns = patterns or [p for lane in lanes for p in lane.patterns]
    published = [
        s for p in state.publishers.values() if p.client not in state.client_accounts for s in p.subjects
    ]
    literal = [p for p in patterns if "*" not in p and ">" not in p]
    subjects = [s for s in (*literal, *published) if any(matches(p, s) for p in patterns)]
    name = short_name(group.name) if len(state.groups) > 1 else ""
    actions = []
    for subject in subjects[-1:]:
        patterns = [p for p in patterns if matches(p, subject)]  # the new member must get these messages
        actions += [
            Action(command("nats pub", subject, flags=f"--count {n}"), f"Publish {n}{name and ' for '}{name}")
            for n in ((10, 100, 1000) if state.detail else (1, 10, 100))
        ]
    for pattern in patterns[:1]:
        line = command("nats sub", pattern, flags=f"--queue {quoted(group.queue)}")
        actions.append(Action(line, f"Add a member{name and ' to '}{name}"))
    return actions


def _draw_path(key: str, points: list[Point], classes: str, width: float = 1, dash: str = "") -> Path:
    """Return a path mark with rounded corners through `points`."""
    return path(key, points_path(points, 8), f"{classes} way", width, dash=dash)


def _route(at: Columns, source_y: float, target: Point) -> list[Point]:
    """Return the points from a publisher's port at `source_y`, along the trunk, to `target`."""
    (x, y), start = target, (at.source, source_y)
    return (
        [start, target] if abs(source_y - y) < 0.01 else [start, (at.trunk, source_y), (at.trunk, y), (x, y)]
    )


class _Canvas:
    """Builds the marks, animations and legend of one queue scene."""

    def __init__(self, state: State) -> None:
        self.state = state
        self.lanes = Lanes(state)
        self.at = self.lanes.plan.at
        self.bottom = self.lanes.bottom
        self.publisher_y: dict[str, float] = {}  # publisher -> y of its port
        self.messages = list(state.messages.values())
        self.newest = state.messages.get(state.newest)
        if not state.detail:  # in a replay, a burst is published before its first message arrives
            self.messages = [m for m in self.messages if any(due.to for due in m.due.values())]
            self.newest = self.messages[-1] if self.messages else None

    def draw(self) -> list[Mark]:
        """Return all marks in drawing order; this also places the publishers and updates `bottom`."""
        lanes = self.lanes
        publishers = self.draw_publishers(
            lanes.places["", lanes.plain[0].label] if lanes.plain else next(iter(lanes.gates.values()))
        )
        pen = Pen()
        pen.label("head/bricks", lanes.plan.x0, 132, self.caption(), "t11 ink3")
        pen.label("head/count", self.at.end, 132, "messages", "t11 ink3 end")
        if self.publisher_y:
            has_stream = any(publisher.is_stream for publisher in self.state.publishers.values())
            pen.label("head/publisher", 24, 132, "source" if has_stream else "publisher", "t11 ink3")
        if rest := split_groups(self.state)[1]:
            pen.label(
                "more-groups",
                self.at.gate,
                self.bottom + 4,
                f"and {pluralize(len(rest), 'more group')}",
                "t12 ink3",
            )
            self.bottom += 24
        return [*pen.marks, *lanes.hulls.marks, *self.draw_paths(), *publishers, *lanes.pen.marks]

    def caption(self) -> str:
        """Return the longest caption that fits to explain the bricks or bars, or "" if none fits."""
        if self.lanes.plan.how == "bar":
            end = ", sorted" if self.lanes.plan.tight else ""
            captions = [f"messages received by each subscriber{end}", f"messages received{end}"]
        else:
            captions = ["each box is one message"]
            bricks = (b for group, lane in iter_lanes(self.state) if group for b in lane.bricks)
            if self.lanes.plan.how == "numbered" and any(b.n for b in bricks):
                captions.insert(0, f"{captions[0]}, numbered in publish order")
        available = self.at.end - self.lanes.plan.x0 - 66
        return next((text for text in captions if text_width(text, "t11") <= available), "")

    def draw_publishers(self, y: float) -> list[Mark]:
        """Return the marks of the first few publishers from `y` down, always including the latest one.

        Their positions are recorded in `publisher_y`, and `bottom` is extended to cover them.
        """
        publishers = list(self.state.publishers.values())
        newest = self.newest
        if newest and newest.client not in [p.client for p in publishers[:MAX_PUBLISHERS]]:
            publishers.sort(key=lambda p: p.client != newest.client)
        marks = Pen()
        for i, publisher in enumerate(publishers[:MAX_PUBLISHERS]):
            port_y = self.publisher_y[publisher.client] = y + i * PUBLISHER_PITCH
            subject, pen = publisher.subjects[-1], Pen(f"pub/{publisher.client}")
            pen.label("name", 24, port_y - 4, publisher.client, "t14 w6", max_width=self.at.source - 31)
            pen.label("subject", 24, port_y + 13, subject, "mono t11 ink2", max_width=self.at.source - 18)
            pen.add(port(f"{pen.key}/port", self.at.source, port_y))
            title = f"{short_name(publisher.client)} published {pluralize(publisher.count, 'message')}"
            title += f", most recently to {short_name(subject)}."
            if publisher.is_stream:
                title = f"Consumers deliver the messages of stream {short_name(publisher.client)}."
            record = self.state.ledger.streams.get(publisher.client) if publisher.is_stream else None
            marks.add(pen.group(title, state={"messages": record.messages if record else publisher.count}))
            self.bottom = max(self.bottom, port_y + 40)
        if len(publishers) > MAX_PUBLISHERS:
            last = y + MAX_PUBLISHERS * PUBLISHER_PITCH - 12
            more = f"{len(publishers) - MAX_PUBLISHERS}{'+' * (len(publishers) >= MAX_CLIENTS)}"
            marks.label("more/publishers", 24, last, f"and {more} more", "t12 ink3")
            self.bottom = max(self.bottom, last + 24)
        return marks.marks

    def lane_points(self, group: str, lane: Lane) -> list[Point]:
        """Return the points from a group's entry to a lane's port; only the port if `group` is ""."""
        y = self.lanes.places[group, lane.label]
        if not group:
            return [(self.at.port, y)]
        gate = self.lanes.gates[group]
        turn = [(self.at.split, gate), (self.at.split, y)] if y != gate else []
        return [(self.at.gate, gate), *turn, (self.at.port, y)]

    def draw_paths(self) -> list[Mark]:
        """Return the paths from the publishers to every port, with the newest message's path highlighted."""
        state = self.state
        thin: list[Mark] = []
        for client, port_y in self.publisher_y.items():
            for name, gate in self.lanes.gates.items():
                group = state.groups[name]
                if group.consumer or state.publishers[client].is_stream:
                    is_source = group.consumer.startswith(f"{client}/")
                else:
                    is_source = publishes_to(state, client, group.lanes.values())
                if is_source:
                    points = _route(self.at, port_y, (self.at.gate, gate))
                    thin.append(_draw_path(f"way/{client}>{name}", points, "edge line"))
            for lane in self.lanes.plain[:MAX_PLAIN]:
                if not state.publishers[client].is_stream and publishes_to(state, client, [lane]):
                    points = _route(self.at, port_y, (self.at.port, self.lanes.places["", lane.label]))
                    thin.append(_draw_path(f"way/{client}>plain/{lane.label}", points, "edge line"))
        for group in split_groups(state)[0]:
            for lane in split_lanes(state, group)[0]:
                points, dash = self.lane_points(group.name, lane), "4 3" if lane.gone else ""
                thin.append(_draw_path(f"way/{group.name}/{lane.label}", points, "edge line", dash=dash))
        strong: dict[str, Mark] = {}
        newest = self.newest
        if newest:
            for name, lane, _ in self.find_copies(newest):
                points = self.lane_points(name, lane)
                if newest.client in self.publisher_y:
                    key, source_y = f"taken/{name or lane.label}/", self.publisher_y[newest.client]
                    strong[key] = _draw_path(key, _route(self.at, source_y, points[0]), "edge flight", 3)
                if name:
                    key = f"taken/{name}/{lane.label}"
                    strong[key] = _draw_path(key, points, "edge flight", 3)
        gates = [port(f"gate/{name}", self.at.gate, gate) for name, gate in self.lanes.gates.items()]
        return [*thin, *strong.values(), *gates]

    def find_copies(self, message: Message) -> list[tuple[str, Lane, Brick]]:
        """Return (group name or "", lane, brick) for each drawn lane that got a copy of the message."""
        copies = []
        for group, lane in iter_lanes(self.state):
            name = group.name if group else ""
            if (name, lane.label) in self.lanes.places:
                brick = next((b for b in reversed(lane.bricks) if b.id == message.id), None)
                if brick is not None:
                    copies.append((name, lane, brick))
        return copies

    def flights(self) -> list[Flight]:
        """Return an animation per drawn copy of up to eight just published messages.

        At the detailed level, those of the newest are large and numbered, unless the lanes are packed.
        """
        flights: list[Flight] = []
        since, newest = self.state.now - RECENTLY, self.messages[-8:]
        recent = [m for m in newest if m.t >= since and m.client in self.publisher_y]
        for message in recent:
            large = message is recent[-1] and not self.lanes.plan.tight and self.state.detail
            for name, lane, brick in self.find_copies(message):
                if lane.gone and brick.state != "lost":
                    continue
                points = self.lane_points(name, lane)
                flight = Flight(
                    key=f"fly/{message.id}@{lane.label}/{name}",
                    d=points_path(
                        [*_route(self.at, self.publisher_y[message.client], points[0]), *points[1:]], 8
                    ),
                    x=self.at.port,
                    y=points[-1][1],
                    t0=message.t,
                    t1=brick.t,
                    r=8 if large else 5,
                    label=f"#{brick.n}" if large and brick.n else "",
                    title=self.lanes.describe_brick(brick, lane, self.state.groups.get(name)),
                    group=f"msg/{message.id}",
                    message=message.id,
                )
                if brick.state == "way":
                    flight.t1, flight.end, flight.x = None, "open", self.at.port - 22
                elif brick.state == "lost":
                    flight.end, flight.stop, flight.classes = "lost", 0.9, "dead fill"
                    flight.x = self.at.port - 14
                flights.append(flight)
        return flights

    def legend(self) -> list[Legend]:
        """Return a legend entry with a count per message state present, then the share band and numbers."""
        lanes = [lane for _, lane in iter_lanes(self.state) if lane.count]
        lost = sum(lane.lost for lane in lanes)
        in_flight = sum(brick.state == "way" for lane in lanes for brick in lane.bricks)
        in_flight += sum(lane.unlisted for lane in lanes if not lane.gone)
        delivered = sum(lane.count for lane in lanes) - lost - in_flight
        entries = [Legend("flight fill", "square", "delivered", delivered)] if delivered else []
        if in_flight:
            entries.append(Legend("flight edge none", "square", "in flight", in_flight))
        if lost:
            entries.append(Legend("dead fill", "square", "lost", lost))
        if any(lane.var > 0 for lane in lanes):
            entries.append(Legend("panel2 fill", "square", "expected range (95%)"))
        if not self.lanes.plan.tight and any(brick.n for lane in lanes for brick in lane.bricks):
            entries.append(Legend("flight fill", "circle", "recent message (#1 is the first published)"))
        return entries
