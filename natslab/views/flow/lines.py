"""Draw the lines between clients and servers, and the dots that travel along them."""

from __future__ import annotations

import functools
from collections.abc import Iterator

import msgspec

from natslab.drawing.layout import Point
from natslab.drawing.pen import Pen
from natslab.drawing.scene import RECENTLY, Flight, Mark
from natslab.views.flow.dots import CORE_LEG_TIME, RADIUS, STREAM_LEG_TIME, format_sign, name_message
from natslab.views.flow.layout import Layout
from natslab.views.flow.model import HUB, Part, Plan, Row
from natslab.views.flow.routes import Route
from natslab.views.flow.sides import is_subscribed
from natslab.views.flow.state import BLUR_RATE, DEAD, Channel, Client, State, Trip

_CLEARANCE = 9.0  # between a travelling dot's centre and a card, whose text it must not reach
_SENDER_LEGS = ("send", "answer", "drop")
_ACK_COLOURS = {"ack": "done", "nak": "retry", "term": "dead", "wpi": "flight"}


class Line(msgspec.Struct):
    """The traffic between a card and a row or server."""

    style: str = "idle"  # idle (only connected), subscribed, crashed or active
    rate: float = 0.0
    has_replies: bool = False
    count: int = 0


def _choose_style(state: State, plan: Plan, client: Client, row: Row, is_sender: bool) -> str:
    """Return the style of the line between a client and a row; "" if there is none."""
    channel, options = row.channel, plan.options
    has_traffic = client.name in (channel.senders if is_sender else channel.receivers)
    if has_traffic and client.status in DEAD:
        return "crashed"
    if options.client_slot[0] and client.status == "disconnected":  # such a picture shows the present wiring
        return ""
    if is_sender or channel.kind == "stream" or client.status:
        return "active" if has_traffic else ""
    if is_subscribed(state, client, channel):
        return "active" if has_traffic or options.client_slot[0] else "subscribed"
    return "active" if has_traffic and not (options.client_slot[0] or options.is_live_system) else ""


def _find_lines(state: State, plan: Plan, part: Part) -> dict[str, Line]:
    """Return a card's lines by the key of their other end."""
    lines, rows = dict[str, Line](), plan.map_ends()
    for end, count in part.ends.items():
        row = rows[end]
        for client in part.clients:
            if not (style := _choose_style(state, plan, client, row, part.is_sender)):
                continue
            line = lines.setdefault(f"srv/{client.server}" if plan.has_replicas else end, Line(style))
            line.style, line.count = "active" if style == "active" else line.style, max(line.count, count)
            if edge := (row.channel.senders if part.is_sender else row.channel.receivers).get(client.name):
                # An edge's rate is that of all of its consumers.
                is_own = len(edge.consumers) < 2 and row.find_end(next(iter(edge.consumers), "")) == end
                line.rate += edge.find_rate(state.now) * is_own
                line.has_replies |= bool(edge.replies)
    if not (part.ends or part.status):
        return {key: Line() for key in plan.list_targets(part)}
    return lines


def draw_lines(
    state: State, layout: Layout, featured: list[Channel]
) -> tuple[list[Mark], set[tuple[str, str]]]:
    """Return all lines, in colour for the `featured` channels, and the ends of those too busy for dots."""
    plan, marks, busy = layout.plan, [], set()
    coloured = {key for row in plan.rows if row.channel in featured for key in row.list_ends()}
    for part in (*plan.senders, *plan.receivers):
        for key, line in _find_lines(state, plan, part).items():
            if (route := layout.routes.get((part.key, key))) is None:
                continue
            if line.rate > BLUR_RATE:
                busy.add((part.key, key))
            is_busy = line.rate > BLUR_RATE and not part.status and state.mode == "live"
            if not (line.count or plan.options.height) and key != HUB:
                line.style = "subscribed"
            colour = "flight" if is_busy or (key in coloured and line.count) else "stored"
            marks.append(_draw_line(part.key, key, route, line, colour, is_busy))
    for row in plan.rows:
        if route := layout.routes.get((f"nobody/{row.key}", row.key)):
            marks.append(_draw_line("dropped", row.key, route, Line("crashed"), "dead"))
            marks[-1].light[0] = f"dropped/{row.key}"
    return marks, busy


