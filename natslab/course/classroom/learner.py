"""A learner's kernel in a class: it reports name, votes and progress, and receives scenes and faults."""

from __future__ import annotations

import asyncio
import contextlib
import math
import secrets
import time
from collections.abc import Callable
from pathlib import Path

import msgspec

from natslab.course.classroom import broker, protocol, ticket
from natslab.course.classroom.member import UNREACHABLE, Member, wait_until
from natslab.course.classroom.progress_reader import ProgressReader
from natslab.course.classroom.protocol import (
    FROM_LEARNERS,
    FROM_TEACHER,
    Broadcast,
    Closed,
    Fault,
    Outcome,
    Picture,
    Progress,
    Report,
    Vote,
)
from natslab.course.classroom.ticket import Ticket
from natslab.course.lessons.predictions import Prediction
from natslab.drawing.scene import Scene
from natslab.errors import LabError, NatslabError, ServerError
from natslab.loop import loop
from natslab.runtime.session import current_session
from natslab.servers.process.ports import free_port

_JOIN_TIMEOUT = 10.0  # seconds
_REFUSED, _NO_HUB = "Authorization Violation", "Error trying to connect"  # in the leafnode's log


class Learner(Member):
    """A learner's membership in a class; `run_command` runs the command of a pushed fault.

    `folder` has the learner's progress file; without one, no progress is reported.
    """

    def __init__(
        self, path: Path, own_ticket: Ticket, run_command: Callable[[str], object], folder: Path | None = None
    ) -> None:
        super().__init__(path, own_ticket)
        self.pushed = ""  # the command of the last fault that was injected here
        self._run_command = run_command
        self._session = current_session()
        self._kernel_id = secrets.token_hex(8)
        self._votes: dict[tuple[str, str], Vote] = {}
        self._voted_in = own_ticket.opened  # the class to which `_votes` belong
        self._outcome: Outcome | None = None
        self._reported: Report | None = None
        self._progress_reader = ProgressReader(folder) if folder else None
        self._progress: Progress | None = None  # as it was sent last
        self._scene: Scene | None = None
        self._received_at = self._scene_at = self._progress_at = -math.inf
        self._fault_lock = asyncio.Lock()

    @property
    def connected(self) -> bool:
        """Whether a message from the teacher arrived within the last `protocol.SILENCE` seconds."""
        return time.monotonic() - self._received_at < protocol.SILENCE

    @property
    def scene(self) -> Scene | None:
        """The scene that the teacher is showing; None if there is none, or it is stale."""
        return self._scene if time.monotonic() - self._scene_at < protocol.SILENCE else None

    def vote(self, prediction: Prediction) -> None:
        """Record the learner's guess on a prediction for the next report; callable from any thread.

        It replaces an earlier vote on that prediction.
        """
        self._votes[prediction.id, prediction.text] = Vote(
            prediction.id, prediction.text, list(prediction.guess), time.time()
        )

    async def connect(self) -> None:
        """Connect to the teacher's servers or through a leafnode, and subscribe. Raises NatslabError."""
        if self._remote:
            self.client = await self._remote.connect(as_teacher=False)
        else:
            await self._connect_through_leafnode()
        await self._subscribe(FROM_TEACHER, Broadcast, self._on_broadcast)

    async def _connect_through_leafnode(self) -> None:
        """Start the leafnode, which reconnects to the hub by itself, and connect. Raises ServerError."""
        port, password = free_port(), secrets.token_hex(16)
        if not await self._broker.start(broker.leaf_config(self.ticket, port, password)):
            raise ServerError(
                "The leafnode that connects you to the class did not start.", "Run the command again."
            )
        await self._connect_client(port, password)

    async def _join(self) -> None:
        """Connect, and wait for the teacher. Raises NatslabError if the code is wrong or no class answers.

        It gives up after _JOIN_TIMEOUT.
        """
        await self.connect()

        def logged(text: str) -> bool:
            return text in self._broker.read_log()

        await wait_until(lambda: self.connected or logged(_REFUSED) or logged(_NO_HUB), _JOIN_TIMEOUT)
        if self.connected:
            return
        address = self.ticket.address
        if self._remote:
            raise LabError(
                f"The server at {address} accepted your code, but the teacher is not connected to it.",
                "Run the command again when the teacher has opened the class.",
            )
        if logged(_REFUSED):
            raise LabError(
                f"The class at {address} rejected your join code.",
                "Check that your code matches the one in the join command shown in the teacher's notebook.",
            )
        raise LabError(
            f"Cannot connect to the class server at {address}.",
            "Check that the address matches the one in the join command shown in the teacher's notebook. "
            "If the teacher is on another machine, forward the port with ssh first.",
        )

    def _on_broadcast(self, message: Broadcast) -> None:
        """Handle the teacher's message: store a scene, schedule a fault, or on Closed delete the ticket.

        Every message of the learner's class refreshes `connected`, and one of a later class counts as Closed.
        A fault or Closed is ignored unless the ticket is still valid.
        """
        is_stored = self.check_ticket() if message.opened != self.ticket.opened else True
        if not self.ticket.opened:
            self._adopt_class(message.opened, is_stored)
        elif message.opened != self.ticket.opened:
            if message.opened > self.ticket.opened and is_stored:
                self.path.unlink(missing_ok=True)
            return
        self._received_at = time.monotonic()
        if isinstance(message, Picture):
            self._scene, self._scene_at = message.scene, self._received_at
        elif isinstance(message, Fault) and self.check_ticket():
            loop().spawn(self._handle_fault(message))
        elif isinstance(message, Closed) and self.check_ticket():
            self.path.unlink(missing_ok=True)

    def _adopt_class(self, opened: float, is_stored: bool) -> None:
        """Bind the ticket to the class that the learner has asked to join. `enter` stores a new ticket."""
        if self._voted_in not in (0, opened):
            self._votes.clear()
            self._outcome = None
        self._voted_in = opened
        self.ticket = msgspec.structs.replace(self.ticket, opened=opened)
        if is_stored and opened:
            with contextlib.suppress(LabError):  # the next message tries again
                ticket.write(self.path, self.ticket)

    async def _handle_fault(self, fault: Fault) -> None:
        """Inject a fault in a thread, after any earlier ones, and store its outcome for the next report."""
        async with self._fault_lock:
            self._outcome = await asyncio.to_thread(self._inject, fault)

    def _inject(self, fault: Fault) -> Outcome:
        """Run a fault's command on the learner's lab, store it in `pushed`, and return the outcome.

        A NatslabError becomes the outcome's text. Without a lab nothing runs, and the text is "".
        """
        if self._session.lab is None:
            return Outcome(fault.id, "")
        try:
            command = fault.to_command()
            with self._session.pinned(None):  # the lab, even if the learner's commands go to an attached NATS
                self._run_command(command)
        except NatslabError as e:
            return Outcome(fault.id, e.what)
        self.pushed = command
        return Outcome(fault.id, "done", done=True)

    def _report(self, left: bool = False) -> Report:
        """Return this kernel's current report; `left` announces that the learner is leaving."""
        own_ticket, votes = self.ticket, list(self._votes.values())
        return Report(
            own_ticket.secret, self._kernel_id, own_ticket.name, own_ticket.issued, votes, self._outcome, left
        )

    async def _tick(self, heartbeat: bool) -> None:
        """Store the current report, and send it if it has changed or `heartbeat` is true.

        It has the progress if that has changed, or is due to be repeated.
        """
        before, self._reported = self._reported, self._report()
        progress = self._progress_reader.read() if self._progress_reader else None
        now = time.monotonic()
        if progress != self._progress or (heartbeat and now - self._progress_at >= protocol.PROGRESS_REPEAT):
            self._progress, self._progress_at = progress, now if self.connected else -math.inf
            report = msgspec.structs.replace(self._reported, progress=progress, clock=time.time())
            await self._send(FROM_LEARNERS, report)
        elif heartbeat or self._reported != before:
            await self._send(FROM_LEARNERS, self._reported)

    async def _disconnect(self) -> None:
        """Report leaving if the learner gave up the ticket, then disconnect and stop the leafnode."""
        stored = ticket.read(self.path)
        if self.connected and (stored is None or stored.secret != self.ticket.secret):
            with contextlib.suppress(*UNREACHABLE):
                await self._send(FROM_LEARNERS, self._report(left=True))
                await self.client.flush(2)
                # time for the leafnode to forward it; if lost, we count as away
                await asyncio.sleep(0.5)
        await super()._disconnect()
