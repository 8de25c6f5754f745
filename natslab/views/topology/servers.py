"""Servers and their clients in the topology picture."""

from __future__ import annotations

from natslab._util.text import amount, command, count_of
from natslab.drawing.pen import Pen, path
from natslab.drawing.scene import Action, Mark, Path
from natslab.drawing.shapes import cross, placed
from natslab.drawing.text import fit, plain, short_name, text_width
from natslab.views.topology.curve import Curve
from natslab.views.topology.labels import inside, notes_of, title_of, versions
from natslab.views.topology.plan import CLIENTS, LANE, LINE, LINES, NOTE, TOP, Box
from natslab.views.topology.seen import Seen
from natslab.views.topology.state import Client, Node

DOT, DOTS, ACROSS = 2.7, 8.0, 4  # a client's dot: radius, pitch, how many a row, and how many rows
FAN = 7  # clients of a server alone that have a line each


def panel(all_: Seen, box: Box) -> Mark:
    """The ground of a group, its name, and what there is to say of it."""
    pen, room = Pen(f"group/{box.group.name}"), box.w - 30
    title, word = title_of(box.group)
    runs = [(fit(title, room, "t14 w6"), "t14 w6")]
    if word and text_width(f" {word}", "t11") + text_width(title, "t14 w6") <= room:
        runs.append((f" {word}", "t11 ink3"))
    notes = notes_of(all_, box.group)
    if box.hidden:
        notes.insert(1, f"{box.hidden} not drawn")
    said = ", ".join(notes)
    while len(notes) > 1 and text_width(", ".join(notes), "t11") > room:
        notes.pop()
    what = "Cluster" if box.group.cluster else "Leafnode" if box.group.leaf else "Server"
    pen.rect("box", box.x, box.top, box.w, box.bottom - box.top, "panel fill", 10)
    pen.label("name", box.x + 15, box.title, runs)
    pen.label("note", box.x + 15, box.title + NOTE, ", ".join(notes), "t11 ink2", room=room)
    return pen.group(f"{what} {plain(box.group.name)}" + (f": {said}." if said else "."))


def server(all_: Seen, box: Box, node: Node) -> Mark:
    """One server: a circle with its name, and a sign for what it is not up to."""
    x, y = all_.plan.places[node.name]
    r, pen, name = all_.plan.radius(node.name), Pen(f"srv/{node.name}"), inside(box.group, node.name)
    if node.state == "removed":
        pen.circle("ring", 0, 0, r, "ghost")
        _name(pen, name, r, "ink3")
        return pen.group(f"{plain(node.name)} was removed from the cluster.", x=x, y=y)
    leads = all_.leads(box.group) == node.name
    off = node.state in ("down", "starting")
    look = {"down": "edge ink3 base-panel", "starting": "edge ink3 base-ground"}
    if leads:
        pen.circle("leads", 0, 0, r + 6, "edge ink base-panel", 1.5)
    pen.circle("ring", 0, 0, r, look.get(node.state, "edge ink base-ground"), 2, dash="5 4" if off else "")
    _name(pen, name, r, "ink3" if off else "ink")
    if leads:
        at = round((r + 6) * 0.707, 2)
        pen.circle("badge", at, -at, 9, "fill ink")
        pen.label("L", at, -at + 4, "L", "t11 w6 on middle")
    if node.state != "up":
        _sign(pen, node, r)
    elif node.version and versions(all_.nodes)[1:]:
        pen.label(
            "word", 0, r + (21 if leads else 15), plain(node.version), "t11 ink2 middle", room=2 * r + 16
        )
    clients = all_.clients(node.name)
    words = f"{plain(node.name)} is {node.state}"
    if leads:
        words += " and leads the meta group: it decides what streams there are"
    if node.says and node.says != node.cluster:
        words += f". It says that its cluster is {plain(node.says)}"
    held = count_of(len(clients), "client") if clients else "No client"
    facts = {"state": node.state, "clients": len(clients)}
    if node.version:
        facts["version"] = node.version
    if node.domain:
        facts["domain"] = plain(node.domain)
    wires = [w.key for w in all_.wires if node.name in (w.a, w.b)]
    light, does = [*wires, *(f"client/{c.label}" for c in clients[:40])], actions(all_, node)
    return pen.group(f"{words}. {held}.", x=x, y=y, classes="menu", state=facts, actions=does, light=light)


def _name(pen: Pen, name: str, r: float, ink: str) -> None:
    """The name in the circle, as large as it can be."""
    room = 2 * r - 8
    size = next((s for s in ("t14", "t13", "t12", "t11") if text_width(name, f"{s} w6") <= room), "t11")
    base = {"t14": 5.0, "t13": 4.6, "t12": 4.3, "t11": 4.0}[size]
    # Nine in ten fonts need less than the room that is reserved.
    text = name if text_width(name, f"{size} w6") <= room + 6 else fit(name, room + 2, f"{size} w6", 2)
    pen.label("name", 0, base, text, f"{size} w6 {ink} middle")


def _sign(pen: Pen, node: Node, r: float) -> None:
    """Why a server does nothing, as a sign at its lower right and a word below."""
    pen.label("word", 0, r + 15, _WORDS.get(node.state, node.state), "t11 ink2 middle")
    if node.state in ("down", "frozen"):
        at = round(r * 0.72, 2)
        pen.circle("sign", at, at, 9, "fill ink")
        d = cross(at, at, 3) if node.state == "down" else placed("M-2.6 -3.6V3.6M2.6 -3.6V3.6", at, at)
        pen.path("cross", d, "edge ground round", 2)


