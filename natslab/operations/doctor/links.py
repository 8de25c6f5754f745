"""Invariant: every configured link between servers is alive and advancing.

Covers routes, gateways, leafnode remotes and imports. `replication` has the links between streams.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from natslab._util.text import format_size, join_names, natural_key, pluralize
from natslab.operations.doctor import servers
from natslab.operations.doctor.findings import (
    Candidate,
    account_finding,
    account_line,
    client_finding,
    report_line,
    server_finding,
)
from natslab.operations.doctor.reports import MIN_SPAN, PollResult
from natslab.tape.overview import Bar, Evidence, Finding


def check_routes(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each cluster in which a server has fewer route peers than it should.

    It is about the server with the fewest peers. Routes to servers known to be down are not expected.
    """
    away = servers.find_absent_servers(poll)
    clusters: dict[str, list[str]] = {}
    for name in sorted(poll.varz, key=natural_key):
        if (poll.varz[name].get("cluster") or {}).get("cluster_port"):
            clusters.setdefault(poll.servers[name].get("cluster", ""), []).append(name)
    for cluster, members in clusters.items():
        # A server that is down has a finding of its own, which explains its missing routes.
        down = sum(absence.cluster == cluster for absence in away.values())
        counts = {
            name: (
                poll.varz[name].get("remotes", 0),
                max(len(members) - 1, servers.min_route_peers(poll.varz[name]) - down),
            )
            for name in members
        }
        short = [name for name, (connected, expected) in counts.items() if connected < expected]
        if not short:
            continue
        name = min(short, key=lambda name: counts[name][0])
        connected, expected = counts[name]
        urls = poll.varz[name]["cluster"].get("urls") or []
        evidence = _link_evidence(connected, expected, "peers are connected", f"routes: {', '.join(urls)}")
        peers = {link.peer for link in poll.links if link.server == name and link.kind == "route"}
        unreached = (
            [m for m in members if m != name and m not in peers]
            if (name, "route") in poll.link_reports
            else []
        )
        far_end = join_names(unreached[:3]) if unreached else "a server listed in its configuration"
        sentence = f"It has no route to {far_end}, so some clients and streams in {cluster} are unreachable."
        finding = server_finding(poll, name, "route down", sentence, evidence, report_line(poll, "routes"))
        finding.advice = (
            "Check that each route's server is running, has a server_name of its own, and uses the same "
            "cluster name and credentials."
        )
        yield Candidate(finding, servers.RESTART_GRACE)


