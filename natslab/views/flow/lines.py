"""Draw the lines between clients and servers, and the dots that travel along them."""

from __future__ import annotations

from collections.abc import Iterator

import msgspec

from natslab._util.text import format_int
from natslab.drawing.layout import Point, overlaps_any
from natslab.drawing.pen import Pen
from natslab.drawing.scene import RECENTLY, Flight, Mark
from natslab.drawing.shapes import points_path, px
from natslab.drawing.text import text_width
from natslab.views.flow.boxes import locate_dot
from natslab.views.flow.dots import CORE_LEG_TIME, RADIUS, STREAM_LEG_TIME, format_sign, name_message
from natslab.views.flow.hub import locate_drop
from natslab.views.flow.lanes import is_subscribed
from natslab.views.flow.plan import Box, Part, Plan, Row
from natslab.views.flow.state import BLUR_RATE, Channel, Client, State, Trip

_SENDER_LEGS = ("send", "answer", "drop")
_ACK_COLOURS = {"ack": "done", "nak": "retry", "term": "dead", "wpi": "flight"}


class Line(msgspec.Struct):
    """The curve between a client's box and a row or server, in the direction of the messages."""

    points: list[Point]
    style: str = "idle"  # idle (only connected), subscribed, past, crashed or active
    rate: float = 0.0
    has_replies: bool = False
    count: int = 0
    shared: int = 0  # those of its messages that an arrow to a stream counts too
    is_partial: bool = False  # the count is a lower bound
    trip: str = ""  # after which the count changes


def _format_curve(points: list[Point]) -> str:
    """Return the path of a cubic curve through the first four points, and straight on through any others."""
    start, *rest = (f"{px(x)} {px(y)}" for x, y in points)
    return f"M{start}C{' '.join(rest[:3])}" + "".join(f"L{point}" for point in rest[3:])


def _route(plan: Plan, part: Part, key: str, target: Box, is_sender: bool) -> list[Point]:
    """Return the control points of the line between a part and the box `target`, which has this key."""
    a, b = (part.box, target) if is_sender else (target, part.box)
    y0, y1 = part.ports.get(key, a.y + a.port), part.ports.get(key, b.y + b.port)
    if plan.is_stacked:
        x0, x1, bend = (a.x, b.x, 4.0) if is_sender else (a.right, b.right, 476.0)
        return [(x0, y0), (bend, y0), (bend, y1), (x1, y1)]
    pull = (b.x - a.right) * (0.5 if abs(y1 - y0) < 130 else 0.25)  # steep curves would run into each other
    return [(a.right, y0), (a.right + pull, y0), (b.x - pull, y1), (b.x, y1)]


def _choose_style(state: State, client: Client, row: Row, is_sender: bool) -> str:
    """Return the style of the line between a client and a row; "" if there is none."""
    channel = row.channel
    has_traffic = client.name in (channel.senders if is_sender else channel.receivers)
    if has_traffic and client.status == "crashed":
        return "crashed"
    if is_sender or channel.kind == "stream" or client.status:
        return "active" if has_traffic else ""
    if is_subscribed(state, client, channel):
        return "active" if has_traffic else "subscribed"
    return "past" if has_traffic else ""


def _list_rows(plan: Plan, part: Part) -> list[Row]:
    """Return the rows to which a part can have a line."""
    return [row for row in plan.rows if row.key in part.ports or not plan.has_lanes]


def _find_lines(state: State, plan: Plan, part: Part, is_sender: bool) -> dict[str, Line]:
    """Return a part's lines by the key of their other end."""
    lines: dict[str, Line] = {}
    for client in part.clients:
        for row in _list_rows(plan, part):
            style = _choose_style(state, client, row, is_sender)
            if plan.options.client_slot[0]:  # a picture with controls shows the present wiring
                style = "" if style == "past" else "active" if style == "subscribed" else style
                style = "" if client.status == "disconnected" else style
            target = plan.replicas.get(client.server) if plan.replicas else row.box
            if not style or target is None:
                continue
            key = f"srv/{client.server}" if plan.replicas else row.key
            line = lines.get(key) or lines.setdefault(
                key, Line(_route(plan, part, key, target, is_sender), style)
            )
            line.style = "active" if style == "active" else line.style
            if edge := (row.channel.senders if is_sender else row.channel.receivers).get(client.name):
                line.rate += edge.find_rate(state.now)
                if edge.shared and any(each.key == f"stream/{row.channel.stream}" for each in plan.rows):
                    line.shared += edge.shared
                line.is_partial |= edge.is_partial
                line.has_replies |= bool(edge.replies)
                line.count, line.trip = line.count + edge.count, edge.trip
    if not lines and not part.clients[0].status:
        is_low = part.box.y > plan.hub.y + 40 and bool(plan.rows)
        hub = msgspec.structs.replace(plan.hub, port=plan.hub.h - 10) if is_low else plan.hub
        lines["servers"] = Line(
            _route(
                plan,
                part,
                next(iter(part.ports), ""),
                plan.replicas.get(part.clients[0].server, hub),
                is_sender,
            )
        )
    return lines


