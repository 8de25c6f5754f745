"""The routing view as a DOT graph."""

from __future__ import annotations

from natslab.drawing.dot import Graph
from natslab.views.routing.plan import build_plan, walk
from natslab.views.routing.state import State
from natslab.views.routing.verdicts import active_publishers, select_shown


def dot(state: State) -> str:
    """Return a DOT graph of publishers, subject tree and subscriptions, with the taken paths in bold."""
    shown = select_shown(state)
    plan = build_plan(state, shown)
    active = set(active_publishers(shown))
    graph = Graph("routing", "rankdir=LR; node [shape=box, style=rounded, fontsize=11]")

    def add_edge(a: str, b: str, on: bool) -> None:
        graph.edge(a, b, **{"penwidth": 3} if on else {})

    graph.node("server", next(iter(sorted(state.servers)), "server"))
    for name in state.shown_publishers:
        graph.node(f"pub/{name}", name, shape="plain")
        add_edge(f"pub/{name}", "server", name in active)
    for node in walk(plan.root):
        parent = node.key if node.kind != "root" else "server"
        for child in node.sorted_nodes():
            graph.node(child.key, child.text, **{"style": '"rounded,dashed"'} if child.kind == "star" else {})
            add_edge(parent, child.key, child.taken)
        for leaf in node.leaves:
            for v in (*leaf.verdicts, *leaf.hidden):
                graph.node(
                    v.sub.key, v.sub.client + (f" ({leaf.queue})" if leaf.queue else ""), shape="plain"
                )
                add_edge(parent, v.sub.key, v.has_received)
    if plan.rest:
        graph.node("sub/more", f"{len(plan.rest)} more", shape="plain")
        add_edge("server", "sub/more", any(v.has_received for v in plan.rest))
    return f"{graph}\n"
