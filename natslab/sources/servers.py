"""Event source for server state changes (up, down, frozen), as the lab's process control sees them."""

from __future__ import annotations

import time
from collections.abc import Callable

from natslab.clients.registry import ClientRegistry
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.process.server import StateChange
from natslab.tape.event import Server
from natslab.tape.tape import Tape


class ServerSource:
    """Event source that appends a Server event for each server at the start and on every state change."""

    def __init__(self, fleet: Fleet, registry: ClientRegistry, tape: Tape) -> None:
        self._fleet = fleet
        self._activity = registry.activity
        self._tape = tape
        self._unregister: Callable[[], None] | None = None

    async def start(self) -> None:
        """Append the current state of every server, then listen for changes."""
        for server in self._fleet.servers.values():
            self._emit_change(StateChange(server.name, server.state, server.version, "", time.time()))
        self._unregister = self._fleet.listen(self._emit_change)

    async def stop(self) -> None:
        """Stop listening for state changes."""
        if self._unregister is not None:
            self._unregister()
            self._unregister = None

    def _emit_change(self, change: StateChange) -> None:
        """Append a Server event for a state change, and record the activity."""
        self._activity.record()
        topology = self._fleet.topology
        self._tape.append(
            Server(
                t=change.at - self._tape.started,
                source="servers",
                place=change.name,
                name=change.name,
                state=change.state,
                version=change.version,
                why=change.why,
                cluster=topology.cluster_of(change.name),
                domain=topology.domain_of(change.name),
                jetstream=topology.has_jetstream(change.name) if change.name in topology.names else None,
                supercluster=topology.cluster_of(topology.system_of(change.name)[0]),
            )
        )