def check_gateways(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each configured gateway to which a server has no outbound connection."""
    responding = {server.get("cluster") for server in poll.servers.values()}
    down = {absence.cluster for absence in servers.find_absent_servers(poll).values()} - responding
    lacking: dict[tuple[str, str], list[str]] = {}
    urls: dict[str, list[str]] = {}
    for name, varz in poll.varz.items():
        gateway = varz.get("gateway") or {}
        # Without GATEWAYZ: the servers of a cluster can only have answered over its gateway.
        reached = responding
        if (name, "gateway") in poll.link_reports:
            reached = {link.cluster for link in poll.links if link.server == name and link.kind == "gateway"}
        elif poll.monitoring_urls:  # over HTTP, a cluster's silence proves nothing
            continue
        for remote in gateway.get("gateways") or []:
            if remote["name"] not in (*reached, gateway.get("name")):
                lacking.setdefault((gateway["name"], remote["name"]), []).append(name)
                urls[remote["name"]] = remote.get("urls") or []
    for (cluster, remote), names in lacking.items():
        members = sum(server.get("cluster") == cluster for server in poll.servers.values())
        detail = f"gateway URLs: {', '.join(sorted(urls[remote]))}"
        evidence = _link_evidence(members - len(names), members, f"servers in {cluster} reach it", detail)
        sentence = (
            f"There is no gateway connection to it from {join_names(sorted(names, key=natural_key)[:3])}"
        )
        sentence += (
            ", because its servers have stopped responding."
            if remote in down
            else ", so messages do not reach it."
        )
        line = report_line(poll, "gateways")
        finding = Finding("gateway down", remote, f"gateway of {cluster}", sentence, line, evidence, names[0])
        finding.advice = (
            "Check the gateway's name, URLs, TLS settings and credentials. The server log shows the error."
        )
        yield Candidate(finding, servers.RESTART_GRACE)


def check_gateway_members(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each server without a gateway in a cluster that has one.

    Its clients cannot reach other clusters, because a message crosses only one link.
    """
    joined = {(varz.get("gateway") or {}).get("name") for varz in poll.varz.values()} - {None}
    for name, varz in poll.varz.items():
        cluster = poll.servers[name].get("cluster")
        if cluster in joined and not (varz.get("gateway") or {}).get("name"):
            evidence = Evidence("No gateway", "in its configuration", f"other servers in {cluster} have one")
            sentence = "It is not part of the supercluster, so its clients cannot reach the other clusters."
            finding = server_finding(
                poll, name, "gateway down", sentence, evidence, report_line(poll, "gateways")
            )
            finding.advice = "Give it the same gateway block as the rest of its cluster, then restart it."
            yield Candidate(finding, servers.RESTART_GRACE)  # during a rollout some have it and some do not


def check_duplicate_leafnodes(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each leafnode with several links for one account, which may duplicate messages.

    It is a problem if the hub servers share a cluster, and a note if their clusters are unknown. Links to
    separate clusters are ignored.
    """
    hubs: dict[tuple[str, str, bool], list[str]] = {}
    for link in poll.links:
        if link.kind == "leafnode":
            leaf, hub = (link.server, link.peer) if link.dials else (link.peer, link.server)
            hubs.setdefault((leaf, link.account, link.dials), []).append(hub)
    reported = set()
    for (leaf, account, _), names in hubs.items():
        clusters = [poll.servers.get(name, {}).get("cluster") for name in names]
        certain = len(set(names)) > 1 and all(clusters) and len(set(clusters)) < len(set(names))
        # Links to two separate hubs are normal, and a leafnode does not know their clusters.
        if leaf not in reported and (certain or (len(set(names)) > 1 and not any(clusters))):
            reported.add(leaf)
            evidence = Evidence(
                str(len(names)), f"links for {poll.account_name(account)}", f"to {join_names(sorted(names))}"
            )
            sentence = (
                "It has several leafnode links for one account. If they lead to the same cluster, "
                "every message is delivered twice."
            )
            finding = server_finding(
                poll, leaf, "leafnode loop", sentence, evidence, report_line(poll, "leafnodes")
            )
            finding.advice = (
                "Use one remote per cluster, and list all of that cluster's servers under `urls`."
            )
            finding.level = "trouble" if certain else "note"
            yield Candidate(finding)


def check_leafnodes(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each server with a leafnode remote that is not connected."""
    for name, varz in poll.varz.items():
        remotes = (varz.get("leaf") or {}).get("remotes") or []
        connected, suspects = varz.get("leafnodes", 0), remotes
        if (name, "leafnode") in poll.link_reports:  # VARZ also counts the leafnodes that dial this server
            dialled = Counter(link.account for link in poll.links if link.server == name and link.dials)
            wanted = Counter(remote.get("local_account") or "$G" for remote in remotes)
            connected = dialled.total()
            suspects = [r for r in remotes if (r.get("local_account") or "$G") in wanted - dialled]
        if connected >= len(remotes):
            continue
        urls = sorted({url for remote in suspects for url in remote.get("urls") or []})
        accounts = sorted({poll.account_name(remote.get("local_account") or "$G") for remote in suspects})
        evidence = _link_evidence(connected, len(remotes), "remotes are connected", f"hub: {', '.join(urls)}")
        sentence = f"A leafnode remote for account {' or '.join(accounts[:3])} is not connected to its hub."
        finding = server_finding(
            poll, name, "leafnode down", sentence, evidence, report_line(poll, "leafnodes")
        )
        finding.advice = (
            "Check the remote's URL, TLS settings and credentials. This server's log shows the error "
            "from the hub."
        )
        yield Candidate(finding, servers.RESTART_GRACE)


def check_imports(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each account whose JWT has an import that a server could not set up."""
    for account, claims in poll.claims.items():
        if claims.get("missing_imports"):
            subjects = claims["missing_imports"]
            evidence = Evidence(
                pluralize(len(subjects), "import"), "not in effect", ", ".join(subjects)[:200]
            )
            sentence = f"Its import of {subjects[0]} is not working, so those messages do not arrive."
            finding = account_finding(poll, account, "import broken", sentence, evidence)
            finding.line = account_line("accounts", account)
            finding.advice = (
                "Check that the other account exports the subject. For a private export, check the "
                "activation token too."
            )
            yield Candidate(finding, servers.RESTART_GRACE)


def check_stalled_connections(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each client or leafnode whose pending data waited for a whole interval.

    Less than 64 KiB of pending data is ignored.
    """
    for entry in (*poll.leafnodes.values(), *poll.connections.values()):
        pending = entry.get("pending_bytes")
        if not (pending and entry.before and entry.span >= MIN_SPAN and entry.before.get("pending_bytes")):
            continue
        limit = poll.varz.get(entry.server, {}).get("max_pending", 0)
        # out_bytes counts what was queued, so the difference is what the peer has read.
        read = entry.delta("out_bytes") - entry.delta("pending_bytes")
        if read > entry.before.get("pending_bytes") or pending < 65536:
            continue
        evidence = Evidence(
            format_size(pending),
            "buffered in the server",
            f"max_pending is {format_size(limit)}" * bool(limit),
        )
        sentence = (
            "It is not keeping up with the messages sent to it. The server will close it as a slow consumer."
        )
        finding = client_finding(poll, entry, "not reading", sentence, evidence)
        finding.advice = "Check its process and the network path, or have it subscribe to fewer subjects."
        yield Candidate(finding)


def _link_evidence(connected: int, expected: int, label: str, detail: str) -> Evidence:
    """Return Evidence that `connected` of `expected` links are up, with a bar."""
    bars = [Bar([(connected, "done"), (expected - connected, "missing")])]
    return Evidence(f"{connected} of {expected}", label, detail[:200], bars)
