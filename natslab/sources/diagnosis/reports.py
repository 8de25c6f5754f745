"""One round of monitoring reports, as one table for all rules; fields have the server's own names."""

from __future__ import annotations

import re
from collections import deque
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, NamedTuple

WINDOW = 10.0  # seconds over which differences are taken at least, once so many have passed
BURST = 60.0  # seconds after which one burst, of a redeploy or a batch, has left the window
LATELY = 9.0  # seconds over which differences say more than a whole life does

Json = dict[str, Any]

_NUID = re.compile(r"[0-9A-Za-z]{22}")


class Key(NamedTuple):
    """Which stream, or which of its consumers."""

    account: str
    domain: str
    stream: str
    consumer: str = ""


@dataclass(slots=True)
class Entry:
    """What `server` said of one stream, consumer or connection, at `at` on its own clock."""

    server: str
    at: float
    info: Json
    before: Entry | None = None  # what differences are taken against
    _next: Entry | None = None  # takes its place once it is old enough; None: this one

    def follows(self, last: Entry | None) -> None:
        """Take the entry of the round before as history, unless the thing was made anew since."""
        if (
            last is None
            or last is self
            or any(last.info.get(k) != self.info.get(k) for k in ("created", "start"))
        ):
            return
        if "config" in last.info:  # not asked for in every round
            self.info.setdefault("config", last.info["config"])
        self.before = last._next or last
        if self.span < WINDOW:
            self.before, self._next = last.before or self.before, self.before
        self.before.before = None

    @property
    def config(self) -> Json:
        """Empty while it is not known."""
        return self.info.get("config") or {}

    @property
    def span(self) -> float:
        """Seconds since `before`; 0 at first sight."""
        return self.at - self.before.at if self.before else 0.0

    def get(self, path: str) -> Any:
        """A field, e.g. "state.bytes"; 0 where the server leaves it out."""
        found: Any = self.info
        for name in path.split("."):
            found = found.get(name) if found else None
        return found or 0

    def delta(self, path: str) -> int:
        """By how much a counter has grown within `span`."""
        return int(self.get(path) - self.before.get(path)) if self.before else 0

    def age(self, *paths: str) -> float:
        """Seconds since the first of these timestamps that is there; 0 without any."""
        return next((max(0.0, self.at - unix(self.get(p))) for p in paths if self.get(p)), 0.0)

    @property
    def subscriptions(self) -> list[Json]:
        """Of a connection: subject, qgroup, sid, msgs."""
        return self.info.get("subscriptions_list_detail") or []


@dataclass
class Sample:
    """Subjects that were published while natslab listened."""

    at: float
    account: str
    patterns: list[str]
    counts: dict[str, int]
    unheard: list[str]  # nobody in the account listened, before or after
    #: The inbox of each client whose requests nobody heard, as it subscribes -> subject.
    askers: dict[str, str]
    inboxes: set[str]  # of all clients that asked


@dataclass
class Round:
    """All that is known of a NATS at one time."""

    at: float = 0.0  # by the servers' clocks
    servers: dict[str, Json] = field(default_factory=dict)  # who answered: name, cluster, domain, ver
    silent: dict[str, Json] = field(default_factory=dict)  # who answered once, and not now; `time`: when
    lame_ducks: dict[str, float] = field(default_factory=dict)  # server id -> seconds since it said so
    varz: dict[str, Json] = field(default_factory=dict)
    meta: list[Entry] = field(default_factory=list)  # each server's word on its meta group
    #: Only a leader tells the truth: a follower says that nothing is pending and no replica is current.
    streams: dict[Key, Entry] = field(default_factory=dict)
    consumers: dict[Key, Entry] = field(default_factory=dict)
    missing: dict[Key, str] = field(default_factory=dict)  # streams without a leader's word -> last leader
    connections: dict[tuple[str, int], Entry] = field(default_factory=dict)  # by server and cid
    listed: dict[str, float] = field(default_factory=dict)  # servers that told of these -> when
    closed: dict[tuple[str, int, str], Entry] = field(default_factory=dict)  # in the last ten minutes
    #: Of members of queue groups, some seconds apart: time, messages to it, messages from it.
    members: dict[tuple[str, int], deque[tuple[float, int, int]]] = field(default_factory=dict)
    services: dict[str, Entry] = field(default_factory=dict)  # answers to $SRV.STATS, by id
    answered: dict[str, float] = field(default_factory=dict)  # inboxes that had a message -> when last seen
    sample: Sample | None = None
    account: str = ""  # in which lines run; "" with only the system account
    domain: str = ""  # the JetStream domain that lines mean
    seen: set[str] = field(default_factory=set)  # streams, consumers, connections: of what there are reports
    gaps: list[str] = field(default_factory=list)
    complete: bool = True
    names: dict[str, str] = field(default_factory=dict)  # of accounts that go by a public key

    def name_of(self, account: str) -> str:
        """What a person calls that account."""
        return self.names.get(account) or account


def unix(stamp: object) -> float:
    """An RFC 3339 timestamp in seconds; 0 for what is none."""
    try:
        return max(0.0, datetime.fromisoformat(str(stamp)).timestamp())
    except ValueError:
        return 0.0


def is_inbox(subject: str) -> bool:
    """Whether answers come there: under the usual prefixes, or under a token that a client library drew."""
    return subject.startswith("_") or any(_NUID.fullmatch(token) for token in subject.split(".")[1:])
