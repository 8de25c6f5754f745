"""Event source for the proxied links between servers: their state and traffic counts."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable
from dataclasses import asdict

from natslab.clients.registry import ClientRegistry
from natslab.errors import NatslabError
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config.topology import LinkType
from natslab.servers.process.server import StateChange
from natslab.servers.proxy.link import Link as Wire
from natslab.servers.proxy.relay import State
from natslab.tape.event import Link, Snap
from natslab.tape.tape import Tape

POLL_INTERVAL = 1.0  # seconds between reads of the traffic counts


class LinkSource:
    """Event source that appends a Link on each state change, and a Snap "wire" when traffic counts change."""

    def __init__(self, fleet: Fleet, registry: ClientRegistry, tape: Tape) -> None:
        self._fleet = fleet
        self._activity = registry.activity
        self._tape = tape
        self._states: dict[tuple[str, str], tuple[LinkType, State, float, bool, str]] = {}
        self._counts: dict[tuple[str, str], dict[str, int]] = {}
        self._cleanups: list[Callable[[], None]] = []
        self._task: asyncio.Task[None] | None = None

    async def start(self) -> None:
        """Append the current state of every link, then watch for changes and poll the traffic counts.

        Polling starts only if the lab has proxied links.
        """
        for link in self._fleet.links.values():
            self._emit_link(link)
        self._cleanups = [
            self._fleet.listen_links(self._emit_link),
            self._fleet.listen(self._on_server_change),
        ]
        topology = self._fleet.topology
        if topology.wires and (topology.clusters or topology.hubs):
            self._task = asyncio.create_task(self._run())

    async def stop(self) -> None:
        """Remove the listeners and stop polling."""
        for cleanup in self._cleanups:
            cleanup()
        self._cleanups = []
        if self._task is not None:
            self._task.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await self._task
            self._task = None

    async def poll(self) -> None:
        """Append a Snap "wire" for each link whose traffic counts changed.

        The frames that were counted have already been passed to the link's listeners.
        """
        for pair, link in tuple(self._fleet.links.items()):
            try:
                counts = asdict(await link.counts())
            except NatslabError:  # the link is being removed
                continue
            if counts != self._counts.get(pair):
                self._counts[pair] = counts
                data = {"a": link.a, "b": link.b, **counts}
                self._tape.append(
                    Snap(t=self._tape.now(), source="links", place=link.a, what="wire", data=data)
                )

    async def _run(self) -> None:
        """Poll the traffic counts every POLL_INTERVAL seconds, or less often while idle, until cancelled."""
        while True:
            await self.poll()
            await asyncio.sleep(POLL_INTERVAL)
            await self._activity.pause_if_idle()

    def _on_server_change(self, change: StateChange) -> None:
        """Append Link events for a server's links, if its new state changes why they are disconnected."""
        for pair, link in tuple(self._fleet.links.items()):
            if change.name in pair:
                self._emit_link(link)

    def _emit_link(self, link: Wire) -> None:
        """Append a Link event with the link's current state, unless it equals the last one appended."""
        status = (link.type, link.state, link.delay, link.connected, self._disconnect_reason(link))
        if self._states.get(link.names) == status:
            return
        self._states[link.names] = status
        self._activity.record()
        type, state, delay, connected, why = status
        self._tape.append(
            Link(
                t=self._tape.now(),
                source="links",
                place=link.a,
                a=link.a,
                b=link.b,
                type=type,
                state=state,
                delay=delay,
                connected=connected,
                why=why,
            )
        )

    def _disconnect_reason(self, link: Wire) -> str:
        """Return e.g. "n2 is down" if a server's state explains why the link is not connected, else "".

        Only "down" and "starting" count, and a cut or removed link always gives "".
        """
        if link.connected or link.state in ("cut", "removed"):
            return ""
        for name in link.names:
            server = self._fleet.servers.get(name)
            if server is not None and server.state in ("down", "starting"):
                return f"{name} is {server.state}"
        return ""
