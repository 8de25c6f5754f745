"""What the routing view knows: subscriptions, messages and their ways, publishers, streams."""

from __future__ import annotations

import re
from typing import Any

import msgspec

from natslab._util.text import natural
from natslab.tape.event import Hop
from natslab.tape.subject import matches, overlaps, tokens
from natslab.views._contract import ViewState
from natslab.views._traffic.state import Traffic

RECENT = 50  # traced messages that are kept
HOPS = 256  # hops kept of one message; all are counted
GAP = 1.0  # seconds of silence that end a burst of counted messages

#: What joins two servers.
LINKS = ("route", "gateway", "leafnode")
#: Subjects that carry the machinery of NATS; shown only if the view is asked for them.
PLUMBING = ("_INBOX.", "_NATSLAB.", "$JS.", "$SYS.", "$SRV.", "$NRG.")

#: Subject mappings: source -> its destinations, each with its weight in percent.
Rules = dict[str, list[tuple[str, int]]]


class Subscription(msgspec.Struct, omit_defaults=True):
    """One subscription of one client."""

    client: str  # the client's label
    sid: int
    subject: str  # the pattern it asked for
    queue: str = ""
    limit: int = 0  # ends by itself after so many messages
    told: int = 0  # deliveries that the server's traces name
    got: int = 0  # messages that carried an identity, as the client reports
    bulk: int = 0  # messages that were counted
    foreign: bool = False  # of a client that is not the lab's own: only the server tells of it
    run: int = 0  # of these, without a pause up to the last one
    run_t: float = -10.0  # when that last one came
    burst: int = 0  # of these, in the present burst
    spans: list[tuple[int, int]] = []  # event numbers between which the server knew it; 0 = still
    since: float = 0.0  # when it began, or came back
    was: int = 0  # another one has taken its place (client, sid) since
    account: str = ""  # of its client, once that has closed

    @property
    def received(self) -> int:
        """Messages it received; of a client that is not the lab's own, what the server counted."""
        # Its report may be older than the newest trace.
        # Traces are not added: a traced message may be one of many that its receiver only counted.
        return max(self.told, self.got) if self.foreign else self.got + self.bulk

    @property
    def key(self) -> str:
        """The key of its mark: `sub/<client>/<sid>`."""
        return f"sub/{self.client}/{self.sid}" + (f"/{self.was}" if self.was else "")

    @property
    def open(self) -> bool:
        """Whether the server knows it now."""
        return bool(self.spans) and self.spans[-1][1] == 0

    def there(self, n: int) -> bool:
        """Whether the server knew it at event `n` of the tape."""
        return any(a <= n and (b == 0 or n <= b) for a, b in self.spans)


class Message(msgspec.Struct, omit_defaults=True):
    """One traced message and what the server says it did with it."""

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
    torn: bool = False  # a part of its trace is missing
    passed_on: bool = False  # the rest of its trace is of another message

    @property
    def subject(self) -> str:
        """The subject it was routed by: the one it was mapped to, or as published."""
        for hop in reversed(self.hops):
            if hop.step in ("map", "import", "export") and hop.to:
                return hop.to
        return self.published_as

    @property
    def mapping(self) -> Hop | None:
        """The step in which a mapping first met it."""
        return next((h for h in self.hops if h.step == "map"), None)

    @property
    def mapped_to(self) -> str:
        """The subject that a mapping gave it; "" if none changed it or a mapping lost it."""
        to = [h.to for h in self.hops if h.step == "map"]
        return to[-1] if to and to[-1] != self.published_as else ""

    @property
    def lost(self) -> bool:
        """Whether a mapping sent it nowhere."""
        return any(h.step == "map" and not h.to for h in self.hops)

    @property
    def error(self) -> str:
        """Why the server refused it, in the server's own words; "" if it did not."""
        return next((h.error for h in self.hops if h.step == "in" and h.error), "")

    @property
    def outcome(self) -> str:
        """delivered (to at least one), nobody, refused, or lost (in a mapping)."""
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
        """The streams that want a copy, by name."""
        return sorted((h.stream for h in self.hops if h.step == "store" and not h.error), key=natural)

    @property
    def stored_in(self) -> list[str]:
        """The streams that took a copy; none of a dry run."""
        return [] if self.dry else self.captured


class Publisher(msgspec.Struct, omit_defaults=True):
    """One client that published: how often, and the last subject it used."""

    count: int = 0
    subject: str = ""
    mapped: bool = False  # a mapping changed its last message


