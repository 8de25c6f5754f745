"""Start and control a lab's client proxy, and pass its reports to the client registry."""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
import itertools
import os
import socket
import time
from collections.abc import Awaitable
from typing import Any, TypeVar

import msgspec

from natslab._util.listeners import Listeners
from natslab.clients import records
from natslab.clients.registry import ClientRegistry
from natslab.errors import ServerError
from natslab.loop import loop
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.cluster.user_accounts import find_user_accounts
from natslab.servers.process.helper import HelperProcess
from natslab.servers.process.supervisor import PROCESS_TIMEOUT
from natslab.servers.programs.messages import (
    Decoder,
    Notification,
    Reply,
    Request,
    Status,
    Step,
    StreamSubjects,
    Struck,
    encode,
)

T = TypeVar("T")

_CHILD_MODULE = "natslab.servers.programs.child"
_READ_SIZE = 256 * 1024  # bytes
_NUMBERS_PER_START = 1_000_000  # client numbers; the lab's own clients count from 1


@dataclasses.dataclass
class _Process:
    """One run of the proxy process."""

    helper: HelperProcess
    decoder: Decoder[Notification]
    settings: dict[str, object] = dataclasses.field(default_factory=dict)  # the last ones sent, by request


class ClientProxy:
    """A handle on the client proxy's process, which `start` starts. Use it on natslab's loop.

    Attributes
    ----------
    statuses: what each copy's process has done so far, by label.
    steps: notified of each frame and fault of a program under exploration.
    starts: how often the process has been started. A new one has no addresses.
    """

    def __init__(self, fleet: Fleet, registry: ClientRegistry) -> None:
        self.statuses: dict[str, Status] = {}
        self.steps: Listeners[[Step | Struck]] = Listeners()
        self.starts = 0
        self._fleet, self._registry = fleet, registry
        self._process: _Process | None = None
        self._start_lock = asyncio.Lock()
        self._request_ids = itertools.count(1)
        self._pending: dict[int, asyncio.Future[Reply]] = {}
        self._connections: dict[int, records.Connection] = {}  # the open ones, by client number
        registry.read_relayed = self._poll
        registry.stored_changed.add(lambda: loop().post(self._send_settings))
        fleet.listen(lambda change: self._send_settings())

    @property
    def pid(self) -> int:
        """The process ID; 0 when there is no process."""
        return self._process.helper.pid if self._process else 0

    async def start(self) -> None:
        """Start the process unless it is running, and wait for it to connect. Raises ServerError."""
        async with self._start_lock:
            if self._process is not None:
                return
            self.starts += 1
            helper, log = HelperProcess(self._fleet.supervisor), self._fleet.folder / "clients.log"
            first_number = str(self.starts * _NUMBERS_PER_START)
            await helper.start(_CHILD_MODULE, log, "The proxy for your programs", first_number)
            helper.connection.setblocking(True)  # requests are small; reads do not wait
            self._process = _Process(helper, Decoder(Notification))
            asyncio.get_running_loop().add_reader(helper.connection, self._read)
            self._send_settings()

    async def close(self) -> None:
        """Kill the process, which closes all its addresses and connections."""
        self._read()
        process = self._process
        self._forget_process("the lab was stopped")
        if process is not None:
            await process.helper.kill()

    async def request(self, op: str, **arguments: Any) -> int:
        """Call a method of `child.Control`, and return its result. Raises its OSError, or ServerError."""
        self._send_settings()
        request_id = next(self._request_ids)
        future = self._pending[request_id] = asyncio.get_running_loop().create_future()
        try:
            if not self.post(op, request_id, **arguments):
                raise _lost_error()
            async with asyncio.timeout(PROCESS_TIMEOUT):
                reply: Reply = await future
        except TimeoutError:
            raise _lost_error() from None
        finally:
            del self._pending[request_id]
        if reply.errno:
            raise OSError(reply.errno, os.strerror(reply.errno))
        return reply.result

    def post(self, op: str, request_id: int = 0, /, **arguments: Any) -> bool:
        """Call a method of `child.Control` without waiting; return False if there is no process."""
        if self._process is None:
            return False
        with contextlib.suppress(OSError):  # reading notices that it has died
            self._process.helper.connection.sendall(encode(Request(request_id, op, arguments)))
        return True

    async def sync(self, timeout: float) -> None:
        """Wait about `timeout` seconds at most until the servers have processed what programs have sent."""
        if self._process is not None:
            with contextlib.suppress(ServerError):
                await self.request("sync", timeout=timeout)

    async def disconnect_with(self, label: str, action: Awaitable[T]) -> T:
        """Await an `action` that ends the copy `label`, then wait until the servers drop its connections.

        Until they have, they still deliver messages to it. Waits about a second at most.
        """
        self._read()
        connections = [c for c in self._connections.values() if c.client.partition("+")[0] == label]
        result = await action
        await asyncio.gather(*(self._fleet.wait_disconnected(c.server, c.cid) for c in connections))
        return result

    def _send_settings(self) -> None:
        """Send the servers' states and the tracing rules to the process, as far as they have changed."""
        if self._process is None:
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
            if self._process.settings.get(op) != arguments:
                self._process.settings[op] = arguments
                self.post(op, **arguments)

    def _poll(self) -> None:
        """Read what has arrived, and send any changed settings; not from another thread."""
        if self._process is not None and loop().inside():
            self._read()
            self._send_settings()

    def _read(self) -> None:
        """Handle all messages that the process has sent so far, without waiting."""
        while (process := self._process) is not None:
            try:
                data = process.helper.connection.recv(_READ_SIZE, socket.MSG_DONTWAIT)
            except BlockingIOError:
                return
            except OSError:
                data = b""
            if not data:
                self._forget_process("the proxy has died")
            for message in process.decoder.feed(data):
                self._handle(message)
            if len(data) < _READ_SIZE:
                return

    def _handle(self, message: Notification) -> None:
        """Pass a message to its waiting request, to the listeners or to the registry."""
        if isinstance(message, Reply):
            if (future := self._pending.get(message.id)) and not future.done():
                future.set_result(message)
        elif isinstance(message, Status):
            self.statuses[message.label] = message
        elif isinstance(message, Step | Struck):
            self.steps.notify(message)
        elif isinstance(message, StreamSubjects):
            self._registry.on_stream_subjects(message.subjects)
        else:
            if isinstance(message, records.Note) and message.kind == "ack sent":
                self._registry.record_ack(message.data["reply"], message.client)
            elif isinstance(message, records.Connection) and message.state == "open":
                self._connections[message.no] = message
            elif isinstance(message, records.Connection):
                self._connections.pop(message.no, None)
            self._registry.add_relayed(message)

    def _forget_process(self, why: str) -> None:
        """Close the control socket, fail the waiting requests, and report all connections as closed."""
        process, self._process = self._process, None
        if process is None:
            return
        asyncio.get_running_loop().remove_reader(process.helper.connection)
        process.helper.connection.close()
        for future in self._pending.values():
            if not future.done():
                future.set_exception(_lost_error())
        for report in tuple(self._connections.values()):
            self._handle(msgspec.structs.replace(report, at=time.time(), state="closed", why=why))
        self.statuses.clear()


def _lost_error() -> ServerError:
    """Return the error that the proxy has died or hangs."""
    return ServerError("The proxy for your programs is not responding.", "Restart the program.")
