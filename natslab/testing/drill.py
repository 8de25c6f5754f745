"""Disaster recovery drills: what a recovery loses (RPO) and how long it takes (RTO), seen by a publisher."""

from __future__ import annotations

import asyncio
import contextlib
import statistics
import time
import uuid
from collections.abc import Awaitable, Callable, Iterator
from typing import TypeVar

import nats.errors
from nats.js import JetStreamContext
from nats.js.errors import NotFoundError

from natslab.clients.subject import check_subject
from natslab.commands.common.results import Text
from natslab.errors import ClientError, NatslabError
from natslab.session import current_lab

T = TypeVar("T")

_ANSWER = 1.0  # seconds until a request is sent again
_BAR = 24  # characters


class Drill:
    """A publisher that remembers its acks, and after an outage looks which of those messages are left.

    It publishes to `subject` at the server `on`, which has to survive, and tries for `within` seconds.
    """

    def __init__(self, name: str, subject: str, *, on: str, within: float = 60) -> None:
        check_subject(subject)
        self.name, self.subject = name, subject
        self.acked = 0  # messages that had an ack when the outage began
        self.lost = 0  # those of them that the stream lacks afterwards
        self.downtime: float | None = None  # seconds from the outage's start to the next ack
        self._lab = current_lab()
        self._on = self._lab.server(on).name
        self._within = within
        self._latencies: dict[str, float] = {}  # by message id

    def __repr__(self) -> str:
        if self.downtime is None:
            return f"{self.name}: no outage yet"
        said = f"{self.name}: {self.lost} of {self.acked} acknowledged messages are lost"
        return f"{said}\nmeasured: the next ack came after {self.downtime:.1f} s"

    @property
    def latency(self) -> float:
        """The median of the seconds that an ack took."""
        return statistics.median(self._latencies.values() or [0.0])

    def publish(self, count: int, *, on: str | None = None) -> None:
        """Publish so many messages, each until it has an ack; `on`: at that server. Raises ClientError."""
        with self._connected(on or self._on) as js:
            for _ in range(count):
                id, began = uuid.uuid4().hex, time.monotonic()
                self._store(js, id)
                self._latencies[id] = time.monotonic() - began

    @contextlib.contextmanager
    def outage(self) -> Iterator[None]:
        """Time a disaster and its runbook, up to the first ack after the block. Raises ClientError."""
        self.downtime = None
        with self._connected(self._on) as js:
            before, began = set(self._latencies), time.monotonic()
            yield
            stream = self._store(js, uuid.uuid4().hex)
            downtime = time.monotonic() - began
            # By id, because a recovered stream gives the numbers of lost messages to new ones.
            kept = self._lab.do(self._retried(lambda: self._ids(js, stream)))
        self.acked, self.lost, self.downtime = len(before), len(before - kept), downtime

    @contextlib.contextmanager
    def _connected(self, server: str) -> Iterator[JetStreamContext]:
        lab = self._lab
        lab.server(server).report("varz")  # says so if it is down
        client = lab.do(lab.hub.connect("drill", lab.fleet.login("app", server)))
        try:
            yield client.jetstream(timeout=_ANSWER)
        finally:
            lab.do(client.close())

    def _store(self, js: JetStreamContext, id: str) -> str:
        sent = self._retried(lambda: js.publish(self.subject, b"drill", headers={"Nats-Msg-Id": id}))
        return self._lab.do(sent).stream

    async def _ids(self, js: JetStreamContext, stream: str) -> set[str]:
        state, found = (await js.stream_info(stream)).state, set()
        for seq in range(state.first_seq, state.last_seq + 1):
            with contextlib.suppress(NotFoundError):
                found.add(((await js.get_msg(stream, seq)).headers or {}).get("Nats-Msg-Id", ""))
        return found

    async def _retried(self, request: Callable[[], Awaitable[T]]) -> T:
        end = time.monotonic() + self._within
        while True:
            try:
                return await request()
            except nats.errors.Error as e:
                if time.monotonic() >= end:
                    raise ClientError(
                        f"No stream served {self.subject} within {self._within:g} s ({e}).",
                        "See whether one has that subject and a leader: %js stream report",
                    ) from None
            await asyncio.sleep(0.05)


def compare(*drills: Drill) -> Text:
    """The figures of drills side by side, with bars. Raises ClientError for one without an outage."""
    for one in drills:
        if one.downtime is None:
            raise ClientError(f"The drill {one.name} has no figures yet.", "Run it: with drill.outage(): …")
    figures: dict[str, list[tuple[float, str]]] = {
        "Acknowledged messages that are lost (RPO)": [(d.lost, f"{d.lost} of {d.acked}") for d in drills],
        "Time until the next ack (RTO)": [(d.downtime or 0.0, f"{d.downtime:.1f} s") for d in drills],
        "Time for one ack before the outage": [(d.latency, f"{d.latency * 1000:.0f} ms") for d in drills],
    }
    width = max((len(one.name) for one in drills), default=0)
    lines = []
    for title, row in figures.items():
        most = max((value for value, _ in row), default=0) or 1
        lines += ["", title]
        for one, (value, words) in zip(drills, row, strict=True):
            lines.append(f"measured: {one.name:{width}} {words:>9} {'■' * round(_BAR * value / most)}")
    return Text("\n".join(lines[1:]))


def stored(stream: str, on: str) -> int:
    """How many messages of a stream a server holds, or the fullest one of a cluster; needs no leader."""
    lab = current_lab()
    fleet = lab.fleet
    copies = [c for name in fleet.topology.clusters.get(on, (on,)) for c in lab.do(fleet.streams(name))]
    return max((int(c["state"]["messages"]) for c in copies if c["name"] == stream), default=0)


def until(condition: Callable[[], object], within: float = 60) -> None:
    """Wait for a condition; while it raises an error of natslab it does not hold. Raises ClientError."""
    end = time.monotonic() + within
    while True:
        hint = "See what is down or cut: %natslab status"
        try:
            if condition():
                return
        except NatslabError as e:
            hint = f"{e.what} {e.hint}"
        if time.monotonic() >= end:
            raise ClientError(f"What was waited for did not happen within {within:g} s.", hint)
        time.sleep(0.1)
