"""Draw the servers of the topology picture."""

from __future__ import annotations

from natslab._util.text import command, pluralize
from natslab.drawing.pen import Pen
from natslab.drawing.scene import Action, Mark
from natslab.drawing.shapes import cross, translate_path
from natslab.drawing.text import sanitize_text, short_name, text_width
from natslab.views.topology.labels import server_versions, tag_servers
from natslab.views.topology.plan import Box
from natslab.views.topology.state import Node
from natslab.views.topology.visible import Seen


def draw_server(topo: Seen, box: Box, node: Node) -> Mark:
    """Return a server's mark: its named circle, leader badge, state symbol, tooltip and actions.

    A removed server is only a named outline with a tooltip.
    """
    x, y = topo.plan.places[node.name]
    r, pen = topo.plan.radius(node.name), Pen(f"srv/{node.name}")
    name = short_name(tag_servers(box, r)[node.name])
    if node.state == "removed":
        pen.circle("ring", 0, 0, r, "ghost")
        _draw_name(pen, name, r, "ink3")
        return pen.group(f"{sanitize_text(node.name)} was removed from the cluster.", x=x, y=y)
    leads = topo.leads(box.group) == node.name
    off = node.state in ("down", "starting")
    styles = {"down": "edge ink3 base-panel", "starting": "edge ink3 base-ground"}
    if leads:
        pen.circle("leads", 0, 0, r + 6, "edge ink none", 1.5)
    pen.circle("ring", 0, 0, r, styles.get(node.state, "edge ink base-ground"), 2, dash="5 4" if off else "")
    _draw_name(pen, name, r, "ink3" if off else "ink")
    if leads:
        offset = round((r + 8) * 0.707, 2)
        pen.circle("badge", offset, -offset, 9, "fill ink")
        pen.label("L", offset, -offset + 4, "L", "t12 w6 on middle")
    if node.state != "up":
        _draw_state(pen, node, r)
    elif node.version and server_versions(topo.nodes)[1:]:
        version = sanitize_text(node.version)
        if text_width(version, "t12") <= topo.plan.pitch - 4:  # otherwise only the inspector has it
            pen.label("word", 0, r + (21 if leads else 15), version, "t12 ink2 middle")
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
    font = next((f for f in ("t14 w6", "t13 w6", "t12 w6") if text_width(name, f) <= 2 * r - 4), "t12 w5")
    pen.label("name", 0, 4.6, name, f"{font} {ink} middle")


def _draw_state(pen: Pen, node: Node, r: float) -> None:
    """Add a server's state to `pen`: a word below its circle, and a badge if it is down or frozen."""
    pen.label("word", 0, r + 17, node.state, "t12 ink2 middle")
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
