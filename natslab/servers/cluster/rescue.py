"""Meta rescue: JetStream's meta group goes on without a majority that is lost for good."""

from __future__ import annotations

import asyncio
import json
import time
from typing import TYPE_CHECKING

from natslab._util.text import listed
from natslab.errors import LabError
from natslab.servers.cluster import membership
from natslab.servers.cluster.reachability import reached, states, wires
from natslab.servers.cluster.readiness import meta

if TYPE_CHECKING:
    from natslab.servers.cluster.fleet import Fleet

_WITHIN = 60.0  # seconds; a leader that survived takes up to 20 to notice that it is alone
_PAUSE = 0.2


def casualties(fleet: Fleet) -> tuple[list[str], list[str]]:
    """The dead servers and the survivors. Raises LabError where a rescue is needless or unsafe."""
    if len(fleet.topology.clusters) != 1:
        raise LabError("rescue is for a lab that has one cluster.", "Start one: %natslab up --servers 3")
    (members,) = fleet.topology.clusters.values()
    dead = [name for name in members if fleet.servers[name].state == "down"]
    left = [name for name in members if name not in dead]
    if not left:
        raise LabError("No server of the cluster is left to rescue.", f"%natslab restart {dead[0]}")
    together = reached(left[0], states(fleet), wires(fleet))
    if away := [name for name in left if name not in together or fleet.servers[name].state != "up"]:
        raise LabError(
            f"Out of reach is not dead: a rescue without {listed(away)} could leave two leaders.",
            "Heal, thaw or kill first; see: %natslab status",
        )
    if len(left) > len(dead):
        raise LabError(
            f"{len(left)} of {len(members)} servers are a majority: there is nothing to rescue.",
            "To take one server out: %natslab remove SERVER",
        )
    return dead, left


async def rescue(fleet: Fleet) -> None:
    """Lower the quorum to the survivors, and remove the dead from group and lab. Raises LabError."""
    dead, left = casualties(fleet)
    await _elect(fleet, left)
    for name in dead:
        await membership.forget(fleet, name, left)
    for name in dead:
        await membership.discard(fleet, name)


async def _elect(fleet: Fleet, left: list[str]) -> None:
    body = json.dumps({"quorum_needed": len(left)}).encode()
    end = time.monotonic() + _WITHIN
    while time.monotonic() < end:
        said = [await meta(fleet, name) for name in left]
        if any(one and "quorum_needed" not in one for one in said):
            raise LabError("A rescue needs nats-server 2.15.", "Start a dead server: %natslab restart SERVER")
        lowered = all(one and one["quorum_needed"] <= len(left) for one in said)
        if lowered and all(one.get("leader") in left for one in said):
            return
        # Every server hears the request, and refuses it as long as it believes in a leader.
        if not lowered and not any(one.get("leader") for one in said):
            connection = await fleet.system(left[0])
            await connection.publish("$JS.API.META.RESCUE", body, reply=connection.new_inbox())
        await asyncio.sleep(_PAUSE)
    raise LabError("The survivors elected no leader; no server was removed.", f"See: %natslab log {left[0]}")
