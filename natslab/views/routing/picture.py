"""The scene of the routing view: a message, with a line to each subscription and stream that could get it."""

from __future__ import annotations

import itertools
from typing import Any, NamedTuple

from msgspec.structs import replace

from natslab._util.text import command, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Element, Sheet
from natslab.drawing.layout import Point
from natslab.drawing.scene import Action, Flight, Legend, Scene
from natslab.drawing.shapes import points_path
from natslab.tape.subject import example
from natslab.views import _parts as parts
from natslab.views._contract import blank_scene
from natslab.views.routing import cards
from natslab.views.routing.cards import GUTTER, MAX_STREAMS, Grid
from natslab.views.routing.counters import build_chart
from natslab.views.routing.mappings import draw_mappings, list_mapping_controls
from natslab.views.routing.narration import narrate
from natslab.views.routing.publishers import draw_publishers
from natslab.views.routing.receivers import list_receivers
from natslab.views.routing.state import State
from natslab.views.routing.tokens import measure_columns
from natslab.views.routing.trace import draw_trace
from natslab.views.routing.tree import draw_tree
from natslab.views.routing.verdicts import Shown, active_publishers, select_shown

SIMPLE = FLUID = True
TITLE = "Routing"
SOURCES = "from the server's message traces"
_MAX_TOGETHER = 8  # messages whose dots travel at the same time
_TRUNK, _DOT = 13.0, 7.0  # the line's distance from the left edge of its source, and the radius of a dot


class _Branch(NamedTuple):
    """An element below the publisher, with the key of the card from which the line to it starts."""

    key: str
    source: str
    is_taken: bool
    element: Element


def draw(state: State) -> Scene:
    """Return the scene for the selected or latest message or burst.

    For an attached NATS the counter chart is added below, or is the whole scene if nothing was traced.
    """
    if state.is_attached and not state.messages:
        return build_chart(state).to_scene(state, "routing", TITLE)
    shown = select_shown(state)
    sources = SOURCES if len(state.servers) < 2 else SOURCES.replace("server's", "servers'")
    scene = blank_scene(state, "routing", TITLE, "counted by the lab's clients" if shown.burst else sources)
    scene.sentence, scene.note = narrate(state, shown)
    scene.caption = "".join(text for text, _ in narrate(state, shown, is_drawn=False)[0])
    publisher, branches = _draw_cards(state, shown)
    indented = (boxes.pad(each.element, GUTTER * (1 + (each.source != shown.key))) for each in branches)
    drawing = boxes.stack(publisher, *indented, *_draw_remarks(state, shown), gap=7)
    sheet = boxes.lay_out(drawing, scene.width)
    scene.height, scene.controls = sheet.bottom + 12, _list_controls(state, shown)
    _connect(scene, shown, sheet, branches)
    scene.marks += sheet.marks
    scene.flights[:0] = _copy_flights(state, shown, scene.flights)
    if state.is_attached:
        build_chart(state).draw(scene, scene.height - 8)
    sections = [draw_trace(state, shown) if state.detail or shown.differs else None]
    if state.detail:
        hidden = f"Not shown: {pluralize(shown.hidden, 'subscription')} to inboxes or system subjects."
        sections += [draw_mappings(state, shown), draw_tree(shown), draw_publishers(state, shown)]
        sections.append(boxes.pad(boxes.text("hidden", hidden * bool(shown.hidden), "t12 ink3"), top=12))
        scene.legend = _list_legend(shown)
        scene.controls += list_mapping_controls(state, shown)
    parts.append(scene, *sections)
    return scene


def _draw_cards(state: State, shown: Shown) -> tuple[Element, list[_Branch]]:
    """Return the publisher's card and what lies below it. A stream's readers follow their stream."""
    receivers, streams = list_receivers(state, shown), cards.list_streams(shown)[:MAX_STREAMS]
    subject = cards.list_subject_tokens(shown)
    rows = [cards.list_pattern_tokens(each) for each in receivers]
    rows += [cards.list_stream_tokens(state, shown, name) for name in streams]
    grid = Grid(state.width, measure_columns([subject, *rows]), len(subject))

    def list_branches(stream: str, source: str) -> list[_Branch]:
        return [
            _Branch(each.key, source, each.has_received, cards.draw_receiver(state, shown, grid, each))
            for each in receivers
            if (each.stream if each.stream in streams else "") == stream
        ]

    branches = list_branches("", shown.key)
    for name in streams:
        branches.append(
            _Branch(f"stream/{name}", shown.key, True, cards.draw_stream(state, shown, grid, name))
        )
        branches += list_branches(name, f"stream/{name}")
    if fate := _find_fate(shown):
        branches.append(_Branch("fate", shown.key, True, boxes.text("fate", fate, parts.NAME)))
    return cards.draw_publisher(state, shown, grid), branches


def _find_fate(shown: Shown) -> str:
    """Return "rejected" or "dropped" if the server is known to have given the message to nobody; else ""."""
    message = shown.message
    if message is None or message.dry or message.is_trace_incomplete:
        return ""
    if message.captured or shown.reached or shown.unknown:
        return ""
    return "rejected" if message.outcome == "refused" else "dropped"


