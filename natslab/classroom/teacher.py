"""A kernel of the teacher: it hears the reports, shows a picture and pushes faults."""

from __future__ import annotations

import time
from collections.abc import Callable
from pathlib import Path

from natslab.classroom import broker
from natslab.classroom.member import UNREACHABLE, Member, until
from natslab.classroom.protocol import (
    FROM_LEARNERS,
    FROM_TEACHER,
    HEARTBEAT,
    Broadcast,
    Closed,
    Fault,
    Heartbeat,
    Outcome,
    Picture,
    Report,
)
from natslab.classroom.roster import Person, Roster
from natslab.classroom.ticket import Ticket
from natslab.drawing.scene import Scene
from natslab.errors import LabError

_OUTCOMES = 20.0  # seconds; a whole room may restart servers on one host


class Teacher(Member):
    """Whichever kernel of the teacher gets the port runs the hub; when that ends, another takes over."""

    def __init__(self, path: Path, own: Ticket) -> None:
        super().__init__(path, own)
        self.roster = Roster()
        self._complete = 0.0  # from when on everybody has had time to reconnect and report
        self._draw: Callable[[], Scene | None] | None = None
        self._shown = Picture(0.0, None)

    async def connect(self) -> None:
        """Run the hub, or use the one that runs. Raises LabError."""
        await self._broker.start(broker.hub(self.ticket))
        try:
            await self._dial(self.ticket.teacher_port, self.ticket.secret)
        except UNREACHABLE:
            raise LabError(
                f"The class cannot listen on port {self.ticket.port}.",
                "Let natslab choose a free one: %natslab class open",
            ) from None
        self._complete = time.monotonic() + 3 * HEARTBEAT
        await self._subscribe(FROM_LEARNERS, Report, self.roster.fold)
        await self._subscribe(FROM_TEACHER, Broadcast, self._heard)

    def _heard(self, message: Broadcast) -> None:
        if isinstance(message, Picture) and message.since > self._shown.since:
            self._draw = None

    async def _tick(self, heartbeat: bool) -> None:
        if heartbeat:
            await self._send(FROM_TEACHER, Heartbeat())
        if self._draw is not None:
            before, self._shown = self._shown, Picture(self._shown.since, self._draw())
            if heartbeat or self._shown != before:
                await self._send(FROM_TEACHER, self._shown)

    async def show(self, draw: Callable[[], Scene | None]) -> None:
        """From now on send what `draw` gives."""
        self._draw, self._shown = draw, Picture(time.time(), None)

    def _ready(self) -> bool:
        return self.client.is_connected and time.monotonic() > self._complete

    async def people(self) -> dict[str, Person]:
        """The roster, once a kernel that has just begun has heard everybody. Raises LabError."""
        if not await until(self._ready, 15):
            raise LabError(
                f"The hub of the class does not come up on port {self.ticket.port}.",
                "Begin anew: %natslab class close, then %natslab class open",
            )
        return self.roster.people()

    async def push(self, fault: Fault) -> dict[str, list[Outcome]]:
        """Send a fault; returns what the kernels of each learner made of it."""
        people = await self.people()

        def outcomes(person: Person) -> list[Outcome]:
            return [one for one in person.outcomes() if one is not None and one.fault == fault.id]

        await self._send(FROM_TEACHER, fault)
        await until(lambda: all(outcomes(one) == one.outcomes() for one in people.values()), _OUTCOMES)
        return {name: outcomes(person) for name, person in people.items()}

    async def end(self) -> None:
        """Send everybody home, then end the hub."""
        await until(self._ready, 5)
        await self._send(FROM_TEACHER, Closed())
        await until(lambda: not any(person.here for person in self.roster.people().values()), 2)
        await super().end()

    async def _disconnect(self) -> None:
        await super()._disconnect()
        self.roster, self._draw = Roster(), None
