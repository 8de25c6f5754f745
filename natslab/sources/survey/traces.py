"""Single messages of an attached NATS: those that a line traces, and a sample of an account's `msg_trace`.

A trace carries all headers of its message. Only their names go on the tape; it has no payload.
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
from natslab.sources.diagnosis.reports import is_inbox
from natslab.sources.survey.clients import Clients
from natslab.sources.survey.observer import Observer
from natslab.sources.trace_report import Journey, Names, Report
from natslab.tape.event import Pub
from natslab.tape.tape import Tape

REPORTS = 50  # after so many the server ends a subscription
MESSAGES = 3  # that are told of them
GATHER = 0.3  # seconds for the reports of other servers
PACE = 5.0  # events a second, in the long run


class Traces:
    """Puts Pub, Hop and End of traced messages on the tape. Lives on natslab's loop."""

    def __init__(self, tape: Tape, clients: Clients) -> None:
        self._tape = tape
        self._names = Names(clients.name_of, clients.account_of)
        self._numbers = itertools.count(1)
        self._task: asyncio.Task[None] | None = None
        self._came: asyncio.Queue[bytes] = asyncio.Queue()

    def tell(self, reports: Iterable[bytes], *, sampled: bool = False) -> None:
        """The messages in these reports. A sample cuts ways apart, so of it only whole ones are told."""
        left = []
        for report in reports:
            with contextlib.suppress(msgspec.DecodeError, UnicodeError, RecursionError):  # untrusted
                left.append(msgspec.json.decode(report, type=Report))
        ways = [_way(root, left) for root in tuple(left) if not root.hop and root.events]
        if sampled:
            whole = [way for way in ways if len(way) > sum(part.hops for part in way)]
            ways = [way for way in whole if not is_inbox(way[0].events[0].subj)]
        for way in ways[:MESSAGES]:
            self._append(way)

    def _append(self, way: list[Report]) -> None:
        id, journey, t, root = f"t/{next(self._numbers)}", Journey(), self._tape.now(), way[0]
        # The servers' clocks are not ours: its last step is now.
        zero = max(step.ts.timestamp() for part in way for step in part.events) - t
        hops = [hop for part in way for hop in journey.read(id, part, zero, self._names)]
        if not hops or self._tape.over:
            return
        names = sorted(name for name in root.request.header if not name.startswith("Nats-Trace-"))
        pub = Pub(
            t=hops[0].t,
            source="trace",
            place=root.server.name,
            id=id,
            client=journey.client,
            subject=hops[0].subject,
            headers=[(name[:80], "") for name in names[:20]],
            traced=True,
            dry="Nats-Trace-Only" in root.request.header,
        )
        for event in filter(None, (pub, *hops, journey.end(id, zero) if journey.complete else None)):
            self._tape.append(event)

    async def listen(self, account: Observer | None, subject: str) -> None:
        """Sample the traces that come on `subject` from now on. Raises CommandError, ClientError."""
        tokens = set(subject.split("."))
        if (
            tokens & {"", "*", ">"}
            or " " in subject
            or not subject.isprintable()
            or tokens & {"_INBOX", "$JS"}
        ):
            raise CommandError(
                f"{subject[:60]!r} cannot be a destination of traces.",
                "Name the dest of the account's msg_trace, without wildcards: --traces ops.trace",
            )
        if account is None:
            raise ClientError(
                "The system account hears no traces of others.", "Attach with the account's login."
            )
        if not account.may(subject, "subscribe"):
            raise ClientError(
                f"This login may not subscribe to {subject}.", "Ask your admin for it, or leave out --traces."
            )
        self._task = asyncio.create_task(self._follow(account, await self._subscribe(account, subject)))

    async def stop(self) -> None:
        """End."""
        while self._task is not None and self._task.cancel():  # more than once: nats-py may swallow it
            await asyncio.wait({self._task}, timeout=0.1)

    async def _subscribe(self, account: Observer, subject: str) -> Subscription:
        sub = await account.client.subscribe(subject, cb=self._hear)
        await sub.unsubscribe(limit=REPORTS)
        return sub

    async def _hear(self, msg: Msg) -> None:
        self._came.put_nowait(msg.data)

    async def _follow(self, account: Observer, sub: Subscription) -> None:
        with contextlib.suppress(nats.errors.ConnectionClosedError):  # the overview says so
            while True:
                first = await self._came.get()
                await asyncio.sleep(GATHER)
                with contextlib.suppress(nats.errors.BadSubscriptionError):  # it had its limit
                    await sub.unsubscribe()
                head = self._tape.head
                self.tell(
                    [first, *(self._came.get_nowait() for _ in range(self._came.qsize()))], sampled=True
                )
                await asyncio.sleep(max(1.0, (self._tape.head - head) / PACE))
                sub = await self._subscribe(account, sub.subject)


def _way(root: Report, left: list[Report]) -> list[Report]:
    """`root` and the reports that follow from it, which are taken out of `left`.

    All messages share one destination and have no id: a part is known by its hop, headers and subject.
    """
    way = [root]
    for part in way:
        subjects = {subject for step in part.events for subject in (step.subj, step.to)}
        for hop in (step.hop for step in part.events if step.hop):
            alike = [one for one in left if one.hop == hop and one.events and _parent(one) == _parent(root)]
            if found := next((one for one in alike if one.events[0].subj in subjects), None):
                left.remove(found)
                way.append(found)
    return way


def _parent(report: Report) -> list[str]:
    return next((said for name, said in report.request.header.items() if name.lower() == "traceparent"), [])
