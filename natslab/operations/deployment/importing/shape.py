"""Warn of deployments whose servers all start, but do not form the system that was probably intended."""

from __future__ import annotations

from natslab._util.text import join_names, pluralize
from natslab.operations.deployment.importing.definition import ServerDefinition, as_list, maps_in
from natslab.operations.deployment.importing.network import Network, connected_groups


def add_shape_warnings(servers: list[ServerDefinition], network: Network) -> None:
    """Append a warning to each server that is part of a faulty shape. Dropped links are assumed to work."""
    by_name = {server.name: server for server in servers}
    for members in dict.fromkeys(map(network.system_of, by_name)):
        _check_meta_quorum([by_name[name] for name in members], by_name, network)
    for cluster, members in network.clusters.items():
        _check_hubs(cluster, [by_name[name] for name in members], network)
    _check_linked(servers, network)


def _check_meta_quorum(
    members: list[ServerDefinition], by_name: dict[str, ServerDefinition], network: Network
) -> None:
    """Warn if a cluster or supercluster has too few JetStream servers ever to elect a meta leader."""
    voters = [server for server in members if server.jetstream]
    names = {server.name for server in members}
    if not voters or names & network.with_dropped_links:
        return
    # Without routes, nats-server runs JetStream alone or refuses to start, which has its own warning.
    if not all(server.port("cluster") and server.block("cluster").get("routes") for server in voters):
        return
    domain = voters[0].block("jetstream").get("domain")
    for leaf, hub in _leafnode_links(network):
        other = by_name[hub if leaf in names else leaf]
        if names & {leaf, hub} and other.jetstream and other.block("jetstream").get("domain") == domain:
            return  # the meta group may extend over this link
    needed = min(map(_expected_peers, voters)) // 2 + 1
    if len(voters) < needed:
        for server in voters:
            server.warnings.append(
                f"JetStream can never elect a meta leader with these files: the routes and gateways make it "
                f"wait for {needed} servers with JetStream, but they lead to only {len(voters)}. Add "
                f"{pluralize(needed - len(voters), 'JetStream server')}, or remove "
                f"{'the cluster block' if len(members) == 1 else 'the routes to servers without JetStream'}."
            )


def _expected_peers(server: ServerDefinition) -> int:
    """Return the size that a new server assumes for its meta group: one peer for each URL, and at least 2."""
    own = server.block("cluster").get("name") or server.block("gateway").get("name")
    gateways = [
        entry for entry in maps_in(server.block("gateway").get("gateways")) if entry.get("name") != own
    ]
    urls = sum(len(as_list(entry.get("urls") or entry.get("url"))) for entry in gateways)
    return max(2, len(as_list(server.block("cluster").get("routes"))) + urls)


def _check_hubs(cluster: str, members: list[ServerDefinition], network: Network) -> None:
    """Warn if a leafnode cluster links one account to several clusters of the same supercluster."""
    cluster_of = {name: hub_cluster for hub_cluster, names in network.clusters.items() for name in names}
    hubs: dict[str, set[str]] = {}  # local account -> the clusters that its remotes may reach
    for server in members if len(members) > 1 else ():
        entries = maps_in(server.block("leafnodes").get("remotes"))
        for remote in network.remotes[server.name]:
            account = str(entries[remote.position].get("account") or "$G")
            hubs.setdefault(account, set()).update(cluster_of.get(hub, "") for hub in remote.hubs)
    for supercluster in network.superclusters:
        reached = max(([c for c in supercluster if c in own] for own in hubs.values()), key=len, default=[])
        for server in members if len(reached) > 1 else ():
            server.warnings.append(
                f"The leafnode cluster {cluster} links to {join_names(reached)}, which gateways connect, so "
                "its messages can return to it and be delivered twice. Point all of its remotes at one of "
                "those clusters."
            )


def _check_linked(servers: list[ServerDefinition], network: Network) -> None:
    """Warn if routes, gateways and leafnode remotes do not join all servers into one system."""
    dropped = sorted(network.with_dropped_links)
    links = [(server.name, network.system_of(server.name)[0]) for server in servers]
    links += [*_leafnode_links(network), *((name, dropped[0]) for name in dropped)]
    systems = connected_groups([server.name for server in servers], links)
    for server in servers if len(systems) > 1 else ():
        server.warnings.append(
            f"These are {len(systems)} separate systems ({'; '.join(map(', '.join, systems))}), so no "
            "message passes between them. If they should be one, add routes, gateways or leafnode remotes."
        )


def _leafnode_links(network: Network) -> list[tuple[str, str]]:
    """Return (leafnode, hub) for each server that a remote may connect to."""
    return [(leaf, hub) for leaf, own in network.remotes.items() for remote in own for hub in remote.hubs]
