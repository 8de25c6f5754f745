"""Draw the panels, servers and clients of the topology picture."""

from __future__ import annotations

from natslab._util.text import command, format_int, pluralize
from natslab.drawing.pen import Pen, path
from natslab.drawing.scene import Action, Mark, Path
from natslab.drawing.shapes import cross, translate_path
from natslab.drawing.text import fit, sanitize_text, short_name, text_width
from natslab.views.topology.curve import Curve
from natslab.views.topology.labels import local_name, panel_notes, panel_title, server_versions
from natslab.views.topology.plan import CLIENTS, LANE, LINE, LINES, NOTE, TOP, Box
from natslab.views.topology.state import Client, Node
from natslab.views.topology.visible import Seen

DOT, DOT_PITCH, ACROSS = 2.7, 8.0, 4  # a client's dot: radius, pitch, maximum dots per row and rows
MAX_FAN = 7  # up to this many clients of a single server get a line each


def draw_panel(topo: Seen, box: Box) -> Mark:
    """Return the panel of a cluster or single server: its background, title and notes."""
    pen, max_width = Pen(f"group/{box.group.name}"), box.w - 30
    title, suffix = panel_title(box.group)
    runs = [(fit(title, max_width, "t14 w6"), "t14 w6")]
    if suffix and text_width(f" {suffix}", "t11") + text_width(title, "t14 w6") <= max_width:
        runs.append((f" {suffix}", "t11 ink3"))
    notes = panel_notes(topo, box.group)
    if box.hidden:
        notes.insert(1, f"{box.hidden} not shown")
    all_notes = ", ".join(notes)
    while len(notes) > 1 and text_width(", ".join(notes), "t11") > max_width:
        notes.pop()
    kind = "Cluster" if box.group.cluster else "Leafnode" if box.group.leaf else "Server"
    pen.rect("box", box.x, box.top, box.w, box.bottom - box.top, "panel fill", 10)
    pen.label("name", box.x + 15, box.title, runs)
    pen.label("note", box.x + 15, box.title + NOTE, ", ".join(notes), "t11 ink2", max_width=max_width)
    return pen.group(f"{kind} {sanitize_text(box.group.name)}" + (f": {all_notes}." if all_notes else "."))


def draw_server(topo: Seen, box: Box, node: Node) -> Mark:
    """Return a server's mark: its named circle, leader badge, state symbol, tooltip and actions.

    A removed server is only a named outline with a tooltip.
    """
    x, y = topo.plan.places[node.name]
    r, pen, name = topo.plan.radius(node.name), Pen(f"srv/{node.name}"), local_name(box.group, node.name)
    if node.state == "removed":
        pen.circle("ring", 0, 0, r, "ghost")
        _draw_name(pen, name, r, "ink3")
        return pen.group(f"{sanitize_text(node.name)} was removed from the cluster.", x=x, y=y)
    leads = topo.leads(box.group) == node.name
    off = node.state in ("down", "starting")
    styles = {"down": "edge ink3 base-panel", "starting": "edge ink3 base-ground"}
    if leads:
        pen.circle("leads", 0, 0, r + 6, "edge ink base-panel", 1.5)
    pen.circle("ring", 0, 0, r, styles.get(node.state, "edge ink base-ground"), 2, dash="5 4" if off else "")
    _draw_name(pen, name, r, "ink3" if off else "ink")
    if leads:
        offset = round((r + 6) * 0.707, 2)
        pen.circle("badge", offset, -offset, 9, "fill ink")
        pen.label("L", offset, -offset + 4, "L", "t11 w6 on middle")
    if node.state != "up":
        _draw_state(pen, node, r)
    elif node.version and server_versions(topo.nodes)[1:]:
        pen.label(
            "word",
            0,
            r + (21 if leads else 15),
            sanitize_text(node.version),
            "t11 ink2 middle",
            max_width=2 * r + 16,
        )
    clients = topo.clients(node.name)
    title = f"{sanitize_text(node.name)} is {node.state}"
    if leads:
        title += " and is the leader of the meta group, which manages streams and their placement"
    if node.says and node.says != node.cluster:
        title += f". It reports its cluster name as {sanitize_text(node.says)}"
    client_text = pluralize(len(clients), "client") if clients else "No clients"
    if lost := sum(bool(client.lost) for client in clients):
        client_text += " trying to reconnect" if lost == len(clients) else f", {lost} trying to reconnect"
    details = {"state": node.state, "clients": len(clients)}
    if node.version:
        details["version"] = node.version
    if node.domain:
        details["domain"] = sanitize_text(node.domain)
    wires = [w.key for w in topo.wires if node.name in (w.a, w.b)]
    light, menu = [*wires, *(f"client/{c.label}" for c in clients[:40])], server_actions(topo, node)
    return pen.group(
        f"{title}. {client_text}.", x=x, y=y, classes="menu", state=details, actions=menu, light=light
    )


