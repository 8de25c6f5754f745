"""The ports of lab servers that are down. Whatever else answers there is not the lab.

The system keeps other programs off such a port where it can. In any case, natslab's clients do not log in.
"""

from __future__ import annotations

import contextlib
import errno
import socket
from collections.abc import Iterable

from natslab._system.sockets import hold_port, release_port

_HOSTS = ("127.0.0.1", "localhost")
_vacant: set[int] = set()


class VacantPorts:
    """The ports that one server has left, and to which it may return."""

    def __init__(self) -> None:
        self._sockets: dict[int, socket.socket | None] = {}

    def hold(self, ports: Iterable[int]) -> None:
        """Keep the ports refusing connections until `release`."""
        for port in set(ports) - self._sockets.keys():
            _vacant.add(port)
            self._sockets[port] = None
            with contextlib.suppress(OSError):  # it is taken already
                self._sockets[port] = hold_port(("127.0.0.1", port))

    def release(self) -> None:
        """Let any program have the ports again."""
        while self._sockets:
            port, sock = self._sockets.popitem()
            _vacant.discard(port)
            if sock is not None:
                release_port(sock)


def refuse_if_vacant(host: str | None, port: int | None) -> None:
    """Raise ConnectionRefusedError if this is the address of a lab server that is down."""
    if host in _HOSTS and port in _vacant:
        raise ConnectionRefusedError(errno.ECONNREFUSED, f"The lab's server on port {port} is down")
