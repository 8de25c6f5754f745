"""Invariant: the servers form one system, in a shape that NATS supports."""

from __future__ import annotations

import itertools
from collections import Counter, defaultdict
from collections.abc import Iterator

from natslab._util.text import join_names, natural_key, pluralize
from natslab.operations.doctor import links, servers
from natslab.operations.doctor.findings import Candidate, connections_line, report_line
from natslab.operations.doctor.reports import Endpoint, PollResult
from natslab.tape.overview import Bar, Evidence, Finding


def check_addresses(poll: PollResult) -> Iterator[Candidate]:
    """Yield one finding if some of the given addresses lead to servers that are not linked to the others.

    A server that a report shows to be linked, or whose missing route is reported, is left out.
    """
    ids = {server.get("id") for server in poll.servers.values()}
    # The system account need not span a leafnode link.
    leafnodes = {link.peer for link in poll.links if link.kind == "leafnode"}
    split = {poll.servers[candidate.finding.name].get("cluster") for candidate in links.check_routes(poll)}
    apart = [
        endpoint
        for endpoint in poll.endpoints
        if not (endpoint.linked or endpoint.id in ids or endpoint.name in leafnodes)
        if not (endpoint.cluster and endpoint.cluster in split)
    ]
    if not apart:
        return
    own, linked = poll.endpoints[0], len(poll.endpoints) - len(apart)
    evidence = Evidence(
        f"{linked} of {len(poll.endpoints)}",
        "addresses lead to the system that was checked",
        "; ".join(f"{_label(endpoint)} is at {endpoint.url}" for endpoint in (own, *apart[:3])),
        [Bar([(linked, "done"), (len(apart), "missing")])],
    )
    sentence = (
        f"{join_names(map(_label, apart[:3]))} {'is' if len(apart) == 1 else 'are'} not linked to "
        f"{_label(own)}, so a client reaches only the subscribers and streams at the address it picks."
    )
    line = "%nats server list" if poll.varz else connections_line(poll)
    finding = Finding("separate systems", _label(apart[0]), "server", sentence, line, evidence)
    finding.advice = (
        "Connect the servers with routes or gateways, or give clients the addresses of one system."
    )
    yield Candidate(finding, servers.RESTART_GRACE)


def _label(endpoint: Endpoint) -> str:
    """Return a server's name, or its URL if it has none: an unnamed server reports its ID instead."""
    return endpoint.url if endpoint.name in ("", endpoint.id) else endpoint.name


def check_duplicate_names(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each name under which several servers of one cluster reply.

    Separate clusters may share both their name and those of their servers. So a member must also have more
    route peers than there are other names.
    """
    for name, reports in poll.namesakes.items():
        cluster = poll.servers[name].get("cluster")
        members = [varz for peer, varz in poll.varz.items() if poll.servers[peer].get("cluster") == cluster]
        if not cluster or all(varz.get("remotes", 0) < len(members) for varz in members):
            continue
        ids = sorted(str(varz.get("server_id")) for varz in reports)
        evidence = Evidence(
            pluralize(len(ids), "server"), "reply under this name", f"IDs: {', '.join(ids[:3])}"
        )
        sentence = (
            f"Several servers in {cluster} have this server_name, so they refuse each other's routes and "
            "JetStream takes them for one peer."
        )
        finding = Finding("duplicate name", name, "server", sentence, "%nats server list", evidence, name)
        finding.advice = "Stop the server that was added last, and give it a server_name of its own."
        yield Candidate(finding, servers.RESTART_GRACE)


def check_leafnode_clusters(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each leafnode cluster whose members link to two clusters of one supercluster.

    LEAFZ names only the remote server, so its cluster is known only if the system account spans the link.
    """
    real_names = Counter(info.get("server_name", name) for name, info in poll.servers.items())
    hubs: dict[tuple[str, str], set[tuple[str, str]]] = defaultdict(set)
    for link in poll.links:
        if link.kind == "leafnode" and not link.dials and real_names[link.peer] == 1:
            # A server without remotes only has the same name as the leafnode.
            is_leafnode = (poll.varz.get(link.peer, {}).get("leaf") or {}).get("remotes")
            if is_leafnode and (cluster := poll.servers[link.peer].get("cluster")):
                hubs[cluster, link.account].add((link.peer, link.server))
    reported = set()
    for (cluster, account), pairs in sorted(hubs.items()):
        if cluster in reported or not any(
            leaf != other_leaf and _has_gateway(poll, hub, other_hub)
            for (leaf, hub), (other_leaf, other_hub) in itertools.permutations(pairs, 2)
        ):
            continue
        reported.add(cluster)
        members = sorted((leaf, str(poll.servers[hub].get("cluster"))) for leaf, hub in pairs)
        names = sorted({name for _, name in members}, key=natural_key)
        evidence = Evidence(
            pluralize(len(names), "hub cluster"),
            f"for {poll.account_name(account)}",
            ", ".join(f"{leaf} links to {name}" for leaf, name in members)[:200],
        )
        sentence = (
            f"Its servers link to {join_names(names)}, which gateways connect, so its own messages return "
            "and are delivered twice."
        )
        line = report_line(poll, "leafnodes")
        finding = Finding("two hubs", cluster, "leafnode cluster", sentence, line, evidence, members[0][0])
        finding.advice = "In the remotes of all of its servers, list the URLs of one hub cluster only."
        yield Candidate(finding, servers.RESTART_GRACE)


def _has_gateway(poll: PollResult, server: str, other: str) -> bool:
    """Return whether `server` has a connected or configured gateway to the different cluster of `other`."""
    cluster = poll.servers[other].get("cluster")
    configured = (poll.varz.get(server, {}).get("gateway") or {}).get("gateways") or []
    connected = [link.cluster for link in poll.links if link.server == server and link.kind == "gateway"]
    reached = (*connected, *(remote["name"] for remote in configured))
    return cluster != poll.servers[server].get("cluster") and cluster in reached
