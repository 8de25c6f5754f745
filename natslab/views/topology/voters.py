"""Count the votes in JetStream's meta group. A server without JetStream has none."""

from __future__ import annotations

from collections.abc import Container
from dataclasses import dataclass

from natslab.views.topology.sides import Group, links_between
from natslab.views.topology.state import Node
from natslab.views.topology.visible import Seen


@dataclass(frozen=True)
class Voters:
    """The members of one meta group. `noun` is "JetStream server" if other servers run beside them."""

    nodes: list[Node]
    noun: str

    @property
    def size(self) -> int:
        """The number of members, whether they are running or not."""
        return len(self.nodes)

    def running(self, among: Container[str] | None = None) -> list[str]:
        """Return the names of the running members, optionally only of those in `among`."""
        return [node.name for node in self.nodes if node.live and (among is None or node.name in among)]

    def is_majority(self, votes: int) -> bool:
        """Return whether this many members are a quorum."""
        return 2 * votes > self.size


def find_voters(topo: Seen, group: Group) -> Voters:
    """Return the meta group that serves a cluster, including members that the view's filter hides."""
    first = group.nodes[0]
    system = [
        node
        for node in topo.state.nodes.values()
        if node.cluster and node.state != "removed" and node.supercluster == first.supercluster
    ]
    # A server without JetStream has no domain, and uses that of the servers that it is connected to.
    hosts = [node for node in system if node.jetstream and not node.peer_removed]
    own = [node for node in hosts if node.cluster == first.cluster]
    domain = next((node.domain for node in own or hosts if node.domain), "")
    noun = "server" if len(hosts) == len(system) else "JetStream server"
    return Voters([node for node in hosts if node.domain == domain], noun)


def count_reachable(topo: Seen, group: Group) -> int:
    """Return how many running voters a cluster reaches over at most one gateway, including its own."""
    reachable = {
        name
        for other in topo.groups
        if other is group
        or any(w.type != "leafnode" and not w.blocked for w in links_between(topo.wires, group, other))
        for name in other.names
    }
    return len(find_voters(topo, group).running(reachable))
