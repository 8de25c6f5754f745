"""Draw the lines between clients and servers, and the dots that travel along them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import msgspec

from natslab.drawing.layout import Point, overlaps_any
from natslab.drawing.pen import Pen
from natslab.drawing.scene import RECENTLY, Flight, Mark
from natslab.drawing.shapes import points_path, px
from natslab.drawing.text import text_width
from natslab.views.flow.belt import locate_slot
from natslab.views.flow.boxes import locate_dot
from natslab.views.flow.dots import CORE_LEG_TIME, RADIUS, STREAM_LEG_TIME, format_sign, name_message
from natslab.views.flow.hub import locate_drop
from natslab.views.flow.lanes import is_subscribed
from natslab.views.flow.layout import HEAD, Box, Part, Plan, Row
from natslab.views.flow.state import BLUR_RATE, DEAD, Channel, Client, State, Trip

_HOP = 22.0  # height at which a travelling dot leaves the numbers below it legible
_SENDER_LEGS = ("send", "answer", "drop")
_ACK_COLOURS = {"ack": "done", "nak": "retry", "term": "dead", "wpi": "flight"}


class Line(msgspec.Struct):
    """The curve between a client's box and a row or server, in the direction of the messages."""

    points: list[Point]
    style: str = "idle"  # idle (only connected), subscribed, past, crashed or active
    rate: float = 0.0
    has_replies: bool = False
    count: int = 0


def _format_curve(points: list[Point], before: Sequence[Point] = ()) -> str:
    """Return the path of a cubic curve through the first four points, and straight on through any others.

    It begins with straight lines through the points `before`.
    """
    start, rest = ([f"{px(x)} {px(y)}" for x, y in part] for part in ([*before, points[0]], points[1:]))
    return f"M{'L'.join(start)}C{' '.join(rest[:3])}" + "".join(f"L{point}" for point in rest[3:])


def _route(plan: Plan, part: Part, key: str, target: Box, is_sender: bool) -> list[Point]:
    """Return the control points of the line between a part and the box `target`, which has this key."""
    near, far = part.box.y + part.ports.get(key, part.box.port), target.y + target.port
    a, b, y0, y1 = (part.box, target, near, far) if is_sender else (target, part.box, far, near)
    if plan.is_stacked:
        x0, x1, bend = (a.x, b.x, 4.0) if is_sender else (a.right, b.right, 476.0)
        return [(x0, y0), (bend, y0), (bend, y1), (x1, y1)]
    pull = (b.x - a.right) * (0.5 if abs(y1 - y0) < 130 else 0.35)  # steep curves would run into each other
    return [(a.right, y0), (a.right + pull, y0), (b.x - pull, y1), (b.x, y1)]


def _choose_style(state: State, client: Client, row: Row, is_sender: bool) -> str:
    """Return the style of the line between a client and a row; "" if there is none."""
    channel = row.channel
    has_traffic = client.name in (channel.senders if is_sender else channel.receivers)
    if has_traffic and client.status in DEAD:
        return "crashed"
    if is_sender or channel.kind == "stream" or client.status:
        return "active" if has_traffic else ""
    if is_subscribed(state, client, channel):
        return "active" if has_traffic else "subscribed"
    return "past" if has_traffic else ""


def _list_rows(plan: Plan, part: Part) -> list[Row]:
    """Return the rows to which a part can have a line."""
    return [row for row in plan.rows if not plan.has_lanes or part.ports.keys() & row.list_boxes()]


def _find_lines(state: State, plan: Plan, part: Part, is_sender: bool) -> dict[str, Line]:
    """Return a part's lines by the key of their other end."""
    lines: dict[str, Line] = {}
    for row in _list_rows(plan, part):
        boxes = row.list_boxes()
        for client in part.clients:
            style = _choose_style(state, client, row, is_sender)
            if plan.options.client_slot[0]:  # a picture with controls shows the present wiring
                style = "" if style == "past" else "active" if style == "subscribed" else style
                style = "" if client.status == "disconnected" else style
            elif plan.options.is_live_system and style == "past":
                style = ""
            edge = (row.channel.senders if is_sender else row.channel.receivers).get(client.name)
            counts = row.count_by_end(client.name, is_sender) if edge else {row.key: 0}
            for end, count in counts.items() if style else ():
                key = f"srv/{client.server}" if plan.replicas else end
                target = plan.replicas.get(client.server) if plan.replicas else boxes[end]
                if target is None or (plan.has_lanes and key not in part.ports):
                    continue
                line = lines.get(key) or lines.setdefault(
                    key, Line(_route(plan, part, key, target, is_sender), style)
                )
                line.style, line.count = "active" if style == "active" else line.style, line.count + count
                if edge:
                    line.rate += edge.find_rate(state.now) * (len(counts) == 1)  # it is that of all consumers
                    line.has_replies |= bool(edge.replies)
    if not lines and not part.clients[0].status:
        is_low = part.box.y > plan.hub.y + 40 and bool(plan.rows)
        hub = msgspec.structs.replace(plan.hub, port=plan.hub.h - 10) if is_low else plan.hub
        target = plan.replicas.get(part.clients[0].server, hub)
        lines["servers"] = Line(_route(plan, part, "", target, is_sender))
    return lines


