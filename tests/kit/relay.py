"""A relay between a client and a real server, which records what the client sends and can fail."""

import asyncio
import contextlib
import json
import re
from urllib.parse import urlsplit

from natslab.loop import run


class Relay:
    """Its port refuses connections until `listen` is called. `streams` has the bytes of each connection."""

    def __init__(self, server_url):
        self.streams, self.rejected = [], 0
        address = urlsplit(server_url)
        self._target, self._writers, self._is_rejecting = (address.hostname, address.port), set(), False
        self._listener = run(asyncio.start_server(self._serve, "127.0.0.1", 0, start_serving=False))
        self.url = f"nats://127.0.0.1:{self._listener.sockets[0].getsockname()[1]}"

    def listen(self):
        run(self._listener.start_serving())

    def drop(self, *, reject=False):
        """Close all connections. With `reject`, also close each new one, and count it in `rejected`."""

        async def close_all():
            self._is_rejecting = reject
            for writer in self._writers:
                writer.transport.abort()

        run(close_all())

    def close(self):
        async def close_listener():
            self._listener.close()

        run(close_listener())
        self.drop(reject=True)

    def list_logins(self):
        """Return the fields of each CONNECT."""
        return [json.loads(text) for text in re.findall(rb"CONNECT (.*)\r\n", b"".join(self.streams))]

    def list_payloads(self, prefix, since=0):
        """Return the one-line payloads published to a subject prefix, from connection `since` on."""
        pattern = rb"PUB " + re.escape(prefix.encode()) + rb".*\r\n(.*)\r\n"
        return [text.decode() for text in re.findall(pattern, b"".join(self.streams[since:]))]

    async def _serve(self, reader, writer):
        if self._is_rejecting:
            self.rejected += 1
            writer.close()
            return
        try:
            server_reader, server_writer = await asyncio.open_connection(*self._target)
        except ConnectionError:  # the server is down
            writer.close()
            return
        self._writers |= {writer, server_writer}
        self.streams.append(sent := bytearray())
        await asyncio.gather(_copy(reader, server_writer, sent), _copy(server_reader, writer, bytearray()))


async def _copy(reader, writer, record):
    with contextlib.closing(writer), contextlib.suppress(ConnectionError):
        while data := await reader.read(65536):
            record += data
            writer.write(data)
