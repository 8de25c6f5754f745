"""The data path of a link: forward, hold, delay or refuse bytes, and inspect them afterwards.

Runs in the proxy process (child.py), independently of the rest of natslab.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Literal, TypeAlias

from natslab.servers.proxy.connection import ConnectionEnd, ProxiedConnection
from natslab.servers.proxy.gate import StartGate
from natslab.servers.proxy.port import LOCALHOST, PortListener

State: TypeAlias = Literal["open", "cut", "held", "delayed", "removed"]

_CONNECT_TIMEOUT = 2.0  # seconds
_HANDSHAKE_TIMEOUT = 0.25  # seconds that one dial may hold up the other server's; measured 0.01
_READ_SIZE = 128 * 1024  # bytes


@dataclass
class Counts:
    """The exact bytes and complete messages that have entered a link, from a to b and from b to a."""

    ab_msgs: int = 0
    ba_msgs: int = 0
    ab_bytes: int = 0
    ba_bytes: int = 0


class Relay:
    """The proxy's side of the link between the servers `a` and `b`. Initially cut.

    `ports` has the port that each server dials to reach the other; a leafnode's hub has none. `serialize`
    allows only one dial at a time. `find_port(name)` returns a server's own port or None, and may wait.
    `on_change` is called when `state`, `delay` or `connected` changes, and `on_message(relay, sender, line,
    body)` for each message that matches `prefixes`.
    """

    def __init__(
        self,
        ports: dict[str, int],
        names: tuple[str, str],
        *,
        serialize: bool,
        find_port: Callable[[str], Awaitable[int | None]],
        on_change: Callable[[Relay], None],
        on_message: Callable[[Relay, str, bytes, bytes], None],
    ) -> None:
        self.a, self.b = names
        self.state: State = "cut"
        self.delay = 0.0  # seconds each way, while delayed
        self.connected = False  # whether both servers have sent data on an open connection
        self.prefixes: tuple[bytes, ...] = ()  # the message prefixes that have listeners (see framing)
        # Shared, since each read is consumed at once. Without it asyncio allocates 256 kB per read
        # (measured).
        self.buffer = memoryview(bytearray(_READ_SIZE))
        self.gate: StartGate | None = None  # only while a new cluster forms
        self.connections: set[ProxiedConnection] = set()
        self._find_port = find_port
        self._on_change = on_change
        self._on_message = on_message
        self._listeners = {name: PortListener(port) for name, port in ports.items()}
        self._closed_counts = Counts()
        # Both servers of a route dial, and they keep one connection. If the dials overlap, each may keep a
        # different one, which leaves them disconnected for a second (measured).
        self._dial_lock = asyncio.Lock() if serialize else None

    @property
    def counts(self) -> Counts:
        """The message and byte totals in each direction, over closed and open connections."""
        closed = self._closed_counts
        total = Counts(closed.ab_msgs, closed.ba_msgs, closed.ab_bytes, closed.ba_bytes)
        for connection in self.connections:
            connection.add_to(total)
        return total

    async def set_state(self, state: State, delay: float = 0.0) -> None:
        """Switch to `state` and call `on_change`.

        "cut" and "removed" close the ports and reset all connections. Other states open the ports and forward
        the queued data that is due.
        """
        if state in ("cut", "removed"):
            for listener in self._listeners.values():
                await listener.close()
            self.connected = False  # reported together with the state
            self.state, self.delay = state, 0.0
            for connection in tuple(self.connections):
                connection.reset()
        else:
            for name, listener in self._listeners.items():
                far = self.b if name == self.a else self.a
                await listener.open(lambda near=name, far=far: self._accept(near, far))  # type: ignore[misc]
            self.state, self.delay = state, delay
            for connection in tuple(self.connections):
                connection.apply_state()
        self._on_change(self)

    def _accept(self, near: str, far: str) -> asyncio.BaseProtocol:
        """Register a new connection from server `near` to `far`, and return its dialling end's protocol."""
        connection = ProxiedConnection(self, near, far)
        self.connections.add(connection)
        return connection.near

    async def connect_target(self, connection: ProxiedConnection) -> None:
        """Connect an accepted connection on to its target server, or reset it if that fails.

        With `serialize`, other dials wait until this one has settled, for at most 0.25 s after any
        `gate` has opened.
        """
        try:
            if self._dial_lock is None:
                await self._try_connect(connection)
                return
            async with self._dial_lock:
                if await self._try_connect(connection):
                    if self.gate is not None:
                        await self.gate.wait()
                    with contextlib.suppress(TimeoutError):
                        async with asyncio.timeout(_HANDSHAKE_TIMEOUT):
                            await connection.settled.wait()
        except OSError:  # also a timeout
            connection.reset()

    async def _try_connect(self, connection: ProxiedConnection) -> bool:
        """Connect to the target server and return True; reset and return False if it has no port.

        Also resets and returns False if the connection has ended in the meantime. Raises OSError if
        connecting fails.
        """
        port = await self._find_port(connection.far.name)
        if port and connection in self.connections:
            async with asyncio.timeout(_CONNECT_TIMEOUT):
                await asyncio.get_running_loop().create_connection(lambda: connection.far, LOCALHOST, port)
            if connection in self.connections:
                return True
        connection.reset()
        return False

    def update_connected(self) -> None:
        """Recompute `connected` from the open connections, and call `on_change` if it has changed."""
        connected = any(connection.is_active for connection in self.connections)
        if connected != self.connected:
            self.connected = connected
            self._on_change(self)

    def remove_connection(self, connection: ProxiedConnection) -> None:
        """Remove a closed connection, keep its counts, and update `connected`."""
        if connection in self.connections:
            connection.add_to(self._closed_counts)
            self.connections.discard(connection)
            self.update_connected()

    def report_message(self, end: ConnectionEnd, line: bytes, body: bytes) -> None:
        """Pass a message from the server at `end` to `on_message`."""
        self._on_message(self, end.name, line, body)
