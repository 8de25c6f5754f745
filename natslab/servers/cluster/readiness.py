"""Wait until a lab's servers have joined up. Until then JetStream refuses to create anything."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import re
import time
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

import nats.errors
from nats.aio.msg import Msg

from natslab._util.text import join_names
from natslab.errors import LabError, ServerError
from natslab.servers.cluster.reachability import best_connected, link_states, reachable_from, server_states

if TYPE_CHECKING:
    from natslab.servers.cluster.server_group import ServerGroup

POLL_INTERVAL = 0.01  # seconds; short, because nothing else runs during startup
_STATS_TIMEOUT = 5.0  # seconds; measured 0.002, and 1.1 when a reload has closed the routes
_ROUTE_TIMEOUT = 3.0  # seconds; a server redials a lost route after 1 s
_TAKEOVER_TIMEOUT = 3.0  # seconds; measured 1, which is the interval of RAFT's heartbeats
_RETRY_INTERVAL = 0.2  # seconds
#: A log line about a leafnode connection (lid). The server logs the same reasons for its own clients (cid).
_LEAF_REFUSAL = re.compile(
    r"\blid:\d+ .*?(Authorization Violation|Loop detected|same cluster name|maximum account active)"
)
_SERVER_FULL = "maximum connections exceeded"  # in the log of a server at max_connections
READY_TIMEOUT = 60.0  # seconds; measured 0.3 for 3 servers, 9 for two clusters


async def wait_for_servers(
    fleet: ServerGroup, on_wait: Callable[[str], None], timeout: float = READY_TIMEOUT
) -> None:
    """Wait until all cluster members are in JetStream's meta group and all leafnodes are connected.

    Ignores servers that are down or cut off from the majority. Calls `on_wait` with a description of what is
    missing whenever that changes. Raises ServerError after `timeout` seconds. Once they have joined, it also
    waits briefly for all routes and for the meta leader to serve requests, and makes the servers broadcast
    their statistics.
    """
    deadline = time.monotonic() + timeout
    reported = ""
    while True:
        missing = await _describe_problem(fleet)
        if not missing:
            await _wait_for_routes(fleet)
            for members in fleet.topology.meta_groups:
                await _wait_for_takeover(fleet, members)
                await _exchange_stats(fleet, members)
            return
        if missing != reported:
            reported = missing
            on_wait(missing)
        if time.monotonic() > deadline:
            raise ServerError(
                f"The servers were not ready within {timeout:.0f} s: {missing}.",
                "Check their state with `%natslab status`, and see `%natslab log` for details.",
            )
        await asyncio.sleep(POLL_INTERVAL)


def filter_running(fleet: ServerGroup, names: list[str]) -> list[str]:
    """Return those of the server `names` that are up or in lame duck mode."""
    return [name for name in names if fleet.servers[name].state in ("up", "lame duck")]


def _reachable_members(fleet: ServerGroup, members: Sequence[str]) -> list[str]:
    """Return those `members` of a supercluster that are running and not cut off from the majority."""
    reachable = reachable_from(best_connected(fleet, members), server_states(fleet), link_states(fleet))
    return [name for name in filter_running(fleet, list(members)) if name in reachable]


async def _describe_problem(fleet: ServerGroup) -> str:
    """Return a phrase that names the first thing that is not ready; "" if everything is."""
    for members in fleet.topology.meta_groups:
        if problem := await _describe_meta_problem(fleet, members):
            return problem
    return await _describe_gateway_problem(fleet) or await _describe_leaf_problem(fleet)


async def _describe_gateway_problem(fleet: ServerGroup) -> str:
    """Return a phrase naming a server without JetStream whose gateways are not connected; else "".

    With JetStream, the meta group proves that they are. A lab with a fault is not checked.
    """
    topology = fleet.topology
    if fleet.has_fault():
        return ""
    for name in itertools.filterfalse(topology.has_jetstream, topology.names):
        if peers := topology.gateway_peers(topology.cluster_of(name)):
            connected = (await fleet.query_connections(name, "gatewayz")).outbound_gateways
            if not connected.keys() >= set(peers):
                return f"the gateways of {name} are not connected yet"
    return ""


async def _describe_meta_problem(fleet: ServerGroup, members: Sequence[str]) -> str:
    """Return a phrase that says why the meta group of these `members` is not ready; "" if it is."""
    names = _reachable_members(fleet, members)
    if len(members) < 2 or not names:
        return ""  # a one-server cluster never elects a meta leader
    leader = (await fleet.query_meta(names[0])).leader
    if leader not in fleet.servers:
        return _NO_LEADER
    report = await fleet.query_meta(leader)
    if report.leader != leader:
        return _NO_LEADER
    # Only the leader knows its followers, and only each server knows whether it has caught up. Requests sent
    # to it before that are lost (measured).
    current = {leader, *(peer.name for peer in report.replicas if peer.current and not peer.offline)}
    healthy = await asyncio.gather(*(_is_healthy(fleet, name) for name in names))
    pending = [name for name, ok in zip(names, healthy, strict=True) if not ok or name not in current]
    if pending:
        return (
            f"{join_names(pending)} {'is' if len(pending) == 1 else 'are'} not in JetStream's meta group yet"
        )
    if report.cluster_size < len(names):
        return "JetStream's meta group is not complete yet"
    return ""


async def _wait_for_routes(fleet: ServerGroup) -> None:
    """Wait a few seconds at most for the routes between cluster members, which a configuration may prevent.

    The meta group needs only the routes of its leader. Two servers that dial each other at once can close
    both connections as duplicates, and exchange no messages until they have dialled again. Polls routez, and
    returns silently after 3 s.
    """
    deadline = time.monotonic() + _ROUTE_TIMEOUT
    for members in fleet.topology.clusters.values():
        reachable = _reachable_members(fleet, fleet.topology.system_of(members[0]))
        up = [name for name in members if name in reachable and fleet.servers[name].state == "up"]
        for a, b in itertools.combinations(up, 2):
            while time.monotonic() < deadline and await lacks_route(fleet, a, b):
                await asyncio.sleep(POLL_INTERVAL)


async def lacks_route(fleet: ServerGroup, a: str, b: str) -> bool:
    """Return whether either server reports no route to the other, although their link has no fault.

    False if one of them does not reply.
    """
    link = fleet.wiring.find(a, b)
    if link is not None and link.state != "open":
        return False
    with contextlib.suppress(LabError):  # one of them has stopped in the meantime
        for name, other in ((a, b), (b, a)):
            routes = (await fleet.query_connections(name, "routez")).routes
            if all(route.remote_name != other for route in routes):
                return True
    return False


async def _wait_for_takeover(fleet: ServerGroup, members: Sequence[str]) -> None:
    """Wait up to 3 s until the leader of these `members` serves JetStream's API. Errors are ignored.

    The winner of an election is reported as the leader at once, but drops requests until it has applied its
    log. Only then does its raftz have `leader_since`.
    """
    names = _reachable_members(fleet, members)
    if len(names) < 2:
        return
    deadline = time.monotonic() + _TAKEOVER_TIMEOUT
    with contextlib.suppress(LabError):  # it has stopped in the meantime
        while time.monotonic() < deadline:
            leader = (await fleet.query_meta(names[0])).leader or names[0]
            accounts = await fleet.query(leader, "raftz", group="_meta_")
            if any("leader_since" in groups.get("_meta_", ()) for groups in accounts.values()):
                return
            await asyncio.sleep(POLL_INTERVAL)


async def _exchange_stats(fleet: ServerGroup, members: Sequence[str]) -> None:
    """Make a meta group's servers broadcast their statistics, and wait up to 5 s until its leader has them.

    Servers do this periodically anyway, but until then the leader places nothing on a server that has just
    joined ("peer offline", measured). Timeouts and connection errors are ignored. Does nothing with fewer
    than two reachable members.
    """
    names = _reachable_members(fleet, members)
    if len(names) < 2:
        return
    leader = (await fleet.query_meta(names[0])).leader or names[0]
    missing = {fleet.servers[name].id for name in names}
    complete = asyncio.Event()

    async def on_stats(msg: Msg) -> None:
        """Remove the sender from `missing`, and set `complete` when no server is left."""
        missing.discard(msg.subject.split(".")[2])
        if not missing:
            complete.set()

    with contextlib.suppress(ServerError, TimeoutError, nats.errors.Error):
        system = await fleet.system_client(leader)
        sub = await system.subscribe("$SYS.SERVER.*.STATSZ", cb=on_stats)
        try:
            async with asyncio.timeout(_STATS_TIMEOUT):
                while missing:  # the request is lost while a route reconnects
                    # no reply subject: broadcast
                    await system.publish("$SYS.REQ.SERVER.PING.STATSZ", b"")
                    with contextlib.suppress(TimeoutError):
                        async with asyncio.timeout(_RETRY_INTERVAL):
                            await complete.wait()
                await asyncio.sleep(POLL_INTERVAL)  # the leader gets the statistics when we do
        finally:
            await sub.unsubscribe()


_NO_LEADER = "JetStream's meta group has no leader yet"


async def _is_healthy(fleet: ServerGroup, name: str) -> bool:
    """Return whether a server's healthz has no error that waiting could cure; False if it does not reply.

    The streams of an account that is no longer configured stay offline until it is added again.
    """
    with contextlib.suppress(ServerError):
        health = await fleet.query(name, "healthz", details=True)
        kinds = {error.get("type") for error in health.get("errors", ())}
        return bool(health.get("status") == "ok" or (kinds == {"ACCOUNT"} and fleet.store is not None))
    return False


async def _describe_leaf_problem(fleet: ServerGroup) -> str:
    """Return a phrase naming the running leafnodes that are not connected to their hub; "" if none.

    A leafnode without a running hub is ignored.
    """
    leafs = filter_running(fleet, list(fleet.topology.hubs))
    late = []
    for name in leafs:
        hubs = filter_running(fleet, list(fleet.topology.hubs[name]))
        if hubs and not await _has_exchanged_interest(fleet, name, hubs):
            _check_leaf_login(fleet, name)
            late.append(name)
    return (
        f"{join_names(late)} {'is' if len(late) == 1 else 'are'} not connected to the hub yet" if late else ""
    )


def explain_lockout(fleet: ServerGroup, error: BaseException) -> LabError | None:
    """Return the error to raise instead if a limit in an imported lab's files caused `error` at startup."""
    if not fleet.topology.imported:
        return None
    if isinstance(error, nats.errors.Error):
        reason = str(error)
    elif isinstance(error, ServerError) and any(  # nats-py retries a refused connection until its timeout
        _SERVER_FULL in problem for server in fleet.servers.values() for problem in server.logged_problems(0)
    ):
        reason = _SERVER_FULL
    else:
        return None
    return LabError(
        f"A server closed or refused one of natslab's own connections ({reason}).",
        "They count towards max_connections, max_subscriptions, max_payload and max_control_line. Raise the "
        "limit in a copy of the file.",
    )


