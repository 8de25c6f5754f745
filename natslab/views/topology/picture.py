"""Draw the topology picture: server panels and their links, with clients above and accounts below."""

from __future__ import annotations

import re

from natslab._util.text import command, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Element
from natslab.drawing.pen import label, rect
from natslab.drawing.scene import Action, Legend, Mark, Scene, walk
from natslab.drawing.text import short_name
from natslab.views._contract import blank_scene
from natslab.views.topology.clients import choose_style, draw_clients
from natslab.views.topology.flights import draw_flights
from natslab.views.topology.gateways import draw_gateways
from natslab.views.topology.labels import format_totals
from natslab.views.topology.panels import draw_panel, list_clients, measure_caption
from natslab.views.topology.plan import CLIENTS, LABELS, place_rows
from natslab.views.topology.planes import draw_planes
from natslab.views.topology.servers import draw_server
from natslab.views.topology.stacked import Ways, draw_stack
from natslab.views.topology.state import State
from natslab.views.topology.summary import summarize
from natslab.views.topology.visible import Seen, build_topology, single_links, subjects_to_hub
from natslab.views.topology.walls import Walls
from natslab.views.topology.wires import draw_links, has_long_subjects, list_subjects

TITLE = "Topology"
SIMPLE = FLUID = True
SOURCES = "from the servers' monitoring data"


def draw(state: State) -> Scene:
    """Return the scene: servers in rows, ordered by name, with their links, clients and accounts.

    The simple level leaves out rates, subjects, totals and accounts.
    """
    topo = build_topology(state)
    scene = blank_scene(state, "topology", TITLE, SOURCES, *summarize(topo))
    if not topo.nodes:
        if state.of:
            sheet = boxes.lay_out(boxes.text("nothing/", f"filter: {state.of[0]}", "t12 ink3"), scene.width)
            scene.marks, scene.height = sheet.marks, sheet.bottom + 12
        return scene
    scene.sentence = _style_subjects(topo, scene.sentence)
    plan, ways = topo.plan, Ways()
    if plan.is_stacked:
        marks, ways = draw_stack(topo)
    else:
        place_rows(plan, lambda box: measure_caption(topo, box))
        marks = _draw_panels(topo)
    walls = Walls(topo)
    links = [] if plan.is_stacked else draw_gateways(topo, walls)
    wires = [w for w in single_links(topo) if not plan.is_stacked or plan.box(w.a) is plan.box(w.b)]
    links += draw_links(topo, walls, wires)
    servers = (draw_server(topo, box, node) for box in plan.boxes for node in box.nodes)
    scene.marks = [*marks, *walls.marks, *links, *walls.labels, *servers]
    below = boxes.stack(
        *_list_long_names(topo), _draw_captions(topo, scene), draw_planes(topo) if state.detail else None
    )
    sheet = boxes.lay_out(below, scene.width, plan.bottom + 12)
    scene.marks += sheet.marks
    scene.height, scene.flights, scene.controls = (
        sheet.bottom + 10,
        draw_flights(topo, ways),
        _build_controls(topo),
    )
    if state.detail:
        scene.legend = _build_legend(topo) + [Legend("flight fill", "circle", "recent message")] * bool(
            scene.flights
        )
    return scene


def _draw_panels(topo: Seen) -> list[Mark]:
    """Return the panels side by side, with the clients above them, and labels for those rows if they fit."""
    plan, marks = topo.plan, list[Mark]()
    if plan.outline is not None:
        title = "A supercluster: clusters connected by gateways."
        marks.append(rect("outline", *plan.outline, "edge line none", 18, title=title))
    marks += [draw_panel(topo, box) for box in plan.boxes]
    marks += [mark for box in plan.boxes for node in box.nodes for mark in draw_clients(topo, box, node)]
    if plan.labels:
        clients, servers = pluralize(topo.count, "client"), pluralize(len(topo.nodes), "server")
        text, y = clients if topo.count else "no clients", plan.boxes[0].axis + 4
        marks.append(label("clients/", LABELS, CLIENTS, text, "t12 ink3", title=_explain_clients(topo)))
        marks.append(label("total/", LABELS, y, servers, "t12 ink3", title=f"{format_totals(topo)}."))
    return marks


def _explain_clients(topo: Seen) -> str:
    """Return a tooltip on which clients are counted."""
    clients = pluralize(topo.count, "client")
    if topo.state.is_attached:
        return f"{clients} visible with these credentials. natslab's own connections are not shown."
    return f"{clients} in your account. The lab's own two connections are not shown."


def _list_long_names(topo: Seen) -> list[Element | None]:
    """Return the clients and the leafnodes' subjects that have no room beside panels in a row."""
    if topo.plan.is_stacked:
        return []
    nodes = [node for box in topo.plan.boxes for node in box.nodes if choose_style(topo, node) == "roster"]
    wires = [wire for wire in single_links(topo) if has_long_subjects(topo, wire)]
    return [
        *(list_clients(topo, n, n.name) for n in nodes),
        *(list_subjects(w, has_ends=True) for w in wires),
    ]