def draw_lines(state: State, plan: Plan, featured: list[Channel]) -> Iterator[Mark]:
    """Yield all lines, in colour for the `featured` channels. One that is too busy for dots has its rate."""
    taken: list[tuple[float, float, float, float]] = []
    coloured = {row.key for row in plan.rows if any(row.channel is channel for channel in featured)}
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
                elif plan.has_lanes and line.count:
                    _draw_count(pen, line, state.is_partial or line.is_partial)
                yield pen.group(light=[part.key, key])
    for row in plan.rows:
        if row.drop_y and (message := row.channel.last_dropped):
            start, end = (row.box.right, row.drop_y), (locate_drop(plan, row)[0] - RADIUS - 1, row.drop_y)
            middle = (start[0] + end[0]) / 2, row.drop_y
            line = Line(
                [start, middle, middle, end], "crashed", count=row.channel.dropped, trip=f"drop/{message.id}"
            )
            pen = Pen(f"line/dropped/{row.key}")
            _draw_line(pen, line, "dead")
            _draw_count(pen, line, state.is_partial or row.channel.is_sampled or row.channel.is_partial)
            yield pen.group(light=[f"dropped/{row.key}", row.key])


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


def _draw_count(pen: Pen, line: Line, is_partial: bool) -> None:
    """Draw the number of messages above a horizontal line, rounded down if it does not fit."""
    (left, y), (right, _), n = line.points[0], line.points[-1], line.count
    text = format_int(n) + ("+" if is_partial else "×")
    if text_width(text, "t11") > right - left - 2:
        text = f"{n // 1_000}k+" if n < 1_000_000 else f"{n // 1_000_000}M+"
    text = "same" if line.shared == n else text
    pen.label("count", (left + right) / 2, y - 6, text, "t11 ink2 middle", after=line.trip)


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
        if state.now - trip.t > RECENTLY:
            continue
        is_sender = trip.kind in _SENDER_LEGS
        if (is_sender, trip.client, trip.channel) not in ends:
            continue
        part, row = ends[is_sender, trip.client, trip.channel]
        target = plan.replicas.get(state.clients[trip.client].server) if plan.replicas else row.box
        if target is not None:
            d, end = _route_trip(plan, trip, part, row, _route(plan, part, row.key, target, is_sender))
            yield _draw_flight(state, plan, key, trip, d, end)


def _route_trip(plan: Plan, trip: Trip, part: Part, row: Row, line: list[Point]) -> tuple[str, Point]:
    """Return the path and the end of a leg: its line, continued to where the dot rests or goes on."""
    (x, y), drop = line[-1], locate_drop(plan, row)
    is_subject = row.channel.kind == "subject" and not plan.replicas
    turn = plan.hub.right - 30, row.box.y + row.box.port  # where a core message's legs meet
    if trip.kind == "drop":
        return points_path([turn, *[(row.box.right, drop[1])] * plan.has_lanes, drop]), drop
    if trip.kind == "send":
        points = [
            *line,
            turn if is_subject else (x, y) if trip.is_queued or plan.replicas else (x + 28, turn[1]),
        ]
    elif trip.kind != "deliver":
        points = line[::-1]
    elif plan.is_stacked or part.is_compact:
        points = line
    else:
        points = [*line, (part.box.x if trip.is_queued else locate_dot(part), y)]
    d = _format_curve(points)
    if is_subject and trip.kind in ("deliver", "answer"):
        d = f"M{px(turn[0] if trip.kind == 'deliver' else row.box.right)} {px(turn[1])}L{d[1:]}"
    return d, points[-1]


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
