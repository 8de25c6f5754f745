"""A network tap: a relay between clients and one server that passes a copy of the data to observers."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable

from natslab.servers.process.ports import free_port
from natslab.servers.proxy.port import LOCALHOST

Observer = Callable[[bytes], None]


class Tap:
    """A relay to the server at `port`.

    For each connection, `on_connect()` returns the observers of (the client's data, the server's data).
    """

    def __init__(self, port: int, on_connect: Callable[[], tuple[Observer, Observer]]) -> None:
        self._port = port
        self._on_connect = on_connect
        self._writers: set[asyncio.StreamWriter] = set()

    async def open(self) -> int:
        """Start listening on 127.0.0.1, and return the port."""
        self._listener = await asyncio.start_server(self._relay, LOCALHOST, free_port())
        return int(self._listener.sockets[0].getsockname()[1])

    def close(self) -> None:
        """Stop listening and abort all connections."""
        self._listener.close()
        for writer in tuple(self._writers):
            writer.transport.abort()

    async def _relay(self, from_client: asyncio.StreamReader, to_client: asyncio.StreamWriter) -> None:
        """Connect an accepted client to the server, and copy data both ways until they disconnect.

        Calls `on_connect` for the observers of the data. If the server cannot be reached, the client is
        silently closed.
        """
        with contextlib.closing(to_client), contextlib.suppress(OSError):
            from_server, to_server = await asyncio.open_connection(LOCALHOST, self._port)
            up, down = self._on_connect()
            await asyncio.gather(
                self._pump(from_client, to_server, up), self._pump(from_server, to_client, down)
            )

    async def _pump(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, observe: Observer
    ) -> None:
        """Copy data from `reader` to `observe` and then to `writer` until EOF; then close `writer`."""
        self._writers.add(writer)
        with contextlib.closing(writer), contextlib.suppress(OSError):
            while data := await reader.read(1 << 16):
                observe(data)  # first, so that the tape has the data before it takes effect
                writer.write(data)
                await writer.drain()
        self._writers.discard(writer)
