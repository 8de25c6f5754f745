"""Draw the clients of the topology picture, above their servers."""

from __future__ import annotations

from typing import Any

from natslab._util.text import command, format_int, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Block, Element
from natslab.drawing.pen import Pen, circle, path
from natslab.drawing.scene import Action, Mark
from natslab.drawing.text import sanitize_text, short_name, text_width
from natslab.views.topology.curve import Curve
from natslab.views.topology.plan import CLIENTS, LANE, LINE, LINES, TOP, Box
from natslab.views.topology.state import Client, Node
from natslab.views.topology.visible import Seen

DOT, DOT_PITCH, ACROSS = 2.7, 8.0, 4  # a client's dot: radius, pitch, maximum dots per row and rows
MAX_FAN = 7  # up to this many clients of a single server get a line each


def choose_style(topo: Seen, node: Node) -> str:
    """Return how a server's clients are drawn: as a "fan", as "names", as "dots", or as dots and a "roster".

    A roster below the picture names clients that are few enough to be named, but have long names.
    """
    members, room = topo.clients(node.name), topo.plan.room(node.name)
    longest = max((text_width(short_name(client.label), "t12") for client in members), default=0)
    if (
        len(topo.nodes) == 1
        and len(members) <= MAX_FAN
        and (longest + 8) * len(members) <= topo.plan.width - 60
    ):
        return "fan"
    if len(members) > LINES * int(room // LANE):
        return "dots"
    return "names" if (longest + 18) * -(-len(members) // LINES) <= room else "roster"


def trace_stems(topo: Seen, box: Box, node: Node) -> dict[str, Curve]:
    """Return the line from each of a server's clients down to it; they share one unless they fan out."""
    members, (x, y) = topo.clients(node.name), topo.plan.places[node.name]
    baseline = _find_baseline(box)
    top = y - topo.plan.radius(node.name) - (6 if topo.leads(box.group) == node.name else 0)
    if not members or choose_style(topo, node) != "fan":
        return dict.fromkeys(
            (client.label for client in members), Curve.straight((x, baseline + 9), (x, top))
        )
    longest = max(text_width(short_name(client.label), "t12") for client in members)
    pitch = min(max(132.0, longest + 12), (topo.plan.width - 60) / len(members))
    starts = {c.label: round(x + (i - (len(members) - 1) / 2) * pitch, 2) for i, c in enumerate(members)}
    return {
        name: Curve((at, baseline), (at, baseline + 34), (x, top - 44), (x, top))
        for name, at in starts.items()
    }


def _find_baseline(box: Box) -> float:
    """Return the baseline of the lowest line of clients above a panel."""
    return box.top - TOP + CLIENTS


def draw_clients(topo: Seen, box: Box, node: Node) -> list[Mark]:
    """Return the marks of a server's clients and their lines; [] without clients or for a removed server."""
    members = topo.clients(node.name)
    if not members or node.state == "removed":
        return []
    style, stems, baseline = choose_style(topo, node), trace_stems(topo, box, node), _find_baseline(box)
    if style == "fan":
        return [
            *(
                path(f"stem/{c.label}", stems[c.label].path(), "edge line none" + " dash" * bool(c.lost))
                for c in members
            ),
            *(_draw_client(c, *stems[c.label].ends[0], short_name(c.label), above=True) for c in members),
        ]
    x, stem = (
        topo.plan.places[node.name][0],
        path(f"stem/{node.name}", stems[members[0].label].path(), "edge line"),
    )
    if style == "names":
        return [stem, *_draw_names(members, x, baseline)]
    return [stem, *_draw_dots(node.name, style == "roster", members, x, baseline, topo.plan.room(node.name))]


def _draw_names(members: list[Client], x: float, baseline: float) -> list[Mark]:
    """Return the clients as named dots in columns, centred on `x` and stacked up from `baseline`."""
    lanes = -(-len(members) // LINES)
    columns = [members[i::lanes] for i in range(lanes)]
    texts = [[short_name(c.label) for c in column] for column in columns]
    widths = [max(text_width(t, "t12") for t in column) + 11 for column in texts]
    left = max(0.0, x - (sum(widths) + 7 * (lanes - 1)) / 2)
    marks: list[Mark] = []
    for column, names, w in zip(columns, texts, widths, strict=True):
        for i, (client, text) in enumerate(zip(column, names, strict=True)):
            marks.append(_draw_client(client, left + DOT, baseline - LINE * (len(column) - 1 - i) - 4, text))
        left += w + 7
    return marks


def _draw_dots(
    server_: str, has_roster: bool, members: list[Client], x: float, baseline: float, max_width: float
) -> list[Mark]:
    """Return the clients as a block of dots with their count; only one row if there are too many.

    With `has_roster`, a list below the picture has the clients' own marks.
    """
    per_row = ACROSS if max_width >= 56 else ACROSS - 1
    shown = members if len(members) <= ACROSS * per_row else members[:per_row]
    per_row = min(per_row, len(shown))
    number = format_int(len(members))
    # In a narrow space, centre the dots and the number together.
    label_width = text_width(number, "t12") + 9 if max_width < 84 else 0.0
    left = x - (label_width + (per_row - 1) * DOT_PITCH) / 2
    prefix = "dot" if has_roster else "client"
    marks: list[Mark] = [
        _draw_client(
            c, left + DOT_PITCH * (i % per_row), baseline - 4 - DOT_PITCH * (i // per_row), prefix=prefix
        )
        for i, c in enumerate(shown)
    ]
    names = ", ".join(short_name(c.label) for c in members[:8]) + (", …" if len(members) > 8 else "")
    pen = Pen(f"clients/{server_}")
    pen.label("n", left + DOT_PITCH * (per_row - 1) + 9, baseline, number, "t12 ink2 num")
    return [*marks, pen.group(f"{pluralize(len(members), 'client')} on {sanitize_text(server_)}: {names}.")]


def _draw_client(
    client: Client, x: float, y: float, text: str = "", *, above: bool = False, prefix: str = "client"
) -> Mark:
    """Return a client's dot, hollow if it is disconnected, with `text` beside or above it."""
    pen = Pen(f"{prefix}/{client.label}")
    pen.add(_draw_dot(pen.key, client, 0, 0))
    if text:
        ink = "t12 ink3" if client.lost else "t12 ink2"
        place = (0.0, -10.0, f"{ink} middle") if above else (8.3, 4.0, ink)
        pen.label("name", place[0], place[1], text, place[2])
    return pen.group(x=x, y=y, **_describe_client(client))


def draw_named_client(client: Client) -> Element:
    """Return a client's dot and its name, which wraps, for a list."""
    key = f"client/{client.label}"
    dot = boxes.figure(17, lambda at: [_draw_dot(key, client, at.left + DOT, at.y)])
    name = boxes.text(f"{key}/name", client.label, "t12 ink3" if client.lost else "t12 ink2")

    def measure(available: float) -> Block:
        return boxes.row((dot, 10), (name, name(available - 10).width), gap=0, align="start")(available)

    return boxes.group(key, measure, **_describe_client(client))


def _draw_dot(key: str, client: Client, x: float, y: float) -> Mark:
    """Return the dot of a client's mark `key`."""
    if client.lost:
        return circle(f"{key}/dot", x, y, DOT - 0.4, "edge ink3 none", 1.5)
    return circle(f"{key}/dot", x, y, DOT, "fill ink2")


def _describe_client(client: Client) -> dict[str, Any]:
    """Return the tooltip, the data and the menu of a client's mark."""
    name, server_ = sanitize_text(client.label), sanitize_text(client.place)
    title = f"{name} is connected to {server_}."
    if client.lost:
        title = f"{name} lost its connection to {server_} and is trying to reconnect."
    details = {"server": server_} | ({"account": sanitize_text(client.account)} if client.account else {})
    kill = Action(command("natslab kill", client.label), "Kill")
    menu = [kill] if client.is_managed and not client.lost else []
    return {"title": title, "state": details, "actions": menu}