_WORDS = {"lame duck": "leaving"}


def actions(all_: Seen, node: Node) -> list[Action]:
    """What a person may do to a server."""
    name = node.name
    kill = Action(command("natslab kill", name), "Kill", "K", "✕")
    if node.state == "frozen":
        return [Action(command("natslab thaw", name), "Thaw", "Z", "▶"), kill]
    if node.state in ("down", "starting"):
        return [Action(command("natslab restart", name), "Restart", "K", "↑")]
    out = [
        kill,
        Action(command("natslab freeze", name), "Freeze", "Z", "‖"),
        Action(command("natslab restart", name), "Restart", "R", "↑"),
    ]
    mine = [w for w in all_.state.wires.values() if node.name in (w.a, w.b) and w.laid]
    if any(not w.blocked for w in mine):
        out.append(Action(command("natslab cut --isolate", name), "Cut off", "X", "┇"))
    if any(w.state != "open" for w in mine):
        out.append(Action(command("natslab heal", name), "Heal", "H", "="))
    return out


# --- clients ----------------------------------------------------------------------------------


def clients(all_: Seen, box: Box, node: Node) -> list[Mark]:
    """The clients of a server above it: by name where there is room, else a dot each, else a number."""
    found = all_.clients(node.name)
    if not found or node.state == "removed":
        return []
    x, y = all_.plan.places[node.name]
    low = CLIENTS if box.row == 0 else box.top - TOP + CLIENTS
    top = y - all_.plan.radius(node.name) - (6 if all_.leads(box.group) == node.name else 0)
    if len(all_.nodes) == 1 and len(found) <= FAN:
        return _fan(found, x, low, top, all_.plan.width - 60.0)
    stem = path(f"stem/{node.name}", f"M{x:g} {low + 9:g}V{top:g}", "edge line")
    room = all_.plan.room(node.name)
    if len(found) <= LINES * int(room // LANE):
        return [stem, *_names(found, x, low, room)]
    return [stem, *_dots(node.name, found, x, low, room)]


def _fan(found: list[Client], x: float, low: float, top: float, room: float) -> list[Mark]:
    """Few clients of the only server: each with a line of its own."""
    pitch = min(132.0, room / len(found))
    marks: list[Mark] = []
    for i, client in enumerate(found):
        at = round(x + (i - (len(found) - 1) / 2) * pitch, 2)
        line = Curve((at, low), (at, low + 34), (x, top - 44), (x, top))
        look = "edge line none" + (" dash" if client.lost else "")
        marks.append(path(f"stem/{client.label}", line.path(), look))
        marks.append(_client(client, at, low, fit(client.label, pitch - 12, "t12"), above=True))
    return [*(m for m in marks if isinstance(m, Path)), *(m for m in marks if not isinstance(m, Path))]


def _names(found: list[Client], x: float, low: float, room: float) -> list[Mark]:
    lanes = -(-len(found) // LINES)
    most = min(170.0, room / lanes) - 22
    columns = [found[i::lanes] for i in range(lanes)]
    texts = [[fit(c.label, most, "t12") for c in column] for column in columns]
    wide = [max(text_width(t, "t12") for t in column) + 11 for column in texts]
    left = x - (sum(wide) + 16 * (lanes - 1)) / 2
    marks: list[Mark] = []
    for column, names, w in zip(columns, texts, wide, strict=True):
        for i, (client, text) in enumerate(zip(column, names, strict=True)):
            marks.append(_client(client, left + DOT, low - LINE * (len(column) - 1 - i) - 4, text))
        left += w + 16
    return marks


def _dots(server_: str, found: list[Client], x: float, low: float, room: float) -> list[Mark]:
    across = ACROSS if room >= 56 else ACROSS - 1
    shown = found if len(found) <= ACROSS * across else found[:across]
    across = min(across, len(shown))
    number = amount(len(found))
    # Where it is narrow the number counts as part of the block.
    aside = text_width(number, "t11") + 9 if room < 84 else 0.0
    left = x - (aside + (across - 1) * DOTS) / 2
    marks: list[Mark] = [
        _client(c, left + DOTS * (i % across), low - 4 - DOTS * (i // across)) for i, c in enumerate(shown)
    ]
    names = ", ".join(short_name(c.label, 20) for c in found[:8]) + (", …" if len(found) > 8 else "")
    pen = Pen(f"clients/{server_}")
    pen.label("n", left + DOTS * (across - 1) + 9, low, number, "t11 ink2 num")
    return [*marks, pen.group(f"{count_of(len(found), 'client')} of {plain(server_)}: {names}.")]


def _client(client: Client, x: float, y: float, text: str = "", *, above: bool = False) -> Mark:
    look, width = ("edge ink3 none", 1.5) if client.lost else ("fill ink2", 1.0)
    pen = Pen(f"client/{client.label}")
    pen.circle("dot", 0, 0, DOT - (0.4 if client.lost else 0), look, width)
    if text:
        ink = "t12 ink3" if client.lost else "t12 ink2"
        place = (0.0, -10.0, f"{ink} middle") if above else (8.3, 4.0, ink)
        pen.label("name", place[0], place[1], text, place[2])
    name, server_ = plain(client.label), plain(client.place)
    title = f"{name} is connected to {server_}."
    if client.lost:
        title = f"{name} has lost its connection to {server_} and looks for another server."
    facts = {"server": server_} | ({"account": plain(client.account)} if client.account else {})
    kill = Action(command("natslab kill", client.label), "Kill")
    does = [kill] if client.own and not client.lost else []
    return pen.group(title, x=x, y=y, state=facts, actions=does)
