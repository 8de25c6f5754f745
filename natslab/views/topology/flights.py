"""The dots for traced messages in the topology picture, which travel along its links."""

from __future__ import annotations

import math

from natslab.drawing.scene import RECENTLY, Flight
from natslab.drawing.shapes import path_points, points_path
from natslab.drawing.text import short_name
from natslab.views.topology.clients import trace_stems
from natslab.views.topology.curve import Curve, Elbow
from natslab.views.topology.gateways import trace_gateway
from natslab.views.topology.plan import link_curve
from natslab.views.topology.stacked import Ways
from natslab.views.topology.state import Wire
from natslab.views.topology.visible import Seen


def draw_flights(topo: Seen, ways: Ways) -> list[Flight]:
    """Return a Flight for each recent hop of a traced message whose way is drawn.

    `ways` are the lines between stacked panels.
    """
    state = topo.state
    recent = [s for s in state.steps if s.t >= state.now - RECENTLY]
    max_depth: dict[str, int] = {}
    for step in recent:
        max_depth[step.id] = max(max_depth.get(step.id, 0), step.depth)
    paths = {ends: _find_path(topo, ways, *ends) for ends in {(step.a, step.b) for step in recent}}
    flights = []
    for step in recent:
        if (d := paths[step.a, step.b]) and "down" not in (
            state.servers.get(step.a),
            state.servers.get(step.b),
        ):
            (x, y), (a, b) = (
                path_points(d)[-1],
                (short_name(end.removeprefix("client/")) for end in (step.a, step.b)),
            )
            flights.append(
                Flight(
                    key=f"fly/{step.id}/{step.n}",
                    d=d,
                    x=x,
                    y=y,
                    t0=step.t,
                    t1=step.t,
                    r=4.5,
                    group=f"msg/{step.id}",
                    delay=round(step.depth / (max_depth[step.id] + 1), 2),
                    title=f"A message from {a} to {b}.",
                )
            )
    return list({(f.x, f.y): f for f in flights}.values())  # the newest of those that end at one point


def _find_path(topo: Seen, ways: Ways, a: str, b: str) -> str:
    """Return the SVG path between two servers, or a server and a "client/<label>"; "" if none is drawn."""
    plan = topo.plan
    box_a, box_b = plan.box(a), plan.box(b)
    if box_a is None or box_b is None:
        box, server, client = (box_a, a, b) if box_a else (box_b, b, a)
        if box is None or plan.is_stacked:
            return ""
        stem = trace_stems(topo, box, topo.state.nodes[server]).get(client.removeprefix("client/"))
        return "" if stem is None else _stop_short(stem if client == a else Curve(*reversed(stem.points)))
    if box_a is not box_b and plan.is_stacked:
        return points_path(ways.get((a, b), []))
    if box_a is not box_b and box_a.side == box_b.side == "core":
        order = [box for box in plan.boxes if box.side == "core"]
        return trace_gateway(
            box_a, box_b, is_adjacent=abs(order.index(box_a) - order.index(box_b)) == 1
        ).path()
    curve = link_curve(plan, Wire(a=a, b=b)) if a != b else None
    return _stop_short(curve) if curve else ""


def _stop_short(curve: Curve | Elbow) -> str:
    """Return a line's SVG path without its last pixels, so that a dot comes to rest beside its target."""
    return curve.path(0, max(0.5, 1 - 9 / max(1.0, math.dist(*curve.ends))))
