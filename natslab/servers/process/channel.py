"""The protocol between natslab and its proxy processes, which is the same at both ends of their socket.

A frame holds a request `[id, method, arguments]` or a reply `[id, result]` as JSON, or data in a format of
the proxy's own. A request with the ID 0 gets no reply. All frames arrive in the order in which they were
queued. Little is imported, so that the proxies start quickly.
"""

from __future__ import annotations

import asyncio
import itertools
import json
from collections import deque
from collections.abc import Callable, Coroutine
from struct import Struct
from typing import Any, cast

from natslab._system.channels import Listener
from natslab._system.clock import make_time_precise, make_timers_precise
from natslab._system.loops import new_event_loop
from natslab._system.python import exit_at_once

_DATA, _REQUEST, _REPLY = range(3)  # kinds of frame
_HEADER = Struct("<BI")  # kind, size of the content
_READ_SIZE = 256 * 1024  # bytes


class Disconnected(ConnectionError):
    """The socket was closed before the reply to a request arrived."""


class Channel(asyncio.BufferedProtocol):
    """One end of the socket. A subclass defines the methods that the other end may call."""

    def __init__(self) -> None:
        self.disconnected = asyncio.Event()
        self._transport: asyncio.Transport | None = None
        self._buffer = memoryview(bytearray(_READ_SIZE))
        self._inbox = bytearray()  # the start of an incomplete frame
        self._frames: deque[tuple[int, bytes]] = deque()  # complete, but not handled yet
        self._outbox: list[bytes] = []
        self._request_ids = itertools.count(1)
        self._pending: dict[int, asyncio.Future[Any]] = {}
        self._tasks: set[asyncio.Task[Any]] = set()

    # sending

    async def request(self, op: str, /, **arguments: Any) -> Any:
        """Call the other end's method `op`, and return its result. Raises Disconnected."""
        if self._transport is None:
            raise Disconnected
        request_id = next(self._request_ids)
        reply = self._pending[request_id] = asyncio.get_running_loop().create_future()
        try:
            self._send(_REQUEST, request_id, op, arguments)
            return await reply
        finally:
            del self._pending[request_id]

    def post(self, op: str, /, **arguments: Any) -> None:
        """Call the other end's method `op` without waiting; do nothing if it is not connected."""
        self._send(_REQUEST, 0, op, arguments)

    def queue_data(self, data: bytes) -> None:
        """Queue `data` for the other end's `handle_data`, until the next `flush`, request or reply."""
        self._outbox += _HEADER.pack(_DATA, len(data)), data

    def flush(self) -> None:
        """Write the queued frames without blocking; drop them if the other end is gone."""
        if self._outbox and self._transport is not None and not self._transport.is_closing():
            self._transport.write(b"".join(self._outbox))
        self._outbox.clear()

    def _send(self, kind: int, *fields: object) -> None:
        """Write a request or a reply now, after the queued data."""
        content = json.dumps(fields).encode()
        self._outbox += _HEADER.pack(kind, len(content)), content
        self.flush()

    # receiving

    def handle_request(self, op: str, arguments: dict[str, Any]) -> Any:
        """Return the result of a request, or a coroutine that returns it."""
        return getattr(self, op)(**arguments)

    def handle_data(self, data: bytes) -> None:
        """Process what the other end has passed to `queue_data`."""
        raise NotImplementedError

    def _handle_control(self, kind: int, content: bytes) -> None:
        """Pass a reply to its waiting request, or carry out a request and reply to it."""
        request_id, *fields = json.loads(content)
        if kind == _REPLY:
            if (future := self._pending.get(request_id)) and not future.done():
                future.set_result(fields[0])
            return
        transport = self._transport

        def reply(result: object) -> None:
            if request_id and self._transport is transport:  # a restarted process reuses the IDs
                self._send(_REPLY, request_id, result)

        result = self.handle_request(*fields)
        if isinstance(result, Coroutine):
            self._spawn(result).add_done_callback(
                lambda task: None if task.cancelled() else reply(task.result())
            )
        else:
            reply(result)

    def _spawn(self, coroutine: Coroutine[Any, Any, Any]) -> asyncio.Task[Any]:
        """Start a task, and keep it in `_tasks` until it is done."""
        task = asyncio.create_task(coroutine)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    # asyncio callbacks

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Store the transport, and drop any incomplete frame of an earlier connection."""
        self._transport = cast(asyncio.Transport, transport)
        self._inbox.clear()
        self.disconnected.clear()

    def get_buffer(self, sizehint: int) -> memoryview:
        """Return the reusable read buffer."""
        return self._buffer

    def buffer_updated(self, nbytes: int) -> None:
        """Handle each complete frame. A handler may read further frames, which keep their order."""
        self._inbox += self._buffer[:nbytes]
        position = 0
        with memoryview(self._inbox) as inbox:
            while (start := position + _HEADER.size) <= len(inbox):
                kind, size = _HEADER.unpack_from(inbox, position)
                if start + size > len(inbox):
                    break
                position = start + size
                self._frames.append((kind, inbox[start:position].tobytes()))
        del self._inbox[:position]
        while self._frames:
            kind, content = self._frames.popleft()
            try:
                if kind == _DATA:
                    self.handle_data(content)
                else:
                    self._handle_control(kind, content)
            except Exception as e:  # asyncio would close the socket, and the proxy with it
                asyncio.get_running_loop().call_exception_handler(
                    {"message": "a proxy's frame could not be handled", "exception": e}
                )

    def connection_lost(self, exc: Exception | None) -> None:
        """Fail the waiting requests, and set `disconnected`."""
        self._transport = None
        for future in self._pending.values():
            if not future.done():
                future.set_exception(Disconnected())
        self.disconnected.set()


def serve(make_channel: Callable[[], Channel], path: str) -> None:
    """Connect a channel to natslab's listener at `path`; exit without cleanup when that closes."""

    async def run() -> None:
        _, channel = await asyncio.get_running_loop().create_connection(
            make_channel, sock=Listener.connect(path)
        )
        await channel.disconnected.wait()

    make_time_precise()
    make_timers_precise()
    new_event_loop().run_until_complete(run())
    exit_at_once()
