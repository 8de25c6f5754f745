"""One round of monitoring reports, as one table for all rules; fields have the server's own names."""

from __future__ import annotations

import re
from collections import deque
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any, Literal, NamedTuple

from natslab._util.times import (
    unix_time,
)

WINDOW = 10.0  # seconds over which differences are taken at least, once so many have passed
BURST = 60.0  # seconds after which one burst, of a redeploy or a batch, has left the window
LATELY = 9.0  # seconds over which differences say more than a whole life does

Json = dict[str, Any]

_NUID = re.compile(r"[0-9A-Za-z]{22}")
_CAPITALS = re.compile(r"[A-Z](?![a-z]{2})|(?<=[0-9])[a-z]")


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
        return next((max(0.0, self.at - unix_time(self.get(p))) for p in paths if self.get(p)), 0.0)

    @property
    def subscriptions(self) -> list[Json]:
        """Of a connection: subject, qgroup, sid, msgs."""
        return self.info.get("subscriptions_list_detail") or []

    @property
    def client_name(self) -> str:
        """The name or MQTT client ID of a connection, or ""."""
        return str(self.info.get("name") or self.info.get("mqtt_client") or "")

    @property
    def is_leafnode(self) -> bool:
        """Whether a leafnode is at the other end of a connection."""
        return self.info.get("kind") == "Leafnode"

    @property
    def filters(self) -> list[str]:
        """The filter subjects of a consumer; empty if it takes the whole stream."""
        config = self.config
        filters: list[str] = config.get("filter_subjects") or [config.get("filter_subject")]
        return [] if ">" in filters else [subject for subject in filters if subject]

    @property
    def is_filtered_and_read(self) -> bool:
        """Whether a consumer has a filter, expects acks, and has delivered in the last minute."""
        return bool(
            self.get("delivered.last_active")
            and self.filters
            and self.config.get("ack_policy") != "none"
            and self.age("delivered.last_active") < BURST
        )

    @property
    def stored_patterns(self) -> list[str]:
        """Patterns for all subjects that a stream can store; [">"] where its configuration cannot tell."""
        if any(map(self.config.get, ("mirror", "sources", "subject_transform", "allow_msg_schedules"))):
            return [">"]
        return self.config.get("subjects") or [">"]

    @property
    def origins(self) -> list[Json]:
        """The state of a stream's mirror, or of each of its sources."""
        return [*filter(None, [self.info.get("mirror")]), *(self.info.get("sources") or [])]

    @property
    def members(self) -> list[str]:
        """The servers that hold a stream or consumer."""
        return [self.server, *(peer["name"] for peer in self.get("cluster.replicas") or [])]


