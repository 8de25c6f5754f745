"""Start and control a lab's proxy process.

The links are not relayed in the kernel, where a busy cell would delay every message, RAFT heartbeats
included. The supervisor starts the proxy as it does the servers, so it exits with them and shares their CPU
time on Linux. (In its own session it preempted them whenever it had data, and three replicas stored 3,500
messages a second instead of 11,000; measured on two cores.)
If the proxy dies, its connections break and a new one is started.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeAlias, cast

from natslab.errors import LabError, ServerError
from natslab.servers.config.topology import LinkType
from natslab.servers.process.helper import HelperProcess
from natslab.servers.process.supervisor import PROCESS_TIMEOUT, Supervisor
from natslab.servers.proxy.ipc import AB, CONTROL, FrameDecoder, encode_control
from natslab.servers.proxy.relay import Counts, State

if TYPE_CHECKING:
    from natslab.servers.proxy.link import Link

PortFinder: TypeAlias = Callable[[str, LinkType], Awaitable[int | None]]

_CHILD_MODULE = "natslab.servers.proxy.child"
_RESTART_DELAY = 0.5  # seconds
_READ_SIZE = 256 * 1024  # bytes


class ProxyProcess(asyncio.BufferedProtocol):
    """A handle on the proxy process, which starts when the first link opens. Use it on natslab's loop.

    `find_port(name, type)` returns a server's port, or None if it is not listening; it may wait while the
    server starts. The control socket is created in the private `folder`.
    """

    def __init__(self, find_port: PortFinder, supervisor: Supervisor, folder: Path) -> None:
        self._find_port = find_port
        self._supervisor = supervisor
        self._folder = folder
        self._links: dict[int, Link] = {}
        self._link_ids: dict[Link, int] = {}
        self._last_link_id = 0
        self._process: HelperProcess | None = None
        self._transport: asyncio.Transport | None = None
        self._decoder = FrameDecoder(self._handle_frame)
        self._buffer = memoryview(bytearray(_READ_SIZE))
        self._pending: dict[int, asyncio.Future[dict[str, Any]]] = {}
        self._last_request_id = 0
        self._start_lock = asyncio.Lock()
        self._closed = False
        self._tasks: set[asyncio.Task[None]] = set()

    @property
    def pid(self) -> int:
        """The process ID; 0 when there is no process."""
        return self._process.pid if self._process else 0

    # links

    def add(self, link: Link) -> None:
        """Register a new link. It refuses connections until `set_state` opens it.

        If the proxy is running, it is told to create the relay.
        """
        self._last_link_id += 1
        self._links[self._last_link_id] = link
        self._link_ids[link] = self._last_link_id
        self._send_link(link)

    async def set_state(self, link: Link, state: State, delay: float = 0.0) -> None:
        """Set a link's state and delay in the proxy; `link` is updated on return. Raises ServerError.

        Starts the proxy process if necessary.
        """
        await self._request("turn", link, state=state, delay=delay)

    async def remove(self, link: Link) -> None:
        """Close a link in the proxy, mark it as removed, and unregister it."""
        with contextlib.suppress(LabError):
            if self._transport is not None:
                await self.set_state(link, "removed")
        if link.state != "removed":
            link.update_state("removed", 0.0, False)
        self._links.pop(self._link_ids.pop(link, 0), None)

    async def counts(self, link: Link) -> Counts:
        """Return a link's message and byte counts since this proxy process started. Raises ServerError.

        Starts the proxy process if necessary.
        """
        return Counts(*(await self._request("counts", link))["counts"])

    async def sync(self) -> None:
        """Wait until listeners have received every message that has crossed a link so far.

        Returns at once if the proxy is not running, and silently if it does not reply.
        """
        if self._transport is not None:
            with contextlib.suppress(LabError):
                await self._request("sync")

    def update_filter(self, link: Link) -> None:
        """Send the proxy the message prefixes and sampling mode that a link's listeners now want.

        Does nothing if the proxy is not running or the link is not registered.
        """
        if self._transport is not None and link in self._link_ids:
            prefixes = [prefix.decode() for prefix in link.prefixes]
            self._send(0, "want", self._link_ids[link], want=prefixes, sampled=link.sampled)

    async def add_gate(self, candidate: str) -> None:
        """Put a `StartGate` on the links of a server that has not started yet. Raises ServerError.

        Does nothing if the proxy is not running.
        """
        if self._transport is not None:
            self._send(0, "gate", 0, candidate=candidate)
            await self._request("sync")

    async def close(self) -> None:
        """Kill the proxy process permanently, which closes all its connections; cancel background tasks."""
        self._closed = True
        for task in tuple(self._tasks):
            task.cancel()
        async with self._start_lock:
            await self._stop()

    # the process

    async def _request(self, op: str, link: Link | None = None, **body: object) -> dict[str, Any]:
        """Send a request to the proxy, starting it if necessary, and return the reply.

        Raises LabError if the link or the proxy is closed, and ServerError if it does not reply.
        """
        async with self._start_lock:
            if self._closed or (link is not None and link not in self._link_ids):
                subject = (
                    "The link" if link is None else f"{link.description[0].upper()}{link.description[1:]}"
                )
                raise LabError(
                    f"{subject} no longer exists.",
                    "To see the current state of the lab, run: %natslab status",
                )
            if self._transport is None:
                await self._start()
        self._last_request_id += 1
        request_id = self._last_request_id
        reply: asyncio.Future[dict[str, Any]] = asyncio.get_running_loop().create_future()
        self._pending[request_id] = reply
        try:
            self._send(request_id, op, 0 if link is None else self._link_ids[link], **body)
            async with asyncio.timeout(PROCESS_TIMEOUT):
                return await reply
        except TimeoutError:
            raise ServerError(
                "The proxy process for this lab's server links is not responding.",
                "Run `%natslab down`, then `%natslab up --servers 3`.",
            ) from None
        finally:
            self._pending.pop(request_id, None)

    def _send(self, request_id: int, op: str, link: int, **body: object) -> None:
        """Send a control frame with `request_id` (0: no reply) to the proxy, if it is connected."""
        if self._transport is not None:
            self._transport.write(encode_control(id=request_id, op=op, link=link, **body))

    async def _start(self) -> None:
        """Start the proxy process, wait for it to connect, and send it all links. Raises ServerError."""
        process = HelperProcess(self._supervisor)
        await process.start(_CHILD_MODULE, self._folder / "wires", "The proxy process for the server links")
        self._process, self._decoder = process, FrameDecoder(self._handle_frame)
        await asyncio.get_running_loop().create_unix_connection(lambda: self, sock=process.connection)
        for link in self._link_ids:
            self._send_link(link)
            self.update_filter(link)

    def _send_link(self, link: Link) -> None:
        """Tell the proxy, if it is connected, to create the relay for a link."""
        serialize = link.type == "route"
        self._send(0, "lay", self._link_ids[link], names=link.names, ports=link.ports, once=serialize)

    async def _stop(self) -> None:
        """Abort the control connection and kill the proxy process."""
        transport, self._transport = self._transport, None
        if transport is not None:
            transport.abort()
        process, self._process = self._process, None
        if process is not None:
            await process.kill()

    # asyncio callbacks

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Store the transport."""
        self._transport = cast(asyncio.Transport, transport)

    def get_buffer(self, sizehint: int) -> memoryview:
        """Return the reusable read buffer."""
        return self._buffer

    def buffer_updated(self, nbytes: int) -> None:
        """Decode the bytes read from the proxy, and handle each complete frame."""
        self._decoder.feed(bytes(self._buffer[:nbytes]))

    def connection_lost(self, exc: Exception | None) -> None:
        """Handle the proxy's death: fail pending requests, mark links as disconnected, schedule a restart.

        Does nothing if natslab closed the connection itself.
        """
        if self._closed or self._transport is None:
            return
        self._transport = None
        process, self._process = self._process, None
        for reply in self._pending.values():
            if not reply.done():
                reply.set_exception(
                    ServerError(
                        "The proxy process for this lab's server links has died.",
                        "A new proxy process is starting. Try again in a moment.",
                    )
                )
        for link in tuple(self._link_ids):
            if link.connected:
                link.update_state(link.state, link.delay, False)
        self._spawn(self._restart(process))

    async def _restart(self, process: HelperProcess | None) -> None:
        """Kill the old proxy process, wait 0.5 s, and restore every link's state in a new one."""
        if process is not None:
            await process.kill()
        await asyncio.sleep(_RESTART_DELAY)
        for link in tuple(self._link_ids):
            with contextlib.suppress(LabError):
                await link.restore()

    # frames from the proxy

    def _handle_frame(self, kind: int, link_id: int, at: float, line: bytes, body: bytes, count: int) -> None:
        """Dispatch a frame from the proxy: a server message, a reply, a port request or a link state.

        These go to the link's listeners, the waiting request, a background task that sends the port, and
        `Link.update_state`. Frames of unknown links are ignored.
        """
        if kind != CONTROL:
            link = self._links.get(link_id)
            if link is not None:
                src, dst = link.names if kind == AB else link.names[::-1]
                link.dispatch(src, dst, line, body, at, count)
            return
        message = json.loads(line)
        link = self._links.get(message.get("link", 0))
        if "id" in message:
            reply = self._pending.get(message["id"])
            if reply is not None and not reply.done():
                reply.set_result(message)
        elif link is None:
            return
        elif "dial" in message:
            self._spawn(self._send_port(message["dial"], message["link"], link.type, message["name"]))
        else:
            link.update_state(message["state"], message["delay"], message["connected"])

    async def _send_port(self, request_id: int, link_id: int, type: LinkType, name: str) -> None:
        """Look up the port of server `name`, and send it (or None) as the reply to the proxy's request."""
        port = None
        with contextlib.suppress(LabError):  # the server did not start
            port = await self._find_port(name, type)
        self._send(0, "dialled", link_id, dial=request_id, port=port)

    def _spawn(self, coro: Any) -> None:
        """Run a coroutine as a background task that `close` cancels."""
        task = asyncio.get_running_loop().create_task(coro)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
