"""A network tap: a relay between clients and one server, which shows a copy of what it passes on."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable

from natslab.servers.proxy.port import LOCALHOST

Sees = Callable[[bytes], None]


class Tap:
    """Leads to the server at `port`. For each connection `called` says who sees client, and server."""

    def __init__(self, port: int, called: Callable[[], tuple[Sees, Sees]]) -> None:
        self._port = port
        self._called = called
        self._ends: set[asyncio.StreamWriter] = set()

    async def open(self) -> int:
        """Begin to listen on 127.0.0.1; returns the port."""
        self._listener = await asyncio.start_server(self._relay, LOCALHOST, 0)
        return int(self._listener.sockets[0].getsockname()[1])

    def close(self) -> None:
        """End, with all connections."""
        self._listener.close()
        for end in tuple(self._ends):
            end.transport.abort()

    async def _relay(self, from_client: asyncio.StreamReader, to_client: asyncio.StreamWriter) -> None:
        with contextlib.closing(to_client), contextlib.suppress(OSError):
            from_server, to_server = await asyncio.open_connection(LOCALHOST, self._port)
            up, down = self._called()
            await asyncio.gather(
                self._pump(from_client, to_server, up), self._pump(from_server, to_client, down)
            )

    async def _pump(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, sees: Sees) -> None:
        self._ends.add(writer)
        with contextlib.closing(writer), contextlib.suppress(OSError):
            while data := await reader.read(1 << 16):
                sees(data)  # first: what had an effect is on the tape
                writer.write(data)
                await writer.drain()
        self._ends.discard(writer)