def _draw_remarks(state: State, shown: Shown) -> list[Element]:
    """Return the lines below the cards: that there are no subscriptions, what is left out, and a hint."""
    remarks: dict[str, str] = {}
    if not shown.verdicts:
        remarks["none"] = (
            "No subscription was observed." if state.unobserved else "There are no subscriptions."
        )
        remarks["none"] = "No subscription matches." if state.is_attached or state.of else remarks["none"]
    if (unshown := len(cards.list_streams(shown)) - MAX_STREAMS) > 0:
        verb = "would store it" if shown.message and shown.message.dry else "stored messages"
        remarks["stream/more"] = f"{pluralize(unshown, 'more stream')} {verb} too."
    if state.mode == "live" and not state.is_attached:
        can_publish = (v.sub.open and v.sub.client not in state.client_accounts for v in shown.verdicts)
        remarks["hint"] = "Click a subscription to publish a message that matches it." * any(can_publish)
    return [boxes.pad(boxes.text(key, text, "t12 ink3"), GUTTER) for key, text in remarks.items()]


def _connect(scene: Scene, shown: Shown, sheet: Sheet, branches: list[_Branch]) -> None:
    """Add the line to each branch, with the taken ones on top, and a dot that travels along those."""
    for branch in sorted(branches, key=lambda each: each.is_taken):
        source, target = sheet.frames[branch.source], sheet.frames[branch.key]
        x, y = source.left + _TRUNK, min(target.y, target.top + 18)
        start, end = [(x, source.bottom), (x, y)], target.left - _DOT - 3
        is_fate = branch.key == "fate"
        points = [*start, (end if is_fate else target.left, y)]
        scene.marks.append(parts.connector(f"way/{branch.key}", points, is_taken=branch.is_taken))
        fields: dict[str, Any] = {"delay": 0.0 if branch.source == shown.key else 0.5}
        if is_fate:
            fate = _find_fate(shown)
            fields |= {"end": "refused" if fate == "rejected" else "lost", "classes": "dead fill"}
            fields["title"] = f"The server {fate} the message."
        if branch.is_taken:
            scene.flights.append(_draw_flight(shown, branch.key, [*start, (end, y)], **fields))


def _draw_flight(shown: Shown, target: str, points: list[Point], **fields: Any) -> Flight:
    """Return a dot for the shown message or burst that travels through `points` to the mark `target`."""
    if shown.message is not None:
        name, t, took = shown.message.id, shown.message.t, shown.message.took
        fields["message"] = name
    else:
        assert shown.burst is not None
        name, t, took = f"burst/{shown.burst.n}", shown.burst.t, 0.0
    fields.setdefault(
        "title", "A copy of the message." if shown.message else "The messages that went this way."
    )
    (x, y), d = points[-1], points_path(points)
    return Flight(
        key=f"fly/{name}/{target}", d=d, x=x, y=y, r=_DOT, t0=t, t1=t + took, group=shown.key, **fields
    )


def _copy_flights(state: State, shown: Shown, flights: list[Flight]) -> list[Flight]:
    """Return the same flights for the messages that went the same way just before the shown one."""
    message = shown.message
    recent = [
        each
        for each in state.messages[-_MAX_TOGETHER:]
        if message and each is not message and 0 <= message.t - each.t < 0.5 and state.now - each.t < 1
        if (each.subject, each.receivers) == (message.subject, message.receivers)
    ]
    return [
        replace(
            flight,
            key=flight.key.replace(flight.message, each.id, 1),
            group=f"msg/{each.id}",
            message=each.id,
            t0=each.t,
            t1=each.t + each.took,
        )
        for each in recent
        for flight in flights
    ]


def _list_controls(state: State, shown: Shown) -> list[Action]:
    """Return buttons that publish and subscribe to the shown subject or an example; [] in other accounts."""
    if not state.servers or any(name in state.client_accounts for name in active_publishers(shown)):
        return []
    patterns = [*state.of, *(v.sub.subject for v in shown.verdicts[:1]), "orders.new"]
    subject = next(iter(shown.burst.subjects)) if shown.burst else shown.subject or example(patterns[0])
    publish = command("nats pub", shown.message.published_as if shown.message else subject, "hello")
    name = next(f"sub{i}" for i in itertools.count(1) if f"sub{i}" not in state.received)
    return [
        Action(publish, "Publish again" if shown.message else "Publish a message", "P"),
        Action(command("nats sub", subject, flags=f"--as {name}"), "Add a subscriber"),
    ]


def _list_legend(shown: Shown) -> list[Legend]:
    """Return the legend, which counts what happened to the shown message or burst."""
    fate, missed = _find_fate(shown), sum(not (v.has_received or v.unknown) for v in shown.verdicts)
    entries = [
        Legend("flight fill", "circle", "reached", shown.reached),
        Legend("dead fill", "circle", fate, int(bool(fate))),
        Legend("edge line base-ground", "ring", "not reached" if shown.subject else "waiting", missed),
    ]
    return [entry for entry in entries if entry.count]
