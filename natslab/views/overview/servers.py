"""Draw the overview's server map: servers by cluster, each with the number of its first finding."""

from __future__ import annotations

import itertools

from natslab._util.text import pluralize
from natslab.drawing.pen import Pen
from natslab.drawing.scene import Mark, Scene
from natslab.drawing.shapes import cross
from natslab.drawing.text import fit, sanitize_text, text_width
from natslab.tape.overview import Node, Overview
from natslab.views._counts import Count

MAX_SERVERS = 15  # servers that are drawn
_CELL_WIDTH, _CELL_HEIGHT = 150, 56  # per server


def draw_badge(pen: Pen, n: int, x: float, y: float, r: float, *, strong: bool = True) -> None:
    """Draw finding number `n` in a disc of radius `r` at (x, y), filled if `strong`."""
    pen.circle("disc", x, y, r, "fill ink" if strong else "edge ink3 base-ground")
    pen.label("number", x, y + 4, str(n), f"t11 w6 middle {'ground' if strong else 'ink2'}")


def draw_map(scene: Scene, overview: Overview, numbers: dict[str, int], top: float) -> float:
    """Add the clusters to `scene`, left to right with wrapping, and return the y below them.

    `numbers` maps a server to its first finding. If there are too many servers, those with problems are kept.
    """
    nodes, is_exact = overview.servers, overview.all_connections
    drawn = {n.name for n in sorted(nodes, key=lambda n: (n.up, n.name not in numbers))[:MAX_SERVERS]}
    per_row = int((scene.width - 48 - 16) // _CELL_WIDTH)
    x, bottom = 24.0, top
    for i, (cluster, group) in enumerate(
        itertools.groupby((n for n in nodes if n.name in drawn), lambda n: n.cluster)
    ):
        members = list(group)
        width = 16 + _CELL_WIDTH * min(per_row, len(members))
        head = 26 if any(node.cluster for node in nodes) else 8
        height = head + 6 + _CELL_HEIGHT * -(-len(members) // per_row)
        if x + width > scene.width - 24:
            x, top = 24.0, bottom + 10
        pen = Pen(f"cluster/{i}")
        pen.rect("floor", x, top, width, height, "fill panel", 10)
        pen.label("name", x + 14, top + 20, cluster, "t12 w6", max_width=width - 28)
        scene.marks += pen.marks
        for j, node in enumerate(members):
            pos = x + 34 + _CELL_WIDTH * (j % per_row), top + head + 28 + _CELL_HEIGHT * (j // per_row)
            scene.marks.append(_draw_server(node, numbers.get(node.name, 0), *pos, is_exact=is_exact))
        x, bottom = x + width + 12, max(bottom, top + height)
    if len(nodes) > MAX_SERVERS:
        pen = Pen("servers")
        pen.label(
            "more", 24, bottom + 18, f"and {pluralize(len(nodes) - MAX_SERVERS, 'more server')}", "t12 ink2"
        )
        scene.marks += pen.marks
        bottom += 24
    return bottom


def _draw_server(node: Node, finding: int, x: float, y: float, *, is_exact: bool) -> Mark:
    """Return a server's mark with its client and leader counts, and a badge unless `finding` is 0.

    Unless `is_exact`, natslab has not read all of its connections.
    """
    pen = Pen(f"srv/{node.name}")
    pen.circle("ring", x, y, 19, "edge ink base-ground" if node.up else "edge ink3 none dash", 2)
    clients = pluralize(node.clients, "client") + " seen" * (not is_exact)
    lines = [clients, f"leads {pluralize(node.leads, 'stream')}"] if node.up else ["not responding"]
    runs = [(fit(line, 102, "t11"), "t11 ink2") for line in lines]
    if text_width(sanitize_text(node.name), "t12 w6") <= 32:
        pen.label(
            "name", x, y + 4, sanitize_text(node.name), f"t12 w6 middle{'' if node.up else ' ink3 strike'}"
        )
    else:
        runs.insert(0, (fit(node.name, 84, "t11 w6", tail=3), "t11 w6"))
        if not node.up:
            pen.path("cross", cross(x, y, 5), "edge ink3", 2)
    for i, run in enumerate(runs):
        pen.label(f"line{i}", x + 27, y + 11 - 7 * len(runs) + 14 * i, [run])
    if finding:
        draw_badge(pen, finding, x + 14, y - 16, 8.5)
    clients = Count(node.clients, is_exact).format("client")
    status = f"has {clients} and is the leader of {pluralize(node.leads, 'stream')}"
    status = status if node.up else "is not responding"
    return pen.group(
        f"Server {sanitize_text(node.name)} {status}.", state={"version": sanitize_text(node.version)}
    )
