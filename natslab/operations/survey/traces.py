"""Message traces of an attached system: those that a command requests, and samples of `msg_trace`.

A trace carries all headers of its message, but only their names go on the tape. It has no payload.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
from collections.abc import Iterable

import msgspec
import nats.errors
from nats.aio.msg import Msg
from nats.aio.subscription import Subscription

from natslab.errors import ClientError, CommandError
from natslab.operations.doctor.reports import is_inbox
from natslab.operations.survey.clients import ClientEvents
from natslab.operations.survey.interference import make_private_queue
from natslab.operations.survey.observer import Observer
from natslab.sources.trace_report import MessageTrace, NameResolvers, Report
from natslab.tape.event import Pub
from natslab.tape.tape import Tape

MAX_REPORTS = 50  # the server ends a sampling subscription after this many
MAX_MESSAGES = 3  # emitted per batch of reports
GATHER_TIME = 0.3  # seconds to wait for the other servers' reports
MAX_EVENT_RATE = 5.0  # events per second, on average


class TraceEvents:
    """Appends Pub, Hop and End events for an attached system's traced messages. Runs on natslab's loop."""

    def __init__(self, tape: Tape, clients: ClientEvents) -> None:
        self._tape = tape
        self._names = NameResolvers(clients.name_of, clients.account_of)
        self._numbers = itertools.count(1)
        self._task: asyncio.Task[None] | None = None
        self._queue: asyncio.Queue[bytes] = asyncio.Queue()

    def add_reports(self, reports: Iterable[bytes], *, sampled: bool = False) -> None:
        """Decode raw trace reports, and append the events of up to MAX_MESSAGES messages to the tape.

        Sampling splits traces, so with `sampled` only complete ones are used, and none of inbox subjects.
        """
        unused = []
        for report in reports:
            with contextlib.suppress(msgspec.DecodeError, UnicodeError, RecursionError):  # untrusted
                unused.append(msgspec.json.decode(report, type=Report))
        paths = [_collect_path(root, unused) for root in tuple(unused) if not root.hop and root.events]
        if sampled:
            complete = [path for path in paths if len(path) > sum(part.hops for part in path)]
            paths = [path for path in complete if not is_inbox(path[0].events[0].subj)]
        for path in paths[:MAX_MESSAGES]:
            self._emit_path(path)

    def _emit_path(self, path: list[Report]) -> None:
        """Append a Pub, the Hops and, if the trace is complete, an End for one message's reports.

        The message gets a new id. Nothing is appended if it has no steps or the tape is closed.
        """
        id, trace, t, root = f"t/{next(self._numbers)}", MessageTrace(), self._tape.now(), path[0]
        # The servers' clocks differ from ours, so date the last step as now.
        zero = max(step.ts.timestamp() for part in path for step in part.events) - t
        hops = [hop for part in path for hop in trace.add_report(id, part, zero, self._names)]
        if not hops or self._tape.over:
            return
        names = sorted(name for name in root.request.header if not name.startswith("Nats-Trace-"))
        pub = Pub(
            t=hops[0].t,
            source="trace",
            place=root.server.name,
            id=id,
            client=trace.client,
            subject=hops[0].subject,
            headers=[(name[:80], "") for name in names[:20]],
            traced=True,
            dry="Nats-Trace-Only" in root.request.header,
        )
        for event in filter(None, (pub, *hops, trace.make_end(id, zero) if trace.complete else None)):
            self._tape.append(event)

    async def listen(self, account: Observer | None, subject: str) -> None:
        """Start sampling the traces published on `subject`, in the background.

        Raises CommandError for an unsuitable subject, and ClientError without an account that may subscribe.
        """
        tokens = set(subject.split("."))
        if (
            tokens & {"", "*", ">"}
            or " " in subject
            or not subject.isprintable()
            or tokens & {"_INBOX", "$JS"}
        ):
            raise CommandError(
                f"{subject[:60]!r} is not a valid trace destination.",
                "Use the dest subject from the account's msg_trace setting, without wildcards, for "
                "example: --traces ops.trace",
            )
        if account is None:
            raise ClientError(
                "The system account does not receive traces from other accounts.",
                "Attach with credentials for the traced account.",
            )
        if not account.may(subject, "subscribe"):
            raise ClientError(
                f"This user is not allowed to subscribe to {subject}.",
                "Ask your administrator for that permission, or omit --traces.",
            )
        self._task = asyncio.create_task(self._run(account, await self._subscribe(account, subject)))

    async def stop(self) -> None:
        """Stop sampling traces."""
        while self._task is not None and self._task.cancel():  # more than once: nats-py may swallow it
            await asyncio.wait({self._task}, timeout=0.1)

    async def _subscribe(self, account: Observer, subject: str) -> Subscription:
        """Return a new subscription to `subject` that the server ends after MAX_REPORTS messages."""
        sub = await account.client.subscribe(subject, queue=make_private_queue(), cb=self._on_report)
        await sub.unsubscribe(limit=MAX_REPORTS)
        return sub

    async def _on_report(self, msg: Msg) -> None:
        """Queue the payload of a trace report."""
        self._queue.put_nowait(msg.data)

    async def _run(self, account: Observer, sub: Subscription) -> None:
        """Repeatedly collect a batch of reports, emit it, pause to limit the event rate, and resubscribe."""
        with contextlib.suppress(nats.errors.ConnectionClosedError):  # the overview reports that
            while True:
                first = await self._queue.get()
                await asyncio.sleep(GATHER_TIME)
                # it already reached its limit
                with contextlib.suppress(nats.errors.BadSubscriptionError):
                    await sub.unsubscribe()
                head = self._tape.head
                self.add_reports(
                    [first, *(self._queue.get_nowait() for _ in range(self._queue.qsize()))], sampled=True
                )
                await asyncio.sleep(max(1.0, (self._tape.head - head) / MAX_EVENT_RATE))
                sub = await self._subscribe(account, sub.subject)


def _collect_path(root: Report, unused: list[Report]) -> list[Report]:
    """Return `root` and the downstream reports of the same message, and remove the latter from `unused`.

    All messages share one destination and have no id, so reports are matched by hop, traceparent and subject.
    """
    path = [root]
    for part in path:
        subjects = {subject for step in part.events for subject in (step.subj, step.to)}
        for hop in (step.hop for step in part.events if step.hop):
            alike = [
                report
                for report in unused
                if report.hop == hop and report.events and _traceparent(report) == _traceparent(root)
            ]
            if match := next((report for report in alike if report.events[0].subj in subjects), None):
                unused.remove(match)
                path.append(match)
    return path


def _traceparent(report: Report) -> list[str]:
    """Return the values of a traced message's traceparent header; [] if it has none."""
    return next(
        (values for name, values in report.request.header.items() if name.lower() == "traceparent"), []
    )
