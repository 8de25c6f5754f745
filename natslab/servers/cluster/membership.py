"""Add a server to a running lab, or remove one."""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
import json
import shutil
import time
from typing import TYPE_CHECKING

from natslab._util.text import available_hint, join_names
from natslab.errors import LabError, ServerError
from natslab.servers.cluster.reachability import best_connected, link_states, reachable_from, server_states
from natslab.servers.cluster.readiness import filter_running
from natslab.servers.config.topology import MAX_SERVERS
from natslab.servers.store import contents

if TYPE_CHECKING:
    from natslab.clients.reports import StreamInfo
    from natslab.servers.cluster.server_group import ServerGroup
    from natslab.servers.process.server import Server

_REQUEST_TIMEOUT = 0.3  # seconds; a request during a leader change gets no reply
_REMOVAL_TIMEOUT = 10.0  # seconds for the peers to drop a server from their group; measured below 0.1


async def add(fleet: ServerGroup, name: str | None = None, cluster: str | None = None) -> Server:
    """Start another server in `cluster` (default: the first) or as a leafnode, and return it.

    Raises LabError if it cannot be added, and ServerError if it does not start; the lab is then unchanged. In
    a lab with leafnodes, a `name` without a `cluster` makes a leafnode. Also updates the fleet's topology,
    opens the new links and updates the other servers' routes.
    """
    old = fleet.topology
    if not old.clusters and not old.hubs:
        raise LabError(
            f"{old.names[0]} is a standalone server, so there is no cluster for another server to join.",
            "To start a clustered lab instead, run `%natslab down` and then `%natslab up --cluster`.",
        )
    if len(old.names) >= MAX_SERVERS:
        raise LabError(
            f"This lab already has the maximum of {len(old.names)} servers.",
            "Remove a server before adding another.",
        )
    if cluster is not None and cluster not in old.clusters:
        raise LabError(f"There is no cluster called {cluster!r}.", available_hint(old.clusters))
    # In a lab with leafnodes, a named server becomes a leafnode unless a cluster is given.
    target = cluster or ("" if old.hubs and (name or not old.clusters) else next(iter(old.clusters), ""))
    name = name or fleet.next_name(target)
    if name in old.names:
        raise LabError(f"Server {name!r} already exists.", "Choose another name, or omit the name.")
    if target:
        await _require_quorum(fleet, old.clusters[target][0], _no_leader_error(name, "join", "admit it"))
    new = old.with_server(name, target)
    fleet.topology = new
    try:
        links = fleet.wiring.create_links(new.links)
        await fleet.wiring.open(links)
        server = fleet.create_server(name)
        _set_data_aside(fleet, name)  # the cluster would delete streams that it does not know
        fleet.save_record()
        await server.start()
    except BaseException:
        await asyncio.shield(asyncio.ensure_future(_undo_add(fleet, name)))
        fleet.topology = old
        with contextlib.suppress(ServerError):  # the first error says more
            fleet.save_record()
        raise
    await _update_routes(fleet, skip=name)
    return server


async def _undo_add(fleet: ServerGroup, name: str) -> None:
    """Kill a server that failed to join, and remove it and its links from the fleet."""
    server = fleet.servers.pop(name, None)
    if server is not None and server.pid:
        with contextlib.suppress(LabError):
            await server.kill()
    await fleet.wiring.remove(name)


