"""The state of the routing view: subscriptions, traced messages, publishers and streams."""

from __future__ import annotations

import re

import msgspec

from natslab._util.subjects import has_empty_token, template_pattern
from natslab._util.text import natural_key
from natslab.tape.event import Hop
from natslab.tape.observations.mappings import Rules
from natslab.tape.observations.misses import Interest
from natslab.tape.subject import matches, overlaps, tokens
from natslab.views._accounts import find_arrivals, reaches, stream_account
from natslab.views._consumers import Consumers
from natslab.views._contract import ViewState, qualify_name
from natslab.views._counts import Count
from natslab.views._families import widen_pattern
from natslab.views._traffic.state import Traffic
from natslab.views._unobserved import Unobserved

MAX_MESSAGES = 50  # traced messages that are kept
MAX_HOPS = 256  # hops kept per message; all deliveries are still counted
MAX_SUBJECTS = 50  # subjects of a burst that are listed
MAX_CLIENTS = 2_000  # publishers, or clients of consumers, that are listed
MAX_QUOTED = 40  # bytes of a payload, or characters of a header
MAX_NAMED = 3  # publishers or subjects of a series
GAP = 1.0  # seconds of silence that end a burst of counted messages

#: The kinds of connection between two servers.
LINKS = ("route", "gateway", "leafnode")
#: Prefixes of internal subjects, shown only if the view's filters name them.
INTERNAL_PREFIXES = ("_INBOX.", "_R_.", "_NATSLAB.", "$JS.", "$SYS.", "$SRV.", "$NRG.")
#: An inbox as client libraries generate it: a prefix, then a NUID.
GENERATED_INBOX = re.compile(r"(.+?\.)[0-9A-Za-z]{22}(?:\.|$)")


class Subscription(msgspec.Struct, omit_defaults=True):
    """One subscription of one client."""

    client: str  # the client's label
    sid: int
    subject: str  # the subscribed pattern
    queue: str = ""
    limit: int = 0  # auto-unsubscribe after this many messages; -limit - 1 while its client reconnects
    traced_count: int = 0  # deliveries seen in the server's traces
    reported_count: int = 0  # messages with a trace id, as reported by the client
    bulk: int = 0  # untraced messages, which are only counted
    is_external: bool = False  # belongs to an external client, known only through the server
    run: int = 0  # untraced messages in the latest uninterrupted run
    run_at: float = -10.0  # when the last of them arrived
    burst: int = 0  # untraced messages in the current burst
    spans: list[tuple[int, int]] = []  # (from, to) event numbers while it was active; to = 0 if open
    since: float = 0.0  # when it was opened or restored
    previously_closed: int = 0  # event number at which it closed, if its (client, sid) was reused since
    account: str = ""  # of its client, once that has closed
    in_flight: dict[str, bool] = {}  # ids that the server has sent it, and that its client has not reported
    unlisted: int = 0  # older messages in flight, whose ids are forgotten
    unconfirmed: bool = False  # only its client has reported it, so the SUB may still be in a buffer
    confirmed: int = 0  # event number at which that ended
    denied: bool = False  # the server has refused it
    consumer: str = ""  # "STREAM/name", if it stands for a client of that consumer
    life: int = 0  # of that consumer

    @property
    def received(self) -> int:
        """The number of messages that reached it; one in flight counts only while it is subscribed."""
        if self.is_external:
            return max(
                self.traced_count, self.reported_count
            )  # the server's count may be older than the newest trace
        return self.reported_count + self.bulk + len(self.in_flight) + self.unlisted

    @property
    def key(self) -> str:
        """The key of its mark: `sub/<client>/<sid>`."""
        return f"sub/{self.client}/{self.consumer or self.sid}" + (
            f"/{self.previously_closed}" if self.previously_closed else ""
        )

    @property
    def open(self) -> bool:
        """Whether the subscription is currently active on the server."""
        return bool(self.spans) and self.spans[-1][1] == 0

    def is_active_at(self, n: int) -> bool:
        """Return whether the subscription was active at tape event number `n`."""
        return any(a <= n and (b == 0 or n <= b) for a, b in self.spans)


