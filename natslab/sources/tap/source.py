"""Leads named clients through taps, and puts what passes on the tape as the Snap "frame"."""

from __future__ import annotations

import functools
import itertools

from natslab.clients.registry import ClientRegistry
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.proxy.tap import Sees, Tap
from natslab.sources.tap.dissector import Dissector
from natslab.tape.event import Snap
from natslab.tape.tape import Tape

FRAMES = 1000  # that are told of one direction of a connection; the rest passes unseen


class Taps:
    """One tap for each tapped client and server; none before somebody asks."""

    def __init__(self, fleet: Fleet, hub: ClientRegistry, tape: Tape) -> None:
        self._fleet = fleet
        self._hub = hub
        self._tape = tape
        self._taps: list[Tap] = []
        self._numbers = itertools.count(1)

    async def add(self, *clients: str) -> None:
        """From now on, clients of these names connect through a tap."""
        for client, server in itertools.product(clients, self._fleet.servers.values()):
            detours = self._hub.detours.setdefault(client, {})
            if (url := f"nats://127.0.0.1:{server.port}") not in detours:
                tap = Tap(server.port, functools.partial(self._called, client, server.name))
                detours[url] = f"nats://127.0.0.1:{await tap.open()}"
                self._taps.append(tap)

    async def stop(self) -> None:
        """Close them all."""
        while self._taps:
            self._taps.pop().close()

    def _called(self, client: str, server: str) -> tuple[Sees, Sees]:
        who = {"connection": next(self._numbers), "client": client}
        return self._teller(server, who | {"sent": True}), self._teller(server, who | {"sent": False})

    def _teller(self, server: str, who: dict[str, object]) -> Sees:
        dissector, left = Dissector(), FRAMES

        def sees(data: bytes) -> None:
            nonlocal left
            for frame in itertools.islice(dissector.feed(data), left):
                left -= 1
                told = who | frame._asdict() | {"last": not left}
                self._tape.append(
                    Snap(t=self._tape.now(), source="tap", place=server, what="frame", data=told)
                )

        return sees
