"""Work out which servers of a lab can reach each other, from server and link states."""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from natslab.servers.cluster.server_group import ServerGroup

#: Servers in these states neither send nor receive.
INACTIVE_STATES = ("down", "frozen", "starting", "removed")
#: Links in these states carry no traffic.
_BLOCKED_STATES = ("cut", "held", "removed")


@dataclass(frozen=True)
class LinkState:
    """A snapshot of the link between the servers `a` and `b`."""

    a: str
    b: str
    type: str  # route, gateway or leafnode
    state: str  # open, cut, held, delayed or removed


def reachable_from(origin: str, states: Mapping[str, str], links: Iterable[LinkState]) -> set[str]:
    """Return the servers that `origin` can reach in the system account, including itself.

    The set is empty if `origin` is not running. Within a cluster only direct routes count, because servers do
    not forward from one route to another. A message for another cluster crosses one gateway and then one
    route. A leafnode connection carries only the learner's accounts, so leafnode and hub do not reach each
    other. Servers without an entry in `links` count as connected.
    """
    active = {name for name, state in states.items() if state not in INACTIVE_STATES}
    if origin not in active:
        return set()
    by_pair = {frozenset((link.a, link.b)): link for link in links}

    def is_open(a: str, b: str) -> bool:
        """Return whether two servers have no link, or an unblocked one that is not a leafnode connection."""
        link = by_pair.get(frozenset((a, b)))
        return link is None or (link.state not in _BLOCKED_STATES and link.type != "leafnode")

    def is_gateway(a: str, b: str) -> bool:
        link = by_pair.get(frozenset((a, b)))
        return link is not None and link.type == "gateway"

    def via_gateway(target: str) -> bool:
        """Return whether `target` is reachable over a gateway to another server, then over its route."""
        return any(
            is_gateway(origin, relay)
            and is_open(origin, relay)
            and not is_gateway(relay, target)
            and is_open(relay, target)
            for relay in active - {origin, target}
        )

    return {
        target
        for target in active
        if target == origin or is_open(origin, target) or (is_gateway(origin, target) and via_gateway(target))
    }


def link_states(fleet: ServerGroup) -> list[LinkState]:
    """Return a snapshot of the lab's links.

    Unlinked servers that no routes and gateways connect get a "leafnode" entry, which marks them as unable to
    reach each other.
    """
    links = [LinkState(link.a, link.b, link.type, link.state) for link in fleet.links.values()]
    linked = {frozenset((link.a, link.b)) for link in links}
    systems = {name: fleet.topology.system_of(name) for name in fleet.servers}
    pairs = [(a, b) for a, b in itertools.combinations(systems, 2) if systems[a] != systems[b]]
    return links + [LinkState(a, b, "leafnode", "open") for a, b in pairs if frozenset((a, b)) not in linked]


def server_states(fleet: ServerGroup) -> dict[str, str]:
    """Return the state of each server that has not been removed, by name, in the lab's order."""
    return {name: server.state for name, server in fleet.servers.items() if server.state != "removed"}


def best_connected(fleet: ServerGroup, among: Iterable[str] | None = None) -> str:
    """Return the name of the first server, of all or `among`, that reaches the most others; "" without any.

    During a partition it is on the larger side. Servers with JetStream count first, as only they vote.
    """
    servers, links = server_states(fleet), link_states(fleet)
    voters = {name for group in fleet.topology.meta_groups for name in group}

    def count_reached(name: str) -> tuple[int, int]:
        reached = reachable_from(name, servers, links)
        return len(reached & voters), len(reached)

    return max(servers if among is None else among, key=count_reached, default="")