async def remove(fleet: ServerGroup, name: str, *, force: bool = False) -> list[str]:
    """Remove a server permanently, and return the names of the streams left with too few replicas.

    It is peer-removed from the meta group first, so that it does not count as a missing vote. Raises LabError
    if the lab needs it or, unless `force`, if a stream would be lost with it. Deletes its links and folder,
    and waits up to 10 s for the other replicas to catch up.
    """
    server = fleet.server(name)
    old = fleet.topology
    if len(fleet.servers) == 1:
        raise LabError(
            f"{name} cannot be removed because it is the last server in this lab.",
            "To stop the lab, run %natslab down.",
        )
    if name in {hub for hubs in old.hubs.values() for hub in hubs} and len(old.default_servers) == 1:
        raise LabError(
            f"{name} cannot be removed because it is the hub that the leafnodes connect to.",
            "To stop the lab, run %natslab down.",
        )
    cluster = old.cluster_of(name)
    if cluster and len(old.clusters[cluster]) == 1:
        raise LabError(
            f"{name} cannot be removed because it is the last server in cluster {cluster}.",
            "To stop the lab, run %natslab down.",
        )
    if server.state == "frozen" and not force:
        raise LabError(
            f"{name} is frozen, so natslab cannot tell whether it holds the only replica of a stream.",
            f"Run `%natslab thaw {name}` first, or use --force.",
        )
    lost, degraded = await _find_affected_streams(fleet, name)
    if lost and not force:
        first = f"Restart {name} and add" if server.state == "down" else "Add"
        raise LabError(
            f"{name} holds the only replica of {join_names(lost)}, so removing it would lose data.",
            f"{first} replicas first, or use --force.",
        )
    if cluster:
        await _leave_meta_group(fleet, server)
    await discard(fleet, name)
    if cluster:
        await _wait_for_replicas(fleet, set(degraded))
    return degraded


async def discard(fleet: ServerGroup, name: str) -> None:
    """Stop a server that has left the meta group, and remove it, its links and its folder from the lab.

    Also closes natslab's connections to it, sets its state to "removed" and updates the other servers'
    routes.
    """
    server = fleet.server(name)
    fleet.topology = fleet.topology.without_server(name)
    if server.state != "down":
        await server.stop()  # gracefully, so that its groups elect new leaders at once
    await asyncio.gather(*fleet.connections.close(name), return_exceptions=True)
    await fleet.wiring.remove(name)
    del fleet.servers[name]
    server.mark_removed()
    await asyncio.to_thread(shutil.rmtree, server.folder, ignore_errors=True)
    await _update_routes(fleet, skip=name)
    fleet.save_record()
    _set_data_aside(fleet, name)


def _set_data_aside(fleet: ServerGroup, name: str) -> None:
    """Keep what a server that is no member has in the user's store, but out of any server's reach."""
    if fleet.store is not None:
        contents.set_aside(fleet.store / name)


async def _leave_meta_group(fleet: ServerGroup, server: Server) -> None:
    """Peer-remove a server from the meta group, stopping it first if a majority remains without it.

    Raises LabError if the group has no leader. If the removal fails, a server that was stopped here is
    started again.
    """
    clustered = next((list(group) for group in fleet.topology.meta_groups if server.name in group), None)
    if clustered is None:  # it has no JetStream
        return
    await _require_quorum(fleet, server.name, _no_leader_error(server.name))
    remaining = filter_running(fleet, [name for name in clustered if name != server.name])
    size = max([(await fleet.query_meta(name)).cluster_size for name in remaining], default=0)
    if len(filter_running(fleet, clustered)) <= size // 2:
        raise _no_leader_error(server.name)
    if server.state in ("up", "lame duck") and len(remaining) > size // 2:
        # Stop it gracefully first, so that its groups elect new leaders at once. Not with two servers: the
        # remaining one would have no quorum for the removal.
        await server.stop()
        try:
            await peer_remove(fleet, server.name, remaining)
        except BaseException:
            await asyncio.shield(asyncio.ensure_future(server.start()))
            raise
    else:
        await peer_remove(fleet, server.name, remaining)


async def _find_affected_streams(fleet: ServerGroup, name: str) -> tuple[list[str], list[str]]:
    """Return the names of the streams that removing this server would (lose, leave under-replicated)."""
    lost, degraded = set[str](), set[str]()
    # All replicas of a stream are in one cluster.
    members = fleet.topology.clusters.get(fleet.topology.cluster_of(name), ())
    remaining = len(filter_running(fleet, [member for member in members if member != name]))
    replicas = await _query_replicas(fleet)
    if fleet.server(name).state == "down":  # it reports nothing, but its files show its streams
        unshared = fleet.read_stored_streams(name)
        unshared -= {(stream.account, stream.name) for member, stream in replicas if member in members}
        unshared = unshared.difference(*(fleet.read_stored_streams(m) for m in members if m != name))
        lost.update(stream for _, stream in unshared)
    for member, stream in replicas:
        if member != name and name not in stream.cluster.members:
            continue
        if not stream.replicated and name in (member, stream.cluster.leader):
            lost.add(stream.name)
        elif stream.config.num_replicas > remaining:
            degraded.add(stream.name)
    return sorted(lost), sorted(degraded)


