"""A kernel of a learner: it reports name and votes, and takes the teacher's picture and faults."""

from __future__ import annotations

import asyncio
import contextlib
import math
import secrets
import time
from collections.abc import Callable
from pathlib import Path

from natslab.classroom import broker, protocol, ticket
from natslab.classroom.member import UNREACHABLE, Member, until
from natslab.classroom.protocol import (
    FROM_LEARNERS,
    FROM_TEACHER,
    Broadcast,
    Closed,
    Fault,
    Outcome,
    Picture,
    Report,
    Vote,
)
from natslab.classroom.ticket import Ticket
from natslab.drawing.scene import Scene
from natslab.errors import LabError, NatslabError, ServerError
from natslab.learning.bets import Bet
from natslab.loop import loop
from natslab.servers.process.ports import free_port
from natslab.session import current_session

_JOIN = 10.0  # seconds
_REFUSED, _NOBODY = "Authorization Violation", "Error trying to connect"  # in the leafnode's log


class Learner(Member):
    """`act` runs the line of a fault."""

    def __init__(self, path: Path, own: Ticket, act: Callable[[str], object]) -> None:
        super().__init__(path, own)
        self.pushed = ""  # the line of the last fault that was done here
        self._act = act
        self._session = current_session()
        self._kernel = secrets.token_hex(8)
        self._votes: dict[tuple[str, str], Vote] = {}
        self._outcome: Outcome | None = None
        self._reported: Report | None = None
        self._scene: Scene | None = None
        self._heard_at = self._scene_at = -math.inf
        self._in_order = asyncio.Lock()

    @property
    def connected(self) -> bool:
        """Whether the teacher was heard lately."""
        return time.monotonic() - self._heard_at < protocol.SILENCE

    @property
    def scene(self) -> Scene | None:
        """What the teacher shows now."""
        return self._scene if time.monotonic() - self._scene_at < protocol.SILENCE else None

    def vote(self, bet: Bet) -> None:
        """Report what is said to that bet; from any thread."""
        self._votes[bet.id, bet.text] = Vote(bet.id, bet.text, list(bet.said), time.time())

    async def connect(self) -> None:
        """Start the leafnode, which finds the hub again by itself. Raises ServerError."""
        port, password = free_port(), secrets.token_hex(16)
        if not await self._broker.start(broker.leaf(self.ticket, port, password)):
            raise ServerError("The leafnode for the class did not start.", "Run the line again.")
        await self._dial(port, password)
        await self._subscribe(FROM_TEACHER, Broadcast, self._heard)

    async def _admitted(self) -> None:
        await self.connect()

        def logged(text: str) -> bool:
            return text in self._broker.read_log()

        await until(lambda: self.connected or logged(_REFUSED) or logged(_NOBODY), _JOIN)
        if self.connected:
            return
        address = f"{self.ticket.host}:{self.ticket.port}"
        if logged(_REFUSED):
            raise LabError(f"The class at {address} has another code.", "Compare it with the teacher's line.")
        raise LabError(
            f"No class answers at {address}.",
            "Compare it with the teacher's line; on another machine, forward the port with ssh first.",
        )

    def _heard(self, message: Broadcast) -> None:
        self._heard_at = time.monotonic()
        if isinstance(message, Picture):
            self._scene, self._scene_at = message.scene, self._heard_at
        elif isinstance(message, Fault) and self.valid():
            loop().spawn(self._take(message))
        elif isinstance(message, Closed) and self.valid():
            self.path.unlink(missing_ok=True)

    async def _take(self, fault: Fault) -> None:
        async with self._in_order:
            self._outcome = await asyncio.to_thread(self._inject, fault)

    def _inject(self, fault: Fault) -> Outcome:
        if self._session.lab is None:
            return Outcome(fault.id, "")
        try:
            line = fault.line()
            with self._session.pinned(None):  # the lab, even if the learner's commands go to an attached NATS
                self._act(line)
        except NatslabError as e:
            return Outcome(fault.id, e.what)
        self.pushed = line
        return Outcome(fault.id, "done", done=True)

    def _report(self, left: bool = False) -> Report:
        own, votes = self.ticket, list(self._votes.values())
        return Report(own.secret, self._kernel, own.name, own.issued, votes, self._outcome, left)

    async def _tick(self, heartbeat: bool) -> None:
        before, self._reported = self._reported, self._report()
        if heartbeat or self._reported != before:
            await self._send(FROM_LEARNERS, self._reported)

    async def _disconnect(self) -> None:
        kept = ticket.read(self.path)
        if self.connected and (kept is None or kept.secret != self.ticket.secret):
            with contextlib.suppress(*UNREACHABLE):
                await self._send(FROM_LEARNERS, self._report(left=True))
                await self.client.flush(2)
                await asyncio.sleep(0.5)  # for the leafnode to pass it on; if it is lost, we are "away"
        await super()._disconnect()
