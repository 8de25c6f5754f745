"""A port on 127.0.0.1 that keeps its number whether it accepts or refuses connections.

Two processes share it: natslab holds the number, and the proxy listens on it.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable

from natslab._system.sockets import bind_reserved_port
from natslab.servers.process.ports import free_port

LOCALHOST = "127.0.0.1"


class PortReservation:
    """Holds a port `number`. On Linux, no other program gets it even while nothing listens on it."""

    def __init__(self) -> None:
        self.number = free_port()
        self._socket = bind_reserved_port((LOCALHOST, self.number), listens=False)

    def release(self) -> None:
        """Give up the reservation."""
        self._socket.close()


class PortListener:
    """A listener on a reserved port that can be opened and closed repeatedly. Initially closed."""

    def __init__(self, port: int) -> None:
        self._port = port
        self._server: asyncio.Server | None = None

    async def open(self, factory: Callable[[], asyncio.BaseProtocol]) -> None:
        """Start accepting connections, unless already open. `factory` creates the protocol for each."""
        if self._server is None:
            self._server = await asyncio.get_running_loop().create_server(
                factory, sock=bind_reserved_port((LOCALHOST, self._port), listens=True)
            )

    async def close(self) -> None:
        """Refuse new connections; existing ones stay open."""
        if self._server is None:
            return
        server, self._server = self._server, None
        # asyncio sets up an accepted socket one iteration later, and mishandles it if its server has closed.
        with contextlib.closing(server):
            asyncio.get_running_loop().remove_reader(server.sockets[0].fileno())
            await asyncio.sleep(0)
