"""The monitoring reports of one poll, as input for all diagnosis rules; fields keep the server's names."""

from __future__ import annotations

import re
from collections import deque
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any, Literal, NamedTuple

from natslab._util.times import unix_time
from natslab.tape.permissions import Operation, Permissions, Right

WINDOW = 10.0  # minimum seconds over which deltas are taken, once that much history exists
BURST = 60.0  # seconds after which one burst, of a redeploy or a batch, has left the window
MIN_SPAN = 9.0  # seconds of history from which deltas are more useful than lifetime counters

Json = dict[str, Any]

_NUID = re.compile(r"[0-9A-Za-z]{22}")
_CAPITALS = re.compile(r"[A-Z](?![a-z]{2})|(?<=[0-9])[a-z]")


class Key(NamedTuple):
    """Identifies a stream, or one of its consumers if `consumer` is set."""

    account: str
    domain: str
    stream: str
    consumer: str = ""


@dataclass(slots=True)
class Entry:
    """One server's report (`info`) of a stream, consumer, connection or the like, with its history.

    `at` is the report's unix time on that server's clock.
    """

    server: str
    at: float
    info: Json
    before: Entry | None = None  # the earlier report that deltas are taken against
    _next: Entry | None = None  # replaces `before` once it is old enough; None: this entry does

    def link_previous(self, last: Entry | None) -> None:
        """Set `before` from `last`, the previous poll's entry, and inherit its config if this has none.

        Does nothing if `last` is None or the resource was recreated. While `last` is less than WINDOW seconds
        old, an older baseline is kept. The baseline's own `before` is cleared, so that history does not pile
        up.
        """
        if (
            last is None
            or last is self
            or any(last.info.get(k) != self.info.get(k) for k in ("created", "start"))
        ):
            return
        if "config" in last.info:  # not requested in every poll
            self.info.setdefault("config", last.info["config"])
        self.before = last._next or last
        if self.span < WINDOW:
            self.before, self._next = last.before or self.before, self.before
        self.before.before = None

    @property
    def config(self) -> Json:
        """The report's "config" dict; empty if unknown."""
        return self.info.get("config") or {}

    @property
    def span(self) -> float:
        """Seconds between this report and `before`; 0 if there is no earlier report."""
        return self.at - self.before.at if self.before else 0.0

    def get(self, path: str) -> Any:
        """Return the value at a dotted path such as "state.bytes"; 0 if it is missing or empty."""
        value: Any = self.info
        for name in path.split("."):
            value = value.get(name) if value else None
        return value or 0

    def delta(self, path: str) -> int:
        """Return how much the counter at a dotted path changed since `before`; 0 without history."""
        return int(self.get(path) - self.before.get(path)) if self.before else 0

    def age(self, *paths: str) -> float:
        """Return the age in seconds of the first timestamp present at these dotted paths; 0 if none is."""
        return next((max(0.0, self.at - unix_time(self.get(p))) for p in paths if self.get(p)), 0.0)

    @property
    def subscriptions(self) -> list[Json]:
        """A connection's subscriptions, as dicts with subject, qgroup, sid and msgs."""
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
        """The state dicts of a stream's mirror or sources, as a list; empty if it has neither."""
        return [*filter(None, [self.info.get("mirror")]), *(self.info.get("sources") or [])]

    @property
    def members(self) -> list[str]:
        """The names of the servers that hold a stream or consumer, the reporting server first."""
        return [self.server, *(peer["name"] for peer in self.get("cluster.replicas") or [])]


class ServerLink(NamedTuple):
    """A route, an outbound gateway or a leafnode connection, as `server` reports it."""

    server: str
    kind: Literal["route", "gateway", "leafnode"]
    peer: str  # the other server's name; "" where it is not known
    cluster: str = ""  # of a gateway: the other cluster
    account: str = ""  # of a leafnode connection
    dials: bool = False  # of a leafnode connection: `server` is the leaf


class Endpoint(NamedTuple):
    """One of the addresses that the user gave, and the server that answered there."""

    url: str  # without credentials
    id: str
    name: str
    cluster: str
    linked: bool  # messages from the first endpoint of the poll reach it


@dataclass
class ApiFailure:
    """Evidence that the JetStream API does not serve requests."""

    subject: str  # of the request that failed; "" if a server's report is the evidence
    server: str
    error: str = ""  # the server's description; "" if there was no reply
    switched_off: bool = False  # that server says that it has no JetStream
    is_doubtful: bool = False  # JetStream may never have been enabled
    is_local: bool = False  # other servers still have JetStream


