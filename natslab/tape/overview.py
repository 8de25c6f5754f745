"""The data of the "overview" `Snap`: one poll's summary of a whole NATS, and what needs attention.

Reports of thousands of consumers would fill a tape, so it gets only their diagnosis.
"""

from __future__ import annotations

from typing import Literal

import msgspec

_CONTINUATIONS = ("and ", "for ", "in ", "on ", "to ")

#: Precedes the name of a rule from `natslab.extend`, so that it is never that of a built-in one.
ADDED_RULE = "custom:"
PLUGIN_FAILED = "plugin failed"  # the rule of a note that an added rule could not run


class Bar(msgspec.Struct, omit_defaults=True):
    """A stacked bar; all bars of one piece of evidence share a scale."""

    #: (amount, kind), where kind is stored, flight, done, retry or dead; or used, free or missing.
    parts: list[tuple[float, str]]
    label: str = ""


class Evidence(msgspec.Struct, omit_defaults=True):
    """The numbers behind a finding: `figure` and `words` form one phrase, and `more` a second one."""

    figure: str
    words: str
    more: str = ""
    bars: list[Bar] = []
    moments: list[float] = []  # times of occurrences, in seconds ago, within `span`
    span: float = 0.0
    names: list[str] = []  # subjects; two are compared letter by letter

    def text(self) -> str:
        """Return the evidence as "<figure> <words>; <more>", or one phrase if `more` extends it."""
        separator = " " if self.more.startswith(_CONTINUATIONS) else "; "
        return separator.join(filter(None, (f"{self.figure} {self.words}", self.more)))


class Finding(msgspec.Struct, omit_defaults=True):
    """One diagnosed problem or note. Only its `evidence` has numbers that change from poll to poll."""

    rule: str  # e.g. "never acks"
    name: str  # of the server, stream, consumer, client, service or subject
    kind: str  # what `name` is, e.g. "consumer on ORDERS"
    sentence: str
    line: str  # a read-only command that shows more
    evidence: Evidence
    server: str = ""
    account: str = ""
    level: Literal["trouble", "note"] = "trouble"  # a note may be intentional
    path: str = ""  # a stream's or consumer's full name, as in `natslab.tape.counters`
    advice: str = ""  # what usually fixes it


class Node(msgspec.Struct, omit_defaults=True):
    """A server in the overview, with its number of clients and of streams that it leads."""

    name: str
    cluster: str = ""
    version: str = ""
    up: bool = True
    clients: int = 0
    leads: int = 0  # streams


class Cost(msgspec.Struct, omit_defaults=True):
    """The load that natslab's polling caused in the last minute, counted on its connections."""

    connections: int = 0
    requests: int = 0
    bytes: int = 0


class Overview(msgspec.Struct, omit_defaults=True):
    """The servers, totals and diagnosis of a NATS deployment at one moment."""

    servers: list[Node] = []
    findings: list[Finding] = []  # the most urgent first
    counts: dict[str, int] = {}  # the visible streams, consumers and connections
    logins: list[tuple[str, str]] = []  # account, and what it may see
    gaps: list[str] = []  # what cannot be seen, and why
    cost: Cost = msgspec.field(default_factory=Cost)
    all_servers: bool = False  # the system account lists all servers
    all_connections: bool = True  # False if the servers' numbers of clients are lower bounds
    complete: bool = True  # every permitted request got its reply
    checked: list[str] = []  # the invariants that the findings cover
    unchecked: list[str] = []  # what could not be checked with these credentials or in time, and why
    unreached: list[str] = []  # linked servers whose reports are out of the system account's reach
    leaderless: list[str] = []  # the streams that no leader has reported, even if only for a moment

    @property
    def problems(self) -> list[Finding]:
        """The findings that are problems rather than notes."""
        return [finding for finding in self.findings if finding.level == "trouble"]

    troubles = problems  # the name that earlier editions of the lessons use

    @property
    def has_failed_plugin(self) -> bool:
        """Whether an added rule failed, or a plugin that may have rules could not be loaded."""
        return any(finding.rule == PLUGIN_FAILED for finding in self.findings)

    @property
    def is_conclusive(self) -> bool:
        """Whether finding no problem means something: all reports arrived, and all rules could run."""
        return self.complete and not self.has_failed_plugin
