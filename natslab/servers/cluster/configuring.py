"""Gives servers a person's configuration: by reload, else by restart, and to all of them or to none."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

import nats.errors
from nats.aio.client import Client

from natslab.errors import LabError, ServerError
from natslab.servers.config import overlay, refusals, syntax
from natslab.servers.config.syntax import Settings
from natslab.servers.process.server import NeedsRestart, Server

if TYPE_CHECKING:
    from natslab.servers.cluster.fleet import Fleet


@dataclass
class Configured:
    """Which servers took it while they ran and which had to restart; the keys that stay the lab's."""

    reloaded: list[str] = field(default_factory=list)
    restarted: list[str] = field(default_factory=list)
    kept: list[str] = field(default_factory=list)


async def configure(fleet: Fleet, text: str, names: Sequence[str], *, reset: bool, force: bool) -> Configured:
    """As `Lab.configure`. Raises LabError; then every server has what it had."""
    wanted = overlay.canonical(syntax.parse(text))
    done = Configured()
    before: dict[Server, Settings] = {}
    try:
        for server in map(fleet.server, names):
            running = server.settings_under({}) if reset else server.settings
            taken, done.kept = overlay.confined(wanted, running, first=not before)
            before[server] = server.overlay
            new = taken if reset else overlay.merged(server.overlay, taken, revising=True)
            try:
                await server.reload(overlay=new)
                done.reloaded.append(server.name)
            except NeedsRestart:
                if not force:
                    await _spare_memory(fleet, server)
                server.overlay = new
                await _restart(server)
                done.restarted.append(server.name)
            await _logs_in(fleet, server)
            if done.restarted and all(one.state == "up" for one in fleet.servers.values()):
                await fleet.ready()
    except BaseException:
        await asyncio.shield(asyncio.gather(*(_take_back(server, old) for server, old in before.items())))
        raise
    return done


async def _restart(server: Server) -> None:
    """Some of a configuration is checked only at a start."""
    try:
        await server.restart()
    except ServerError as e:
        raise ServerError(e.what, refusals.advice(e.what, "it runs again as it was")) from None


async def _spare_memory(fleet: Fleet, server: Server) -> None:
    for stream in await fleet.streams(server.name, config=True):
        if stream["config"]["storage"] == "memory" and stream["config"]["num_replicas"] == 1:
            raise LabError(
                f"This needs a restart of {server.name}, which has {stream['name']} only in memory.",
                "Add --force to lose it; nothing has changed.",
            )


async def _logs_in(fleet: Fleet, server: Server) -> None:
    """Raises LabError when natslab itself is locked out."""
    refusals: list[Exception] = []

    async def refused(error: Exception) -> None:
        refusals.append(error)

    client = Client()
    once: Settings = {"allow_reconnect": False, "max_reconnect_attempts": 1, "reconnect_time_wait": 0}
    try:
        await client.connect(**fleet.login("sys", server.name) | once, error_cb=refused)
    except (nats.errors.Error, OSError) as e:
        if not any("maximum connections" in str(one).lower() for one in (e, *refusals)):
            raise LabError(
                f"With this configuration natslab cannot log in at {server.name}, so it is taken back.",
                "To change how everybody logs in, start the lab with --tls or --auth.",
            ) from None
    finally:
        await client.close()


async def _take_back(server: Server, old: Settings) -> None:
    if server.overlay is not old:
        with contextlib.suppress(ServerError):
            return await server.reload(overlay=old)
        server.overlay = old
        await server.restart()
    return None
