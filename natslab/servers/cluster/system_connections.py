"""natslab's own connections to a lab's servers: one per user, to a given server or to any."""

from __future__ import annotations

import asyncio
import contextlib
import json
from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from typing import Any

import nats.errors
from nats.aio.client import Client
from nats.aio.msg import Msg
from nats.aio.subscription import Subscription

from natslab.clients import nats_py
from natslab.clients.guarded import GuardedClient
from natslab.errors import ServerError
from natslab.servers.process.server import Server

REQUEST_TIMEOUT = 2.0  # seconds; a monitoring reply takes 1 ms, or 26 ms with 1000 consumers
STARTUP_TIMEOUT = 10.0  # seconds; on an overloaded machine, a new server can take over 2 s to accept a login

_RETRY, _STARTING_RETRY = 0.1, 0.01  # seconds between two attempts to connect


class _SystemClient(GuardedClient):
    """A nats-py client whose `connect`, `flush` and `request` can be cancelled safely."""

    subscribe_lock: asyncio.Lock | None = None  # `subscribe` waits while this is held
    lab_servers: Sequence[Server] = ()  # it retries sooner while one of these is starting

    async def connect(self, *args: Any, **options: Any) -> None:
        """Connect as nats-py does, but print no errors, and stop retrying once the caller is cancelled.

        On Python 3.11, nats-py's `wait_for` swallows a cancellation that arrives with a server's response.
        """
        task = asyncio.current_task()
        assert task is not None
        before = task.cancelling()

        async def on_error(_: Exception) -> None:
            if asyncio.current_task() is task and task.cancelling() > before:
                raise asyncio.CancelledError
            is_starting = any(server.state == "starting" for server in self.lab_servers)
            self.options["reconnect_time_wait"] = _STARTING_RETRY if is_starting else _RETRY

        options["error_cb"] = on_error
        await super().connect(*args, **options)

    async def subscribe(self, *args: Any, **options: Any) -> Subscription:
        """Subscribe as nats-py does, after waiting for `subscribe_lock` if that is set."""
        async with self.subscribe_lock or contextlib.nullcontext():
            return await super().subscribe(*args, **options)

    async def request(self, *args: Any, **options: Any) -> Msg:
        """Send a request and return the reply, but never lose a cancellation that arrives with it.

        On Python 3.11, nats-py's `wait_for` swallows it, so a retry loop under `asyncio.timeout` would never
        end.
        """
        task = asyncio.current_task()
        assert task is not None
        before = task.cancelling()
        try:
            return await super().request(*args, **options)
        finally:
            if task.cancelling() > before:
                raise asyncio.CancelledError


