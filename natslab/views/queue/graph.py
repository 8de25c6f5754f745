"""The queue view as a DOT graph."""

from __future__ import annotations

from natslab.drawing.dot import Graph
from natslab.views.queue.counters import group_subjects, queue_members
from natslab.views.queue.state import State, plain_lanes, publishes_to


def dot(state: State) -> str:
    """Return a DOT graph of publishers, groups and subscribers, with message counts on the edges."""
    graph = Graph("queue")
    members = queue_members(state)
    subjects = group_subjects(members)
    for client, meter in members:
        subject = subjects[client.account, meter.queue, meter.subject]
        group = f"group/{client.account}/{subject}/{meter.queue}"
        graph.node(group, f"{meter.queue} ({subject})", shape="hexagon")
        graph.node(f"lane/{client.label}", client.label)
        graph.edge(group, f"lane/{client.label}", label=meter.total)
    for publisher in state.publishers:
        graph.node(f"pub/{publisher}", publisher, shape="plaintext")
    for g in state.groups.values():
        graph.node(f"group/{g.name}", g.name, shape="hexagon")
        for publisher in state.publishers:
            if publishes_to(state, publisher, g.lanes.values()):
                graph.edge(f"pub/{publisher}", f"group/{g.name}")
        for lane in g.lanes.values():
            member, gone = f"lane/{g.name}/{lane.label}", {"style": "dashed"} if lane.gone else {}
            graph.node(member, lane.label, **gone)
            graph.edge(f"group/{g.name}", member, label=lane.count, **gone)
    for lane in plain_lanes(state).values():
        graph.node(f"plain/{lane.label}", lane.label)
        for publisher in state.publishers:
            if publishes_to(state, publisher, [lane]):
                graph.edge(f"pub/{publisher}", f"plain/{lane.label}", label=lane.count)
    return str(graph)