def _draw_captions(topo: Seen, scene: Scene) -> Element:
    """Return the lines under the panels: what is left out, what the symbols mean, and totals or a hint."""
    state, rest = (
        topo.state,
        [boxes.text(f"foot/rest/{g.name}/name", g.name, "t12 ink2") for g in topo.plan.rest],
    )
    omitted = boxes.wrap(
        boxes.text("foot/rest", "Not shown:" * bool(rest), "t12 ink3"), *rest, gap=12, line_gap=0
    )
    if state.detail:
        keys = [mark.key for mark in walk(scene.marks)]
        lines = {
            "rate": any(key.endswith(("/rate", "/rate0", "/rate1")) for key in keys)
            and "Numbers on links are messages per second, including server traffic.",
            "asked": any("/subject" in key for key in keys)
            and "Below links are subjects with interest, → towards the subscriber.",
        }
    else:
        lost = any(client.lost for node in topo.nodes for client in topo.clients(node.name))
        targets = "a server or a link" if any(wire.is_managed for wire in topo.wires) else "a server"
        lines = {
            "leader": any(map(topo.leads, topo.groups)) and "L marks JetStream's meta leader.",
            "clients": topo.count > 0
            and "Dots are clients" + ("; a hollow one is reconnecting." if lost else "."),
            "hint": state.mode == "live" and not state.is_attached and f"Click {targets} to cause a fault.",
        }
    totals = boxes.text("total/text", f"{format_totals(topo)}; {pluralize(topo.count, 'client')}", "t12 ink3")
    return boxes.stack(
        omitted,
        boxes.group("total/", totals, title=_explain_clients(topo))
        if state.detail and not topo.plan.labels
        else None,
        *(
            boxes.text(f"foot/{key}", text or "", "t12 ink3" if state.detail else "t12 ink2")
            for key, text in lines.items()
        ),
        gap=1,
    )


def _style_subjects(topo: Seen, sentence: list[tuple[str, str]]) -> list[tuple[str, str]]:
    """Return the headline's text runs with the subjects of blocked leafnode links set in monospace."""
    subjects = sorted({s for w in topo.wires for s in subjects_to_hub(w) if w.blocked}, key=len, reverse=True)
    if not subjects:
        return sentence
    pattern = "|".join(re.escape(s) for s in subjects)
    runs: list[tuple[str, str]] = []
    for text, classes in sentence:
        # Match only between spaces, so that a name containing the subject is not split.
        for i, part in enumerate(re.split(f"(?<= )({pattern})(?= )", text)):
            runs += [(part, "mono" if i % 2 else classes)] if part else []
    return runs


def _build_legend(topo: Seen) -> list[Legend]:
    """Return the legend entries with their counts, omitting those with a count of 0."""
    wires = topo.wires
    count = {t: sum(w.there and w.type == t for w in wires) for t in ("route", "gateway", "leafnode")}
    entries = [
        Legend("edge ink2", "line", "route" if count["route"] == 1 else "routes", count["route"]),
        Legend("edge ink2", "twin", "gateway connections", count["gateway"]),
        Legend(
            "edge ink2", "dashed", "leafnode" if count["leafnode"] == 1 else "leafnodes", count["leafnode"]
        ),
        Legend("wall", "wall", "cut", sum(w.state == "cut" for w in wires)),
        Legend("wall", "wall", "held", sum(w.state == "held" for w in wires)),
        Legend("edge retry", "line", "delayed", sum(w.state == "delayed" for w in wires)),
        Legend("fill ink2", "circle", "clients", topo.count),
    ]
    if any(topo.leads(box.group) in {n.name for n in box.nodes} for box in topo.plan.boxes):
        entries.append(Legend("edge ink none", "ring", "L: meta group leader"))
    lost = sum(c.lost for c in topo.state.clients.values())
    entries.append(Legend("edge ink3 none", "ring", "reconnecting", lost))
    return [entry for entry in entries if entry.count != 0]


def _build_controls(topo: Seen) -> list[Action]:
    """Return the buttons that apply to the lab now: add a server, heal all, restart up to two servers."""
    actions = []
    if any(g.cluster and not g.leaf for g in topo.groups) and any(w.is_managed for w in topo.wires):
        actions.append(Action("natslab add", "Add a server"))
    if any(w.is_managed and w.state != "open" for w in topo.wires):
        actions.append(Action("natslab heal", "Heal all"))
    down = [n.name for n in topo.nodes if n.state == "down"]
    actions += [Action(command("natslab restart", name), f"Restart {short_name(name)}") for name in down[:2]]
    return actions
