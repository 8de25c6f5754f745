"""The RAFT view as a DOT graph: a group's members, its leader and the links between them."""

from __future__ import annotations

import itertools

from natslab.drawing.dot import Graph, quoted
from natslab.views.raft.analysis import focused_group
from natslab.views.raft.state import State, can_talk, leader_of


def dot(state: State) -> str:
    """Return the shown group as DOT source; the leader has a double circle, broken links are dashed."""
    graph = Graph("raft", "layout=circo; node [shape=circle]", directed=False)
    group = focused_group(state)
    if group is not None:
        leader = leader_of(state, group)
        for name in group.peers:
            member = group.members.get(name)
            shape = "doublecircle" if leader is not None and name == leader.name else "circle"
            graph.node(name, shape=shape, xlabel=quoted(f"term {member.term}" if member else ""))
        for a, b in itertools.combinations(group.peers, 2):
            graph.edge(a, b, style="solid" if can_talk(state, a, b) else "dashed")
    return str(graph)