@dataclass
class Sample:
    """A traffic sample: message counts by subject, and which subjects had no subscriber."""

    at: float
    account: str
    patterns: list[str]
    counts: dict[str, int]
    unsubscribed: list[str]  # subjects without a subscriber, before and after the sample
    #: Inbox subscription -> request subject, for clients whose requests had no subscriber.
    failed_requests: dict[str, str]
    inboxes: set[str]  # of all clients that sent requests


@dataclass
class PollResult:
    """The monitoring reports collected from a NATS system in one poll, linked to earlier ones."""

    at: float = 0.0  # by the servers' clocks
    # responding servers: name, cluster, domain, ver
    servers: dict[str, Json] = field(default_factory=dict)
    # servers that stopped responding; `time`: last reply
    silent: dict[str, Json] = field(default_factory=dict)
    #: Name -> the VARZ of each server that replied under that name, if there were several.
    namesakes: dict[str, list[Json]] = field(default_factory=dict)
    lame_ducks: dict[str, float] = field(default_factory=dict)  # server id -> seconds since it began
    #: Server -> URL without credentials, if the reports come from monitoring ports.
    monitoring_urls: dict[str, str] = field(default_factory=dict)
    unreached: set[str] = field(default_factory=set)  # servers, clusters and URLs that such a poll missed
    varz: dict[str, Json] = field(default_factory=dict)
    server_stats: dict[str, Entry] = field(default_factory=dict)  # VARZ again, with its history
    health: dict[str, Json] = field(default_factory=dict)  # HEALTHZ with details, by server
    restarts: dict[str, list[float]] = field(default_factory=dict)  # server -> times of its recent restarts
    endpoints: list[Endpoint] = field(default_factory=list)  # natslab's own first; empty for one address
    links: list[ServerLink] = field(default_factory=list)
    # (server, kind) with all links known
    link_reports: set[tuple[str, str]] = field(default_factory=set)
    # connections, by server and cid
    leafnodes: dict[tuple[str, int], Entry] = field(default_factory=dict)
    #: Usage and limits by account, domain and tier, in the shape of $JS.API.INFO. The tier "" is the whole.
    accounts: dict[tuple[str, str, str], Entry] = field(default_factory=dict)
    claims: dict[str, Json] = field(default_factory=dict)  # of the JWTs of accounts
    account_stats: dict[str, Entry] = field(default_factory=dict)  # STATZ of the login's account, by server
    meta: list[Entry] = field(default_factory=list)  # each server's report of its meta group
    without_jetstream: set[str] = field(default_factory=set)  # by JSZ; over HTTP, VARZ keeps stale figures
    api_failure: ApiFailure | None = None
    #: Leaders' reports only: a follower reports nothing pending and no replica current.
    streams: dict[Key, Entry] = field(default_factory=dict)
    consumers: dict[Key, Entry] = field(default_factory=dict)
    followers: dict[Key, list[Entry]] = field(default_factory=dict)  # the state of each stream's replicas
    leaderless: dict[Key, Entry] = field(default_factory=dict)  # consumers whose follower knows no leader
    subject_counts: dict[Key, Entry] = field(default_factory=dict)  # STREAM.INFO with all subjects
    partial: set[tuple[str, str]] = field(default_factory=set)  # accounts and domains with unseen streams
    missing: dict[Key, str] = field(default_factory=dict)  # streams no leader reported -> last leader
    connections: dict[tuple[str, int], Entry] = field(default_factory=dict)  # by server and cid
    connz_times: dict[str, float] = field(default_factory=dict)  # server -> time of its CONNZ report
    closed: dict[tuple[str, int, str], Entry] = field(default_factory=dict)  # in the last ten minutes
    #: Readings of queue group members, some seconds apart: time, messages received, messages sent.
    queue_readings: dict[tuple[str, int], deque[tuple[float, int, int]]] = field(default_factory=dict)
    services: dict[str, Entry] = field(default_factory=dict)  # replies to $SRV.STATS, by id
    services_gone: dict[str, float] = field(default_factory=dict)  # name -> when it was first missed
    services_polled: bool = False
    consumers_hidden: bool = False  # the credentials may not list all consumers
    connections_hidden: bool = False  # some open connections are not in `connections`
    connections_cut: bool = False  # a server's permitted list of them is truncated or missing
    closed_listed: bool = False
    answered: dict[str, float] = field(default_factory=dict)  # inboxes that had a message -> when last seen
    sample: Sample | None = None
    account: str = ""  # the account that commands run in; "" with only the system account
    domain: str = ""  # the JetStream domain that commands use
    # which of "streams", "consumers", "connections" were read
    seen: set[str] = field(default_factory=set)
    gaps: list[str] = field(default_factory=list)
    unchecked: list[str] = field(default_factory=list)  # what the credentials cannot see, and why
    #: The added rules that ran -> the reports that each one lacked, such as "servers"; "" if none.
    added_rules: dict[str, str] = field(default_factory=dict)
    observed_for: float = 0.0  # seconds since the first poll
    complete: bool = True
    names: dict[str, str] = field(default_factory=dict)  # account public key -> name
    #: What the two logins may do, so that findings suggest commands that are permitted.
    account_permissions: Permissions = field(default_factory=Permissions)
    system_permissions: Permissions = field(default_factory=Permissions)

    def account_may(self, subject: str, operation: Operation = "publish") -> bool:
        """Return whether commands run in an account whose user may publish or subscribe to `subject`."""
        return bool(self.account) and self.account_permissions.allows(Right(operation, subject))

    def system_may(self, report: str) -> bool:
        """Return whether there is a system account login that may request a report, such as "LEAFZ"."""
        request = Right("publish", f"$SYS.REQ.SERVER.PING.{report}")
        return bool(self.varz) and self.system_permissions.allows(request)

    def account_name(self, account: str) -> str:
        """Return an account's readable name, or `account` itself if none is known."""
        return self.names.get(account) or account

    def is_led_elsewhere(self, leader: str) -> bool:
        """Return whether a group's leader, as a follower names it, is a server whose port was not read."""
        return bool(leader and self.monitoring_urls) and leader not in self.monitoring_urls

    # The rest is for rules, which run once the poll is complete.

    def consumers_of(self, key: Key) -> list[tuple[Key, Entry]]:
        """Return (key, entry) for all consumers of the stream that `key` names or belongs to."""
        return self._consumers_by_stream.get(key[:3], [])

    def has_stream(self, key: Key) -> bool:
        """Return whether that stream exists, or may exist without having been reported."""
        return key in self.streams or key in self.missing or key[:2] in self.partial or bool(self.silent)

    def is_copied(self, key: Key) -> bool:
        """Return whether a known stream mirrors or sources this one, by a consumer that is not listed.

        Only the stream's name is compared, not its account or domain.
        """
        return key.stream in self._origins

    @cached_property
    def leaderless_domains(self) -> set[str]:
        """The JetStream domains in which no responding or unchecked server leads the meta group."""
        led = {
            entry.info["domain"]
            for entry in self.meta
            if (leader := entry.get("cluster.leader")) == entry.server or self.is_led_elsewhere(leader)
        }
        return {entry.info["domain"] for entry in self.meta} - led

    @cached_property
    def _consumers_by_stream(self) -> dict[tuple[str, ...], list[tuple[Key, Entry]]]:
        """The consumers' (key, entry) pairs, grouped by (account, domain, stream)."""
        streams: dict[tuple[str, ...], list[tuple[Key, Entry]]] = {}
        for key, entry in self.consumers.items():
            streams.setdefault(key[:3], []).append((key, entry))
        return streams

    @cached_property
    def _origins(self) -> set[str]:
        """The names of all streams that a known stream mirrors or sources."""
        return {origin["name"] for entry in self.streams.values() for origin in entry.origins}


def origin_key(copy: Key, origin: Json) -> Key | None:
    """Return the key of the stream that a mirror or source copies; None if it is in another account."""
    api = (origin.get("external") or {}).get("api") or f"$JS.{copy.domain}.API"
    domain = re.fullmatch(r"\$JS\.([^.]*)\.API", api)
    return Key(copy.account, domain[1], origin["name"]) if domain else None


def is_inbox(subject: str) -> bool:
    """Return whether a subject looks like a reply inbox: it starts with "_" or a later token is a NUID."""
    return subject.startswith("_") or any(map(_is_nuid, subject.split(".")[1:]))


def _is_nuid(token: str) -> bool:
    """Return whether a token looks like a random 22-character NUID rather than a name.

    A name has more vowels, and its capitals begin words.
    """
    if not _NUID.fullmatch(token) or token.upper() == token or token.lower() == token:
        return False
    return len(_CAPITALS.findall(token)) > 3 or sum(letter in "aeiou" for letter in token.lower()) < 5
