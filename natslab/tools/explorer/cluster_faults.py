"""Stop or partition a server at a protocol point, and undo that once the cluster has reacted."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import time

from natslab._util.subjects import overlaps
from natslab.clients import records
from natslab.errors import LabError
from natslab.runtime.lab import Lab
from natslab.servers.cluster import leaders
from natslab.servers.programs.faults import name_point
from natslab.servers.programs.injector import IDLE
from natslab.servers.programs.messages import Struck
from natslab.servers.proxy.link import Link
from natslab.sources.ack_subject import parse
from natslab.tools.explorer.plan import Driver

MAX_ELECTION = 20.0  # seconds; one takes 3 to 11
_LAME_DUCK_GRACE = 1.0  # seconds for which a lab's server keeps its clients once JetStream has stopped
_HANDOVER = 1.0  # seconds for which a server in lame duck mode first waits for its groups' new leaders


def note_fault(lab: Lab, struck: Struck, **details: object) -> None:
    """Put a fault that the kernel carries out onto the tape."""
    fault, step = struck.fault, struck.step
    data = {"action": fault.action, "kind": step.kind, "seconds": 0, **name_point(fault, step), **details}
    lab.hub.add_report(records.Note(at=time.time(), client=step.label, kind="fault", data=data))


async def restart(lab: Lab, struck: Struck, pause: float, driver: Driver) -> None:
    """Stop the program's server in the way that the fault names, and start it after `pause` seconds.

    The time that it spends in lame duck mode without JetStream counts towards the pause.
    """
    server, action = lab.fleet.servers[struck.server], struck.fault.action
    is_cluster = len(lab.fleet.topology.default_servers) > 1
    if struck.step.kind == IDLE or action != "restart":  # else the proxy has reported it
        note_fault(lab, struck, seconds=pause, server=struck.server)
    await driver.spare(struck.server, is_moving=is_cluster)
    if action == "lame-duck":
        await server.lame_duck()
        await driver.leave(struck.server)
        await asyncio.sleep(_LAME_DUCK_GRACE + _HANDOVER * is_cluster)
        await server.end_lame_duck()  # it would take up to a second for each client, including natslab's
        pause -= _LAME_DUCK_GRACE
    else:
        await (server.stop() if action == "shutdown" else server.kill())
    await asyncio.sleep(pause)
    await server.restart()
    await lab.fleet.wait_ready()
    await lab.reconnected()
    await lab.program_manager.proxy.request("release")


async def _find_group(lab: Lab, struck: Struck) -> tuple[str, str | None] | None:
    """Return the (stream, consumer) that a frame is meant for; None for a core NATS message."""
    account = struck.account or lab.fleet.topology.default_account
    label = functools.partial(lab.fleet.topology.stream_label, account)
    if attempt := parse(struck.step.reference):
        return label(attempt.stream), attempt.consumer
    for server in lab.fleet.servers if struck.step.kind == "publish" else ():
        for stream in await lab.fleet.query_streams(server, account=account, config=True):
            if any(overlaps(pattern, struck.step.subject) for pattern in stream.config.subjects):
                return label(stream.name), None
    return None


async def strike(lab: Lab, struck: Struck, pause: float, driver: Driver) -> None:
    """Take the leader that a held frame is meant for out of the cluster, pass the frame on, and restore it.

    For a core NATS message, the server is the one that the program is connected to. It stays out for `pause`
    seconds, and until its group has a new leader. Raises LabError.
    """
    fleet, asset = lab.fleet, await _find_group(lab, struck)
    group = await leaders.find_group(fleet, *asset) if asset else None
    victim = group.leader if group else struck.server
    await driver.spare(victim, is_moving=len(fleet.topology.default_servers) > 1)
    kills = struck.fault.action == "kill leader"
    role = f" (the leader of {asset[1] or asset[0]})" if asset else ""
    note_fault(lab, struck, seconds=pause, server=victim + role)
    if kills:
        await fleet.servers[victim].kill()
    else:
        await fleet.wiring.apply(Link.cut, ("cut",), fleet.link_end(victim))
    await lab.program_manager.proxy.request("release")
    await asyncio.sleep(pause)
    deadline = time.monotonic() + MAX_ELECTION
    while asset and group and len(group.followers) > 1 and time.monotonic() < deadline:
        with contextlib.suppress(LabError):  # it has no leader yet
            if (await leaders.find_group(fleet, *asset)).leader != victim:
                break
        await asyncio.sleep(0.2)
    if kills:
        await fleet.servers[victim].restart()
    else:
        await fleet.wiring.heal()
    await fleet.wait_ready()