def draw_lines(state: State, plan: Plan, featured: list[Channel]) -> Iterator[Mark]:
    """Yield all lines, in colour for the `featured` channels. One that is too busy for dots has its rate."""
    taken: list[tuple[float, float, float, float]] = []
    coloured = {
        key for row in plan.rows if any(row.channel is c for c in featured) for key in row.list_boxes()
    }
    for is_sender, parts in ((True, plan.senders), (False, plan.receivers)):
        for part in parts:
            for key, line in _find_lines(state, plan, part, is_sender).items():
                pen, is_busy = Pen(f"line/{part.key}/{key}"), line.rate > BLUR_RATE and not part.status
                if plan.has_lanes:
                    line.style = line.style if line.count else "subscribed"
                    is_busy &= state.mode == "live"
                colour = "flight" if is_busy or (key in coloured and line.count) else "stored"
                _draw_line(pen, line, "dead" if line.style == "crashed" else colour, is_busy)
                if is_busy:
                    text = f"{line.rate / 1000:.0f}k/s" if line.rate >= 1000 else f"{line.rate:.0f}/s"
                    half, (x, y) = text_width(text, "t11") / 2, line.points[0 if is_sender else -1]
                    x += (half + 3) * (1 if is_sender != plan.is_stacked else -1)
                    if not overlaps_any(area := (x - half, y - 18, x + half, y - 5), taken):
                        taken.append(area)
                        pen.label("rate", x, y - 8, text, "t11 middle halo")
                yield pen.group(light=[part.key, key])
    for row in (each for each in plan.rows if each.drop_y):
        pen = Pen(f"line/dropped/{row.key}")
        _draw_line(pen, Line(_route_drop(plan, row), "crashed"), "dead")
        yield pen.group(light=[f"dropped/{row.key}", row.key])


def _route_drop(plan: Plan, row: Row) -> list[Point]:
    """Return the control points of the line from a lane to its dropped messages."""
    start, end = (
        (row.box.right, row.box.y + row.box.port),
        (locate_drop(plan, row)[0] - RADIUS - 1, row.drop_y),
    )
    middle = (start[0] + end[0]) / 2
    return [start, (middle, start[1]), (middle, end[1]), end]


def _draw_line(pen: Pen, line: Line, colour: str, is_busy: bool = False) -> None:
    """Draw a line, with an arrowhead for its messages and one for their replies."""
    start, (bend, _), _, end = line.points
    dash = {"active": "", "past": "", "crashed": " dash"}.get(line.style, " dots")
    width = 4 if is_busy else 2 if line.style == "active" else 1.5
    pen.path("way", _format_curve(line.points), f"edge {colour}{dash}", width, opacity=0.6)
    if line.style in ("active", "past", "crashed"):
        pen.path("head", _format_arrow(end, bend), f"fill {colour}")
    if line.has_replies:
        pen.path("back", _format_arrow(start, bend), "fill done")


def _format_arrow(tip: Point, towards: float) -> str:
    """Return the path of a horizontal arrowhead whose base faces x = `towards`."""
    (x, y), base = tip, tip[0] + (7 if towards > tip[0] else -7)
    return f"M{px(x)} {px(y)}L{px(base)} {px(y - 4)}L{px(base)} {px(y + 4)}Z"


