"""What the kernels of teacher and learners share: a server, a connection to it, and the heartbeat."""

from __future__ import annotations

import asyncio
import contextlib
import time
from abc import ABC, abstractmethod
from collections.abc import Callable
from pathlib import Path
from typing import Any

import msgspec
import nats.errors
from nats.aio.client import Client
from nats.aio.msg import Msg

from natslab._util import redaction
from natslab._util.listeners import Listeners
from natslab.course.classroom import protocol, ticket
from natslab.course.classroom.broker import USER
from natslab.course.classroom.remote import RemoteServers
from natslab.course.classroom.ticket import Ticket
from natslab.loop import loop
from natslab.servers.process.standalone import StandaloneServer

TICK = 0.25  # seconds between two scenes, and between two updates of a card
UNREACHABLE = (OSError, nats.errors.Error)


class Member(ABC):
    """One kernel in a class, for as long as the file `path` holds its ticket. Runs on natslab's loop."""

    def __init__(self, path: Path, own_ticket: Ticket) -> None:
        """Store the ticket and register its code for redaction; nothing is started or connected yet."""
        self.path, self.ticket = path, own_ticket
        self.over = False
        self.ticks: Listeners[[]] = Listeners()
        self.client = Client()
        self._broker = StandaloneServer()
        self._remote = RemoteServers(own_ticket) if own_ticket.servers else None
        redaction.register_secret(own_ticket.code)
        redaction.register_secret(own_ticket.seed)

    @abstractmethod
    async def connect(self) -> None:
        """Start a local server if needed, connect to it and subscribe."""

    @abstractmethod
    async def _tick(self, heartbeat: bool) -> None:
        """Send the state that has changed; if `heartbeat` is true, also the rest."""

    async def _join(self) -> None:
        """Connect for the first time. Raises NatslabError if the ticket is not accepted."""
        await self.connect()

    async def enter(self) -> None:
        """Join with a new ticket, save it, and start `attend`. On a NatslabError nothing is left running."""
        try:
            await self._join()
            ticket.write(self.path, self.ticket)
        except BaseException:
            await self._disconnect()
            raise
        loop().spawn(self.attend())

    async def attend(self) -> None:
        """Send updates and reconnect as needed until the ticket file is gone or replaced; then disconnect.

        One command thus ends the class for all notebooks of a folder. It notifies `ticks` every TICK, and
        once more after setting `over`. Errors are ignored.
        """
        due = 0.0
        while self.check_ticket():
            if heartbeat := time.monotonic() >= due:
                due = time.monotonic() + protocol.HEARTBEAT
            # No cell could show an error here; the cards show the state, and the next heartbeat retries.
            with contextlib.suppress(Exception):
                if heartbeat and not self.client.is_connected:
                    await self.connect()
                await self._tick(heartbeat)
            self.ticks.notify()
            await asyncio.sleep(TICK)
        await self._disconnect()
        self.over = True
        self.ticks.notify()

    def check_ticket(self) -> bool:
        """Return whether the file still has this member's ticket, and adopt its name and its class."""
        stored, own = ticket.read(self.path), self.ticket
        if stored is None or msgspec.structs.replace(stored, name=own.name, opened=own.opened) != own:
            return False
        self.ticket = stored
        return True

    async def leave(self) -> None:
        """Delete the ticket file, and wait up to ten seconds until this kernel has disconnected."""
        self.path.unlink(missing_ok=True)
        await wait_until(lambda: self.over, 10)

    async def _connect_client(self, port: int, password: str) -> None:
        """Connect a new client to the local server on `port`, and store it as `client`."""

        async def ignore_error(error: Exception) -> None:
            """Ignore the error, which nats-py would otherwise log into an arbitrary cell."""

        client = Client()
        await client.connect(
            f"nats://127.0.0.1:{port}", user=USER, password=password, error_cb=ignore_error, no_echo=True,
            allow_reconnect=False, max_reconnect_attempts=1, reconnect_time_wait=0, connect_timeout=5,
        )  # fmt: skip
        self.client = client

    async def _subscribe(self, subject: str, kind: Any, callback: Callable[[Any], None]) -> None:
        """Subscribe to `subject`, and call `callback` with each message that decodes as the type `kind`."""
        decoder = msgspec.json.Decoder(kind)

        async def decode(message: Msg) -> None:
            """Pass the decoded message to `callback`; ignore one that is malformed."""
            with contextlib.suppress(msgspec.DecodeError, UnicodeError, RecursionError):
                callback(decoder.decode(message.data))

        await self.client.subscribe(subject, cb=decode)

    async def _send(self, subject: str, message: protocol.InClass) -> None:
        """Publish `message` as JSON, marked with this member's class; do nothing while disconnected."""
        if self.client.is_connected:
            message = msgspec.structs.replace(message, opened=self.ticket.class_opened)
            await self.client.publish(subject, msgspec.json.encode(message))

    async def _disconnect(self) -> None:
        """Close the client and stop this kernel's server."""
        if self.client.is_connected:
            with contextlib.suppress(*UNREACHABLE):
                await self.client.close()
        await self._broker.stop()


async def wait_until(condition: Callable[[], object], seconds: float) -> bool:
    """Wait at most `seconds` until `condition()` is true, and return whether it is."""
    deadline = time.monotonic() + seconds
    while not condition() and time.monotonic() < deadline:
        await asyncio.sleep(0.03)
    return bool(condition())
