"""A server's report of a traced message (ADR-41), and the events that the reports of one message make."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from datetime import datetime
from typing import Literal, NamedTuple

import msgspec

from natslab.tape.event import End, Hop

_VIA = {0: "client", 1: "route", 2: "gateway", 3: "system", 4: "leafnode", 5: "jetstream", 6: "account"}
_LINKS = ("route", "gateway", "leafnode")
_STEPS: dict[str, Literal["in", "map", "export", "import", "store", "egress"]] = {
    "in": "in",
    "sm": "map",
    "se": "export",
    "si": "import",
    "js": "store",
    "eg": "egress",
}


class _Step(msgspec.Struct, rename={"came_from": "from"}):
    type: str
    ts: datetime
    kind: int = 0
    cid: int = 0
    name: str = ""
    acc: str = ""
    subj: str = ""
    sub: str = ""
    queue: str = ""
    to: str = ""
    came_from: str = ""
    stream: str = ""
    subject: str = ""
    error: str = ""
    nointerest: bool = False
    hop: str = ""


class _Server(msgspec.Struct):
    name: str


class _Request(msgspec.Struct):
    header: dict[str, list[str]] = {}


class Report(msgspec.Struct):
    """What one server did with the message."""

    server: _Server
    request: _Request
    events: list[_Step]
    hops: int = 0

    @property
    def hop(self) -> str:
        """Which part of the message's way this is; empty where it was published."""
        return next(iter(self.request.header.get("Nats-Trace-Hop", ())), "")


class Names(NamedTuple):
    """What the tape calls those that a report names."""

    client: Callable[[str, int, str], str]  # server, cid, connection name -> label
    account: Callable[[str], str]


class Journey:
    """What is known of one message's way so far."""

    def __init__(self) -> None:
        self.began = time.monotonic()
        self.waiting: dict[str, Report] = {}  # parts whose cause was not seen yet, by hop
        self.expected = {""}  # hops announced, the root included, and not seen
        self.told: set[str] = set()  # hops seen
        self.torn = False  # a part is missing: what comes is told as it comes
        self.promised = 1  # how many reports there must be
        self.seen = 0
        self.client = ""
        self.first = self.last = 0.0
        self.reached = 0
        self.stored = False
        self.refused = False
        self.border = False  # crossed into another account, whose server may not tell more

    @property
    def complete(self) -> bool:
        """Whether every server that had the message has reported."""
        return not self.expected and self.seen >= self.promised

    def read(self, message: str, said: Report, zero: float, names: Names) -> Iterator[Hop]:
        """The steps in one more report; `zero` is when the tape began, by the server's clock."""
        self.seen += 1
        self.expected.discard(said.hop)
        self.told.add(said.hop)
        self.promised += said.hops
        place, subject = said.server.name, ""
        for step in said.events:
            kind = _STEPS.get(step.type)
            if kind is None:
                continue
            via = _VIA.get(step.kind, str(step.kind))
            at = step.ts.timestamp()
            self.first, self.last = self.first or at, max(self.last, at)
            name = ""
            if kind in ("in", "egress"):
                name = names.client(place, step.cid, step.name) if via == "client" else step.name
            if kind == "in":
                subject = step.subj
                if not said.hop:
                    self.client = name
                self.refused |= bool(step.error)
            elif kind == "egress":
                if step.hop and step.hop not in self.told:
                    self.expected.add(step.hop)
                if via not in _LINKS and not step.error:
                    self.reached += 1
            elif kind == "store":
                self.stored |= not step.error and not step.nointerest
            elif kind in ("export", "import"):
                self.border = True
            yield Hop(
                t=at - zero,
                source="trace",
                place=place,
                id=message,
                step=kind,
                via=via,
                cid=step.cid,
                client=name,
                account=names.account(step.acc),
                subject=step.subject or step.came_from or subject,
                sub=step.sub,
                queue=step.queue,
                to=step.to,
                stream=step.stream,
                error=step.error or ("no interest" if step.nointerest else ""),
                hop=step.hop or (said.hop if kind == "in" else ""),
            )
            if kind == "map":
                subject = step.to

    def end(self, message: str, zero: float) -> End | None:
        """Its outcome, where that was told."""
        outcome: Literal["delivered", "nobody", "refused"] = "nobody"
        if self.refused:
            outcome = "refused"
        elif self.reached or self.stored:
            outcome = "delivered"
        elif self.border:
            return None  # what happened in the other account was not told
        return End(
            t=self.last - zero,
            source="trace",
            of="trace",
            id=message,
            client=self.client,
            outcome=outcome,
            count=self.reached,
            took=max(0.0, self.last - self.first),
        )