def draw_flights(state: State, plan: Plan) -> Iterator[Flight]:
    """Yield a travelling dot for each recent leg."""
    ends = {
        (is_sender, client.name, row.key): (part, row)
        for is_sender, parts in ((True, plan.senders), (False, plan.receivers))
        for part in parts
        for row in _list_rows(plan, part)
        for client in part.clients
    }
    for key, trip in state.trips.items():
        # A core message is under way for two legs, during which a crash must still be able to hide it.
        is_second_leg = trip.kind == "deliver" and trip.channel.startswith("subject/")
        if state.now - trip.t > (max(RECENTLY, 2 * CORE_LEG_TIME) if is_second_leg else RECENTLY):
            continue
        is_sender = trip.kind in _SENDER_LEGS
        if (is_sender, trip.client, trip.channel) not in ends:
            continue
        part, row = ends[is_sender, trip.client, trip.channel]
        end, box = row.find_end(trip.consumer_name)
        target = plan.replicas.get(state.clients[trip.client].server) if plan.replicas else box
        if target is not None and (end in part.ports or not plan.has_lanes):
            line = _route(plan, part, end, target, is_sender)
            flight = _draw_flight(state, plan, key, trip, *_route_trip(state, plan, trip, part, row, line))
            if trip.kind in ("deliver", "answer") and state.clients[trip.client].status in DEAD:
                # It arrived before the crash. If it were left out, the renderer would finish its travel.
                flight.r, flight.sign, flight.label, flight.title = 0, "", "", ""
            yield flight


def _route_trip(
    state: State, plan: Plan, trip: Trip, part: Part, row: Row, line: list[Point]
) -> tuple[str, Point]:
    """Return the path and the end of a leg: its line, continued to where the dot rests or goes on."""
    drop, (_, y) = locate_drop(plan, row), line[-1 if trip.kind in _SENDER_LEGS else 0]
    message = state.messages.get(trip.message)
    seq = trip.seq or (message.seq if message else 0)
    inside: list[Point] = []  # where the leg begins or ends in the servers' box
    if row.channel.kind == "subject" and not plan.replicas:
        inside = [(plan.hub.right - 30, y)]  # a core message's legs meet there
    elif row.has_belt and not plan.replicas and (trip.kind == "send" or seq in row.sequences):
        inside = _hop_over_dots(row, seq, y, is_left=trip.kind == "send")
    if trip.kind == "drop":
        turn = plan.hub.right - 30, row.box.y + row.box.port
        if not plan.has_lanes:
            return points_path([turn, drop]), drop
        return _format_curve([*_route_drop(plan, row), drop], [turn]), drop
    if trip.kind == "send" or trip.kind in _ACK_COLOURS:
        points = [*(line if trip.kind == "send" else line[::-1]), *inside]
        return _format_curve(points), points[-1]
    if trip.kind == "reply":
        return _format_curve(line[::-1]), line[0]
    if trip.kind == "answer":
        return _format_curve(line[::-1], [(row.box.right, y)] * bool(inside)), line[0]
    if not (plan.is_stacked or part.is_compact):
        line = [*line, (part.box.x if trip.is_queued else locate_dot(part), part.box.y + HEAD / 2)]
    return _format_curve(line, inside[::-1]), line[-1]


def _hop_over_dots(row: Row, seq: int, y: float, *, is_left: bool) -> list[Point]:
    """Return the way from a row's left or right edge to a message's place, above the dots in between."""
    x, side = locate_slot(row, seq), 1 if is_left else -1
    others = [each for each in (locate_slot(row, other) for other in row.sequences) if (x - each) * side > 0]
    if not others:
        return [(x, y)]
    return [(others[0 if is_left else -1] - side * _HOP / 2, y - _HOP), (x - side * _HOP, y - _HOP), (x, y)]


def _draw_flight(state: State, plan: Plan, key: str, trip: Trip, d: str, end: Point) -> Flight:
    """Return the dot of one leg."""
    channel = state.channels[trip.channel]
    number = channel.find_number(trip.seq) if trip.seq else trip.number
    colour = {"drop": "dead", "reply": "done", "answer": "done"}.get(
        trip.kind, "retry" if trip.is_retry else "flight"
    )
    is_long = channel.kind == "subject" and trip.kind not in ("drop", "reply")
    is_ack = trip.kind in _ACK_COLOURS
    return Flight(
        key=key,
        d=d,
        x=end[0],
        y=end[1],
        t0=round(trip.t, 3),
        r=6 if is_ack else RADIUS,
        classes=f"{_ACK_COLOURS.get(trip.kind, colour)} fill",
        title=trip.kind if is_ack else name_message(plan.options, number),
        label=trip.kind if is_ack else "reply" if colour == "done" else "",
        sign=format_sign(number),
        message=trip.message,
        seconds=CORE_LEG_TIME if is_long else STREAM_LEG_TIME,
        after=trip.after or channel.arrivals.get(trip.seq, ""),
        group=f"{trip.kind}/{trip.client}",
    )