class Stream(msgspec.Struct, omit_defaults=True):
    """A stream that took copies."""

    subjects: list[str] = []
    messages: int = 0
    last: int = 0  # sequence of the newest message
    servers: list[str] = []  # that have it


class StreamRanges(dict[str, tuple[int, int]]):
    """Maps each stream that stored messages of a burst to its last sequence before the burst, and now.

    It also reads like the list of stream names that `Burst.streams` was in the first release.
    """

    def __getitem__(self, key: str | int | slice) -> Any:
        return super().__getitem__(key) if isinstance(key, str) else list(self)[key]

    def __eq__(self, other: object) -> bool:
        return list(self) == other if isinstance(other, list) else super().__eq__(other)

    def __ne__(self, other: object) -> bool:
        return not self == other

    def __add__(self, other: list[str]) -> list[str]:
        return [*self, *other]

    def __radd__(self, other: list[str]) -> list[str]:
        return [*other, *self]

    def index(self, name: str) -> int:
        """Return the position of a stream, as `list.index` does."""
        return list(self).index(name)

    def count(self, name: str) -> int:
        """Return 1 if the stream is present and 0 otherwise, as `list.count` does."""
        return int(name in self)


class Burst(msgspec.Struct, omit_defaults=True):
    """Messages that were counted, not traced."""

    n: int = 0  # event number of the newest of them
    t: float = 0.0
    count: int = 0
    subjects: dict[str, int] = {}
    publishers: dict[str, int] = {}
    bulk: bool = False  # too many to trace each
    streams: dict[str, tuple[int, int]] = {}  # always a StreamRanges, which msgspec cannot decode itself
    refused: dict[str, str] = {}  # stream -> why it did not take one of them

    def __post_init__(self) -> None:
        ranges = self.streams if isinstance(self.streams, dict) else dict.fromkeys(self.streams, (0, 0))
        self.streams = StreamRanges(ranges)

    @property
    def subject(self) -> str:
        """The subject most of them had."""
        return max(self.subjects, key=lambda s: self.subjects[s], default="")

    @property
    def stored(self) -> dict[str, int]:
        """How many messages came into each stream."""
        return {name: now - before for name, (before, now) in sorted(self.streams.items())}


