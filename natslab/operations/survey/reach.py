"""Determine which servers a poll of monitoring ports has missed, from what the others report about them."""

from __future__ import annotations

from natslab._util.text import join_names, natural_key
from natslab.operations.doctor.reports import PollResult
from natslab.operations.survey.monitoring_ports import MonitoringPorts
from natslab.operations.survey.observer import Observer

_MAX_NAMES = 10


def record_unchecked(ports: MonitoringPorts, account: Observer | None, poll: PollResult) -> None:
    """Fill `poll.unreached`, and mark the poll as incomplete, with gaps, unless it covers one whole system.

    Leafnodes and hubs do not count, because the system account often does not reach them either.
    """
    clusters = {server.get("cluster") for server in poll.servers.values()}
    names = {link.peer for link in poll.links if link.kind == "route"}
    names |= {entry.get("cluster.leader") or "" for entry in poll.meta}
    if account and account.client.is_connected:
        ids = {server["id"] for server in ports.servers.values()}
        if account.info.get("server_id") not in ids:  # its name may be that of a server in another system
            poll.unreached.add(str(account.info.get("server_name")))
    poll.unreached |= names - ports.servers.keys() - {""}
    poll.unreached |= {
        f"the cluster {link.cluster}"
        for link in poll.links
        if link.kind == "gateway" and link.cluster not in clusters
    }
    gaps = [f"{error.what} {error.hint}" for error in ports.failures.values()]
    if missed := sorted(poll.unreached, key=natural_key):
        if len(missed) > _MAX_NAMES:
            missed[_MAX_NAMES:] = [f"{len(missed) - _MAX_NAMES} more"]
        gaps.append(
            f"Not checked: {join_names(missed)}, with their clients and the streams and consumers that they "
            "lead. A monitoring port shows one server, so give the URLs of all, separated by commas."
        )
    elif poll.namesakes or not _is_one_system(poll):
        gaps.append(
            "Some of these servers are not linked, or share a name, so their reports may hide each other. "
            "Check each system on its own."
        )
    poll.unreached |= ports.failures.keys()
    if gaps:
        poll.gaps += gaps
        poll.complete, poll.consumers_hidden, poll.connections_hidden = False, True, True


def _is_one_system(poll: PollResult) -> bool:
    """Return whether routes, gateways and leafnode connections join all servers that sent their VARZ."""
    pairs = [{link.server, link.peer or link.server} for link in poll.links]
    reached = set(list(poll.varz)[:1])
    while joined := [pair for pair in pairs if pair & reached and not pair <= reached]:
        reached.update(*joined)
    return poll.varz.keys() <= reached
