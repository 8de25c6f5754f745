"""Draw the section of the routing view with the servers' trace: each step of a message, with its time."""

from __future__ import annotations

from natslab._util.text import format_int, join_names, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Element
from natslab.drawing.pen import circle
from natslab.drawing.text import Run, sanitize_text
from natslab.tape.event import Hop
from natslab.views import _parts as parts
from natslab.views._counts import Count
from natslab.views.routing.state import LINKS, Message, State, is_delivery
from natslab.views.routing.verdicts import Shown
from natslab.views.routing.visits import split_by_server

MAX_SERVERS = 8
MAX_DELIVERIES = 6  # of one server; the last of them stands for the rest
TIME_COLUMN = 76.0


def draw_trace(state: State, shown: Shown) -> Element | None:
    """Return the section with the shown message's steps, server by server; None if it was not traced."""
    message = shown.message
    if message is None:
        return None
    visits = split_by_server(message)
    is_whole = len(message.hops) < state.most_hops
    rows = [_draw_visit(message, visit.hops, is_whole) for visit in visits[:MAX_SERVERS]]
    if visits[MAX_SERVERS:]:
        rows.append(
            boxes.text(
                "trace/servers", f"and {pluralize(len(visits) - MAX_SERVERS, 'more server')}", "t12 ink3"
            )
        )
    title = "The servers' trace" if visits[1:] else "The server's trace"
    return parts.section("trace", title, *rows, remark=_judge(state, shown, message), gap=10)


def _judge(state: State, shown: Shown, message: Message) -> str:
    """Return whether the trace is complete, and whether it is what the subscriptions predict."""
    if message.error:
        return ""
    if message.is_trace_incomplete:
        return "is incomplete"
    if not message.hops:
        return "has no steps"
    if state.is_attached:  # subscriptions may be outdated, so they are not compared
        return "" if len(message.hops) < state.most_hops else "is too long to store"
    if shown.differs:
        return f"is unexpected for {join_names(sorted({v.sub.client for v in shown.differs})[:4])}"
    return "is as expected on the servers it reached" if shown.missed else "is as expected"


def _draw_visit(message: Message, visit: list[tuple[int, Hop]], is_whole: bool) -> Element:
    """Return the steps on one server. `is_whole` is False if the view has not kept all of the trace."""
    deliveries = [i for i, hop in visit if is_delivery(hop)]
    omitted = deliveries[MAX_DELIVERIES - 1 :] if len(deliveries) > MAX_DELIVERIES else []
    rows = []
    for i, hop in visit:
        if i not in omitted[1:]:
            runs = _describe_step(message, hop)
            if i in omitted:
                runs = [(f"and {Count(len(omitted), is_whole).format('more client')}", "t13 ink2")]
            rows.append(_draw_step(f"hop/{message.id}/{i}", hop, hop.t - message.hops[0].t, runs))
    return boxes.stack(*rows, gap=3)


def _draw_step(key: str, hop: Hop, seconds: float, runs: list[Run]) -> Element:
    """Return one step: its time since the message entered, a dot for its outcome, and its text."""
    micros = max(0, round(seconds * 1e6))
    offset = f"+{format_int(micros)} µs" if micros < 10_000 else f"+{format_int(micros // 1000)} ms"
    is_lost = hop.error or (hop.step == "map" and not hop.to)
    paint = "fill dead" if is_lost else "fill stored" if hop.step == "store" else "fill flight"
    dot = boxes.figure(18, lambda at: [circle(f"{key}/dot", at.x, at.y, 4.5, paint)])
    time = boxes.text(f"{key}/time", offset if micros else "0 µs", "t12 mono ink3", "end")
    row = boxes.row((time, TIME_COLUMN), (dot, 10), (boxes.text(f"{key}/word", runs), None), align="start")
    return boxes.group(key, row, title=sanitize_text("".join(text for text, _ in runs)))


def _describe_step(message: Message, hop: Hop) -> list[Run]:
    """Return the text of a step, with the names in it emphasised."""
    plain, strong, mono = "t13 ink2", "t13 w6", "t12 mono"
    error = [(f": {hop.error}", plain)] * bool(hop.error)
    if hop.step == "in":
        verb = "rejected" if hop.error else "received"
        via = f" via {hop.via}" * (hop.via in LINKS)
        return [
            (hop.place or "The server", strong),
            (f" {verb} it from {hop.client or message.publisher}{via}", plain),
            *error,
        ]
    if hop.step == "map":
        if hop.to in ("", hop.subject):
            return [("a mapping left it unchanged" if hop.to else "dropped by a mapping", plain)]
        return [("mapped to ", plain), (hop.to, mono)]
    if hop.step == "store":
        verb = "not stored" if hop.error else "would be stored" if message.dry else "stored"
        return [(f"{verb} in ", plain), (hop.stream, strong), *error]
    if hop.step == "egress":
        verb = "forwarded" if hop.via in LINKS else "would be delivered" if message.dry else "delivered"
        how = f" via {hop.via}" if hop.via in LINKS else f" in queue group {hop.queue}" * bool(hop.queue)
        return [
            (f"{'not sent' if hop.error else verb} to ", plain),
            (hop.client, strong),
            (how, plain),
            *error,
        ]
    return [(f"{hop.step}, account ", plain), (hop.account, strong), (" as ", plain), (hop.to, mono)][
        : 4 if hop.to else 2
    ]
