"""The mirrors view as a DOT graph."""

from __future__ import annotations

import math

from natslab.drawing.dot import Graph
from natslab.views.mirrors.plan import stream_of
from natslab.views.mirrors.state import State, iter_links
from natslab.views.mirrors.summary import format_filters, format_status


def dot(state: State) -> str:
    """Return DOT source with streams as nodes and an edge from origin to copy, labelled with its status."""
    graph = Graph("mirrors")
    links = list(iter_links(state))
    for name in sorted({n for li in links for n in (li.copy, li.origin)}):
        graph.node(name, name, **{} if stream_of(state, name).is_reported else {"style": "dashed"})
    for link in links:
        text = ", ".join(w for w in (format_status(state, link), format_filters(link)) if w)
        style = "dashed" if link.cut < math.inf else "solid" if link.mirror else "bold"
        graph.edge(link.origin, link.copy, label=text, style=style)
    return str(graph)