def _check_leaf_login(fleet: ServerGroup, leaf: str) -> None:
    """Raise ServerError if the hub has refused an imported leafnode, since it always will."""
    problems = fleet.servers[leaf].logged_problems(0) if fleet.topology.imported else []
    if reason := next(filter(None, map(_LEAF_REFUSAL.search, problems)), None):
        hint = (
            "The leafnode connections of an account must form a tree. Remove a remote that closes the loop."
            if reason[1] == "Loop detected"
            else "Check the remote's user, password and account against the hub's. In a lab, links have no "
            "TLS, so a certificate cannot identify a leafnode."
        )
        raise ServerError(f"The hub refuses the leafnode connection of {leaf}: {reason[1]}.", hint)


async def _has_exchanged_interest(fleet: ServerGroup, leaf: str, hubs: list[str]) -> bool:
    """Return whether a leafnode is connected, and both ends have the other's subscriptions.

    These arrive one round trip after the connection; until then a request across it gets no responders.
    """
    links = [link for link in (await fleet.query_connections(leaf, "leafz")).leafs if link.name in hubs]
    if len(hubs) == len(fleet.topology.hubs[leaf]) and len(links) < fleet.topology.leaf_connections(leaf):
        return False
    for hub in {link.name for link in links}:
        links += [link for link in (await fleet.query_connections(hub, "leafz")).leafs if link.name == leaf]
    return bool(links) and all(link.subscriptions for link in links)
