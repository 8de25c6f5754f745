"""Group servers into clusters, and find the partitions that cut or held links create."""

from __future__ import annotations

from collections.abc import Iterable

import msgspec

from natslab._util.text import natural_key
from natslab.views.topology.state import Node, State, Wire


class Group(msgspec.Struct):
    """A cluster, or a single server that is in no cluster."""

    name: str
    nodes: list[Node]
    cluster: bool
    leaf: bool = False  # it opens leafnode connections and accepts none

    @property
    def names(self) -> list[str]:
        """The names of the group's servers."""
        return [node.name for node in self.nodes]

    @property
    def domain(self) -> str:
        """The group's JetStream domain; "" if it has none."""
        return next((node.domain for node in self.nodes if node.domain), "")


def filter_topology(state: State) -> tuple[list[Node], list[Wire]]:
    """Return the sorted servers and links that pass `state.of`; a named server brings its neighbours.

    Removed servers and their links are left out.
    """
    nodes = {name: node for name, node in state.nodes.items() if node.state != "removed"}
    wires = [w for w in state.wires.values() if w.a in nodes and w.b in nodes]
    if state.of:
        in_groups = {n for n, node in nodes.items() if node.cluster in state.of or node.domain in state.of}
        named = {n for n in nodes if n in state.of}
        wires = [w for w in wires if {w.a, w.b} & named or (w.a in in_groups and w.b in in_groups)]
        kept = in_groups | named | {n for w in wires for n in (w.a, w.b)}
        nodes = {n: node for n, node in nodes.items() if n in kept}
    return sorted(nodes.values(), key=lambda n: natural_key(n.name)), sorted(
        wires, key=lambda w: (natural_key(w.a), natural_key(w.b))
    )


def group_nodes(nodes: list[Node], wires: list[Wire]) -> list[Group]:
    """Return the servers grouped into clusters and single servers, by name, with leafnodes last."""
    groups: dict[str, Group] = {}
    for node in nodes:
        cluster = _cluster_name(node, nodes, wires)
        key = f"cluster {cluster}" if cluster else f"server {node.name}"
        group = groups.setdefault(key, Group(cluster or node.name, [], bool(cluster)))
        group.nodes.append(node)
    home = {node.name: key for key, group in groups.items() for node in group.nodes}
    dials = [w for w in wires if w.type == "leafnode" and home[w.a] != home[w.b]]
    dialing, dialed = {home[w.a] for w in dials}, {home[w.b] for w in dials}
    for key, group in groups.items():
        group.leaf = key in dialing - dialed
    return sorted(groups.values(), key=lambda g: (g.leaf, natural_key(g.name)))


def _cluster_name(node: Node, nodes: list[Node], wires: list[Wire]) -> str:
    """Return a server's configured cluster, or the one it reports if it has no route into the former.

    Return "" if no cluster is configured.
    """
    if not node.cluster or node.says in ("", node.cluster):
        return node.cluster
    others = {n.name for n in nodes if n.cluster == node.cluster and n.says != node.says}
    routes = [{w.a, w.b} for w in wires if w.type == "route" and w.there]
    return node.cluster if any(node.name in ends and ends & others for ends in routes) else node.says


def connected_parts(names: Iterable[str], wires: list[Wire]) -> list[list[str]]:
    """Return `names` split into the sets that blocked links separate, largest first."""
    remaining, components = set(names), []
    blocked = {pair for w in wires if w.blocked for pair in ((w.a, w.b), (w.b, w.a))}
    while remaining:
        part = [remaining.pop()]
        for current in part:  # it grows
            neighbours = [name for name in remaining if (current, name) not in blocked]
            remaining.difference_update(neighbours)
            part += neighbours
        components.append(sorted(part, key=natural_key))
    return sorted(components, key=lambda p: (-len(p), natural_key(p[0])))


def partitions_of(group: Group, wires: list[Wire]) -> list[list[str]]:
    """Return the running servers of a cluster, split into partitions by cut or held routes."""
    alive = [node.name for node in group.nodes if node.live]
    return connected_parts(alive, [w for w in wires if w.type == "route"])


def links_between(wires: list[Wire], a: Group, b: Group) -> list[Wire]:
    """Return the links that join the groups `a` and `b`, in either direction."""
    in_a, in_b = set(a.names), set(b.names)
    return [w for w in wires if (w.a in in_a and w.b in in_b) or (w.a in in_b and w.b in in_a)]


def sides(state: State, cluster: str = "") -> list[list[str]]:
    """Return the partitions of the named (or first) cluster as lists of running servers.

    An intact cluster has one partition; the result is [] if there is no such cluster.
    """
    groups = [g for g in group_nodes(*filter_topology(state)) if g.cluster and cluster in ("", g.name)]
    return partitions_of(groups[0], list(state.wires.values())) if groups else []