class State(ViewState, kw_only=True):
    """What the routing view knows.

    For assertions in a notebook:

    `last`            the newest traced `Message`, or None: `.id .subject .published_as .publisher
                      .receivers .outcome .mapped_to .stored_in .hops .error`
    `messages`        the newest traced messages, oldest first, at most 50
    `subscriptions`   the open subscriptions sorted by client: `.client .subject .queue .received`
    `received`        label of a client -> messages delivered to it, bulk included
    `published`       messages published, bulk included
    `branches`        source of a mapping -> destination ("" = lost) -> traced messages that took it
    `reached(subject)`  labels that the newest message to `subject` was delivered to

    `of` narrows `last` and `messages` to subjects that match one of its patterns. The machinery of NATS
    (inboxes, `$JS.`, `$SYS.`, `$SRV.`) is left out everywhere unless `of` names it.
    """

    traffic: Traffic = msgspec.field(default_factory=Traffic)  # of an attached NATS
    subs: dict[str, Subscription] = {}
    asked: dict[str, list[str]] = {}  # client, pattern and queue group -> keys of `subs`
    forgotten: list[str] = []  # the same, of the lab's own subscriptions that ended and left `subs`
    received: dict[str, int] = {}
    published: int = 0
    rush: float = -10.0  # when messages that are counted in bulk came last
    publishers: dict[str, Publisher] = {}
    pending: dict[str, Message] = {}
    messages: list[Message] = []
    burst: Burst = msgspec.field(default_factory=Burst)
    rules: dict[str, Rules] = {}  # by account; where servers differ, of the one that mapped last
    rules_at: dict[str, Rules] = {}  # by server
    clusters: dict[str, str] = {}  # server -> its cluster
    branches: dict[str, dict[str, int]] = {}  # source -> destination -> messages seen to take it
    mapped: dict[str, Hop] = {}  # source -> what it did to the newest of these
    streams: dict[str, Stream] = {}
    accounts: dict[str, str] = {}  # client -> account
    places: dict[str, str] = {}  # client -> the server that it is connected to
    strangers: list[str] = []  # clients that are not the lab's own
    mqtt: list[str] = []  # those of them that speak MQTT: a trace leaves them out
    sent: dict[str, int] = {}  # of these -> messages that came from them, as their server counts

    @property
    def most_hops(self) -> int:
        """How many are kept of a message. An attached NATS has more subscribers, and far fewer traces."""
        return 8 * HOPS if self.foreign else HOPS

    @property
    def last(self) -> Message | None:
        """The newest traced message."""
        return self.messages[-1] if self.messages else None

    @property
    def subscriptions(self) -> list[Subscription]:
        """The open subscriptions, sorted by client, subject, queue."""
        shown = (s for s in self.subs.values() if s.open and not self.hides(s.subject))
        return sorted((s for s in shown if self.concerns(s.subject)), key=by_name)

    def reached(self, subject: str) -> list[str]:
        """Labels of the clients that the newest message to `subject` was delivered to, sorted.

        `subject` is the one it was published or routed by. Empty if nobody got it or there is none.
        """
        for message in reversed(self.messages):
            if subject in (message.subject, message.published_as):
                return message.receivers
        return []

    def account_of(self, sub: Subscription) -> str:
        """The account that a subscription is in; "" as long as that is not known."""
        return sub.account or self.accounts.get(sub.client, "")

    def hides(self, subject: str) -> bool:
        """Whether `subject` is machinery that this view leaves out."""
        head = next((p for p in PLUMBING if subject.startswith(p)), "")
        return bool(head) and not any(o.startswith(head) for o in self.of)

    def concerns(self, pattern: str) -> bool:
        """Whether a subscription to `pattern` could get a message that this view shows."""
        return not self.of or any(overlaps(o, pattern) for o in (*self.of, *self.onward))

    @property
    def onward(self) -> list[str]:
        """Where mappings send messages that this view shows, as patterns: as declared, and as seen."""
        ways = [(source, to) for rules in self.rules.values() for source in rules for to, _ in rules[source]]
        ways += [(source, to) for source, taken in self.branches.items() for to in taken]
        met = [to for source, to in ways if to and any(overlaps(o, source) for o in self.of)]
        return [re.sub(r"\{\{.*?\}\}|\$\d+", "*", to) for to in met]

    @property
    def speakers(self) -> list[str]:
        """Labels of the publishers that concern this view, by what they published last."""
        own = [name for name, who in self.publishers.items() if self.wants(who.subject)]
        return own if self.of else [*own, *(name for name in self.sent if name not in self.publishers)]

    def wants(self, *subjects: str) -> bool:
        """Whether a message with one of these subjects is shown."""
        if any(self.hides(s) for s in subjects):
            return False
        return not self.of or any(matches(o, s) for o in self.of for s in subjects)


def start(of: tuple[str, ...] = ()) -> State:
    """The state before anything happened; `of` = subjects or patterns of the messages to show."""
    return State(of=of)


def by_name(s: Subscription) -> tuple[str, str, str, int]:
    """The order of subscriptions in every list."""
    return (s.client, s.subject, s.queue, s.sid)


def is_delivery(hop: Hop) -> bool:
    """Whether a step of a trace put the message into a client's hands."""
    return hop.step == "egress" and hop.via not in LINKS and not hop.error


def branch_of(state: State, step: Hop) -> tuple[str, str]:
    """Source and destination, as configured, that a mapping step took; its own subjects if none fits."""
    rules = state.rules_at.get(step.place, {})
    found = [
        (source, to)
        for source in rules
        if matches(source, step.subject)
        for to, _ in with_rest(rules[source])
        if fills(to, step.to)
    ]
    # The trace does not name the rule: of several that fit, the most literal.
    return max(
        found,
        key=lambda one: (one[0] == step.subject, one[1] == step.to, -one[0].count("*"), len(one[0])),
        default=(step.subject, step.to),
    )


def with_rest(destinations: list[tuple[str, int]]) -> list[tuple[str, int]]:
    """The destinations, and "" for what they lose; a rest that stays is one of them in a server's report."""
    left = 100 - sum(weight for _, weight in destinations)
    return [*destinations, ("", left)] if destinations and left > 0 else destinations


def fills(template: str, subject: str) -> bool:
    """Whether `subject` can come from the destination `template` of a mapping."""
    pattern = []
    for token in tokens(template):
        if token == ">" or re.match(r"\{\{\s*(split|slice)", token, re.IGNORECASE):
            pattern.append(".+")
        else:
            pattern.append("[^.]+" if re.fullmatch(r"\{\{.*\}\}|\$\d+", token) else re.escape(token))
    return re.fullmatch(r"\.".join(pattern), subject) is not None