class Message(msgspec.Struct, omit_defaults=True):
    """One traced message, and the steps that the servers reported for it."""

    id: str
    n: int  # event number of its publishing
    t: float
    publisher: str = ""
    published_as: str = ""  # the subject the publisher used
    reply: str = ""
    size: int = 0  # bytes of payload
    dry: bool = False  # only traced, neither delivered nor stored
    hops: list[Hop] = []  # the server's steps in its order, at most 256
    deliveries: int = 0  # exact
    verdict: str = ""
    took: float = 0.0
    is_trace_incomplete: bool = False  # a part of its trace is missing
    passed_on: bool = False  # the rest of its trace belongs to another message
    receipts: dict[str, bool] = {}  # keys of the subscriptions whose clients have reported it
    seqs: dict[str, int] = {}  # stream -> its sequence there
    payload: bytes = b""  # if it is short
    headers: list[tuple[str, str]] = []  # the first, if it is short
    is_request: bool = False  # its publisher awaits a reply

    @property
    def subject(self) -> str:
        """The subject by which it was routed: after any mapping, import or export, else as published."""
        for hop in reversed(self.hops):
            if hop.step in ("map", "import", "export") and hop.to:
                return hop.to
        return self.published_as

    @property
    def mapping(self) -> Hop | None:
        """The first subject mapping step of its trace, or None if no mapping applied."""
        return next((h for h in self.hops if h.step == "map"), None)

    @property
    def mapped_to(self) -> str:
        """The subject that a mapping gave it; "" if none changed it or a mapping lost it."""
        to = [h.to for h in self.hops if h.step == "map"]
        return to[-1] if to and to[-1] != self.published_as else ""

    @property
    def lost(self) -> bool:
        """Whether a weighted mapping dropped it."""
        return any(h.step == "map" and not h.to for h in self.hops)

    @property
    def error(self) -> str:
        """The server's error text if it refused the message, else ""."""
        return next((h.error for h in self.hops if h.step == "in" and h.error), "")

    @property
    def outcome(self) -> str:
        """ "delivered" (to at least one client), "nobody", "refused", or "lost" (dropped by a mapping)."""
        if self.error:
            return "refused"
        if self.lost:
            return "lost"
        if self.deliveries:
            return "delivered"
        return self.verdict if self.verdict in ("nobody", "refused") else "nobody"

    @property
    def receivers(self) -> list[str]:
        """The labels of the clients it was delivered to, sorted; a label once per delivery."""
        return sorted(h.client for h in self.hops if is_delivery(h))

    @property
    def captured(self) -> list[str]:
        """The sorted names of the streams that stored it, or would have in a dry run."""
        return sorted((h.stream for h in self.hops if h.step == "store" and not h.error), key=natural_key)

    @property
    def stored_in(self) -> list[str]:
        """The sorted names of the streams that stored it; empty for a dry run."""
        return [] if self.dry else self.captured


class Publisher(msgspec.Struct, omit_defaults=True):
    """One publishing client: its message count and the last subject that it used."""

    count: int = 0
    subject: str = ""


class Stream(msgspec.Struct, omit_defaults=True):
    """A stream that captures published messages. What it holds is in the ledger."""

    subjects: list[str] = []
    last: int = 0  # the newest sequence that the view has assigned to a message or a burst, or passed over
    traced: int = 0  # the sequence of its newest traced message
    servers: list[str] = []  # servers that host a replica


class Share(msgspec.Struct, omit_defaults=True):
    """What a consumer has delivered of a burst to one client."""

    messages: int = 0
    redelivered: int = 0
    is_counted: bool = True  # False if deliveries of other messages cannot be told from the burst's


