"""Real servers with the clients, tape and sources of a lab, for testing those parts without a lab."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator
from dataclasses import dataclass
from typing import Any, TypeVar

from natslab.clients.client import Client
from natslab.clients.registry import ClientRegistry
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config.topology import Topology, single
from natslab.sources.acks import AckSource
from natslab.sources.advisories import AdvisorySource
from natslab.sources.clients import ClientSource
from natslab.sources.monitor import Monitor
from natslab.sources.quiescence import wait_until_settled
from natslab.sources.servers import ServerSource
from natslab.sources.streams import StreamSource
from natslab.sources.trace import TraceSource
from natslab.tape import event
from natslab.tape.tape import Tape
from tests.plugins.failed_labs import keep_evidence

E = TypeVar("E", bound=event.Base)


@dataclass
class Watched:
    fleet: Fleet
    hub: ClientRegistry
    tape: Tape
    clients: ClientSource
    traces: TraceSource
    monitor: Monitor
    streams: StreamSource
    acks: AckSource
    advisories: AdvisorySource

    async def connect(self, name: str, server: str | None = None, **options: Any) -> Client:
        return await self.hub.connect(name, self.fleet.login(name=server), **options)

    async def settle(self) -> bool:
        await self.hub.sync()
        complete = await self.traces.wait_until_settled()
        self.clients.flush()
        return complete

    async def jetstream(self, timeout: float = 3.0) -> bool:
        """Wait until the tape matches the server's streams and consumers. Return False on timeout."""
        await self.settle()
        return await wait_until_settled(
            self.fleet, self.monitor, self.streams, self.acks, self.advisories, timeout
        )

    def all(self, kind: type[E], **fields: object) -> list[E]:
        """Return the events of that type with these field values, in order."""
        return [
            e
            for e in self.tape.between(0, self.tape.head)
            if isinstance(e, kind) and all(getattr(e, k) == v for k, v in fields.items())
        ]

    def passed(self, way: str, client: str) -> int:
        """Return how many messages the client published (`way="pub"`) or received, according to the tape."""
        kind = event.Pub if way == "pub" else event.Recv
        return len(self.all(kind, client=client)) + sum(
            m.count for m in self.all(event.Many, way=way, client=client)
        )


@contextlib.asynccontextmanager
async def watching(
    *, sources: bool = True, topology: Topology | None = None, **options: Any
) -> AsyncIterator[Watched]:
    """Start `topology`, or one server with `options` as for `single`. Call this on natslab's loop."""
    fleet = await Fleet.start(topology or single(**options))
    tape, hub = Tape(), ClientRegistry(trace=sources)
    servers, clients, traces = (
        ServerSource(fleet, hub, tape),
        ClientSource(fleet, hub, tape),
        TraceSource(fleet, hub, tape),
    )
    monitor = Monitor(fleet, hub, tape)
    acks = AckSource(fleet, hub, tape, monitor)
    advisories = AdvisorySource(fleet, hub, tape, acks, monitor)
    streams = StreamSource(fleet, hub, tape, monitor)
    advisories.terminated.add(streams.note_term)
    clients.delivery_hooks = (streams.before_delivery, acks.before_delivery)
    parts: list[Any] = [servers, clients, traces, acks, advisories, streams, monitor]
    started = []
    try:
        await fleet.wait_ready()
        if sources:
            for part in parts:
                await part.start()
                started.append(part)
        watched = Watched(fleet, hub, tape, clients, traces, monitor, streams, acks, advisories)
        if sources:
            await watched.monitor.poll()
        yield watched
    except BaseException:
        keep_evidence(fleet, tape)
        raise
    finally:
        for part in reversed(started):
            await part.stop()
        await hub.close()
        await fleet.stop()
        tape.close()
