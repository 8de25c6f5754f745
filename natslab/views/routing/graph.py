"""The routing view as a DOT graph."""

from __future__ import annotations

from natslab.drawing.dot import Graph
from natslab.views.routing.state import State, sub_sort_key
from natslab.views.routing.tree import build_tree
from natslab.views.routing.verdicts import active_publishers, select_shown

MAX_SUBSCRIPTIONS = 50


def dot(state: State) -> str:
    """Return a DOT graph of publishers, subject tree and subscriptions, with the taken paths in bold."""
    shown = select_shown(state)
    active = set(active_publishers(shown))
    graph = Graph("routing", "rankdir=LR; node [shape=box, style=rounded, fontsize=11]")

    def add_edge(a: str, b: str, on: bool) -> None:
        graph.edge(a, b, **{"penwidth": 3} if on else {})

    graph.node("server", next(iter(sorted(state.servers)), "server"))
    for name in state.shown_publishers:
        graph.node(f"pub/{name}", name, shape="plain")
        add_edge(f"pub/{name}", "server", name in active)
    ranked = sorted(shown.verdicts, key=lambda v: (not v.has_received, -v.sub.received, sub_sort_key(v.sub)))
    for node in build_tree(ranked[:MAX_SUBSCRIPTIONS]).walk():
        parent = node.key if node.prefix else "server"
        for child in node.list_children():
            token = child.prefix[-1]
            graph.node(child.key, token, **{"style": '"rounded,dashed"'} if token == "*" else {})
            add_edge(parent, child.key, child.is_taken)
        for v in sorted(node.verdicts, key=lambda v: sub_sort_key(v.sub)):
            queue = state.queue_of(v.sub)
            graph.node(v.sub.key, v.sub.client + f" ({queue})" * bool(queue), shape="plain")
            add_edge(parent, v.sub.key, v.has_received)
    if rest := ranked[MAX_SUBSCRIPTIONS:]:
        graph.node("sub/more", f"{len(rest)} more", shape="plain")
        add_edge("server", "sub/more", any(v.has_received for v in rest))
    return f"{graph}\n"