def _draw_name(pen: Pen, name: str, r: float, ink: str) -> None:
    """Add a server's name to `pen` in the largest font that fits a circle of radius `r`."""
    max_width = 2 * r - 8
    size = next((s for s in ("t14", "t13", "t12", "t11") if text_width(name, f"{s} w6") <= max_width), "t11")
    base = {"t14": 5.0, "t13": 4.6, "t12": 4.3, "t11": 4.0}[size]
    # Most fonts are narrower than the estimate, so allow some overflow.
    text = (
        name if text_width(name, f"{size} w6") <= max_width + 6 else fit(name, max_width + 2, f"{size} w6", 2)
    )
    if text.endswith("…"):  # numbered servers differ only at the end
        endings = (f"…{name[-length:]}" for length in range(4, 0, -1))
        text = next((end for end in endings if text_width(end, f"{size} w6") <= max_width + 6), text)
    pen.label("name", 0, base, text, f"{size} w6 {ink} middle")


def _draw_state(pen: Pen, node: Node, r: float) -> None:
    """Add a server's state to `pen`: a word below its circle, and a badge if it is down or frozen."""
    pen.label("word", 0, r + 15, node.state, "t11 ink2 middle")
    if node.state in ("down", "frozen"):
        offset = round(r * 0.72, 2)
        pen.circle("sign", offset, offset, 9, "fill ink")
        d = (
            cross(offset, offset, 3)
            if node.state == "down"
            else translate_path("M-2.6 -3.6V3.6M2.6 -3.6V3.6", offset, offset)
        )
        pen.path("cross", d, "edge ground round", 2)


def server_actions(topo: Seen, node: Node) -> list[Action]:
    """Return the menu actions that apply to a server: kill, freeze, thaw, restart, cut off, heal."""
    name = node.name
    kill = Action(command("natslab kill", name), "Kill", "K", "✕")
    if node.state == "frozen":
        return [Action(command("natslab thaw", name), "Thaw", "Z", "▶"), kill]
    if node.state in ("down", "starting"):
        return [Action(command("natslab restart", name), "Restart", "K", "↑")]
    menu = [
        kill,
        Action(command("natslab freeze", name), "Freeze", "Z", "‖"),
        Action(command("natslab restart", name), "Restart", "R", "↑"),
    ]
    links = [w for w in topo.state.wires.values() if node.name in (w.a, w.b) and w.is_managed]
    if any(not w.blocked for w in links):
        menu.append(Action(command("natslab cut --isolate", name), "Isolate", "X", "┇"))
    if any(w.state != "open" for w in links):
        menu.append(Action(command("natslab heal", name), "Heal", "H", "="))
    return menu


# --- clients ----------------------------------------------------------------------------------


