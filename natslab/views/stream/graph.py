"""The stream view as a DOT graph."""

from __future__ import annotations

from natslab.drawing.dot import Graph
from natslab.views.stream.state import State


def dot(state: State) -> str:
    """Return a DOT graph from subjects and origins to their streams, and on to their consumers."""
    graph = Graph("stream")
    for s in (s for s in state.shown if s.exists):
        name = f"stream/{s.name}"
        graph.node(name, s.name, f"{s.messages} of {s.totals[0].format()}", shape="cylinder")
        for subject in s.limits.subjects:
            graph.node(f"subject/{subject}", subject, shape="plaintext")
            graph.edge(f"subject/{subject}", name)
        for origin in [s.limits.mirror] if s.limits.mirror else s.limits.sources:
            graph.edge(f"stream/{origin}", name, style="bold")
        for reader in s.readers.values():
            cursor = f"reader/{s.name}/{reader.name}"
            graph.node(cursor, reader.name)
            graph.edge(name, cursor, label=reader.delivered)
    return str(graph)
