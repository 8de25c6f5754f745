"""`Attached`: an external NATS deployment, with a tape and views built from its monitoring reports."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal

from natslab.errors import ClientError, CommandError
from natslab.loop import loop, run
from natslab.operations.doctor.reports import Sample
from natslab.operations.survey.clients import ClientEvents
from natslab.operations.survey.counters import CounterEvents
from natslab.operations.survey.sample import DEFAULT_COUNT, DEFAULT_SECONDS, SIDE_EFFECT
from natslab.operations.survey.servers import ServerEvents
from natslab.operations.survey.services import ServiceEvents
from natslab.operations.survey.source import Survey
from natslab.operations.survey.traces import TraceEvents
from natslab.playback.recording import Block, Recording
from natslab.runtime.session import current_session
from natslab.sources.load import LoadSource
from natslab.tape.event import Mark
from natslab.tape.overview import Overview
from natslab.tape.tape import Tape

if TYPE_CHECKING:
    from natslab.operations.metrics import Metrics
    from natslab.playback.view import View

MAX_REPORT_AGE = 10.0  # seconds for which the last poll is fresh enough to draw a static image


class Attached(Recording):
    """An external NATS deployment that natslab observes by polling its monitoring endpoints.

    `natslab.attach` creates it. It keeps polling until `detach` is called or its `with` block ends. `events`,
    `save` and `export` work as for any `Recording`.

    Attributes
    ----------
    name: its name in views and for `%natslab use`.
    tape: the event log.
    flags: the connection options (address and credentials) that commands use.
    jobs: the running background commands, such as subscriptions, by job number.
    session: the `Session` that it belongs to.

    Internal
    --------
    require_login: raises an error if there is no client connection.
    survey: the source that polls the servers.
    traces: the source that records message traces.
    served: the `Metrics` that `metrics` started, if any.
    recording: the `Block` that `%natslab record` started, if any.

    Examples
    --------
    >>> with natslab.attach("nats://127.0.0.1:4222", creds="viewer.creds") as shop:
    ...     for finding in shop.refresh().findings:
    ...         print(finding.name, finding.sentence)
    """

    def __init__(self, name: str, tape: Tape, survey: Survey, flags: Mapping[str, Any]) -> None:
        """Create the event sources that turn each poll of `survey` into events on `tape`."""
        super().__init__(tape)
        self.session = current_session()
        self.name = name
        self.survey = survey
        self.flags = flags
        self.system_flags: Mapping[str, Any] = {}  # those of --system
        self.served: Metrics | None = None
        self.jobs: dict[int, Any] = {}
        self.recording: Block | None = None  # started by %natslab record
        self._changed = False  # a command may have changed something since the last poll
        clients = ClientEvents(tape)
        self.traces = TraceEvents(tape, clients)
        survey.polled.add(ServerEvents(tape).on_poll)
        self._load = LoadSource(tape)
        survey.polled.add(lambda snapshot: self._load.add_reports(snapshot.varz))
        survey.polled.add(clients.on_poll)
        survey.polled.add(ServiceEvents(tape).on_poll)
        survey.polled.add(CounterEvents(tape).on_poll)

    def __repr__(self) -> str:
        return f"{self.name}: {'detached' if self.tape.over else 'attached'}"

    def __enter__(self) -> Attached:
        return self

    def __exit__(self, *_: object) -> None:
        self.detach()

    def detach(self) -> None:
        """Stop its jobs, metrics and polling, close its connections, and remove it from its session.

        Its tape ends, but the tape and views stay readable.
        """
        if self.session.attached is self:
            self.session.set_attached(None)
        for job in list(self.jobs.values()):
            job.stop()
        run(self._close())

    async def _close(self) -> None:
        """Stop the metrics, traces and polling, then close the connections and the tape."""
        if self.served:
            await self.served.stop()
        await self.traces.stop()
        await self.survey.stop()
        await asyncio.gather(
            *(observer.client.close() for observer in self.survey.observers), return_exceptions=True
        )
        self.tape.close()

    def require_login(self) -> None:
        """Raise ClientError if only monitoring ports were given, so that there is no client connection."""
        if not self.survey.observers:
            raise ClientError(
                f"This needs a client connection, but only the monitoring port of {self.name} is attached.",
                "Attach with both addresses: %natslab attach nats://HOST:4222 --system http://HOST:8222",
            )

    def refresh(self) -> Overview:
        """Poll all monitoring reports now, and return the overview; after `detach`, return the last one.

        The overview has `findings`, `problems` (findings that are more than notes), `servers` and `counts`. A
        poll appends its events to the tape.

        >>> [finding.sentence for finding in shop.refresh().problems]
        """
        self._changed = False
        return self.survey.overview if self.tape.over else run(self.survey.poll())

    look = refresh  # the short name, which earlier editions of the lessons use

    def settle(self) -> None:
        """Poll if the reports are older than 10 seconds, or than the last command that changed something.

        Does nothing after `detach`, or when called on natslab's loop. It does not wait for the first poll
        unless a command has changed something.
        """
        if loop().inside() or self.tape.over:
            return
        if self._changed:
            self.refresh()
        elif self.survey.latest.seen:  # do not wait for a slow first poll
            run(self.survey.poll(full=False, max_age=MAX_REPORT_AGE))

    def sample(
        self,
        *subjects: str,
        count: int = DEFAULT_COUNT,
        seconds: float = DEFAULT_SECONDS,
        force: bool = False,
    ) -> Sample:
        """Subscribe briefly and return a sample of the messages on `subjects`, or on the prefixes in use.

        Stops after `count` messages or `seconds` seconds. Raises ClientError without the credentials of an
        account that may subscribe there; the system account receives no messages of other accounts. It polls
        before and after, and the sample's findings stay in the overview for ten minutes.

        Meanwhile, requests that have no responder time out instead of failing at once. It therefore raises
        CommandError unless you accept that with `force`.

        >>> sample = shop.sample("orders.>", count=100, seconds=2, force=True)
        """
        self.require_login()
        if self.survey.account is None:
            raise ClientError(
                "The system account does not receive messages from other accounts.",
                "To see those messages, attach with credentials for an application account too: %natslab "
                "attach CONTEXT --system CONTEXT",
            )
        if not force:
            raise CommandError(
                f"{self.name} is an external system, and {SIDE_EFFECT}.",
                "Nothing was done. To proceed, repeat the command with -f, or in Python with force=True.",
            )
        return run(self.survey.sample(self.survey.account, subjects, count, seconds))

    def metrics(self, *, speed: float | None = None, port: int | None = None) -> Metrics:
        """Start serving Prometheus metrics and evaluating alerting rules, and return the `Metrics`.

        Works like `Lab.metrics`, but `speed` is 1 to 15, by default 1. Raises ClientError without credentials
        of the system account. Later calls return the same object.
        """
        from natslab.operations.metrics import Metrics

        self.served = self.served or Metrics(self.tape, self.survey.system)
        return self.served.serve(speed, port)

    def mark(self, what: Literal["run", "fault", "check", "bet"], text: str = "", ok: bool = True) -> None:
        """Append a `Mark` event to the tape, like `Lab.mark`, and make the next `settle` poll again."""
        self._changed = True
        loop().post(self.tape.append, Mark(what=what, text=text, ok=ok, t=self.tape.now(), source="lab"))

    def view(self, name: str, *of: str) -> View:
        """Return the view called `name`, with the filters in `of`; equal arguments give the same object.

        The "servers" view also starts the recording of server load. Raises CommandError for an unknown name.

        >>> print(shop.view("overview").text())
        """
        from natslab.playback.view import View

        key = (name, *of)
        if key not in self._views:
            if name == "servers":
                loop().post(self._load.enable)
            self._views[key] = View(
                self.tape, name, of, settle=self.settle, act=self.session.button_handler(self)
            )
        return self._views[key]

    @property
    def views(self) -> list[View]:
        """The views that `view` has created so far."""
        return list(self._views.values())

    def record(self, path: str | Path | None = None, *, force: bool = False) -> Block:
        """Return a `Block` that records a `with` block's events, and saves them to `path` if given.

        `force` is as in `Lab.save`.
        """
        return Block(self.tape, self.settle, path, force)
