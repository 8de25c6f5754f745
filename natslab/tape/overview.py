"""The data of a Snap "overview": what one round of reports showed of a whole NATS, and what needs attention.

Reports of thousands of consumers do not belong on a tape, so the verdict on them stands there instead.
"""

from __future__ import annotations

from typing import Literal

import msgspec


class Bar(msgspec.Struct, omit_defaults=True):
    """A stacked bar; all bars of one piece of evidence share a scale."""

    #: Each an amount and what it is: stored flight done retry dead, or used free missing.
    parts: list[tuple[float, str]]
    label: str = ""


class Evidence(msgspec.Struct, omit_defaults=True):
    """The figures behind a finding: `figure` and `words` make one phrase, `more` a second."""

    figure: str
    words: str
    more: str = ""
    bars: list[Bar] = []
    moments: list[float] = []  # seconds ago, within `span`
    span: float = 0.0
    names: list[str] = []  # subjects; two are compared letter by letter

    def text(self) -> str:
        """The same in one line."""
        return "; ".join(filter(None, (f"{self.figure} {self.words}", self.more)))


class Finding(msgspec.Struct, omit_defaults=True):
    """One cause of trouble. Only its evidence has figures that change from round to round."""

    rule: str  # e.g. "never acks"
    name: str  # of the server, stream, consumer, client, service or subject
    kind: str  # what that is, e.g. "consumer on ORDERS"
    sentence: str
    line: str  # looks closer, and only reads
    evidence: Evidence
    server: str = ""
    account: str = ""
    level: Literal["trouble", "note"] = "trouble"  # a note may well be meant so
    path: str = ""  # of a stream or consumer: its name as in `natslab.tape.counters`
    advice: str = ""  # what usually fixes it


class Node(msgspec.Struct, omit_defaults=True):
    """A server on the map."""

    name: str
    cluster: str = ""
    version: str = ""
    up: bool = True
    clients: int = 0
    leads: int = 0  # streams


class Cost(msgspec.Struct, omit_defaults=True):
    """What watching took in the last minute, as counted on the wire."""

    connections: int = 0
    requests: int = 0
    bytes: int = 0


class Overview(msgspec.Struct, omit_defaults=True):
    """A NATS at one moment."""

    servers: list[Node] = []
    findings: list[Finding] = []  # the most urgent first
    counts: dict[str, int] = {}  # streams, consumers, connections: those that can be seen
    logins: list[tuple[str, str]] = []  # account, and what it may see
    gaps: list[str] = []  # what cannot be seen, and why
    cost: Cost = msgspec.field(default_factory=Cost)
    all_servers: bool = False  # the system account tells of them
    complete: bool = True  # all that may be asked has answered
    checked: list[str] = []  # the invariants that the findings cover
    unchecked: list[str] = []  # what could not be checked with these logins or in this time, and why

    @property
    def troubles(self) -> list[Finding]:
        """The findings that are more than a note."""
        return [one for one in self.findings if one.level == "trouble"]
