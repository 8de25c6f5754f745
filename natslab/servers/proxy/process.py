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
import secrets
import signal
import sys
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeAlias, cast

import natslab
from natslab.errors import LabError, ServerError
from natslab.servers.config.topology import WireType
from natslab.servers.process.supervisor import Supervisor
from natslab.servers.proxy.ipc import AB, WORDS, Cutter, words
from natslab.servers.proxy.relay import Counts, State

if TYPE_CHECKING:
    from natslab.servers.proxy.link import Link

Where: TypeAlias = Callable[[str, WireType], Awaitable[int | None]]

_CHILD = """\
import sys
sys.path.append(sys.argv[1])
from natslab.servers.proxy import child
child.main(sys.argv[2])
"""
_ANSWER = 5.0  # seconds; a reply takes 0.2 ms, or 80 ms while the process is starting
_AGAIN = 0.5  # seconds
_READ = 256 * 1024  # bytes


class Carrier(asyncio.BufferedProtocol):
    """A handle on the proxy process, which starts when the first link opens. Use it on natslab's loop.

    `find_port(name, type)` returns a server's port, or None if it is not listening; it may wait while the
    server starts. The control socket is created in the private `folder`.
    """

    def __init__(self, find_port: Where, supervisor: Supervisor, folder: Path) -> None:
        self._where = find_port
        self._supervisor = supervisor
        self._folder = folder
        self._links: dict[int, Link] = {}
        self._numbers: dict[Link, int] = {}
        self._last = 0
        #: The process id; 0 when there is none.
        self.pid = 0
        self._gone: asyncio.Future[None] | None = None  # done when the process has exited
        self._there: asyncio.Future[None] | None = None  # done when it has connected
        self._transport: asyncio.Transport | None = None
        self._cutter = Cutter(self._came)
        self._buffer = memoryview(bytearray(_READ))
        self._asked: dict[int, asyncio.Future[dict[str, Any]]] = {}
        self._no = 0
        self._starting = asyncio.Lock()
        self._closed = False
        self._tasks: set[asyncio.Task[None]] = set()

    # links

    def add(self, link: Link) -> None:
        """Register a new link. It refuses connections until `set_state` opens it."""
        self._last += 1
        self._links[self._last] = link
        self._numbers[link] = self._last
        self._lay(link)

    async def turn(self, link: Link, state: State, delay: float = 0.0) -> None:
        """Set a link's state and delay in the proxy; `link` is updated on return. Raises ServerError."""
        await self._ask("turn", link, state=state, delay=delay)

    async def remove(self, link: Link) -> None:
        """Close a link in the proxy, mark it as removed, and unregister it."""
        with contextlib.suppress(LabError):
            if self._transport is not None:
                await self.turn(link, "removed")
        if link.state != "removed":
            link.turned("removed", 0.0, False)
        self._links.pop(self._numbers.pop(link, 0), None)

    async def counts(self, link: Link) -> Counts:
        """Return a link's message and byte counts since this proxy process started. Raises ServerError."""
        return Counts(*(await self._ask("counts", link))["counts"])

    async def sync(self) -> None:
        """Wait until listeners have received every message that has crossed a link so far."""
        if self._transport is not None:
            with contextlib.suppress(LabError):
                await self._ask("sync")

    def want(self, link: Link) -> None:
        """Send the proxy the message prefixes and sampling mode that a link's listeners now want."""
        if self._transport is not None and link in self._numbers:
            prefixes = [prefix.decode() for prefix in link.wanted]
            self._say(0, "want", self._numbers[link], want=prefixes, sampled=link.sampled)

    async def close(self) -> None:
        """Kill the proxy process permanently, which closes all its connections."""
        self._closed = True
        for task in tuple(self._tasks):
            task.cancel()
        async with self._starting:
            await self._end()

    # the process

    async def _ask(self, op: str, link: Link | None = None, **body: object) -> dict[str, Any]:
        """Send a request to the proxy, starting it if necessary, and return the reply.

        Raises LabError if the link or the proxy is closed, and ServerError after 5 s without a reply.
        """
        async with self._starting:
            if self._closed or (link is not None and link not in self._numbers):
                subject = "A wire of this lab" if link is None else f"{link.said[0].upper()}{link.said[1:]}"
                raise LabError(f"{subject} is no more.", "See: %natslab status")
            if self._transport is None:
                await self._start()
        self._no += 1
        request_id = self._no
        reply: asyncio.Future[dict[str, Any]] = asyncio.get_running_loop().create_future()
        self._asked[request_id] = reply
        try:
            self._say(request_id, op, 0 if link is None else self._numbers[link], **body)
            async with asyncio.timeout(_ANSWER):
                return await reply
        except TimeoutError:
            raise ServerError(
                "The process that carries the wires of this lab does not answer.",
                "Run `%natslab down`, then `%natslab up --servers 3`.",
            ) from None
        finally:
            self._asked.pop(request_id, None)

    def _say(self, no: int, op: str, link: int, **body: object) -> None:
        """Send a control frame with request ID `no` (0: no reply) to the proxy, if it is connected."""
        if self._transport is not None:
            self._transport.write(words(id=no, op=op, link=link, **body))

    async def _start(self) -> None:
        """Start the proxy process, wait for it to connect, and send it all links. Raises ServerError."""
        loop = asyncio.get_running_loop()
        connected = self._there = loop.create_future()
        exited: asyncio.Future[None] = loop.create_future()

        def on_event(event: str, code: int) -> None:
            if event in ("exited", "lost") and not exited.done():
                exited.set_result(None)

        # A unique socket name per start, so that a late process cannot replace a newer one.
        path = self._folder / f"wires-{secrets.token_hex(4)}"
        root = str(Path(natslab.__file__).parents[1])
        try:
            server = await loop.create_unix_server(lambda: self, str(path))
        except OSError as e:
            raise ServerError(
                f"The wires of this lab cannot be reached in {self._folder}: {e}.",
                "Let TMPDIR be a folder with a shorter name, and try again.",
            ) from None
        self._cutter = Cutter(self._came)
        try:
            # -I -S: ignore the user's environment
            argv = [sys.executable, "-I", "-S", "-c", _CHILD, root, str(path)]
            self.pid = await self._supervisor.start(argv, self._folder / "wires", None, on_event)
            self._gone = exited
            await asyncio.wait({connected, exited}, timeout=_ANSWER, return_when=asyncio.FIRST_COMPLETED)
            if not connected.done():
                await self._end()
                output = (self._folder / "wires").read_text(errors="replace").strip().split("\n")[-1]
                raise ServerError(
                    f"The process that carries the wires did not start: {output or 'it does not answer'}.",
                    "End other programs, and try again.",
                )
        finally:
            server.close()
            path.unlink(missing_ok=True)
        for link in self._numbers:
            self._lay(link)
            self.want(link)

    def _lay(self, link: Link) -> None:
        """Tell the proxy to create the relay for a link."""
        serialize = link.type == "route"
        self._say(0, "lay", self._numbers[link], names=link.names, ports=link.ports, once=serialize)

    async def _end(self) -> None:
        """Abort the control connection and kill the proxy process."""
        transport, self._transport = self._transport, None
        if transport is not None:
            transport.abort()
        pid, exited, self.pid, self._gone = self.pid, self._gone, 0, None
        await self._kill(pid, exited)

    async def _kill(self, pid: int, exited: asyncio.Future[None] | None) -> None:
        """Kill the process `pid` and wait for `exited`; do nothing if that is None."""
        if exited is not None:
            with contextlib.suppress(ServerError):  # the supervisor has died, and the proxy with it
                await self._supervisor.signal(pid, signal.SIGKILL)
                await exited

    # asyncio callbacks

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Store the transport, and signal that the proxy has connected."""
        self._transport = cast(asyncio.Transport, transport)
        if self._there is not None and not self._there.done():
            self._there.set_result(None)

    def get_buffer(self, sizehint: int) -> memoryview:
        """Return the reusable read buffer."""
        return self._buffer

    def buffer_updated(self, nbytes: int) -> None:
        """Decode the bytes read from the proxy, and handle each complete frame."""
        self._cutter.feed(bytes(self._buffer[:nbytes]))

    def connection_lost(self, exc: Exception | None) -> None:
        """Handle the proxy's death: fail pending requests, mark links as disconnected, schedule a restart.

        Does nothing if natslab closed the connection itself.
        """
        if self._closed or self._transport is None:
            return
        self._transport = None
        pid, exited, self.pid, self._gone = self.pid, self._gone, 0, None
        for reply in self._asked.values():
            if not reply.done():
                reply.set_exception(
                    ServerError(
                        "The process that carries the wires of this lab has died.",
                        "Another takes over; try again.",
                    )
                )
        for link in tuple(self._numbers):
            if link.connected:
                link.turned(link.state, link.delay, False)
        self._later(self._take_over(pid, exited))

    async def _take_over(self, pid: int, exited: asyncio.Future[None] | None) -> None:
        """Kill the old proxy process, wait 0.5 s, and restore every link's state in a new one."""
        await self._kill(pid, exited)
        await asyncio.sleep(_AGAIN)
        for link in tuple(self._numbers):
            with contextlib.suppress(LabError):
                await link.restore()

    # frames from the proxy

    def _came(self, kind: int, link_id: int, at: float, line: bytes, body: bytes, count: int) -> None:
        """Dispatch a frame from the proxy: a server message, a reply, a port request or a link state."""
        if kind != WORDS:
            link = self._links.get(link_id)
            if link is not None:
                src, dst = link.names if kind == AB else link.names[::-1]
                link.came(src, dst, line, body, at, count)
            return
        message = json.loads(line)
        link = self._links.get(message.get("link", 0))
        if "id" in message:
            reply = self._asked.get(message["id"])
            if reply is not None and not reply.done():
                reply.set_result(message)
        elif link is None:
            return
        elif "dial" in message:
            self._later(self._dial(message["dial"], message["link"], link.type, message["name"]))
        else:
            link.turned(message["state"], message["delay"], message["connected"])

    async def _dial(self, request_id: int, link_id: int, type: WireType, name: str) -> None:
        """Look up the port of server `name`, and send it (or None) as the reply to the proxy's request."""
        port = None
        with contextlib.suppress(LabError):  # the server did not start
            port = await self._where(name, type)
        self._say(0, "dialled", link_id, dial=request_id, port=port)

    def _later(self, coro: Any) -> None:
        """Run a coroutine as a background task that `close` cancels."""
        task = asyncio.get_running_loop().create_task(coro)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
