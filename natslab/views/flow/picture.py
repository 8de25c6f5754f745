"""Assemble the scene of the flow view."""

from __future__ import annotations

from natslab.drawing.scene import Mark, Scene
from natslab.views._contract import blank_scene
from natslab.views.flow.boxes import draw_clients
from natslab.views.flow.cluster import draw_cluster, draw_raft_flights
from natslab.views.flow.hub import draw_hub
from natslab.views.flow.lanes import make_plan
from natslab.views.flow.lines import draw_flights, draw_lines
from natslab.views.flow.present import select_present
from natslab.views.flow.state import DEFAULTS, Options, State
from natslab.views.flow.summary import describe, find_featured

TITLE = "Flow"
SOURCES = "reported by the clients and servers"
SIMPLE = WIDE_SIMPLE = True


def draw(state: State, options: Options = DEFAULTS, text: tuple[str, str] | None = None) -> Scene:
    """Return the picture: senders, servers and receivers, and the messages between them.

    `text` replaces the view's own headline and note.
    """
    scene = blank_scene(state, "flow", TITLE, SOURCES, *(text or describe(state, options)))
    scene.width = state.width
    if state.is_attached:
        return scene
    state = select_present(state) if options.is_live_system else state
    plan = make_plan(state, options)
    servers = draw_cluster(state, plan) if plan.replicas else draw_hub(state, plan)
    featured = find_featured(state) if state.mode == "paused" and len(plan.rows) > 2 else []
    scene.marks = [*draw_lines(state, plan, featured), *servers, *draw_clients(state, plan)]
    if len(plan.rows) > 2 and not options.height:  # fewer lines are easy to follow
        _link_highlights(scene.marks)
    scene.flights = list(draw_flights(state, plan))
    if plan.replicas:
        scene.flights += {flight.key: flight for flight in draw_raft_flights(state, plan)}.values()
    scene.height = plan.height
    return scene


def _link_highlights(marks: list[Mark]) -> None:
    """Make each part light up with its lines and their other ends, which a line names in its `light`."""
    by_key = {mark.key: mark for mark in marks}
    for line in (mark for mark in marks if mark.key.startswith("line/")):
        for end, other in (line.light, line.light[::-1]):
            if end in by_key:
                by_key[end].light += [line.key, other]