def _draw_line(card: str, end: str, route: Route, line: Line, colour: str, is_busy: bool = False) -> Mark:
    """Return a line, with an arrowhead for its messages and one for their replies."""
    pen, has_head = Pen(f"line/{card}/{end}"), line.style in ("active", "crashed")
    dash = {"active": "", "crashed": " dash"}.get(line.style, " dots")
    way, colour = route.shorten(5) if has_head else route, "dead" if line.style == "crashed" else colour
    pen.path("way", way.format(), f"edge {colour}{dash}", 3 if is_busy else 1.5)
    if has_head:
        pen.path("head", route.format_arrow(), f"fill {colour}")
    if line.has_replies:
        pen.path("back", route.reverse().format_arrow(), "fill done")
    return pen.group(light=[card, end])


def draw_flights(state: State, layout: Layout, busy: set[tuple[str, str]]) -> Iterator[Flight]:
    """Yield a travelling dot for each recent leg, except on the `busy` lines."""
    plan, rows = layout.plan, layout.plan.map_ends()
    cards = {
        (part.is_sender, client.name, rows[end].key): part
        for part in (*plan.senders, *plan.receivers) * bool(state.trips)
        for end in part.ends
        for client in part.clients
    }
    find_way = functools.cache(functools.partial(_route_trip, layout))  # most dots follow another
    for key, trip in state.trips.items():
        # A core message is under way for two legs, during which a crash must still be able to hide it.
        is_second_leg = trip.kind == "deliver" and trip.channel.startswith("subject/")
        if state.now - trip.t > (max(RECENTLY, 2 * CORE_LEG_TIME) if is_second_leg else RECENTLY):
            continue
        if (part := cards.get((trip.kind in _SENDER_LEGS, trip.client, trip.channel))) is None:
            continue
        client = state.clients[trip.client]
        end = f"srv/{client.server}" if plan.has_replicas else rows[trip.channel].find_end(trip.consumer_name)
        card = f"nobody/{end}" if trip.kind == "drop" else part.key
        if (card, end) in layout.routes and (part.key, end) not in busy:
            is_queued = trip.is_queued or bool(client.buffer or client.working[1:])
            flight = _draw_flight(state, plan, key, trip, *find_way(trip.kind, is_queued, card, end))
            if trip.kind in ("deliver", "answer") and client.status in DEAD:
                # It arrived before the crash. If it were left out, the renderer would finish its travel.
                flight.r, flight.sign, flight.title = 0, "", ""
            yield flight


def _route_trip(layout: Layout, kind: str, is_queued: bool, card: str, end: str) -> tuple[str, Point]:
    """Return the path and the end of a leg: its line, except where the dot would reach a text."""
    line, frames = layout.routes[card, end], layout.frames
    is_sender = kind in ("send", "answer")
    inward = line if is_sender else line.reverse()
    is_sideways = bool(line.tail) and not line.is_vertical
    if is_sideways and end.startswith("subject/") and f"port/{end}" in frames:  # the legs meet on the track
        inward = inward.shorten(-abs(frames[end].x - inward.end[0]))
    else:
        inward = inward.shorten(_CLEARANCE)
    outward, seat = inward.reverse(), frames.get(f"seat/{card}")
    is_seated = seat and kind in ("deliver", "drop") and outward.find_heading() == (1, 0) and not is_queued
    outward = outward.shorten(outward.end[0] - seat.x if seat and is_seated else _CLEARANCE)
    way = outward if kind in ("deliver", "answer", "drop") else outward.reverse()
    return way.format(), way.end


def _draw_flight(state: State, plan: Plan, key: str, trip: Trip, d: str, end: Point) -> Flight:
    """Return the dot of one leg."""
    channel = state.channels[trip.channel]
    number = channel.find_number(trip.seq) if trip.seq else trip.number
    is_reply, is_ack = trip.kind in ("reply", "answer"), trip.kind in _ACK_COLOURS
    colour = "dead" if trip.kind == "drop" else "done" if is_reply else "retry" if trip.is_retry else "flight"
    is_long = channel.kind == "subject" and trip.kind not in ("drop", "reply")
    title = "reply to " * is_reply + name_message(plan.options, number)
    return Flight(
        key=key,
        d=d,
        x=end[0],
        y=end[1],
        t0=round(trip.t, 3),
        r=RADIUS,
        classes=f"{_ACK_COLOURS.get(trip.kind, colour)} fill",
        title=trip.kind if is_ack else title,
        sign={"term": "×"}.get(trip.kind, trip.kind) if is_ack else format_sign(number),
        message=trip.message,
        seconds=CORE_LEG_TIME if is_long else STREAM_LEG_TIME,
        after=trip.after or channel.arrivals.get(trip.seq, ""),
        group=f"{trip.kind}/{trip.client}",
    )
