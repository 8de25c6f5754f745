"""The visible part of the topology: the servers and links that pass the filter, grouped and laid out."""

from __future__ import annotations

import msgspec

from natslab._util.text import natural_key
from natslab.drawing.text import sanitize_text
from natslab.tape.event import MAX_LEAF_SUBJECTS
from natslab.views._counts import Count
from natslab.views.topology.plan import Plan, plan_topology
from natslab.views.topology.sides import Group, filter_topology, group_nodes, links_between
from natslab.views.topology.state import INTERNAL_ACCOUNTS, Client, Node, State, Wire, leader_of


class Seen(msgspec.Struct):
    """The servers, links and groups that the view shows, with their layout."""

    state: State
    nodes: list[Node]
    wires: list[Wire]
    groups: list[Group]
    plan: Plan
    clients_by_server: dict[str, list[Client]]
    wires_by_server: dict[str, list[Wire]]

    def clients(self, server: str) -> list[Client]:
        """Return the clients of a server sorted by label."""
        return self.clients_by_server.get(server, [])

    def wires_of(self, group: Group) -> list[Wire]:
        """Return the links of a group's servers; one between two of them appears twice."""
        return [wire for node in group.nodes for wire in self.wires_by_server.get(node.name, ())]

    def leads(self, group: Group) -> str:
        """Return the name of the meta leader if it is in this cluster and not down, else ""."""
        name = leader_of(self.state, group.domain) if group.cluster else ""
        return name if any(n.name == name and n.state != "down" for n in group.nodes) else ""

    @property
    def count(self) -> int:
        """The number of clients on the visible servers."""
        return sum(len(self.clients(n.name)) for n in self.nodes)


def build_topology(state: State) -> Seen:
    """Return the visible servers and links of `state`, grouped and laid out."""
    nodes, wires = filter_topology(state)
    groups = group_nodes(nodes, wires)
    topo = Seen(state, nodes, wires, groups, plan_topology(state, groups, wires), {}, {})
    for client in sorted(state.clients.values(), key=lambda client: natural_key(client.label)):
        topo.clients_by_server.setdefault(client.place, []).append(client)
    for wire in wires:
        for server in (wire.a, wire.b):
            topo.wires_by_server.setdefault(server, []).append(wire)
    return topo


def gateway_bundles(topo: Seen) -> list[tuple[Group, Group, list[Wire]]]:
    """Return (left cluster, right cluster, links) for each pair of clusters joined by gateways.

    The links are oriented from left to right.
    """
    core = [b.group for b in topo.plan.boxes if b.side == "core"]
    pairs = []
    for i, a in enumerate(core):
        for b in core[i + 1 :]:
            wires = [w for w in links_between(topo.wires, a, b) if w.type == "gateway"]
            if wires:
                pairs.append((a, b, [_orient_from(w, a) for w in wires]))
    return pairs


def _orient_from(wire: Wire, a: Group) -> Wire:
    """Return `wire`, or a reversed copy of it, so that its `a` end is in the group `a`."""
    if wire.a in a.names:
        return wire
    samples = [type(s)(s.t, s.ba, s.ab) for s in wire.samples]
    return msgspec.structs.replace(wire, a=wire.b, b=wire.a, samples=samples)


def single_links(topo: Seen) -> list[Wire]:
    """Return the links drawn individually: those between drawn servers, except bundled gateways."""
    box = {node.name: b for b in topo.plan.boxes for node in b.nodes}
    drawn = [w for w in topo.wires if w.a in box and w.b in box]
    return [w for w in drawn if w.type != "gateway" or box[w.a].side != "core" or box[w.b].side != "core"
            or box[w.a] is box[w.b]]  # fmt: skip


def account_names(state: State) -> list[str]:
    """Return the sorted names of the user's accounts, or [] if there are fewer than two."""
    names = set(state.accounts) | {c.account for c in state.clients.values()}
    names -= {*INTERNAL_ACCOUNTS, ""}
    return sorted(names, key=natural_key) if len(names) > 1 else []


def total_rates(topo: Seen, *wires: Wire) -> tuple[float, float] | None:
    """Return the links' summed messages per second (a to b, b to a); None if none is open and measured."""
    live = {n.name for n in topo.nodes if n.live}
    open_ = [w for w in wires if w.there and not w.blocked and {w.a, w.b} <= live]
    rates = [r for r in (w.rates(topo.state.now) for w in open_) if r is not None]
    return (sum(r[0] for r in rates), sum(r[1] for r in rates)) if rates else None


def subjects_to_hub(wire: Wire) -> list[str]:
    """Return the subjects on a leafnode link that the hub subscribes to, sanitised for display."""
    return [sanitize_text(s) for s in wire.subjects.get(wire.a, [])]


def count_subjects(subjects: list[str], shown: int = 0) -> Count:
    """Return the number of a leafnode link's subjects in one direction, apart from those `shown`."""
    return Count(len(subjects) - shown, len(subjects) < MAX_LEAF_SUBJECTS)


def subjects_to_leaf(wire: Wire) -> list[str]:
    """Return the subjects on a leafnode link that the leaf subscribes to, sanitised for display."""
    return [sanitize_text(s) for s in wire.subjects.get(wire.b, [])]


def count_stored_since(state: State, wire: Wire) -> int:
    """Return how many messages a leafnode stored since its link was blocked; -1 if open or unknown."""
    if not wire.blocked or wire.a not in state.kept:
        return -1
    return sum(max(0, last - wire.before.get(name, 0)) for name, last in state.kept[wire.a].items())


def hub_of(topo: Seen, leaf: Group) -> Group | None:
    """Return the first other group that a leafnode has a link to, or None."""
    return next(
        (g for g in topo.groups if g is not leaf and links_between(topo.wires_of(leaf), leaf, g)), None
    )
