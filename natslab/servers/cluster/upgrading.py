"""One step of a rolling upgrade: check, enter lame duck mode, restart with another binary, wait."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from natslab._util.text import join_names, major_minor
from natslab.clients.reports import Jsz, decode
from natslab.errors import LabError, ServerError
from natslab.servers.cluster.reachability import link_states, reachable_from, server_states
from natslab.servers.cluster.readiness import wait_for_servers
from natslab.servers.process import releases
from natslab.servers.process.releases import API_LEVELS
from natslab.servers.process.server import Server

if TYPE_CHECKING:
    from natslab.servers.cluster.fleet import Fleet

_HEALTH_TIMEOUT = 30.0  # seconds; two elections


@dataclass
class Upgraded:
    """The result of `LabServer.upgrade`. Its lists are empty if the server was down or in lame duck mode.

    Attributes
    ----------
    server: the server's name.
    before, version: its previous version, and its new one.
    api_level: the JetStream API level of the new version.
    interrupted: the streams whose only replica is on this server, on disk.
    lost: the streams whose only replica was on this server, in memory.
    unsupported: the streams and consumers that need a higher level than `api_level`.
    """

    server: str
    before: str
    version: str
    api_level: int = 0
    interrupted: list[str] = field(default_factory=list)
    lost: list[str] = field(default_factory=list)
    unsupported: list[str] = field(default_factory=list)


async def upgrade(
    fleet: Fleet, name: str, version: str | None, force: bool, on_wait: Callable[[str], None]
) -> Upgraded:
    """Restart a server on nats-server `version` (None: the installed one), and return the result.

    Implements `LabServer.upgrade`. Unless `force`, raises LabError if data or availability would be lost.
    `on_wait` receives progress messages. Downloads that version if needed, and afterwards waits until the lab
    is ready, unless a peer is unavailable. A server that is up on that version already is not restarted.
    """
    server = fleet.server(name)
    resolved = await asyncio.to_thread(releases.resolve, version)
    if fleet.topology.hubs and not fleet.topology.version and major_minor(resolved) < (2, 15):
        raise LabError(
            f"nats-server {resolved} requires the leafnode hub to advertise an address, but this lab's hub "
            "does not.",
            "Start a new lab with the --version flag, so that the hub is configured to advertise an address.",
        )
    result = Upgraded(name, server.version, resolved)
    if resolved != server.version or server.state != "up":
        on_wait(f"fetching nats-server {resolved}")
        program = await asyncio.to_thread(releases.program, resolved)
        async with fleet.membership_lock:
            if server.state not in ("down", "lame duck"):
                absent = _unavailable_peers(fleet, server)
                if not (force or absent):
                    await _wait_until_healthy(fleet, on_wait)
                await _assess_impact(fleet, result)
                if not force:
                    _check_safe(result, absent)
            on_wait(f"{name} is draining its clients")
            await server.replace_binary(program)
            if not _unavailable_peers(fleet, server):
                await fleet.wait_ready(on_wait)
    with contextlib.suppress(ServerError):
        result.api_level = decode(Jsz, await fleet.query(name, "jsz")).api.level
    return result


async def _assess_impact(fleet: Fleet, result: Upgraded) -> None:
    """Add to `result` the names of the streams and consumers that would be lost, interrupted or unsupported.

    Queries the jsz of `result.server`.
    """
    level = API_LEVELS.get(major_minor(result.version))
    streams = await fleet.query_streams(result.server, config=True, consumer=True)
    for stream in sorted(streams, key=lambda stream: stream.name):
        if not stream.replicated:
            (result.lost if stream.config.storage == "memory" else result.interrupted).append(stream.name)
        needs = {f"{stream.name} > {info.name}": info.config.api_level for info in stream.consumer_detail}
        needs[stream.name] = stream.config.api_level
        result.unsupported += sorted(name for name in needs if level is not None and needs[name] > level)


async def _wait_until_healthy(fleet: Fleet, on_wait: Callable[[str], None]) -> None:
    """Wait up to 30 s for all servers to catch up, since a new replica is empty. Raises LabError."""
    try:
        await wait_for_servers(fleet, on_wait, _HEALTH_TIMEOUT)
    except ServerError:
        raise LabError(
            "Some servers are unhealthy, so the upgrade was not started.",
            "Find the cause with `%nats server report health`, or add --force to upgrade anyway.",
        ) from None


def _unavailable_peers(fleet: Fleet, server: Server) -> list[str]:
    """Return the names of the other servers in a server's cluster that are not up or not reachable."""
    members = fleet.topology.clusters.get(fleet.topology.cluster_of(server.name), ())
    reachable = reachable_from(server.name, server_states(fleet), link_states(fleet))
    peers = (name for name in members if name != server.name)
    return [name for name in peers if name not in reachable or fleet.servers[name].state != "up"]


def _check_safe(plan: Upgraded, absent: list[str]) -> None:
    """Raise LabError if the upgrade would lose or disable assets, or any peers are `absent`."""
    if plan.unsupported:
        level = API_LEVELS[major_minor(plan.version)]
        raise LabError(
            f"nats-server {plan.version} supports JetStream API level {level}, which is too low for "
            f"{join_names(plan.unsupported)}.",
            f"To see what would go offline, run `%nats server report downgrade {level}`. To continue "
            "anyway, add --force.",
        )
    if plan.lost:
        raise LabError(
            f"Restarting {plan.server} would lose messages, because it holds the only replica of "
            f"{join_names(plan.lost)} and keeps it in memory.",
            "Add replicas first, or add --force to continue and lose the messages.",
        )
    if absent:
        raise LabError(
            f"{plan.server} cannot be upgraded while {join_names(absent)} "
            f"{'is' if len(absent) == 1 else 'are'} unavailable, because a rolling upgrade takes down only "
            "one server at a time.",
            "Restore the cluster first (see %natslab status), or add --force.",
        )
