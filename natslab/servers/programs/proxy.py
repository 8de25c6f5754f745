"""Start and control a lab's client proxy, and pass its reports to the client registry."""

from __future__ import annotations

import asyncio
import contextlib
import os
import socket
import time
from collections.abc import Awaitable
from typing import Any, NamedTuple, TypeVar

import msgspec

from natslab._util.listeners import Listeners
from natslab.clients import records
from natslab.clients.registry import ClientRegistry
from natslab.errors import ServerError
from natslab.loop import loop
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.cluster.user_accounts import find_user_accounts
from natslab.servers.process.helper import HelperProcess
from natslab.servers.programs.labels import Labels
from natslab.servers.programs.messages import Notification, Status, Step, StreamSubjects, Struck

T = TypeVar("T")

_CHILD_MODULE = "natslab.servers.programs.child"
_NUMBERS_PER_START = 1_000_000  # client numbers; the lab's own clients count from 1
_RENEW_TIMEOUT = 1.0  # seconds, after which a new process is cheaper

_decode = msgspec.msgpack.Decoder(Notification).decode


class IdleProxy(NamedTuple):
    """A proxy's process that serves no lab. It exits when its `connection` is closed."""

    connection: socket.socket
    pid: int
    exited: asyncio.Event


class ClientProxy(HelperProcess):
    """A handle on the client proxy's process, which `start` starts. Use it on natslab's loop.

    Attributes
    ----------
    statuses: what each copy's process has done so far, by label.
    labels: what relabels the reports of each snippet, by the label of its copy.
    steps: notified of each frame and fault of a program under exploration.
    starts: how often the process has been started. A new one has no addresses.
    """

    def __init__(self, fleet: Fleet, registry: ClientRegistry) -> None:
        log = fleet.folder / "clients.log"
        super().__init__(fleet.supervisor, _CHILD_MODULE, log, "The proxy for your programs")
        self.statuses: dict[str, Status] = {}
        self.labels: dict[str, Labels] = {}
        self.steps: Listeners[[Step | Struck]] = Listeners()
        self.starts = 0
        self._fleet, self._registry = fleet, registry
        self._idle: list[IdleProxy] = []
        self._renewed = asyncio.Event()
        self._settings: dict[str, object] = {}  # the last ones that this process was sent, by request
        self._connections: dict[int, records.Connection] = {}  # the open ones, by client number
        registry.read_relayed = self._poll
        registry.stored_changed.add(lambda: loop().post(self._send_settings))
        fleet.listen(lambda change: self._send_settings())

    async def _launch(self, *arguments: str) -> socket.socket:
        """Start a process that numbers its clients after those of all earlier ones."""
        self.starts += 1
        while self._idle and self.starts == 1:
            connection, self._pid, self._exited = self._idle.pop()
            if not self._exited.is_set():
                return connection
            connection.close()
        return await super()._launch(str(self.starts * _NUMBERS_PER_START), *arguments)

    async def start_from(self, idle: list[IdleProxy]) -> None:
        """Take a process out of `idle`, or start one if there is none. Raises ServerError."""
        self._idle = idle
        while idle:
            await self.start()
            await self.sync(0)  # the process may have died before its exit is reported
            if self._transport is not None:
                return
            self.starts = 0  # it has numbered no client
        await self.start()

    async def return_to(self, idle: list[IdleProxy]) -> None:
        """Make the process close its addresses and forget this lab, and add it to `idle`, if it is alive."""
        if self._transport is None or self.starts != 1:  # a later process has other client numbers
            return
        self.post("renew")
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(self._renewed.wait(), _RENEW_TIMEOUT)
        # The reply to a pending request would reach the next lab.
        if self._renewed.is_set() and self._transport is not None and not self._pending:
            idle.append(IdleProxy(self._socket.dup(), self._pid, self._exited))
            self._pid = 0
            self._disconnect(died=False)

    def renewed(self) -> None:
        """Record that the process has forgotten this lab; the process requests this."""
        self._renewed.set()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Send the new process all settings."""
        super().connection_made(transport)
        self._settings.clear()
        self._send_settings()

    async def close(self) -> None:
        """Read the process's last reports and kill it, which closes all its addresses and connections."""
        self.read()
        await super().close()

    async def request(self, op: str, /, **arguments: Any) -> int:
        """Call a method of `child.Control`, and return its result. Raises its OSError, or ServerError."""
        self._send_settings()
        result, errno = await super().request(op, **msgspec.to_builtins(arguments))
        if errno:
            raise OSError(errno, os.strerror(errno))
        return int(result)

    async def sync(self, timeout: float) -> None:
        """Wait about `timeout` seconds at most until the servers have processed what programs have sent."""
        if self._transport is not None:
            with contextlib.suppress(ServerError):
                await self.request("sync", timeout=timeout)

    async def disconnect_with(self, label: str, action: Awaitable[T]) -> T:
        """Await an `action` that ends the copy `label`, then wait until the servers drop its connections.

        Until they have, they still deliver messages to it. Waits about a second at most.
        """
        self.read()
        connections = [c for c in self._connections.values() if c.client.partition("+")[0] == label]
        result = await action
        await asyncio.gather(*(self._fleet.wait_disconnected(c.server, c.cid) for c in connections))
        return result

    def _send_settings(self) -> None:
        """Send the servers' states and the tracing rules to the process, as far as they have changed."""
        if self._transport is None:
            return
        servers = [self._fleet.servers.get(name) for name in self._fleet.topology.default_servers]
        settings: dict[str, dict[str, object]] = {
            "set_servers": {
                "ports": {server.name: server.port for server in servers if server},
                "running": [server.name for server in servers if server and server.state == "up"],
            },
            "set_tracing": {
                "enabled": self._registry.trace,
                "stored": self._registry.stored_subjects,
                "accounts": find_user_accounts(self._fleet),
            },
        }
        for op, arguments in settings.items():
            if self._settings.get(op) != arguments:
                self._settings[op] = arguments
                self.post(op, **arguments)

    def _poll(self) -> None:
        """Read what has arrived, and send any changed settings; not from another thread."""
        if self._transport is not None and loop().inside():
            self.read()
            self._send_settings()

    def handle_data(self, data: bytes) -> None:
        """Decode and handle a notification from the process."""
        self._handle(_decode(data))

    def _handle(self, message: Notification) -> None:
        """Pass a message to the listeners or to the registry."""
        if isinstance(message, Status):
            self.statuses[message.label] = message
        elif isinstance(message, Step | Struck):
            self.steps.notify(message)
        elif isinstance(message, StreamSubjects):
            self._registry.on_stream_subjects(message.subjects)
        else:
            if isinstance(message, records.Connection) and message.state == "open":
                self._connections[message.no] = message
            elif isinstance(message, records.Connection):
                self._connections.pop(message.no, None)
            self.add_report(message)

    def add_report(self, report: records.Report) -> None:
        """Pass a report about a program to the registry; for a snippet, under the label that views show."""
        labels = self.labels.get(report.client.partition("+")[0])
        for each in labels.relabel(report) if labels else (report,):
            if isinstance(each, records.Note) and each.kind == "ack sent":
                self._registry.record_ack(each.data["reply"], each.client)
                self._registry.record_write(each.client, each.at)
            self._registry.add_relayed(each)

    def _on_disconnect(self, *, died: bool) -> None:
        """Report all connections as closed, and forget the statuses."""
        why = "the proxy has died" if died else "the lab was stopped"
        for report in tuple(self._connections.values()):
            self._handle(msgspec.structs.replace(report, at=time.time(), state="closed", why=why))
        self.statuses.clear()

    def _make_error(self, *, timed_out: bool) -> ServerError:
        return ServerError("The proxy for your programs is not responding.", "Restart the program.")
