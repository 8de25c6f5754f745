"""Draw the overview's server map: servers by cluster, each with the number of its first finding."""

from __future__ import annotations

import itertools

from natslab._util.text import pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Element, Frame
from natslab.drawing.pen import Pen
from natslab.drawing.scene import Mark
from natslab.drawing.shapes import cross
from natslab.drawing.text import sanitize_text, short_name, text_width
from natslab.tape.overview import Node, Overview
from natslab.views._counts import Count

MAX_SERVERS = 15  # servers that are drawn
_RADIUS = 17.0


def draw_badge(pen: Pen, n: int, x: float, y: float, r: float, *, strong: bool = True) -> None:
    """Draw finding number `n` in a disc of radius `r` at (x, y), filled if `strong`."""
    pen.circle("disc", x, y, r, "fill ink" if strong else "edge ink3 base-ground")
    pen.label("number", x, y + 4, str(n), f"t12 w6 middle {'ground' if strong else 'ink2'}")


def draw_map(overview: Overview, numbers: dict[str, int]) -> Element:
    """Return a panel for each cluster, with its servers.

    `numbers` maps a server to its first finding. If there are too many servers, those with problems are kept.
    """
    nodes, panels = overview.servers, list[Element]()
    drawn = {n.name for n in sorted(nodes, key=lambda n: (n.up, n.name not in numbers))[:MAX_SERVERS]}
    min_width = 144 if all(text_width(name, "t12 w6") <= 100 for name in drawn) else 220
    for cluster, members in itertools.groupby((n for n in nodes if n.name in drawn), lambda n: n.cluster):
        key = f"cluster/{len(panels)}"
        servers = (
            _draw_server(n, numbers.get(n.name, 0), is_exact=overview.all_connections) for n in members
        )
        content = boxes.stack(
            boxes.text(f"{key}/name", cluster, "t12 w6"), boxes.columns(*servers, min_width=min_width, gap=4)
        )
        panels.append(boxes.panel(f"{key}/floor", content, "fill panel"))
    more = f"and {pluralize(len(nodes) - MAX_SERVERS, 'more server')}" * (len(nodes) > MAX_SERVERS)
    return boxes.stack(boxes.columns(*panels, min_width=400), boxes.text("servers/more", more, "t12 ink2"))


def _draw_server(node: Node, finding: int, *, is_exact: bool) -> Element:
    """Return a server with its client and leader counts, and a badge unless `finding` is 0.

    Unless `is_exact`, natslab has not read all of its connections.
    """
    key, name = f"srv/{node.name}", short_name(node.name)
    is_inside = text_width(name, "t12 w6") <= 2 * _RADIUS - 4

    def draw(at: Frame) -> list[Mark]:
        pen, x, y = Pen(key), at.left + _RADIUS + 1, at.y + 2
        pen.circle("ring", x, y, _RADIUS, "edge ink none" if node.up else "edge ink3 none dash", 2)
        if is_inside:
            pen.label("name", x, y + 4, name, f"t12 w6 middle{'' if node.up else ' ink3 strike'}")
        elif not node.up:
            pen.path("cross", cross(x, y, 5), "edge ink3", 2)
        if finding:
            draw_badge(pen, finding, x + 12, y - 16, 8.5)
        return pen.marks

    clients = pluralize(node.clients, "client") + " seen" * (not is_exact)
    lines = [clients, f"leads {pluralize(node.leads, 'stream')}"] if node.up else ["not responding"]
    texts = boxes.stack(
        None if is_inside else boxes.text(f"{key}/name", node.name, "t12 w6"),
        *(boxes.text(f"{key}/line{i}", line, "t12 ink2") for i, line in enumerate(lines)),
        gap=-1,
    )
    clients = Count(node.clients, is_exact).format("client")
    status = f"has {clients} and is the leader of {pluralize(node.leads, 'stream')}"
    return boxes.group(
        key,
        boxes.row((boxes.figure(44, draw), 40), (texts, None), gap=4),
        title=f"Server {name} {status if node.up else 'is not responding'}.",
        state={"version": sanitize_text(node.version)},
    )
