"""The acks view as a DOT graph."""

from __future__ import annotations

from natslab.drawing.dot import Graph
from natslab.views.acks.state import State, compute_totals


def dot(state: State) -> str:
    """Return a DOT graph from each stream to its consumers and on to their clients, with message counts."""
    graph = Graph("acks")
    for stream in state.streams.values():
        stream_node = f"stream/{stream.name}"
        graph.node(stream_node, stream.name, shape="cylinder", style="solid")
        for consumer in state.of_stream(stream.name):
            totals, name = compute_totals(state, consumer), f"consumer/{consumer.key}"
            graph.node(name, consumer.name, f"ack floor {consumer.floor}, {totals.ack_pending} ack pending")
            graph.edge(stream_node, name, label=totals.stored)
            for client, count in consumer.clients.items():
                graph.edge(name, f"client/{client}", label=count)
                graph.node(f"client/{client}", client, shape="plaintext")
    return str(graph)
