"""Subscribe to a subject on every server of a lab, and deliver each message once.

A connection to one server receives the whole cluster's messages, but only its own side's during a partition,
and none while that server is down or frozen. So there is one connection to each server. Measured with three
servers: each of them delivers every ack, advisory and trace exactly once, with identical bytes.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any

import nats.errors
from nats.aio.client import Client
from nats.aio.msg import Msg
from nats.aio.subscription import Subscription

from natslab._util.recent import RecentDict
from natslab.errors import NatslabError
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.cluster.system_connections import STARTUP_TIMEOUT
from natslab.servers.process.server import StateChange

MAX_TRACKED = 50_000  # messages remembered for deduplication
TRACKED_FOR = 30.0  # seconds
TIMEOUT = 0.5  # seconds for a server to confirm a subscription or flush
SINGLE_SERVER_TIMEOUT = 10.0  # seconds, when the lab has only one server
FLUSH_COUNT = 2  # round trips; a single one is not a reliable barrier

MessageHandler = Callable[[Msg], Awaitable[None]]
Connect = Callable[[str], Awaitable[Client]]

_FAILURES = (NatslabError, nats.errors.Error, OSError, TimeoutError)
_RUNNING_STATES = ("up", "lame duck")


class SubjectListener:
    """Subscriptions to one subject on several servers; the callback receives each message once."""

    def __init__(self, subject: str, callback: MessageHandler) -> None:
        self.subject = subject
        self.subs: dict[str, Subscription] = {}
        self._callback = callback
        self._counts: RecentDict[int, bytearray] = RecentDict(MAX_TRACKED, TRACKED_FOR)
        self._indexes: dict[str, int] = {}  # server -> index into each counts array
        self._opening: set[str] = set()

    async def open(self, server: str, client: Client) -> None:
        """Subscribe on `server` through `client`, unless already subscribed or subscribing there."""
        if server in self.subs or server in self._opening:
            return
        index = self._indexes.setdefault(server, len(self._indexes))

        async def on_message(msg: Msg) -> None:
            """Count `msg` for this server, and pass it to the callback unless another server did already."""
            if self._count_is_first(index, msg):
                await self._callback(msg)

        self._opening.add(server)
        try:
            self.subs[server] = await client.subscribe(self.subject, cb=on_message)
        finally:
            self._opening.discard(server)

    async def close(self, server: str) -> None:
        """Unsubscribe on `server`, if subscribed; errors are ignored."""
        sub = self.subs.pop(server, None)
        if sub is not None:
            with contextlib.suppress(Exception):  # the connection may be gone
                await sub.unsubscribe()

    def _count_is_first(self, index: int, msg: Msg) -> bool:
        """Count `msg` for the server at `index`; return whether no other server has delivered it yet.

        Identical messages can repeat (e.g. +WPI), so the n-th copy from one server is the n-th overall. With
        only one server, returns True without counting.
        """
        if len(self._indexes) == 1:
            return True
        key = hash((msg.subject, msg.data))
        counts = self._counts.get(key)
        if counts is None:
            counts = self._counts.remember(key, bytearray(len(self._indexes)))
        if index >= len(counts):
            counts.extend(bytes(index + 1 - len(counts)))
        highest = max(counts)
        if counts[index] < 255:
            counts[index] += 1
        return counts[index] > highest


class ClusterSubscription:
    """One source's subscriptions, each kept open on every running server of a lab.

    `connect` returns the connection to the server with a given name, e.g. `fleet.watcher_client`.
    """

    def __init__(self, fleet: Fleet, connect: Connect) -> None:
        self._fleet = fleet
        self._connect = connect
        self._listeners: list[SubjectListener] = []
        self._unregister: Callable[[], None] | None = None
        self._tasks: set[asyncio.Task[None]] = set()

    async def subscribe(
        self, subject: str, callback: MessageHandler, *, wait: bool = True
    ) -> SubjectListener:
        """Call `callback` once for each message on `subject`, and return a handle for `unsubscribe`.

        With `wait`, return only after the servers have confirmed. Raises ServerError if no server responds.
        Connects to each running server; those that fail or start later are subscribed to in the background.
        """
        if self._unregister is None:
            self._unregister = self._fleet.listen(self._on_server_change)
        listener = SubjectListener(subject, callback)
        self._listeners.append(listener)
        try:
            await self._run_on_servers(lambda server: self._subscribe_on(listener, server))
            if wait:
                await self.flush()
        except BaseException:
            self.unsubscribe(listener)
            raise
        self._subscribe_missing(listener)
        return listener

    def unsubscribe(self, listener: SubjectListener) -> None:
        """Remove a listener and drain it in the background; in-flight messages still arrive."""
        with contextlib.suppress(ValueError):
            self._listeners.remove(listener)
        for sub in listener.subs.values():
            self._spawn(_drain(sub))
        listener.subs.clear()

    async def stop(self) -> None:
        """Stop listening for server changes, cancel background tasks and close all subscriptions."""
        if self._unregister is not None:
            self._unregister()
            self._unregister = None
        for task in tuple(self._tasks):
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        for listener in self._listeners:
            for server in tuple(listener.subs):
                await listener.close(server)
        self._listeners.clear()

    async def flush(self) -> None:
        """Wait until messages published so far have been received from every server that responds.

        Raises ServerError or a nats error if none does.
        """
        await self._run_on_servers(self._flush_server)

    async def _run_on_servers(self, action: Callable[[str], Awaitable[None]]) -> None:
        """Await `action(server)` for all running servers; raise if all fail, or on an unexpected error.

        The actions run concurrently. If no server is running, the first one is tried.
        """
        # if none runs, the first one supplies the error
        names = self._running_servers() or list(self._fleet.servers)[:1]
        results = await asyncio.gather(*(action(name) for name in names), return_exceptions=True)
        failed = [result for result in results if isinstance(result, BaseException)]
        for error in failed:
            if len(failed) == len(results) or not isinstance(error, _FAILURES):
                raise error

    async def _flush_server(self, server: str) -> None:
        """Make FLUSH_COUNT round trips to one server. Raises TimeoutError if it does not respond.

        Connects first if necessary. In a single-server lab, retries for up to SINGLE_SERVER_TIMEOUT.
        """
        client = await self._connect(server)
        if len(self._fleet.servers) > 1:
            async with asyncio.timeout(STARTUP_TIMEOUT if self._fleet.connections.is_starting else TIMEOUT):
                for _ in range(FLUSH_COUNT):
                    await client.flush()
            return
        remaining = FLUSH_COUNT
        async with asyncio.timeout(SINGLE_SERVER_TIMEOUT):
            while remaining:
                # A PING sent before a restart is never answered, so retry.
                with contextlib.suppress(nats.errors.TimeoutError):
                    await client.flush(timeout=TIMEOUT)  # type: ignore[arg-type]
                    remaining -= 1

    async def _subscribe_on(self, listener: SubjectListener, server: str) -> None:
        """Connect to `server` and subscribe the listener there; undo that if it was removed meanwhile."""
        client = await self._connect(server)
        await listener.open(server, client)
        if listener not in self._listeners:
            await listener.close(server)  # it was unsubscribed meanwhile

    def _on_server_change(self, change: StateChange) -> None:
        """Subscribe on a server that came up, and forget a removed one; reconnects need no action."""
        if change.state == "removed":
            for listener in self._listeners:
                listener.subs.pop(change.name, None)
        if change.state == "up":
            for listener in self._listeners:
                self._subscribe_missing(listener)

    def _subscribe_missing(self, listener: SubjectListener) -> None:
        """Start background tasks that subscribe the listener on running servers where it is missing."""
        for server in self._running_servers():
            if server not in listener.subs:
                self._spawn(self._retry_subscribe(listener, server))

    def _running_servers(self) -> list[str]:
        """Return the names of the servers that are up or in lame duck mode."""
        return [name for name, server in self._fleet.servers.items() if server.state in _RUNNING_STATES]

    def _spawn(self, work: Coroutine[Any, Any, None]) -> None:
        """Run a coroutine as a background task that `stop` cancels."""
        task = asyncio.get_running_loop().create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _retry_subscribe(self, listener: SubjectListener, server: str) -> None:
        """Retry subscribing on `server` until it succeeds, the server stops, or the listener is removed."""
        while server not in listener.subs and listener in self._listeners:
            process = self._fleet.servers.get(server)
            if process is None or process.state not in _RUNNING_STATES:
                return  # until it is up again
            with contextlib.suppress(*_FAILURES):
                await self._subscribe_on(listener, server)
                return
            await asyncio.sleep(TIMEOUT)


async def _drain(sub: Subscription) -> None:
    """Drain a subscription, ignoring any error."""
    with contextlib.suppress(Exception):  # the connection may be gone
        await sub.drain()  # type: ignore[no-untyped-call]
