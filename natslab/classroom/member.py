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
from natslab.classroom import protocol, ticket
from natslab.classroom.broker import USER
from natslab.classroom.ticket import Ticket
from natslab.loop import loop
from natslab.servers.process.standalone import StandaloneServer

TICK = 0.25  # seconds between two pictures, and two updates of a card
UNREACHABLE = (OSError, nats.errors.Error)


class Member(ABC):
    """One kernel in a class, for as long as the file at `path` holds its ticket. Lives on natslab's loop."""

    def __init__(self, path: Path, own: Ticket) -> None:
        self.path, self.ticket = path, own
        self.over = False
        self.ticks: Listeners[[]] = Listeners()
        self.client = Client()
        self._broker = StandaloneServer()
        redaction.keep(own.code)

    @abstractmethod
    async def connect(self) -> None:
        """Start the server if need be, connect and subscribe."""

    @abstractmethod
    async def _tick(self, heartbeat: bool) -> None:
        """Send what has changed; at a heartbeat also what has not."""

    async def _admitted(self) -> None:
        """Connect for the first time. Raises NatslabError where the ticket is no good."""
        await self.connect()

    async def enter(self) -> None:
        """Try a new ticket, and keep it if it is good. Raises NatslabError; then nothing is left."""
        try:
            await self._admitted()
            ticket.write(self.path, self.ticket)
        except BaseException:
            await self._disconnect()
            raise
        loop().spawn(self.attend())

    async def attend(self) -> None:
        """Stay connected until the ticket is gone: so one line ends it for all notebooks of a folder."""
        due = 0.0
        while self.valid():
            if heartbeat := time.monotonic() >= due:
                due = time.monotonic() + protocol.HEARTBEAT
            # No cell waits here that could show an error; the cards show the state, and we try again.
            with contextlib.suppress(Exception):
                if heartbeat and not self.client.is_connected:
                    await self.connect()
                await self._tick(heartbeat)
            self.ticks.notify()
            await asyncio.sleep(TICK)
        await self._disconnect()
        self.over = True
        self.ticks.notify()

    def valid(self) -> bool:
        """Whether the file still has this ticket; a name that was corrected there is taken over."""
        kept = ticket.read(self.path)
        if kept is None or msgspec.structs.replace(kept, name=self.ticket.name) != self.ticket:
            return False
        self.ticket = kept
        return True

    async def end(self) -> None:
        """Give up the ticket, and wait until this kernel has left."""
        self.path.unlink(missing_ok=True)
        await until(lambda: self.over, 10)

    async def _dial(self, port: int, password: str) -> None:
        async def quiet(error: Exception) -> None:
            """nats-py would log it into some cell."""

        client = Client()
        await client.connect(
            f"nats://127.0.0.1:{port}", user=USER, password=password, error_cb=quiet, no_echo=True,
            allow_reconnect=False, max_reconnect_attempts=1, reconnect_time_wait=0, connect_timeout=5,
        )  # fmt: skip
        self.client = client

    async def _subscribe(self, subject: str, kind: Any, heard: Callable[[Any], None]) -> None:
        decoder = msgspec.json.Decoder(kind)

        async def decode(message: Msg) -> None:
            with contextlib.suppress(msgspec.DecodeError, UnicodeError, RecursionError):
                heard(decoder.decode(message.data))

        await self.client.subscribe(subject, cb=decode)

    async def _send(self, subject: str, message: msgspec.Struct) -> None:
        if self.client.is_connected:
            await self.client.publish(subject, msgspec.json.encode(message))

    async def _disconnect(self) -> None:
        if self.client.is_connected:
            with contextlib.suppress(*UNREACHABLE):
                await self.client.close()
        await self._broker.stop()


async def until(holds: Callable[[], object], seconds: float) -> bool:
    """Wait until it holds, but no longer than that; says whether it does."""
    end = time.monotonic() + seconds
    while not holds() and time.monotonic() < end:
        await asyncio.sleep(0.03)
    return bool(holds())