def draw_clients(topo: Seen, box: Box, node: Node) -> list[Mark]:
    """Return the marks of a server's clients above it: names if they fit, else dots with a count.

    The few clients of a lone server fan out in a row. Return [] without clients or for a removed server.
    """
    members = topo.clients(node.name)
    if not members or node.state == "removed":
        return []
    x, y = topo.plan.places[node.name]
    baseline = CLIENTS if box.row == 0 else box.top - TOP + CLIENTS
    top = y - topo.plan.radius(node.name) - (6 if topo.leads(box.group) == node.name else 0)
    if len(topo.nodes) == 1 and len(members) <= MAX_FAN:
        return _draw_fan(members, x, baseline, top, topo.plan.width - 60.0)
    stem = path(f"stem/{node.name}", f"M{x:g} {baseline + 9:g}V{top:g}", "edge line")
    max_width = topo.plan.room(node.name)
    if len(members) <= LINES * int(max_width // LANE):
        return [stem, *_draw_names(members, x, baseline, max_width)]
    return [stem, *_draw_dots(node.name, members, x, baseline, max_width)]


def _draw_fan(members: list[Client], x: float, baseline: float, top: float, max_width: float) -> list[Mark]:
    """Return the clients of the only server spread in a row, each with its own line to the server."""
    pitch = min(132.0, max_width / len(members))
    marks: list[Mark] = []
    for i, client in enumerate(members):
        client_x = round(x + (i - (len(members) - 1) / 2) * pitch, 2)
        line = Curve((client_x, baseline), (client_x, baseline + 34), (x, top - 44), (x, top))
        classes = "edge line none" + (" dash" if client.lost else "")
        marks.append(path(f"stem/{client.label}", line.path(), classes))
        marks.append(
            _draw_client(client, client_x, baseline, fit(client.label, pitch - 12, "t12"), above=True)
        )
    return [*(m for m in marks if isinstance(m, Path)), *(m for m in marks if not isinstance(m, Path))]


def _draw_names(members: list[Client], x: float, baseline: float, max_width: float) -> list[Mark]:
    """Return the clients as named dots in columns, centred on `x` and stacked up from `baseline`."""
    lanes = -(-len(members) // LINES)
    name_width = min(170.0, max_width / lanes) - 22
    columns = [members[i::lanes] for i in range(lanes)]
    texts = [[fit(c.label, name_width, "t12") for c in column] for column in columns]
    widths = [max(text_width(t, "t12") for t in column) + 11 for column in texts]
    left = max(0.0, x - (sum(widths) + 16 * (lanes - 1)) / 2)
    marks: list[Mark] = []
    for column, names, w in zip(columns, texts, widths, strict=True):
        for i, (client, text) in enumerate(zip(column, names, strict=True)):
            marks.append(_draw_client(client, left + DOT, baseline - LINE * (len(column) - 1 - i) - 4, text))
        left += w + 16
    return marks


def _draw_dots(
    server_: str, members: list[Client], x: float, baseline: float, max_width: float
) -> list[Mark]:
    """Return the clients as a block of dots with their count; only one row if there are too many."""
    per_row = ACROSS if max_width >= 56 else ACROSS - 1
    shown = members if len(members) <= ACROSS * per_row else members[:per_row]
    per_row = min(per_row, len(shown))
    number = format_int(len(members))
    # In a narrow space, centre the dots and the number together.
    label_width = text_width(number, "t11") + 9 if max_width < 84 else 0.0
    left = x - (label_width + (per_row - 1) * DOT_PITCH) / 2
    marks: list[Mark] = [
        _draw_client(c, left + DOT_PITCH * (i % per_row), baseline - 4 - DOT_PITCH * (i // per_row))
        for i, c in enumerate(shown)
    ]
    names = ", ".join(short_name(c.label) for c in members[:8]) + (", …" if len(members) > 8 else "")
    pen = Pen(f"clients/{server_}")
    pen.label("n", left + DOT_PITCH * (per_row - 1) + 9, baseline, number, "t11 ink2 num")
    return [*marks, pen.group(f"{pluralize(len(members), 'client')} on {sanitize_text(server_)}: {names}.")]


def _draw_client(client: Client, x: float, y: float, text: str = "", *, above: bool = False) -> Mark:
    """Return a client's dot, hollow if it is disconnected, with `text` beside or above it."""
    classes, width = ("edge ink3 none", 1.5) if client.lost else ("fill ink2", 1.0)
    pen = Pen(f"client/{client.label}")
    pen.circle("dot", 0, 0, DOT - (0.4 if client.lost else 0), classes, width)
    if text:
        ink = "t12 ink3" if client.lost else "t12 ink2"
        place = (0.0, -10.0, f"{ink} middle") if above else (8.3, 4.0, ink)
        pen.label("name", place[0], place[1], text, place[2])
    name, server_ = sanitize_text(client.label), sanitize_text(client.place)
    title = f"{name} is connected to {server_}."
    if client.lost:
        title = f"{name} lost its connection to {server_} and is trying to reconnect."
    details = {"server": server_} | ({"account": sanitize_text(client.account)} if client.account else {})
    kill = Action(command("natslab kill", client.label), "Kill")
    menu = [kill] if client.is_managed and not client.lost else []
    return pen.group(title, x=x, y=y, state=details, actions=menu)
