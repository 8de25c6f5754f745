"""A teacher's kernel in a class: it receives the reports, shows a scene and pushes faults."""

from __future__ import annotations

import time
from collections.abc import Callable
from pathlib import Path

from msgspec.structs import replace

from natslab.course.classroom import broker, ticket
from natslab.course.classroom.member import UNREACHABLE, Member, wait_until
from natslab.course.classroom.protocol import (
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
from natslab.course.classroom.roster import Person, Roster
from natslab.course.classroom.roster_file import RosterFile
from natslab.course.classroom.ticket import Ticket
from natslab.drawing.scene import Scene
from natslab.errors import LabError

_OUTCOME_TIMEOUT = 20.0  # seconds; a whole class may be restarting servers on one host
_READY_TIMEOUT = 15.0  # seconds


class Teacher(Member):
    """A teacher's membership in a class. If one kernel runs a hub and ends, another takes over."""

    def __init__(self, path: Path, own_ticket: Ticket) -> None:
        super().__init__(path, own_ticket)
        self.roster = Roster()
        self.roster_file = RosterFile(ticket.roster_path(path), own_ticket.issued, self.roster)
        self._ready_at = 0.0  # when all learners have had time to reconnect and report
        self._draw: Callable[[], Scene | None] | None = None
        self._shown = Picture(0.0, None)

    async def connect(self) -> None:
        """Load the saved roster, connect and subscribe. Raises NatslabError.

        It also restarts the wait after which `_is_ready` is true.
        """
        await self.roster_file.load()
        if self._remote:
            self.client = await self._remote.connect(as_teacher=True)
        else:
            await self._connect_to_hub()
        self._ready_at = time.monotonic() + 3 * HEARTBEAT
        await self._subscribe(FROM_LEARNERS, Report, self._on_report)
        await self._subscribe(FROM_TEACHER, Broadcast, self._on_broadcast)

    async def _join(self) -> None:
        """Connect for the first time. Raises NatslabError, also if learners would have too many rights."""
        await self.connect()
        if self._remote:
            await self._remote.check_permissions()

    async def _connect_to_hub(self) -> None:
        """Start the hub unless another kernel runs it, and connect to it. Raises LabError."""
        await self._broker.start(broker.hub_config(self.ticket))
        try:
            await self._connect_client(self.ticket.teacher_port, self.ticket.secret)
        except UNREACHABLE:
            raise LabError(
                f"The class server cannot be started because port {self.ticket.port} is not available.",
                "To let natslab choose a free port, run: %natslab class open",
            ) from None

    def _on_report(self, report: Report) -> None:
        """Add a report to the roster, unless its learner has missed the end of an earlier class."""
        if report.opened in (0, self.ticket.class_opened):
            self.roster.add_report(report)

    def _on_broadcast(self, message: Broadcast) -> None:
        """Stop showing this kernel's scene if another of the teacher's kernels began showing one later."""
        if isinstance(message, Picture) and message.since > self._shown.since:
            self._draw = None

    async def _tick(self, heartbeat: bool) -> None:
        """Save the roster, and send any heartbeat that is due.

        After `show`, it also draws the scene, and sends it if it has changed or with each heartbeat.
        """
        await self.roster_file.save()
        if heartbeat:
            await self._send(FROM_TEACHER, Heartbeat())
        if self._draw is not None:
            before, scene = self._shown.scene, self._draw()
            self._shown = Picture(self._shown.since, scene)
            if before and scene:
                before = replace(before, now=scene.now)  # the passing of time is no change
            if heartbeat or scene != before:
                await self._send(FROM_TEACHER, self._shown)

    async def show(self, draw: Callable[[], Scene | None]) -> None:
        """Store `draw`, so that later ticks broadcast the scene that it returns; nothing is sent yet."""
        self._draw, self._shown = draw, Picture(time.time(), None)

    def _is_ready(self) -> bool:
        """Return whether the client has been connected long enough for all learners to report."""
        return self.client.is_connected and time.monotonic() > self._ready_at

    async def people(self) -> dict[str, Person]:
        """Wait until all learners could report, and return them by name.

        Raises LabError if there is no connection within 15 s.
        """
        if not await wait_until(self._is_ready, _READY_TIMEOUT):
            if self._remote:
                raise LabError(
                    f"There is no connection to the class server at {self.ticket.address}.",
                    "Check that it is running. natslab reconnects by itself.",
                )
            raise LabError(
                f"The server that hosts the class did not start on port {self.ticket.port}.",
                "To try again, run `%natslab class close` and then `%natslab class open`.",
            )
        return self.roster.people()

    async def push(self, fault: Fault) -> dict[str, list[Outcome]]:
        """Send a fault to all learners, wait up to 20 s, and return each one's outcomes by name.

        There is one outcome for each kernel that reported in time, so a list may be empty. Raises LabError if
        there is no connection.
        """
        people = await self.people()

        def outcomes(person: Person) -> list[Outcome]:
            """Return the outcomes of this fault that the learner's kernels have reported so far."""
            return [
                outcome for outcome in person.outcomes() if outcome is not None and outcome.fault == fault.id
            ]

        await self._send(FROM_TEACHER, fault)
        await wait_until(
            lambda: all(outcomes(learner) == learner.outcomes() for learner in people.values()),
            _OUTCOME_TIMEOUT,
        )
        return {name: outcomes(person) for name, person in people.items()}

    async def leave(self) -> None:
        """Announce that the class is over, wait briefly for the learners to leave, then disconnect.

        It deletes the ticket file, which ends the class for all of the teacher's kernels.
        """
        await wait_until(self._is_ready, 5)
        await self._send(FROM_TEACHER, Closed())
        await wait_until(lambda: not any(person.is_present for person in self.roster.people().values()), 2)
        await super().leave()

    async def _disconnect(self) -> None:
        """Close the client, stop the hub, and discard the roster and the shown scene."""
        await super()._disconnect()
        self.roster.restore([])
        self.roster_file.delete()
        self._draw = None