async def peer_remove(fleet: ServerGroup, name: str, remaining: list[str]) -> None:
    """Peer-remove a server from the meta group, retrying through the `remaining` servers for 10 s.

    Raises LabError if no leader confirms it. If that server is the leader, it is first asked to step down.
    """
    deadline = time.monotonic() + _REMOVAL_TIMEOUT
    while time.monotonic() < deadline:
        for member in remaining:
            leader = (await fleet.query_meta(member)).leader
            if not leader:
                continue
            with contextlib.suppress(ServerError):  # that leader has just stopped
                # A leader that removes itself sends no reply, so it steps down first.
                endpoint = "META.LEADER.STEPDOWN" if leader == name else "SERVER.REMOVE"
                body = b"" if leader == name else json.dumps({"peer": name}).encode()
                connection = await fleet.system_client(member)
                reply = await fleet.connections.request(
                    connection, f"$JS.API.{endpoint}", body, member, _REQUEST_TIMEOUT
                )
                if leader != name and ("error" not in reply or "not a member" in str(reply["error"])):
                    return
        await asyncio.sleep(0.02)
    raise _no_leader_error(name)


async def _require_quorum(fleet: ServerGroup, member: str, error: LabError) -> None:
    """Raise `error` unless most servers in `member`'s meta group are up and can reach each other.

    Never raises with fewer than two clustered servers.
    """
    clustered = fleet.topology.meta_group_of(member)
    origin = best_connected(fleet, clustered)
    reachable = reachable_from(origin, server_states(fleet), link_states(fleet)).intersection(clustered)
    size = max([(await fleet.query_meta(name)).cluster_size for name in reachable], default=0)
    if len(clustered) > 1 and len(reachable) <= (size or len(clustered)) // 2:
        raise error


def _no_leader_error(name: str, action: str = "be removed", task: str = "remove it") -> LabError:
    """Return the error that server `name` cannot `action` because no meta leader could do `task`."""
    return LabError(
        f"{name} cannot {action} now because JetStream has no meta leader to {task}.",
        "A majority of the servers must be up and connected. To check their state, run: %natslab status",
    )


async def _wait_for_replicas(fleet: ServerGroup, degraded: set[str]) -> None:
    """Wait up to 10 s until all streams have current replicas. Those in `degraded` may have too few.

    Returns silently on timeout.
    """
    deadline = time.monotonic() + _REMOVAL_TIMEOUT
    while time.monotonic() < deadline:
        if not await _find_lagging_streams(fleet, degraded):
            return
        await asyncio.sleep(0.05)


async def _find_lagging_streams(fleet: ServerGroup, degraded: set[str]) -> set[str]:
    """Return the names of streams without a leader, or with a lagging or missing replica.

    Streams in `degraded` may have missing replicas.
    """
    seen, healthy = set(), set()
    for server, stream in await _query_replicas(fleet):
        seen.add(stream.name)
        peers = stream.cluster.replicas
        enough = stream.name in degraded or len(peers) + 1 >= stream.config.num_replicas
        if enough and stream.is_led_by(server) and all(peer.current for peer in peers):
            healthy.add(stream.name)
    return seen - healthy


async def _query_replicas(fleet: ServerGroup) -> list[tuple[str, StreamInfo]]:
    """Return (server, stream with its config) for each replica on the running servers that reply."""
    replicas = []
    for server in filter_running(fleet, list(fleet.servers)):
        with contextlib.suppress(ServerError):
            replicas += [(server, stream) for stream in await fleet.query_streams(server, config=True)]
    return replicas


async def _update_routes(fleet: ServerGroup, skip: str) -> None:
    """Update the routes of every server except `skip`, by reload if possible, else for its next start.

    A server that runs a user-written configuration text is not reloaded.
    """
    configs = fleet.configs()
    for name, server in fleet.servers.items():
        if name == skip or configs[name].cluster == server.config.cluster:
            continue
        changed = dataclasses.replace(server.config, cluster=configs[name].cluster)
        if server.state == "up" and not server.has_custom_text:
            with contextlib.suppress(ServerError):
                await server.reload(changed)
                continue
        server.config = changed
