"""Waiting until servers that belong together work together: before, JetStream refuses to create anything."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import time
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

import nats.errors
from nats.aio.msg import Msg

from natslab._util.text import listed
from natslab.errors import LabError, ServerError
from natslab.servers.cluster.reachability import middle, reached, states, wires

if TYPE_CHECKING:
    from natslab.servers.cluster.server_group import ServerGroup

STEP = 0.01  # seconds between two looks, while nobody else has anything to do
_INTRODUCED = 5.0  # seconds; measured 0.002, and 1.1 when a reload has closed the routes
_ROUTED = 3.0  # seconds; a server dials a lost route again after one
_REPEAT = 0.2  # seconds
PATIENCE = 60.0  # seconds; measured 0.3 for 3 servers, 9 for two clusters


async def ready(fleet: ServerGroup, waits: Callable[[str], None], patience: float = PATIENCE) -> None:
    """Wait until JetStream's meta group has every server of the clusters, and every leafnode its hub.

    Servers that are down, or cut off from most others, are not waited for. `waits` is told what
    is waited for whenever that changes.

    Raises ServerError after `patience` seconds.
    """
    end = time.monotonic() + patience
    told = ""
    while True:
        missing = await _missing_of_meta(fleet) or await _missing_of_leafs(fleet)
        if not missing:
            await _wait_for_routes(fleet)
            await _introduced(fleet)
            return
        if missing != told:
            told = missing
            waits(missing)
        if time.monotonic() > end:
            raise ServerError(
                f"The servers did not get together within {patience:.0f} s: {missing}.",
                "`%natslab status` shows them, `%natslab log` what they say.",
            )
        await asyncio.sleep(STEP)


def running(fleet: ServerGroup, names: list[str]) -> list[str]:
    """Those of the servers that can answer."""
    return [name for name in names if fleet.servers[name].state in ("up", "lame duck")]


async def meta(fleet: ServerGroup, name: str) -> dict[str, Any]:
    """What a server says of JetStream's meta group (its jsz); empty when it says nothing."""
    with contextlib.suppress(ServerError):
        said: dict[str, Any] = (await fleet.ask(name, "jsz")).get("meta_cluster") or {}
        return said
    return {}


def _reachable_members(fleet: ServerGroup) -> list[str]:
    """The running cluster members that are not cut off from most others."""
    clustered = [name for names in fleet.topology.clusters.values() for name in names]
    together = reached(middle(fleet), states(fleet), wires(fleet))
    return [name for name in running(fleet, clustered) if name in together]


async def _missing_of_meta(fleet: ServerGroup) -> str:
    names = _reachable_members(fleet)
    if sum(map(len, fleet.topology.clusters.values())) < 2 or not names:
        return ""  # one alone waits for a second in vain
    leader = (await meta(fleet, names[0])).get("leader", "")
    if leader not in fleet.servers:
        return _NO_LEADER
    said = await meta(fleet, leader)
    if said.get("leader") != leader:
        return _NO_LEADER
    # Only the leader knows who follows it, and each server itself whether it has caught up: what it is
    # asked before that is lost (measured).
    replicas = said.get("replicas") or []
    current = {one["name"] for one in replicas if one.get("current") and not one.get("offline")}
    healthy = await asyncio.gather(*(_is_healthy(fleet, name) for name in names))
    late = [
        name for name, well in zip(names, healthy, strict=True) if not well or name not in current | {leader}
    ]
    if late:
        return f"{listed(late)} {'is' if len(late) == 1 else 'are'} not in JetStream's meta group yet"
    if said.get("cluster_size", 0) < len(names):
        return "JetStream's meta group is not complete yet"
    return ""


async def _wait_for_routes(fleet: ServerGroup) -> None:
    """Wait a few seconds at most for the routes between cluster members, which a configuration may prevent.

    The meta group needs only the routes of its leader. Two servers that dial each other at once can close
    both connections as duplicates, and exchange no messages until they have dialled again.
    """
    up = [name for name in _reachable_members(fleet) if fleet.servers[name].state == "up"]
    end = time.monotonic() + _ROUTED
    for members in fleet.topology.clusters.values():
        for a, b in itertools.combinations([name for name in members if name in up], 2):
            while time.monotonic() < end and await _lacks_route(fleet, a, b):
                await asyncio.sleep(STEP)


async def _lacks_route(fleet: ServerGroup, a: str, b: str) -> bool:
    """Whether one of two servers reports no route to the other, although no fault is set on their link."""
    link = fleet.wiring.find(a, b)
    if link is not None and link.state != "open":
        return False
    with contextlib.suppress(LabError):  # one of them has gone meanwhile
        for name, other in ((a, b), (b, a)):
            routes = (await fleet.ask(name, "routez")).get("routes") or []
            if all(route.get("remote_name") != other for route in routes):
                return True
    return False


async def _introduced(fleet: ServerGroup) -> None:
    """Let every server tell the others how much room it has, and wait until the meta leader has heard it.

    They do by themselves, now and then; until then the leader gives a server that has just come nothing
    to keep ("peer offline", measured).
    """
    names = _reachable_members(fleet)
    if len(names) < 2:
        return
    leader = (await meta(fleet, names[0])).get("leader", names[0])
    missing = {fleet.servers[name].id for name in names}
    heard = asyncio.Event()

    async def hear(msg: Msg) -> None:
        missing.discard(msg.subject.split(".")[2])
        if not missing:
            heard.set()

    with contextlib.suppress(ServerError, TimeoutError, nats.errors.Error):
        system = await fleet.system(leader)
        sub = await system.subscribe("$SYS.SERVER.*.STATSZ", cb=hear)
        try:
            async with asyncio.timeout(_INTRODUCED):
                while missing:  # the request is lost while a route reconnects
                    await system.publish("$SYS.REQ.SERVER.PING.STATSZ", b"")  # no reply: tell everybody
                    with contextlib.suppress(TimeoutError):
                        async with asyncio.timeout(_REPEAT):
                            await heard.wait()
                await asyncio.sleep(STEP)  # the leader reads it when we do
        finally:
            await sub.unsubscribe()


_NO_LEADER = "no server leads JetStream's meta group yet"


async def _is_healthy(fleet: ServerGroup, name: str) -> bool:
    with contextlib.suppress(ServerError):
        return bool((await fleet.ask(name, "healthz")).get("status") == "ok")
    return False


async def _missing_of_leafs(fleet: ServerGroup) -> str:
    leafs = running(fleet, list(fleet.topology.hubs))
    late = []
    for name in leafs:
        hubs = running(fleet, list(fleet.topology.hubs[name]))
        if hubs and not await _exchanged_interest(fleet, name, hubs):
            late.append(name)
    return f"{listed(late)} {'is' if len(late) == 1 else 'are'} not connected to the hub yet" if late else ""


async def _exchanged_interest(fleet: ServerGroup, leaf: str, hubs: list[str]) -> bool:
    """Whether a leafnode is connected, and both ends have the other's subscriptions.

    These follow the connection by a round trip; until then a request across it finds no responders.
    """
    links = (await fleet.ask(leaf, "leafz")).get("leafs") or []
    for hub in {link["name"] for link in links}.intersection(hubs):
        links += [link for link in (await fleet.ask(hub, "leafz")).get("leafs") or [] if link["name"] == leaf]
    return bool(links) and all(link.get("subscriptions") for link in links)
