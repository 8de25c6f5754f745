"""Draw the topology picture: server panels and their links, with clients above and accounts below."""

from __future__ import annotations

import re

from natslab._util.text import command, pluralize
from natslab.drawing.pen import label, rect
from natslab.drawing.scene import RECENTLY, Action, Flight, Group, Legend, Mark, Scene, Text, walk
from natslab.drawing.text import fit, short_name, text_width
from natslab.views._contract import blank_scene
from natslab.views.topology.gateways import draw_gateways
from natslab.views.topology.labels import format_totals
from natslab.views.topology.plan import CLIENTS, LABELS, TOP
from natslab.views.topology.planes import draw_planes
from natslab.views.topology.servers import draw_clients, draw_panel, draw_server
from natslab.views.topology.state import State
from natslab.views.topology.summary import summarize
from natslab.views.topology.visible import Seen, build_topology, subjects_to_hub
from natslab.views.topology.walls import Walls
from natslab.views.topology.wires import draw_links

TITLE = "Topology"
SIMPLE = True
#: Captions for the rates on the links, longest first; the first that fits is used.
RATE_CAPTIONS = (
    "numbers on links: messages per second, including server traffic; busier links are thicker",
    "numbers on links: messages per second, including server traffic",
    "messages per second, with server traffic",
    "messages/s, with server traffic",
    "messages/s",
)
#: Caption for the subjects under a leafnode link.
SUBJECTS_CAPTION = "below links: subjects with interest, → towards the subscriber"
SOURCES = "from the servers' monitoring data"


def draw(state: State) -> Scene:
    """Return the scene: servers in a row, ordered by name, with their links, clients and accounts.

    The simple level leaves out rates, subjects, totals and accounts.
    """
    topo = build_topology(state)
    sentence, note = summarize(topo)
    scene = blank_scene(state, "topology", TITLE, SOURCES, sentence, note)
    scene.width = topo.plan.width
    if not topo.nodes:
        if state.of:
            text, max_width = f"filter: {short_name(state.of[0])}", topo.plan.right - LABELS
            scene.marks = [label("nothing/", LABELS, 124, text, "t11 ink3", max_width=max_width)]
        return scene
    scene.sentence = _style_subjects(topo, scene.sentence)
    plan, walls = topo.plan, Walls(topo)
    marks: list[Mark] = []
    if plan.outline is not None:
        x, y, w, h = plan.outline
        title = "A supercluster: clusters connected by gateways."
        marks.append(rect("outline", x, y, w, h, "edge line none", 18, title=title))
    drawn = [(box, node) for box in plan.boxes for node in box.nodes]
    marks += [draw_panel(topo, box) for box in plan.boxes]
    for box, node in drawn:
        marks += draw_clients(topo, box, node)
    links = [*draw_gateways(topo, walls), *draw_links(topo, walls)]
    marks += [*walls.marks, *links, *walls.labels, *(draw_server(topo, box, node) for box, node in drawn)]
    scene.flights = _draw_flights(topo)
    scene.controls = _build_controls(topo)
    if not state.detail:
        captions = _draw_captions(topo)
        scene.marks = [*marks, *captions]
        scene.height = round(max([m.y for m in captions] or [plan.bottom]) + 12, 2)
        return scene
    foot = _draw_footer(topo, links)
    below, bottom = draw_planes(topo, max([m.y for m in foot] or [plan.bottom]) + 12)
    scene.marks = [*marks, *_draw_row_labels(topo), *foot, *below]
    scene.height = round(bottom, 2)
    scene.legend = _build_legend(topo)
    if scene.flights:
        scene.legend.append(Legend("flight fill", "circle", "recent message"))
    return scene


def _draw_captions(topo: Seen) -> list[Text]:
    """Return the lines under the simple level's panels: what the symbols mean, and what can be clicked."""
    lost = any(client.lost for node in topo.nodes for client in topo.clients(node.name))
    rest = ", ".join(short_name(group.name) for group in topo.plan.rest)
    targets = "a server or a link" if any(wire.is_managed for wire in topo.wires) else "a server"
    lines = {
        "rest": rest and f"Not shown: {rest}",
        "leader": any(map(topo.leads, topo.groups)) and "L marks JetStream's meta leader.",
        "clients": topo.count and "Dots are clients" + ("; a hollow one is reconnecting." if lost else "."),
        "hint": topo.state.mode == "live"
        and not topo.state.is_attached
        and f"Click {targets} to cause a fault.",
    }
    shown = [(key, str(text)) for key, text in lines.items() if text]
    top, max_width = topo.plan.bottom + 24, topo.plan.right - LABELS
    return [
        label(f"foot/{key}", LABELS, top + 18 * i, text, "t12 ink2", max_width=max_width)
        for i, (key, text) in enumerate(shown)
    ]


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


