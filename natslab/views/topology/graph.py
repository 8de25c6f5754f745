"""The topology view as a DOT graph."""

from __future__ import annotations

from natslab._util.text import format_int, pluralize
from natslab.drawing.dot import quoted
from natslab.views.topology.labels import format_link_state
from natslab.views.topology.state import State
from natslab.views.topology.visible import Seen, build_topology, total_rates


def dot(state: State) -> str:
    """Return DOT source with clusters as subgraphs, servers as nodes and links as edges."""
    topo = build_topology(state)
    lines = ["graph topology {", "  rankdir=LR; node [shape=circle];"]
    for i, group in enumerate(topo.groups):
        lines.append(f"  subgraph cluster_{i} {{ label={quoted(group.name)};")
        for node in group.nodes:
            clients = len(topo.clients(node.name))
            label = [node.name, pluralize(clients, "client")] if clients else [node.name]
            style = "" if node.live else ", style=dashed"
            lines.append(f"    {quoted(node.name)} [label={quoted(*label)}{style}];")
        lines.append("  }")
    # A leafnode has a link to each server of its hub, but connects through only one.
    drawn = [i for i, wire in enumerate(topo.wires) if wire.type != "leafnode" or wire.there or wire.blocked]
    lines += [_format_edge(topo, i) for i in drawn]
    return "\n".join([*lines, "}"]) + "\n"


def _format_edge(topo: Seen, i: int) -> str:
    """Return the DOT line for link number `i`, labelled with its fault or its message rate."""
    wire = topo.wires[i]
    rates = total_rates(topo, wire)
    text = format_link_state(wire) if wire.state != "open" else format_int(round(sum(rates))) if rates else ""
    style = {"leafnode": "dashed", "gateway": "bold"}.get(wire.type, "solid")
    if wire.blocked or not wire.there:
        style = "dashed"
    return f"  {quoted(wire.a)} -- {quoted(wire.b)} [label={quoted(text)}, style={style}];"
