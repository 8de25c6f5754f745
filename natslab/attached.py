"""An attached NATS: one that is not ours, with a tape and views that come from its monitoring reports."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal

from natslab.errors import ClientError
from natslab.loop import loop, run
from natslab.playback.recording import Block, Recording
from natslab.session import current_session
from natslab.sources.diagnosis.reports import Sample
from natslab.sources.load import Load
from natslab.sources.survey.clients import Clients
from natslab.sources.survey.counters import Counters
from natslab.sources.survey.sample import COUNT, SECONDS
from natslab.sources.survey.servers import Servers
from natslab.sources.survey.services import Services
from natslab.sources.survey.source import Survey
from natslab.sources.survey.traces import Traces
from natslab.tape.event import Mark
from natslab.tape.overview import Overview
from natslab.tape.tape import Tape

if TYPE_CHECKING:
    from natslab.metrics import Metrics
    from natslab.playback.view import View

FRESH = 10.0  # seconds for which a still is drawn from the last round of reports


class Attached(Recording):
    """Made by `natslab.attach`; a context manager, or kept until `detach`.

    `flags` say where and as whom lines connect.
    """

    def __init__(self, name: str, tape: Tape, survey: Survey, flags: Mapping[str, Any]) -> None:
        super().__init__(tape)
        self.session = current_session()
        self.name = name
        self.survey = survey
        self.flags = flags
        self.served: Metrics | None = None
        self.jobs: dict[int, Any] = {}
        self.recording: Block | None = None  # by %natslab record
        self._changed = False  # by a line, since the last look
        clients = Clients(tape)
        self.traces = Traces(tape, clients)
        survey.polled.add(Servers(tape).heard)
        self._load = Load(tape)
        survey.polled.add(lambda now: self._load.heard(now.varz))
        survey.polled.add(clients.heard)
        survey.polled.add(Services(tape).heard)
        survey.polled.add(Counters(tape).heard)

    def __repr__(self) -> str:
        return f"{self.name}: {'detached' if self.tape.over else 'attached'}"

    def __enter__(self) -> Attached:
        return self

    def __exit__(self, *_: object) -> None:
        self.detach()

    def detach(self) -> None:
        """End its live verbs and close its connections; its views stay readable."""
        if self.session.attached is self:
            self.session.set_attached(None)
        for handle in list(self.jobs.values()):
            handle.stop()
        run(self._close())

    async def _close(self) -> None:
        if self.served:
            await self.served.stop()
        await self.traces.stop()
        await self.survey.stop()
        await asyncio.gather(*(one.client.close() for one in self.survey.observers), return_exceptions=True)
        self.tape.close()

    def look(self) -> Overview:
        """Ask for all reports now, and give the verdict: `findings`, `troubles`, `servers`, `counts`."""
        self._changed = False
        return self.survey.overview if self.tape.over else run(self.survey.poll())

    def settle(self) -> None:
        """Have reports that are fresh, and newer than the last line that changed something."""
        if loop().inside() or self.tape.over:
            return
        if self._changed:
            self.look()
        elif self.survey.round.seen:  # a first round that is slow is not waited for
            run(self.survey.poll(whole=False, older=FRESH))

    def sample(self, *subjects: str, count: int = COUNT, seconds: float = SECONDS) -> Sample:
        """Listen to `subjects`, or to the prefixes in use, for at most so many messages and seconds.

        Raises ClientError without an account's login that may subscribe there.
        """
        if self.survey.account is None:
            raise ClientError(
                "The system account hears no messages of other accounts.",
                "Attach with an account's login too: %natslab attach CONTEXT --system CONTEXT",
            )
        return run(self.survey.sample(self.survey.account, subjects, count, seconds))

    def metrics(self, *, speed: float | None = None, port: int | None = None) -> Metrics:
        """Serve Prometheus metrics and evaluate the alerting rules, as `%natslab metrics`."""
        from natslab.metrics import Metrics

        self.served = self.served or Metrics(self.tape, self.survey.system)
        return self.served.serve(speed, port)

    def mark(self, what: Literal["run", "fault", "check", "bet"], text: str = "", ok: bool = True) -> None:
        """Put a sign on the tape, as `Lab.mark`."""
        self._changed = True
        loop().post(self.tape.append, Mark(what=what, text=text, ok=ok, t=self.tape.now(), source="lab"))

    def view(self, name: str, *of: str) -> View:
        """The view called `name`, as `Lab.view`."""
        from natslab.playback.view import View

        key = (name, *of)
        if key not in self._views:
            if name == "servers":
                loop().post(self._load.follow)
            self._views[key] = View(
                self.tape, name, of, settle=self.settle, act=self.session.button_handler(self)
            )
        return self._views[key]

    @property
    def views(self) -> list[View]:
        """The views that were asked for so far."""
        return list(self._views.values())

    def record(self, path: str | Path | None = None) -> Block:
        """Records exactly one block, as `Lab.record`."""
        return Block(self.tape, self.settle, path)
