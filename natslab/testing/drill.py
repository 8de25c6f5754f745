"""Disaster recovery drills: measure data loss (RPO) and downtime (RTO) as a publisher sees them."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import statistics
import time
import uuid
from collections.abc import Awaitable, Callable, Iterator
from typing import TypeVar

import nats.errors
from nats.js import JetStreamContext
from nats.js.api import PubAck
from nats.js.errors import NotFoundError

from natslab._util.varying import mark_varying
from natslab.clients.subject import check_subject
from natslab.commands.common.results import Text
from natslab.errors import ClientError, NatslabError
from natslab.runtime.session import current_lab

T = TypeVar("T")

_REQUEST_TIMEOUT = 1.0  # seconds until a request is sent again
_BAR_WIDTH = 24  # characters


class Drill:
    """A JetStream publisher that records its acks, and after an outage checks which messages survived.

    It uses the current lab. Raises LabError without one, and CommandError for an unknown server.

    Parameters
    ----------
    name: its label in reports.
    subject: the subject to publish to; a stream must store it.
    on: the server to connect to, which must survive the outage.
    within: the seconds for which each request is retried.

    Attributes
    ----------
    acked: the number of messages that had an ack when the outage began.
    lost: how many of those the stream lacks afterwards.
    downtime: the seconds from the start of the outage to the next ack; None until one is measured.

    Examples
    --------
    >>> lab = Lab.up(3)
    >>> lab.run("stream add ORDERS --subjects orders --replicas 3 --defaults")
    >>> drill = Drill("three replicas", "orders", on="n1")
    >>> drill.publish(20)
    >>> with drill.outage():
    ...     lab.server("n3").kill()
    >>> drill.acked, drill.lost
    (20, 0)
    """

    def __init__(self, name: str, subject: str, *, on: str, within: float = 60) -> None:
        check_subject(subject)
        self.name, self.subject = name, subject
        self.acked = 0
        self.lost = 0
        self.downtime: float | None = None
        self._lab = current_lab()
        self._server = self._lab.server(on).name
        self._within = within
        self._latencies: dict[str, float] = {}  # by message id

    def __repr__(self) -> str:
        if self.downtime is None:
            return f"{self.name}: no outage yet"
        summary = f"{self.name}: {self.lost} of {self.acked} acknowledged messages are lost"
        return mark_varying("measured", f"{summary}\nmeasured: the next ack came after {self.downtime:.1f} s")

    @property
    def latency(self) -> float:
        """The median seconds that `publish` waited for an ack; 0 before the first message."""
        return statistics.median(self._latencies.values() or [0.0])

    def publish(self, count: int, *, on: str | None = None) -> None:
        """Publish `count` messages, retrying each until it is acked, and record their ids and latencies.

        `on` names another server to connect to. Raises ClientError if a message gets no ack in time.
        """
        with self._connect(on or self._server) as js:
            for _ in range(count):
                id, started = uuid.uuid4().hex, time.monotonic()
                self._lab.run_coroutine(self._retry(functools.partial(self._publish, js, id)))
                self._latencies[id] = time.monotonic() - started

    @contextlib.contextmanager
    def outage(self) -> Iterator[None]:
        """Time a `with` block that causes a fault and recovers from it; set `acked`, `lost` and `downtime`.

        The time ends when a new message is acked after the block. Raises ClientError if none is in time. It
        opens its own connection, and publishes that one message itself.
        """
        self.downtime = None
        with self._connect(self._server) as js:
            acked, started = set(self._latencies), time.monotonic()
            yield
            ended, surviving = self._lab.run_coroutine(self._await_recovery(js))
        # Compare ids, because a recovered stream reuses the sequence numbers of lost messages.
        self.acked, self.lost, self.downtime = len(acked), len(acked - surviving), ended - started

    async def _await_recovery(self, js: JetStreamContext) -> tuple[float, set[str]]:
        """Return when a new message was acked by a stream that lasts, and the message ids in that stream."""
        id, first_acks = uuid.uuid4().hex, dict[str, float]()

        async def attempt() -> tuple[float, set[str]]:
            # A server that returns can ack for a stream that was deleted meanwhile, until it has caught up.
            stream = (await self._publish(js, id)).stream
            return first_acks.setdefault(stream, time.monotonic()), await self._stored_ids(js, stream)

        return await self._retry(attempt)

    @contextlib.contextmanager
    def _connect(self, server: str) -> Iterator[JetStreamContext]:
        """Yield a JetStream context on a new connection to `server`, and close the connection afterwards."""
        lab = self._lab
        lab.server(server).report("varz")  # raises a clear error if it is down
        client = lab.run_coroutine(lab.hub.connect("drill", lab.fleet.login("app", server)))
        try:
            yield client.jetstream(timeout=_REQUEST_TIMEOUT)
        finally:
            lab.run_coroutine(client.close())

    async def _publish(self, js: JetStreamContext, id: str) -> PubAck:
        return await js.publish(self.subject, b"drill", headers={"Nats-Msg-Id": id})

    async def _stored_ids(self, js: JetStreamContext, stream: str) -> set[str]:
        """Return the Nats-Msg-Id of every message in `stream`; "" stands for messages without one."""
        state, ids = (await js.stream_info(stream)).state, set()
        for seq in range(state.first_seq, state.last_seq + 1):
            with contextlib.suppress(NotFoundError):
                ids.add(((await js.get_msg(stream, seq)).headers or {}).get("Nats-Msg-Id", ""))
        return ids

    async def _retry(self, request: Callable[[], Awaitable[T]]) -> T:
        """Return the result of `request()`, retrying on NATS errors; raise ClientError after `within`
        seconds.
        """
        deadline = time.monotonic() + self._within
        while True:
            try:
                return await request()
            except nats.errors.Error as e:
                if time.monotonic() >= deadline:
                    raise ClientError(
                        f"No stream responded on {self.subject} within {self._within:g} s ({e}).",
                        "To check that a stream captures that subject and has a leader, run: %js stream "
                        "report",
                    ) from None
            await asyncio.sleep(0.05)


def compare(*drills: Drill) -> Text:
    """Return text bar charts of the drills' lost messages, downtime and ack latency.

    Raises ClientError if a drill has had no outage.

    >>> compare(backup, mirror)
    """
    for drill in drills:
        if drill.downtime is None:
            raise ClientError(
                f"The drill {drill.name} has no results yet.",
                "Simulate an outage first by running your code inside a `with drill.outage():` block.",
            )
    figures: dict[str, list[tuple[float, str]]] = {
        "Acknowledged messages that are lost (RPO)": [(d.lost, f"{d.lost} of {d.acked}") for d in drills],
        "Time until the next ack (RTO)": [(d.downtime or 0.0, f"{d.downtime:.1f} s") for d in drills],
        "Time for one ack before the outage": [(d.latency, f"{d.latency * 1000:.0f} ms") for d in drills],
    }
    width = max((len(drill.name) for drill in drills), default=0)
    lines = []
    for title, row in figures.items():
        largest = max((value for value, _ in row), default=0) or 1
        lines += ["", title]
        for drill, (value, label) in zip(drills, row, strict=True):
            lines.append(
                f"measured: {drill.name:{width}} {label:>9} {'■' * round(_BAR_WIDTH * value / largest)}"
            )
    return Text(mark_varying("measured", "\n".join(lines[1:])))


def stored(stream: str, on: str) -> int:
    """Return the number of messages of `stream` on the server `on`, or on the fullest server of that cluster.

    It works without a leader, and returns 0 if there is no replica.
    """
    lab = current_lab()
    fleet = lab.fleet
    copies = [
        c for name in fleet.topology.clusters.get(on, (on,)) for c in lab.run_coroutine(fleet.streams(name))
    ]
    return max((int(c["state"]["messages"]) for c in copies if c["name"] == stream), default=0)


def until(condition: Callable[[], object], within: float = 60) -> None:
    """Wait until `condition()` is true, polling every 0.1 s; a NatslabError from it counts as false.

    Raises ClientError after `within` seconds.

    >>> until(lambda: stored("ORDERS", "n2") == 20)
    """
    deadline = time.monotonic() + within
    while True:
        hint = "Check for stopped servers and cut links with %natslab status."
        try:
            if condition():
                return
        except NatslabError as e:
            hint = f"{e.what} {e.hint}"
        if time.monotonic() >= deadline:
            raise ClientError(f"The condition was not met within {within:g} s.", hint)
        time.sleep(0.1)
