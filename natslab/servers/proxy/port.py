"""A port on 127.0.0.1 that stays reserved whether or not it accepts connections.

Two processes share it: natslab holds the number, and the proxy listens on it.
"""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Callable

from natslab.servers.process.ports import free_port

LOCALHOST = "127.0.0.1"


class PortReservation:
    """Holds a port `number`, so that no other program gets it even while nothing listens on it."""

    def __init__(self) -> None:
        self._socket = _bind_socket(free_port())  # never listens
        self.number: int = self._socket.getsockname()[1]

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
                factory, sock=_bind_socket(self._port)
            )

    def close(self) -> None:
        """Refuse new connections; existing ones stay open."""
        if self._server is not None:
            self._server.close()
            self._server = None


def _bind_socket(port: int) -> socket.socket:
    """Return a TCP socket bound to `port` on 127.0.0.1, with SO_REUSEPORT."""
    # Name the protocol, or asyncio does not set TCP_NODELAY and each reply is 40 ms late (measured).
    sock = socket.socket(socket.AF_INET, socket.SOCK_STREAM, socket.IPPROTO_TCP)
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
    sock.bind((LOCALHOST, port))
    return sock