class Burst(msgspec.Struct, omit_defaults=True):
    """A run of untraced messages without a long pause."""

    n: int = 0  # event number of the newest of them
    t: float = 0.0
    count: int = 0
    subject: str = ""  # their only subject, or else the narrowest pattern that matches all of them
    subjects: dict[str, bool] = {}  # the first MAX_SUBJECTS
    has_more_subjects: bool = False
    has_more_messages: bool = False  # a client counted subjects together, of which the filters match some
    publishers: dict[str, bool] = {}  # the first MAX_CLIENTS
    accounts: dict[str, str] = {}  # account -> one of its publishers
    bulk: bool = False  # too fast to trace individually
    streams: dict[str, tuple[int, int]] = {}  # stream -> its last sequence before the burst, and now
    copies: dict[str, int] = {}  # mirror, or stream with sources -> its last sequence before the burst
    confirmed: dict[str, int] = {}  # stream -> how many of them its PubAcks have confirmed
    others: dict[str, int] = {}  # stream -> how many other messages it may have stored since
    inferred: dict[str, int] = {}  # stream -> how many of its new sequences those cannot explain
    answered: int = 0  # how many of them got a PubAck or an error
    refused: dict[str, str] = {}  # stream -> why it rejected one of them
    readers: dict[str, Share] = {}  # by the key of a reader
    size: int = 0  # payload bytes of the newest that was reported individually
    mapped: bool = False  # a mapping of its subjects has been reported since, and may be gone again

    @property
    def has_several_subjects(self) -> bool:
        """Whether `subject` is a pattern that stands for several subjects."""
        return len(self.subjects) > 1 or self.has_more_subjects

    @property
    def stored(self) -> dict[str, int]:
        """The number of its messages that each stream is known to have stored, by stream name."""
        inferred = {} if self.answered == self.count else self.inferred
        counts = {name: max(self.confirmed.get(name, 0), inferred.get(name, 0)) for name in self.streams}
        return {name: min(n, self.count) for name, n in sorted(counts.items()) if n}

    def count_stored(self, stream: str) -> Count:
        """Return how many of its messages a stream has stored, which its other messages can obscure."""
        return Count(self.stored.get(stream, 0), self.answered == self.count or stream not in self.others)

    def add(self, client: str, account: str, subject: str, count: int) -> None:
        """Count messages that a client has published on one subject."""
        self.count += count
        self.accounts.setdefault(account, client)
        if len(self.publishers) < MAX_CLIENTS:
            self.publishers[client] = True
        if subject not in self.subjects:
            self.subject = widen_pattern(self.subject or subject, subject)
            if len(self.subjects) < MAX_SUBJECTS:
                self.subjects[subject] = True
            else:
                self.has_more_subjects = True

    def may_include(self, subject: str) -> bool:
        """Return whether one of its messages may have had this subject."""
        return subject in self.subjects or (self.has_more_subjects and matches(self.subject, subject))

    def may_match(self, pattern: str) -> bool:
        """Return whether one of its messages may match a pattern."""
        if self.has_more_subjects:
            return overlaps(pattern, self.subject)
        return any(matches(pattern, each) and not has_empty_token(each) for each in self.subjects)


class Arrival(msgspec.Struct, omit_defaults=True):
    """A run of messages on one subject that lab clients received, but that no lab client published.

    A stream republished them, or they came from an MQTT or external client. Only their receivers report them.
    """

    n: int = 0  # event number of the newest of them
    t: float = 0.0
    subject: str = ""
    account: str = ""
    copies: dict[str, int] = {}  # key of a subscription -> how many of them it received


class Series(msgspec.Struct, omit_defaults=True):
    """The latest traced messages, back to a pause or a change of subscriptions."""

    t: float = -10.0
    count: int = 0
    undelivered: int = 0
    shares: dict[str, int] = {}  # by client
    publishers: list[str] = []  # the first few
    subjects: list[str] = []  # the first few, as published
    first: bytes = b""  # the payload of the first
    undelivered_subject: str = ""  # of the latest that reached nobody


