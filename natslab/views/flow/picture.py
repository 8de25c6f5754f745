"""Assemble the scene of the flow view."""

from __future__ import annotations

from natslab.drawing.scene import Mark, Scene
from natslab.views import _parts as parts
from natslab.views._contract import blank_scene
from natslab.views.flow.canvas import Canvas
from natslab.views.flow.cluster import draw_links, draw_raft_flights
from natslab.views.flow.details import LEGEND, draw_sections
from natslab.views.flow.hub import draw_copies
from natslab.views.flow.layout import Layout
from natslab.views.flow.lines import draw_flights, draw_lines
from natslab.views.flow.plan import make_plan
from natslab.views.flow.present import select_present
from natslab.views.flow.state import DEFAULTS, Options, State
from natslab.views.flow.summary import describe_picture, find_featured

TITLE = "Flow"
SOURCES = "reported by the clients and servers"
SIMPLE = FLUID = True


def draw(state: State, options: Options = DEFAULTS, text: tuple[str, str] | None = None) -> Scene:
    """Return the picture: senders, servers and receivers, and the messages between them.

    `text` replaces the view's own headline and note.
    """
    scene = blank_scene(state, "flow", TITLE, SOURCES, *(text or describe_picture(state, options)))
    if state.is_attached:
        return scene
    state = select_present(state) if options.is_live_system else state
    plan = make_plan(state, options)
    layout = Layout(canvas := Canvas(state, plan))
    featured = find_featured(state) if state.mode == "paused" and len(plan.rows) > 2 else []
    lines, busy = draw_lines(state, layout, featured)
    scene.flights = list(draw_flights(state, layout, busy))
    if plan.has_replicas:
        lines.insert(0, draw_links(state, plan, layout.frames))
        scene.flights += {each.key: each for each in draw_raft_flights(state, plan, layout.frames)}.values()
    else:
        lines += draw_copies(canvas, layout.frames)
    scene.marks = [*layout.sheet.marks, *lines, *canvas.overlay]
    if len(plan.rows) > 2 and not options.height:  # fewer lines are easy to follow
        _link_highlights(scene.marks)
    scene.height = layout.sheet.bottom + (6 if options.has_controls else 12)
    if state.detail and not options.has_controls:
        parts.append(scene, *draw_sections(canvas))
        scene.legend = list(LEGEND)
    return scene


def _link_highlights(marks: list[Mark]) -> None:
    """Make each part light up with its lines and their other ends, which a line names in its `light`."""
    by_key = {mark.key: mark for mark in marks}
    for line in (mark for mark in marks if mark.key.startswith("line/")):
        for end, other in (line.light, line.light[::-1]):
            if end in by_key:
                by_key[end].light += [line.key, other]