class ServerLink(NamedTuple):
    """A route, an outbound gateway or a leafnode connection, as `server` reports it."""

    server: str
    kind: Literal["route", "gateway", "leafnode"]
    peer: str  # the other server's name; "" where it is not known
    cluster: str = ""  # of a gateway: the other cluster
    account: str = ""  # of a leafnode connection
    dials: bool = False  # of a leafnode connection: `server` is the leaf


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
    server_stats: dict[str, Entry] = field(default_factory=dict)  # VARZ again, with its history
    links: list[ServerLink] = field(default_factory=list)
    link_reports: set[tuple[str, str]] = field(default_factory=set)  # server and kind of which all are known
    leafnodes: dict[tuple[str, int], Entry] = field(default_factory=dict)  # their connections, as below
    #: Usage and limits by account, domain and tier, in the shape of $JS.API.INFO. The tier "" is the whole.
    accounts: dict[tuple[str, str, str], Entry] = field(default_factory=dict)
    claims: dict[str, Json] = field(default_factory=dict)  # of the JWTs of accounts
    account_stats: dict[str, Entry] = field(default_factory=dict)  # STATZ of the login's account, by server
    meta: list[Entry] = field(default_factory=list)  # each server's word on its meta group
    #: Only a leader tells the truth: a follower says that nothing is pending and no replica is current.
    streams: dict[Key, Entry] = field(default_factory=dict)
    consumers: dict[Key, Entry] = field(default_factory=dict)
    followers: dict[Key, list[Entry]] = field(default_factory=dict)  # the state of each stream's replicas
    leaderless: dict[Key, Entry] = field(default_factory=dict)  # consumers whose follower knows no leader
    subject_counts: dict[Key, Entry] = field(default_factory=dict)  # STREAM.INFO with all subjects
    partial: set[tuple[str, str]] = field(default_factory=set)  # accounts and domains with unseen streams
    missing: dict[Key, str] = field(default_factory=dict)  # streams without a leader's word -> last leader
    connections: dict[tuple[str, int], Entry] = field(default_factory=dict)  # by server and cid
    listed: dict[str, float] = field(default_factory=dict)  # servers that told of these -> when
    closed: dict[tuple[str, int, str], Entry] = field(default_factory=dict)  # in the last ten minutes
    #: Of members of queue groups, some seconds apart: time, messages to it, messages from it.
    members: dict[tuple[str, int], deque[tuple[float, int, int]]] = field(default_factory=dict)
    services: dict[str, Entry] = field(default_factory=dict)  # answers to $SRV.STATS, by id
    services_asked: bool = False
    consumers_hidden: bool = False  # the logins may not list all of them
    closed_listed: bool = False
    answered: dict[str, float] = field(default_factory=dict)  # inboxes that had a message -> when last seen
    sample: Sample | None = None
    account: str = ""  # in which lines run; "" with only the system account
    domain: str = ""  # the JetStream domain that lines mean
    seen: set[str] = field(default_factory=set)  # streams, consumers, connections: of what there are reports
    gaps: list[str] = field(default_factory=list)
    unchecked: list[str] = field(default_factory=list)  # what these logins cannot see, and why
    watched: float = 0.0  # seconds since the first round
    complete: bool = True
    names: dict[str, str] = field(default_factory=dict)  # of accounts that go by a public key

    def name_of(self, account: str) -> str:
        """What a person calls that account."""
        return self.names.get(account) or account

    # The rest is for rules, which run once the round is complete.

    def consumers_of(self, key: Key) -> list[tuple[Key, Entry]]:
        """Return the consumers of a stream, or of a consumer's stream."""
        return self._consumers_by_stream.get(key[:3], [])

    def has_stream(self, key: Key) -> bool:
        """Return whether that stream exists, or may exist without having been reported."""
        return key in self.streams or key in self.missing or key[:2] in self.partial or bool(self.silent)

    def is_copied(self, key: Key) -> bool:
        """Return whether a known stream mirrors or sources this one, by a consumer that is not listed."""
        return key.stream in self._origins

    @cached_property
    def _consumers_by_stream(self) -> dict[tuple[str, ...], list[tuple[Key, Entry]]]:
        streams: dict[tuple[str, ...], list[tuple[Key, Entry]]] = {}
        for key, entry in self.consumers.items():
            streams.setdefault(key[:3], []).append((key, entry))
        return streams

    @cached_property
    def _origins(self) -> set[str]:
        return {origin["name"] for entry in self.streams.values() for origin in entry.origins}


def origin_key(copy: Key, origin: Json) -> Key | None:
    """Return the key of the stream that a mirror or source copies; None if it lies in another account."""
    api = (origin.get("external") or {}).get("api") or f"$JS.{copy.domain}.API"
    domain = re.fullmatch(r"\$JS\.([^.]*)\.API", api)
    return Key(copy.account, domain[1], origin["name"]) if domain else None


def is_inbox(subject: str) -> bool:
    """Return whether replies come there: under the usual prefixes, or under a library's random token."""
    return subject.startswith("_") or any(map(_is_nuid, subject.split(".")[1:]))


def _is_nuid(token: str) -> bool:
    """A NUID has 22 random letters and digits. A name has more vowels, and its capitals begin words."""
    if not _NUID.fullmatch(token) or token.upper() == token or token.lower() == token:
        return False
    return len(_CAPITALS.findall(token)) > 3 or sum(letter in "aeiou" for letter in token.lower()) < 5
