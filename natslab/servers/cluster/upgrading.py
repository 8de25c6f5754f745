"""One step of a rolling upgrade: checks, lame duck mode, another program on the same store, health."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from natslab._util.text import listed, release
from natslab.errors import LabError, ServerError
from natslab.servers.cluster.reachability import reached, states, wires
from natslab.servers.cluster.readiness import ready
from natslab.servers.process import releases
from natslab.servers.process.server import Server

if TYPE_CHECKING:
    from natslab.servers.cluster.fleet import Fleet

#: The JetStream API level of each series, as its servers report it.
API_LEVELS: dict[tuple[int, ...], int] = {(2, 11): 1, (2, 12): 3, (2, 14): 4, (2, 15): 5}
_HEALTHY = 30.0  # seconds; two elections


@dataclass
class Upgraded:
    """What a change of version did. The lists are empty for a server that was down or leaving."""

    server: str
    before: str
    version: str
    api_level: int = 0
    interrupted: list[str] = field(default_factory=list)  # streams whose only replica is here, on disk
    lost: list[str] = field(default_factory=list)  # the same in memory
    unsupported: list[str] = field(default_factory=list)  # streams and consumers above `api_level`


async def upgrade(
    fleet: Fleet, name: str, to: str | None, force: bool, waits: Callable[[str], None]
) -> Upgraded:
    """As `LabServer.upgrade`."""
    server = fleet.server(name)
    version = await asyncio.to_thread(releases.resolve, to)
    if fleet.topology.hubs and not fleet.topology.version and release(version) < (2, 15):
        raise LabError(
            f"The hub of this lab advertises no address, and nats-server {version} needs one.",
            "Start the lab with --version, which sets that up.",
        )
    done = Upgraded(name, server.version, version)
    if version != server.version or server.state != "up":
        waits(f"nats-server {version} is fetched")
        program = await asyncio.to_thread(releases.program, version)
        async with fleet.changing:
            if server.state not in ("down", "lame duck"):
                absent = _absent(fleet, server)
                if not (force or absent):
                    await _caught_up(fleet, waits)
                await _assess(fleet, done)
                if not force:
                    _refuse_harm(done, absent)
            waits(f"{name} sends its clients away")
            await server.replace(program)
            if not _absent(fleet, server):
                await fleet.ready(waits)
    with contextlib.suppress(ServerError):
        done.api_level = (await fleet.ask(name, "jsz")).get("api", {}).get("level", 0)
    return done


def required_level(asset: dict[str, Any]) -> int:
    """The API level that a stream or a consumer needs, from its metadata."""
    metadata = (asset.get("config") or {}).get("metadata") or {}
    try:
        return int(metadata.get("_nats.req.level") or 0)
    except ValueError:
        return 0


async def _assess(fleet: Fleet, done: Upgraded) -> None:
    level = API_LEVELS.get(release(done.version))
    streams = await fleet.streams(done.server, config=True, consumer=True)
    for stream in sorted(streams, key=lambda one: str(one["name"])):
        name, config = stream["name"], stream["config"]
        if config["num_replicas"] == 1:
            (done.lost if config["storage"] == "memory" else done.interrupted).append(name)
        assets = {name: stream} | {f"{name} > {c['name']}": c for c in stream.get("consumer_detail") or []}
        if level is not None:
            done.unsupported += sorted(key for key, one in assets.items() if required_level(one) > level)


async def _caught_up(fleet: Fleet, waits: Callable[[str], None]) -> None:
    """A replica that was just added has no messages yet."""
    try:
        await ready(fleet, waits, _HEALTHY)
    except ServerError:
        raise LabError(
            "Not every server is healthy, so none is taken out.",
            "`%nats server report health` says why; --force goes ahead.",
        ) from None


def _absent(fleet: Fleet, server: Server) -> list[str]:
    """The other servers of its cluster that cannot stand in for it."""
    members = fleet.topology.clusters.get(fleet.topology.cluster_of(server.name), ())
    near = reached(server.name, states(fleet), wires(fleet))
    others = (name for name in members if name != server.name)
    return [name for name in others if name not in near or fleet.servers[name].state != "up"]


def _refuse_harm(done: Upgraded, absent: list[str]) -> None:
    if done.unsupported:
        level = API_LEVELS[release(done.version)]
        raise LabError(
            f"nats-server {done.version} has API level {level}, too low for {listed(done.unsupported)}.",
            f"`%nats server report downgrade {level}` lists what would go offline; --force goes ahead.",
        )
    if done.lost:
        raise LabError(
            f"{done.server} has the only replica of {listed(done.lost)}, in memory.",
            "Add replicas first, or --force to lose the messages.",
        )
    if absent:
        raise LabError(
            f"{done.server} cannot count on {listed(absent)}: a rolling upgrade takes one server at a time.",
            "Make the cluster whole first (%natslab status), or add --force.",
        )