def _draw_row_labels(topo: Seen) -> list[Mark]:
    """Return the client and server counts that label the rows, or one totals line if space is short."""
    count = topo.count
    clients_text, summary = pluralize(count, "client"), format_totals(topo)
    title = f"{clients_text[0].upper()}{clients_text[1:]} in your account."
    title += " The lab's own two connections are not shown."
    if topo.state.is_attached:
        title = f"{clients_text} visible with these credentials. natslab's own connections are not shown."
    if not topo.plan.labels:
        return [
            label("total/", LABELS, topo.plan.bottom + 16, _format_summary(topo), "t11 ink3", title=title)
        ]
    servers, y = pluralize(len(topo.nodes), "server"), topo.plan.boxes[0].axis + 4
    return [
        label("clients/", LABELS, CLIENTS, clients_text if count else "no clients", "t11 ink3", title=title),
        label("total/", LABELS, y, servers, "t11 ink3", title=f"{summary}."),
    ]


def _draw_footer(topo: Seen, links: list[Mark]) -> list[Text]:
    """Return the captions under the panels, which explain rates and subjects and name omitted groups.

    If none applies, return [], or one empty label that reserves the line when there are no row labels.
    """
    marks: list[Text] = []
    y = topo.plan.bottom + 16
    has_rates = any(m.key.endswith(("/rate", "/rate0", "/rate1")) for m in walk(links))
    right = topo.plan.right
    if has_rates:
        taken = 0.0 if topo.plan.labels else text_width(_format_summary(topo), "t11") + 20
        text = next(
            (w for w in RATE_CAPTIONS if text_width(w, "t11") <= right - LABELS - taken), RATE_CAPTIONS[-1]
        )
        marks.append(label("foot/rate", topo.plan.right, y, text, "t11 ink3 end"))
        right -= text_width(text, "t11") + 20
    left = LABELS
    if not topo.plan.labels:  # the totals take up the left side
        left += text_width(_format_summary(topo), "t11") + 24
    rest = [short_name(g.name) for g in topo.plan.rest]
    if rest and right - left > 90:
        text = f"not shown: {', '.join(rest)}"
        marks.append(label("foot/rest", left, y, text, "t11 ink3", max_width=right - left))
    if any("/subject" in m.key for m in walk(links)):
        # Beside the other captions if it fits, otherwise below them.
        fits = not rest and topo.plan.labels and right - left > text_width(SUBJECTS_CAPTION, "t11")
        marks.append(label("foot/asked", LABELS, y if fits else y + 16, SUBJECTS_CAPTION, "t11 ink3"))
    if not marks and not topo.plan.labels:
        marks.append(label("foot/", topo.plan.right, y, "", "t11 ink3 end"))
    return marks


def _format_summary(topo: Seen) -> str:
    """Return the totals of servers, links and clients as one line, shortened to fit the footer."""
    max_width = min(520.0, topo.plan.right - LABELS - text_width(RATE_CAPTIONS[-1], "t11") - 20)
    return fit(f"{format_totals(topo)}; {pluralize(topo.count, 'client')}", max_width, "t11")


def _draw_flights(topo: Seen) -> list[Flight]:
    """Return a Flight for each recent hop of a traced message whose two ends are drawn."""
    state, plan = topo.state, topo.plan
    recent = [s for s in state.steps if s.t >= state.now - RECENTLY]
    max_depth: dict[str, int] = {}
    for step in recent:
        max_depth[step.id] = max(max_depth.get(step.id, 0), step.depth)
    spots = _endpoint_positions(topo)
    flights = []
    for step in recent:
        a, b = spots.get(step.a), spots.get(step.b)
        if a is None or b is None or any(state.servers.get(end) == "down" for end in (step.a, step.b)):
            continue
        (x0, y0), (x, y) = a, b
        if step.b in plan.places:  # it stops at the edge of the server
            fraction = plan.radius(step.b) / max(1.0, ((x - x0) ** 2 + (y - y0) ** 2) ** 0.5)
            x, y = x - (x - x0) * fraction, y - (y - y0) * fraction
        flights.append(
            Flight(
                key=f"fly/{step.id}/{step.n}",
                d=f"M{x0:g} {y0:g}L{x:.2f} {y:.2f}",
                x=round(x, 2),
                y=round(y, 2),
                t0=step.t,
                t1=step.t,
                r=4.5,
                group=f"msg/{step.id}",
                delay=round(step.depth / (max_depth[step.id] + 1), 2),
                title=f"A message from {_endpoint_name(step.a)} to {_endpoint_name(step.b)}.",
            )
        )
    return flights


def _endpoint_name(key: str) -> str:
    """Return the display name of a hop's end, which is a server name or "client/<label>"."""
    return short_name(key.removeprefix("client/"))


def _endpoint_positions(topo: Seen) -> dict[str, tuple[float, float]]:
    """Map each drawn server's name and each "client/<label>" to its position in the picture."""
    spots = dict(topo.plan.places)
    for box in topo.plan.boxes:
        for node in box.nodes:
            for mark in draw_clients(topo, box, node):
                if isinstance(mark, Group) and mark.key.startswith("client/"):
                    spots[mark.key] = (mark.x, mark.y)
            x = topo.plan.places[node.name][0]
            for client in topo.clients(node.name):
                low = CLIENTS if box.row == 0 else box.top - TOP + CLIENTS
                spots.setdefault(f"client/{client.label}", (x, low - 4))
    return spots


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
