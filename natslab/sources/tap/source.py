"""Route named clients through taps, and append their traffic to the tape as the Snap "frame"."""

from __future__ import annotations

import functools
import itertools

from natslab.clients.registry import ClientRegistry
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.proxy.tap import Observer, Tap
from natslab.sources.tap.dissector import Dissector
from natslab.tape.event import Snap
from natslab.tape.tape import Tape

MAX_FRAMES = 1000  # emitted per direction of a connection; later ones pass unrecorded


class Taps:
    """The lab's taps (recording proxies): one for each tapped client name and server, opened on demand."""

    def __init__(self, fleet: Fleet, registry: ClientRegistry, tape: Tape) -> None:
        self._fleet = fleet
        self._registry = registry
        self._tape = tape
        self._taps: list[Tap] = []
        self._numbers = itertools.count(1)

    async def add(self, *clients: str) -> None:
        """Open a tap to every server for each client name; their later connections go through it.

        They are entered in the registry's `redirects`; existing taps are kept.
        """
        for client, server in itertools.product(clients, self._fleet.servers.values()):
            detours = self._registry.redirects.setdefault(client, {})
            if (url := f"nats://127.0.0.1:{server.port}") not in detours:
                tap = Tap(server.port, functools.partial(self._on_connection, client, server.name))
                detours[url] = f"nats://127.0.0.1:{await tap.open()}"
                self._taps.append(tap)

    async def stop(self) -> None:
        """Close all taps."""
        while self._taps:
            self._taps.pop().close()

    def _on_connection(self, client: str, server: str) -> tuple[Observer, Observer]:
        """Number a new tapped connection, and return its (sent, received) data callbacks."""
        fields = {"connection": next(self._numbers), "client": client}
        return self._make_recorder(server, fields | {"sent": True}), self._make_recorder(
            server, fields | {"sent": False}
        )

    def _make_recorder(self, server: str, fields: dict[str, object]) -> Observer:
        """Return a callback that dissects bytes and appends up to MAX_FRAMES Snaps "frame" with `fields`."""
        dissector, remaining = Dissector(), MAX_FRAMES

        def record(data: bytes) -> None:
            """Append a Snap "frame" for each frame that `data` completes, until MAX_FRAMES is reached."""
            nonlocal remaining
            for frame in itertools.islice(dissector.feed(data), remaining):
                remaining -= 1
                details = fields | frame._asdict() | {"last": not remaining}
                self._tape.append(
                    Snap(t=self._tape.now(), source="tap", place=server, what="frame", data=details)
                )

        return record