class State(ViewState, kw_only=True):
    """The state of the routing view.

    For assertions in a notebook:

    `last`            the newest traced `Message`, or None: `.id .subject .published_as .publisher
                      .receivers .outcome .mapped_to .stored_in .hops .error`
    `messages`        the newest traced messages, oldest first, at most 50
    `subscriptions`   the open subscriptions sorted by client: `.client .subject .queue .received`
    `received`        client label -> messages delivered to it, untraced ones included
    `published`       messages published, untraced ones included
    `arrival`         the newest messages that no lab client published: `.subject .copies`
    `branches`        source of a mapping -> destination ("" = lost) -> traced messages that took it
    `reached(subject)`  labels of the clients that got the newest message to `subject`

    `of` limits `last` and `messages` to subjects that match one of its patterns. Internal subjects
    (inboxes, `$JS.`, `$SYS.`, `$SRV.`) are left out everywhere unless `of` names them.
    """

    traffic: Traffic = msgspec.field(default_factory=Traffic)  # of an attached NATS
    subs: dict[str, Subscription] = {}
    readers: dict[str, Subscription] = {}  # the clients of JetStream consumers
    has_more_readers: bool = False  # some were forgotten, because there were more than MAX_CLIENTS
    consumers: Consumers = msgspec.field(default_factory=Consumers)
    unobserved: Unobserved = msgspec.field(default_factory=Unobserved)
    series: Series = msgspec.field(default_factory=Series)
    keys_by_interest: dict[str, list[str]] = {}  # client, pattern and queue group -> keys of `subs`
    keys_by_client: dict[str, dict[str, bool]] = {}
    forgotten: list[
        str
    ] = []  # `keys_by_interest` keys of closed lab subscriptions that were pruned from `subs`
    ended: list[Interest] = []  # the latest subscriptions that have ended, oldest first
    received: dict[str, int] = {}
    published: int = 0
    last_batch_at: float = -10.0  # when a batch of untraced messages was last received
    publishers: dict[str, Publisher] = {}
    pending: dict[str, Message] = {}
    messages: list[Message] = []
    burst: Burst = msgspec.field(default_factory=Burst)
    arrival: Arrival = msgspec.field(default_factory=Arrival)
    republishes: dict[str, str] = {}  # stream -> the pattern of the subjects on which it republishes
    rules: dict[str, Rules] = {}  # by account; if servers differ, those of the last one to map
    rules_at: dict[str, Rules] = {}  # by server
    clusters: dict[str, str] = {}  # server -> its cluster
    branches: dict[str, dict[str, int]] = {}  # source -> destination -> messages seen to take it
    mapped: dict[str, Hop] = {}  # source -> the mapping step of its newest message
    streams: dict[str, Stream] = {}
    accounts: dict[str, str] = {}  # client -> account
    places: dict[str, str] = {}  # client -> the server that it is connected to
    external_clients: list[str] = []  # external clients
    mqtt: list[str] = []  # external MQTT clients, which traces omit
    websockets: list[str] = []  # external WebSocket clients
    sent: dict[str, int] = {}  # external client -> messages that it sent, as counted by its server
    inbox_prefixes: list[str] = []  # clients' own, on which a consumer has replied
    changed: str = ""  # key of the shown subscription that last opened or closed

    @property
    def most_hops(self) -> int:
        """The most hops kept per message; higher for an attached NATS (more subscribers, fewer traces)."""
        return 8 * MAX_HOPS if self.is_attached else MAX_HOPS

    @property
    def last(self) -> Message | None:
        """The newest traced message, or None."""
        return self.messages[-1] if self.messages else None

    @property
    def subscriptions(self) -> list[Subscription]:
        """The open subscriptions that the view shows, sorted by client, subject and queue."""
        shown = (s for s in self.subs.values() if s.open and not self.hides(s.subject))
        return sorted((s for s in shown if self.concerns(s.subject)), key=sub_sort_key)

    def reached(self, subject: str) -> list[str]:
        """Return the sorted labels of the clients that got the newest traced message to `subject`.

        `subject` may be the published or the mapped one. Return [] if nobody got it or there is no such
        message.
        """
        for message in reversed(self.messages):
            if subject in (message.subject, message.published_as):
                return message.receivers
        return []

    def was_served_after(self, message: Message, client: str, pattern: str) -> bool:
        """Return whether a trace shows that a client's subscription got a message later than `message`."""
        return any(
            (hop.step, hop.via, hop.client, hop.sub, hop.error) == ("egress", "client", client, pattern, "")
            for later in (*self.messages, *self.pending.values())
            if later.n > message.n and not later.dry
            for hop in later.hops
        )

    def account_of(self, sub: Subscription) -> str:
        """Return the account that a subscription is in, or "" if it is not known yet."""
        account = sub.account or self.accounts.get(sub.client, "")
        return self.account_aliases.get(account, account)

    def burst_reaches(self, account: str, patterns: list[str]) -> bool:
        """Return whether a listed subject of the current burst matches `patterns` in `account`."""
        return any(
            reaches(self, publisher, subject, account, patterns)
            for publisher in self.burst.accounts.values()
            for subject in self.burst.subjects
        )

    def find_republishers(self, account: str, subject: str) -> list[str]:
        """Return the sorted streams of an account that may have republished a message on `subject`."""
        names = (name for name, pattern in self.republishes.items() if matches(pattern, subject))
        return sorted(name for name in names if stream_account(self, name) == account)

    def queue_of(self, sub: Subscription) -> str:
        """Return the name of a subscription's queue group, as NAME@ACCOUNT outside the default account."""
        return qualify_name(self, sub.queue, sub.client)

    def hides(self, subject: str) -> bool:
        """Return whether `subject` has an internal prefix (`_INBOX.`, `$JS.`) that no filter starts with."""
        if not (self.inbox_prefixes or subject.startswith(INTERNAL_PREFIXES)):
            return False
        if not self.of and subject.startswith(INTERNAL_PREFIXES):
            return True
        head = next((p for p in INTERNAL_PREFIXES if subject.startswith(p)), "")
        if not head and self.inbox_prefixes and (inbox := GENERATED_INBOX.match(subject)):
            head = inbox[1] if inbox[1] in self.inbox_prefixes else ""
        return bool(head) and not any(o.startswith(head) for o in self.of)

    def concerns(self, pattern: str) -> bool:
        """Return whether a subscription to `pattern` could get a message that this view shows."""
        return not self.of or any(
            overlaps(o, pattern) for o in (*self.of, *self.mapped_patterns, *self.imported_patterns)
        )

    @property
    def mapped_patterns(self) -> list[str]:
        """The configured and observed mapping destinations of the filtered subjects, as wildcard patterns."""
        pairs = [(source, to) for rules in self.rules.values() for source in rules for to, _ in rules[source]]
        pairs += [(source, to) for source, taken in self.branches.items() for to in taken]
        targets = [to for source, to in pairs if to and any(overlaps(o, source) for o in self.of)]
        return [template_pattern(to) for to in targets]

    @property
    def imported_patterns(self) -> list[str]:
        """The patterns on the other side of each import that concerns the filtered subjects."""
        pairs = {(ours, theirs) for crossings in self.crossings.values() for ours, _, theirs in crossings}
        pairs = {(template_pattern(a), template_pattern(b)) for pair in pairs for a, b in (pair, pair[::-1])}
        return sorted(b for a, b in pairs if a != b and any(overlaps(o, a) for o in self.of))

    @property
    def shown_publishers(self) -> list[str]:
        """The labels of publishers whose last subject is shown; without filters, external senders too."""
        names = [
            name for name, publisher in self.publishers.items() if self.wants_from(name, publisher.subject)
        ]
        return names if self.of else [*names, *(name for name in self.sent if name not in self.publishers)]

    def wants(self, *subjects: str) -> bool:
        """Return whether none of a message's subjects is hidden, and one matches the filters (if any)."""
        if any(self.hides(s) for s in subjects):
            return False
        return not self.of or any(matches(o, s) for o in self.of for s in subjects)

    def wants_from(self, publisher: str, *subjects: str) -> bool:
        """Return what `wants` does for a client's message, also trying the subjects that imports give it."""
        if not self.of or not self.crossings:
            return self.wants(*subjects)
        imported = (name for subject in subjects for _, name in find_arrivals(self, publisher, subject)[1:])
        return self.wants(*subjects, *(name for name in imported if not self.hides(name)))