class SystemConnections:
    """A cache of connections that are opened on first use, independently, and reconnect forever.

    `login(role, servers)` returns the `nats.connect` options. While `is_starting` is set, a timeout would
    end the whole lab, so every connection gets STARTUP_TIMEOUT.
    """

    def __init__(self, login: Callable[[str, Iterable[Server]], dict[str, Any]]) -> None:
        self._login = login
        self._clients: dict[tuple[str, str], Client] = {}
        self._locks: dict[tuple[str, str], asyncio.Lock] = {}
        self._reload_lock = asyncio.Lock()
        self._closed = False
        self.is_starting = False

    @property
    def clients(self) -> list[Client]:
        """The cached connections."""
        return list(self._clients.values())

    async def get(self, role: str, servers: dict[str, Server], name: str | None = None) -> Client:
        """Return the connection of user `role` to server `name` (None: any), opening it if necessary.

        It is cached, and replaced once it is closed. With only one server, `name` is ignored. Raises
        ServerError if the servers are down or do not respond.
        """
        if len(servers) == 1:
            name = None  # unpinned, so that it can fail over to servers that join later
        key = (role, name or "")
        async with self._locks.setdefault(key, asyncio.Lock()):  # concurrent calls must share one
            cached = self._clients.get(key)
            if cached is not None and not cached.is_closed:
                return cached
            targets = [servers[name]] if name else list(servers.values())
            if self._closed or all(server.state in ("down", "removed") for server in targets):
                raise _down_error(targets, len(servers))
            client = self._clients[key] = await self._connect(
                role, targets, pinned=len(targets) < len(servers)
            )
            return client

    async def _connect(self, role: str, servers: list[Server], *, pinned: bool) -> Client:
        """Open and return a new connection as `role`; if `pinned`, to `servers` only. Raises ServerError."""
        # Running servers first: nats-py tries them in order.
        ordered = sorted(servers, key=lambda server: server.state not in ("up", "lame duck"))
        client = _SystemClient()
        client.is_pinned, client.lab_servers = pinned, servers
        client.subscribe_lock = self._reload_lock if role == "watcher" else None
        starting = not pinned and ordered[0].state == "up"  # such a connection is opened once per lab
        try:
            async with asyncio.timeout(STARTUP_TIMEOUT if starting or self.is_starting else REQUEST_TIMEOUT):
                await client.connect(
                    **self._login(role, ordered),
                    name=f"natslab {role}",
                    dont_randomize=True,
                    max_reconnect_attempts=-1,
                    reconnect_time_wait=_RETRY,
                    connect_timeout=1,
                )
        except (TimeoutError, OSError, nats.errors.Error) as e:
            raise _no_response_error(servers[0].name if pinned else "", str(e) or "timeout") from None
        return client

    @contextlib.asynccontextmanager
    async def reloading(self, server: str) -> AsyncIterator[None]:
        """Flush the watcher's subscriptions to a server, and block new ones until the block exits.

        nats-server 2.15.1 can crash if a client subscribes to an imported stream during a reload.
        """
        async with self._reload_lock:
            await self.flush_watcher(server)
            yield

    async def flush_watcher(self, server: str) -> None:
        """Wait until a server has the watcher's subscriptions, also after a restart, or REQUEST_TIMEOUT."""
        for (role, _), client in list(self._clients.items()):
            if role == "watcher" and nats_py.server_info(client).get("server_name") == server:
                with contextlib.suppress(TimeoutError, nats.errors.Error):
                    async with asyncio.timeout(REQUEST_TIMEOUT):
                        while client.is_reconnecting or client.is_connecting:  # it resubscribes
                            await asyncio.sleep(0.01)
                        for _round in range(2):  # the first PING overtakes buffered data
                            await client.flush()

    async def request(
        self, connection: Client, subject: str, body: bytes, server: str, timeout: float = REQUEST_TIMEOUT
    ) -> dict[str, Any]:
        """Send a request on `connection` and return the decoded JSON reply.

        Raises ServerError, naming `server`, if there is none within `timeout` seconds.
        """
        try:
            reply = await connection.request(subject, body, timeout=timeout)
        except nats.errors.NoRespondersError:
            raise ServerError(
                "The server with that ID no longer exists.", "It may have just been restarted."
            ) from None
        except nats.errors.Error as e:
            raise ServerError(
                f"Server {server} is not responding ({str(e) or type(e).__name__}).",
                "If it is frozen, resume it with `%natslab thaw`.",
            ) from None
        decoded: dict[str, Any] = json.loads(reply.data)
        return decoded

    def close(self, name: str | None = None) -> list[asyncio.Task[None]]:
        """Start closing the connections to server `name`, or all permanently; return the closing tasks.

        They are removed from the cache.
        """
        if name is None:
            self._closed = True
        keys = [key for key in self._clients if name is None or key[1] == name]
        return [asyncio.ensure_future(self._clients.pop(key).close()) for key in keys]


def _down_error(targets: list[Server], total: int) -> ServerError:
    """Return the error for when all `targets` are down; `total` is the lab's server count."""
    if len(targets) == 1 and total > 1:
        name = targets[0].name
        return ServerError(
            f"Server {name} is {targets[0].state}.", f"Start it with `%natslab restart {name}`."
        )
    return ServerError("All servers in this lab are down.", "Start them with `%natslab restart`.")


def _no_response_error(name: str, reason: str) -> ServerError:
    """Return the error that server `name` ("": any server) does not respond."""
    problem = f"Server {name} is not responding" if name else "None of this lab's servers is responding"
    return ServerError(f"{problem}: {reason}.", "If a server is frozen, resume it with `%natslab thaw`.")
