"""Keep the only candidate of a new cluster from campaigning before its vote request can reach anyone.

A server campaigns once it has a route, but it learns the other server's subscriptions one round trip later,
and a request sent in between is lost. So the proxy withholds the handshakes until the subscriptions are
right behind them. Runs in the proxy process (child.py); see also `natslab.servers.cluster.first_election`.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from natslab.servers.proxy.relay import Relay

_VOTE_INTEREST = b" $NRG.V._meta_"  # in the RS+ with which a server subscribes to vote requests
_TIMEOUT = 1.5  # seconds; a server closes a route that has not logged in after 2


class StartGate:
    """Withholds the data for `candidate` on its relays until every other server's interest has arrived.

    It opens once, at the latest 1.5 s after the first connection. Nothing is lost or reordered.
    """

    def __init__(self, candidate: str, relays: Iterable[Relay]) -> None:
        self.candidate = candidate
        self._relays = list(relays)
        self._missing = set(self._relays)
        self._opened = asyncio.Event()
        for relay in self._relays:
            relay.gate = self

    def inspect(self, relay: Relay, data: bytes) -> None:
        """Look for the interest in data that `relay` withholds, and open if it was the last one missing."""
        if _VOTE_INTEREST in data:
            self._missing.discard(relay)
            if not self._missing:
                self._open()

    async def wait(self) -> None:
        """Wait until the gate is open, and make it open after the timeout even if this call is cancelled."""
        asyncio.get_running_loop().call_later(_TIMEOUT, self._open)
        await self._opened.wait()

    def _open(self) -> None:
        """Remove the gate from its relays, and forward the withheld data. A second call does nothing."""
        self._opened.set()
        while self._relays:
            relay = self._relays.pop()
            relay.gate = None
            for connection in tuple(relay.connections):
                connection.apply_state()