def start(of: tuple[str, ...] = ()) -> State:
    """Return an empty state. `of` holds the subjects or patterns to show; empty means all."""
    return State(of=of)


def sub_sort_key(s: Subscription) -> tuple[str, str, str, int]:
    """Return the key that sorts subscriptions by client, subject, queue and sid."""
    return (s.client, s.subject, s.queue, s.sid)


def is_delivery(hop: Hop) -> bool:
    """Return whether a trace step is a successful delivery to a client rather than to another server."""
    return hop.step == "egress" and hop.via not in LINKS and not hop.error


def find_branch(state: State, step: Hop) -> tuple[str, str]:
    """Return the configured (source, destination) that a mapping step took; its own subjects if none fits."""
    rules = state.rules_at.get(step.place, {})
    candidates = [
        (source, to)
        for source in rules
        if matches(source, step.subject)
        for to, _ in with_remainder(rules[source])
        if matches_template(to, step.to)
    ]
    # The trace does not name the mapping, so choose the most literal match.
    return max(
        candidates,
        key=lambda pair: (pair[0] == step.subject, pair[1] == step.to, -pair[0].count("*"), len(pair[0])),
        default=(step.subject, step.to),
    )


def with_remainder(destinations: list[tuple[str, int]]) -> list[tuple[str, int]]:
    """Return the destinations, plus ("", percent) for the dropped remainder if weights sum to under 100.

    A remainder that keeps its subject is already a destination in the server's report.
    """
    left = 100 - sum(weight for _, weight in destinations)
    return [*destinations, ("", left)] if destinations and left > 0 else destinations


def matches_template(template: str, subject: str) -> bool:
    """Return whether the mapping destination `template` can produce `subject`."""
    pattern = []
    for token in tokens(template):
        if token == ">" or re.match(r"\{\{\s*(split|slice)", token, re.IGNORECASE):
            pattern.append(".+")
        else:
            pattern.append("[^.]+" if re.fullmatch(r"\{\{.*\}\}|\$\d+", token) else re.escape(token))
    return re.fullmatch(r"\.".join(pattern), subject) is not None
