"""The state of the flow view: clients, the channels between them, and the latest messages."""

from __future__ import annotations

import re
from collections import Counter
from itertools import islice
from typing import Literal

import msgspec

from natslab._util.subjects import matches
from natslab.drawing.scene import RECENTLY
from natslab.tape.ledger.records import Ledger
from natslab.tape.observations.context import remember
from natslab.tape.work import Job, Worker
from natslab.views._consumers import Consumers
from natslab.views._contract import ViewState
from natslab.views._unobserved import Unobserved
from natslab.views.raft.state import State as RaftState

MAX_CLIENTS = 2_000
MAX_MESSAGES = 200  # that later events can refer to
MAX_BURST = 4_000
MAX_TRIPS = 80
MAX_INTERESTS = 30  # labels of one edge
MAX_DISTINCT = 250  # subjects of one edge that are told apart
MAX_SOURCES = 1_000  # subscriptions, or consumers, of one client
BLUR_RATE = 12  # messages a second on one line, above which it shows a rate instead of dots
MAX_HISTORY = 60  # seconds in a chart
NEW_SCENE = 4  # new parts after which a notice is about an earlier experiment
READING_TIME = 5.0  # seconds for which only a more important notice replaces another
_QUIET_TIME = 2.0  # seconds without traffic after which the headline is about the latest message
_SAME_BURST = 0.5  # seconds after a notice within which other messages belong to the same happening
DEAD = ("killed", "crashed")
FAILURES = ("dropped", "no responders", "timeout", "refused")
_TRAFFIC = ("received", "requested", "replied", "stored", "delivered", "acked")

#: The kinds of news that become the headline, with their importance.
NOTABLE = {
    "backlog": 1, "piling": 1, "full": 2, "outsider": 3, "overflow": 3,
    "dropped": 2, "uneven": 2, "timeout": 2, "no responders": 2, "refused": 2, "redelivered": 3,
    "given up": 3, "elected": 3, "duplicate": 4, "stored twice": 4, "crashed": 5, "killed": 5,
}  # fmt: skip


class Options(msgspec.Struct, frozen=True):
    """How a page that embeds the view wants it drawn.

    Attributes
    ----------
    noun: the word for a message that the application has numbered.
    height: a constant height of the wide scene, as long as its parts fit; 0 for as high as needed.
    client_slot: the width and height to keep free in each receiver, as the rect `slot/client/NAME`.
    server_slot: the same in each of up to three servers, as `slot/server/NAME`.
    add_slot: whether to keep a row below the receivers, as `slot/add`, if it fits.
    merge_receivers: whether all receivers share one box.
    button_slot: the width and height to keep free at the bottom right of each connected client that has a
        box of its own, except "you", as the rect `slot/client/NAME` or `slot/sender/NAME`.
    shows_ack_wait: whether each consumer that expects acks shows its ack wait.
    is_live_system: whether to draw only the present wiring, and without the clients' counts.
        Its parts keep their places while messages flow and clients or servers fail.
    """

    noun: str = "message"
    height: float = 0
    client_slot: tuple[float, float] = (0, 0)
    server_slot: tuple[float, float] = (0, 0)
    add_slot: bool = False
    merge_receivers: bool = False
    button_slot: tuple[float, float] = (0, 0)
    shows_ack_wait: bool = False
    is_live_system: bool = False

    @property
    def has_controls(self) -> bool:
        """Whether a page operates the system, so that clients need their own cards and must stay in place."""
        return bool(self.height or self.is_live_system or self.button_slot[0])


DEFAULTS = Options()


class Edge(msgspec.Struct, omit_defaults=True):
    """The traffic between one client and one channel, in one direction."""

    count: int = 0
    replies: int = 0  # that went the other way
    since: float = 0.0  # tape seconds at which the present window began
    recent: int = 0  # messages in that window
    rate: float = 0.0  # messages a second in the window before
    t: float = 0.0  # tape seconds of its latest message
    labels: dict[str, int] = {}  # the count by subscription or consumer
    subjects: dict[str, int] = {}  # the count by subject or key, for a stream
    distinct: dict[str, int] = {}  # the count by subject or key, never merged; under ">" beyond MAX_DISTINCT
    origins: dict[str, bool] = {}  # the latest known senders of a receiver's core messages
    is_received: bool = False  # one of a sender's core messages is known to have reached a receiver
    problems: dict[str, int] = {}  # the count of those that were, e.g., "not stored" or "redelivered"
    reply: str = ""  # the beginning of a receiver's latest reply
    account: str = ""  # the client's, if the channel is in another one
    shared: int = 0  # of a sender's core messages, those that a stream's lane counts too
    subscriptions: int = 0  # the most that a receiver had to one pattern at once, outside queue groups
    is_partial: bool = False  # its counts are lower bounds
    consumers: dict[str, int] = {}  # a receiver's messages by consumer; 0 while it waits for the first

    def add(self, t: float, count: int = 1, label: str = "") -> None:
        """Count messages at tape time `t`, also under `label`."""
        if label and self._knows(label) and (label in self.labels or len(self.labels) < MAX_INTERESTS):
            self.labels[label] = self.labels.get(label, 0) + count
        self.t = t
        if t - self.since >= 1:
            self.rate, self.since, self.recent = self.recent / (t - self.since), t, 0
        self.count += count
        self.recent += count

    def add_subject(self, subject: str, count: int) -> None:
        """Count messages under their own subject, so that a pattern can show how many it stands for."""
        key = subject if subject in self.distinct or len(self.distinct) < MAX_DISTINCT else ">"
        self.distinct[key] = self.distinct.get(key, 0) + count
        if self.distinct[key] <= 0:
            del self.distinct[key]

    def _knows(self, label: str) -> bool:
        """Return whether a label's count is known, which it is not if it may have been left out."""
        return label in self.labels or sum(self.labels.values()) == self.count

    def merge(self, other: Edge) -> None:
        """Add the traffic that the same client had with another subject."""
        labels = Counter(self.labels) + Counter(other.labels)
        known = [(label, n) for label, n in labels.items() if self._knows(label) and other._knows(label)]
        self.labels = dict(known[:MAX_INTERESTS])
        self.problems = dict(Counter(self.problems) + Counter(other.problems))
        self.origins = dict([*(self.origins | other.origins).items()][-MAX_INTERESTS:])
        for subject, count in other.distinct.items():
            self.add_subject(subject, count)
        self.count += other.count
        self.shared += other.shared
        self.is_partial |= other.is_partial
        self.is_received |= other.is_received
        self.replies += other.replies
        self.subscriptions = max(self.subscriptions, other.subscriptions)
        if other.t >= self.t:
            self.t, self.reply, self.account = other.t, other.reply or self.reply, other.account

    def add_problem(self, words: str) -> None:
        """Count a message that has not simply arrived."""
        self.problems[words] = self.problems.get(words, 0) + 1

    def find_rate(self, now: float) -> float:
        """Return the messages a second, or 0 if the latest measurement is outdated."""
        return self.rate if now - self.since < RECENTLY else 0.0


class Channel(msgspec.Struct, omit_defaults=True):
    """A stream, or a subject of core NATS. A subject's `name` is a pattern if it stands for several."""

    kind: Literal["stream", "subject"]
    name: str
    account: str = ""
    senders: dict[str, Edge] = {}
    receivers: dict[str, Edge] = {}
    dropped: int = 0
    last_dropped: Message | None = None
    stream: str = ""  # that listens to this subject too
    requests: int = 0  # its messages that had a reply subject
    repeats: int = 0  # receipts of a core message after its first
    earlier: int = 0  # messages sent to deleted streams of the same name
    has_match: bool = False  # one of its subjects matches a filter of the view
    is_partial: bool = False  # some of its messages may be counted under "other subjects", or a pattern
    is_deleted: bool = False
    is_sampled: bool = False  # some messages were only counted, so their replies and drops are unknown
    era: int = 0  # of its latest activity
    first_era: int = 0  # of a stream's creation
    queue: str = ""  # the latest queue group that received from it
    origin: str = ""  # such as "mirror of ORDERS"
    numbers: dict[int, int] = {}  # stream sequence -> the application's number
    markers: dict[int, bool] = {}  # the sequences that mark a key as deleted
    originals: dict[str, int] = {}  # first attempt -> the sequence of its first copy
    copies: dict[int, bool] = {}  # the sequences whose number was stored before
    arrivals: dict[int, str] = {}  # stream sequence -> the trip that brought it
    origins: list[str] = []  # the lab's streams from which it copies
    values: dict[int, str] = {}  # a bucket's latest revisions -> the beginning of each value
    history: dict[int, int] = {}  # each of the latest tape seconds -> the messages sent in it
    backlogs: dict[str, list[tuple[float, float]]] = {}  # consumer -> (second, pending), while it is busy
    selected_consumers: list[str] | None = None  # only in a copy that a token has narrowed

    @property
    def is_bucket(self) -> bool:
        """Whether it is a key-value or object store."""
        return self.kind == "stream" and self.name.startswith(("KV_", "OBJ_"))

    @property
    def label(self) -> str:
        """Its name, or that of its bucket."""
        return self.name.partition("_")[2] if self.is_bucket else self.name

    @property
    def sent(self) -> int:
        """The number of messages from all its senders."""
        return sum(edge.count for edge in self.senders.values())

    @property
    def shared(self) -> int:
        """The number of a subject's messages that also went to a stream."""
        return sum(edge.shared for edge in self.senders.values())

    @property
    def arrived(self) -> int:
        """The number of a subject's messages that reached a receiver; too high if receipts had no ids."""
        return sum(edge.count for edge in self.receivers.values()) - self.repeats

    @property
    def last_used(self) -> float:
        """The tape seconds of its latest message; 0 if it has had none."""
        return max((e.t for e in (*self.senders.values(), *self.receivers.values()) if e.count), default=0.0)

    def find_number(self, seq: int) -> int:
        """Return the number on a stored message's dot; 0 if the application's number for it is unknown."""
        return self.numbers.get(seq, 0) if self.numbers else seq


class Message(msgspec.Struct, omit_defaults=True):
    """A published message."""

    id: str
    client: str
    subject: str
    t: float = 0.0
    number: int = 0  # on its dot; 0 if unknown
    first_attempt: str = ""  # the id under which the application first tried to send it
    is_numbered: bool = False  # by the application
    is_request: bool = False
    is_traced: bool = False
    is_received: bool = False  # by a core subscription
    is_answered: bool = False
    is_mapped: bool = False
    checksum: int = 0  # of its payload
    stream: str = ""  # the stream that it went to
    seq: int = 0
    is_core: bool = False  # it is counted on a subject
    untraced_receivers: list[str] = []  # the subscriptions that got it without its id
    answers: str = ""  # the id of the request to which it replies


class Item(Job):
    """One message at a receiver."""

    serial: int = 0
    trip: str = ""
    number: int = 0  # unless it is from a stream
    is_kept: bool = False  # its consumer could deliver it again when its work ended


class Interest(msgspec.Struct, omit_defaults=True):
    """A subscription, or something else from which a client reads."""

    text: str  # a subscription's pattern
    queue: str = ""
    is_open: bool = False  # it is a subscription that has not ended
    count: int = 0
    since: float = 0.0  # tape seconds at which it began or ended
    backlog: int = 0  # as its library reports it


class Client(Worker[Item]):
    """All connections that have had one label."""

    name: str
    server: str = ""
    earlier_server: str = ""  # from which it last moved
    is_throttled: bool = False  # some of its reads of keys may not be on the tape
    status: str = ""  # "" while connected; or killed, crashed, exited, disconnected, frozen
    left: float = -1.0  # tape seconds at which it last left; negative if never
    is_external: bool = False
    received: int = 0
    missed: int = 0  # messages that matched its subscriptions while it was away
    miss: str = ""  # the trip of the latest
    discarded: int = 0  # by its library, as a slow consumer
    interests: dict[str, Interest] = {}
    retrying: dict[int, str] = {}  # the application's number -> the id of its latest attempt
    unsent: dict[int, str] = {}  # the same -> the id of its first attempt
    sender_rank: int = 0  # its place among the senders; 0 if it is none
    receiver_rank: int = 0
    era: int = 0  # of its latest activity
    arrival: str = ""  # the latest trip to it
    patterns: dict[str, str] = {}  # to which it subscribes, or did last -> the queue group
    consumers: dict[str, float] = {}  # "STREAM/CONSUMER" that it reads, or did last -> when, in tape seconds

    def record_reading(self, t: float, consumer: str = "") -> None:
        """Record that it reads its open subscriptions and "STREAM/CONSUMER", and forget earlier sources."""
        if self.status:
            return  # a late report from a connection that has ended
        self.patterns = {each.text: each.queue for each in self.interests.values() if each.is_open}
        self.consumers = {name: used for name, used in self.consumers.items() if used > self.left}
        if consumer:
            remember(self.consumers, consumer, t, MAX_SOURCES)

    def list_unused(self) -> list[Interest]:
        """Return its subscriptions that have received nothing: the open ones, or all of an ended program."""
        has_ended = self.status in (*DEAD, "exited")
        return [i for i in self.interests.values() if not i.count and (i.is_open or (has_ended and i.since))]


class Trip(msgspec.Struct, omit_defaults=True):
    """One leg of a message's way, between a client and a channel."""

    kind: str  # send, deliver, drop, reply (from the receiver), answer (to the sender), or an ack's verb
    client: str
    channel: str
    t: float
    message: str = ""
    number: int = 0
    seq: int = 0
    after: str = ""  # the previous leg
    is_retry: bool = False
    is_queued: bool = False  # it joins a queue, whose end it must not cover
    consumer_name: str = ""  # from which it comes, or to which it returns


class News(msgspec.Struct, omit_defaults=True):
    """Something that has happened, for the headline."""

    kind: str = ""
    t: float = 0.0
    client: str = ""
    number: int = 0
    subject: str = ""  # or a stream
    other: str = ""  # a second client
    count: int = 0
    detail: str = ""
    topic: str = ""  # a stored message's subject or key
    era: int = 0
    is_isolated: bool = False  # no other traffic surrounded it, as when commands are typed


class State(ViewState, kw_only=True):
    """A lab as a system; `of` selects streams, buckets, subjects or clients."""

    clients: dict[str, Client] = {}
    channels: dict[str, Channel] = {}  # by "stream/NAME" or "subject/NAME"
    departed_patterns: dict[str, list[str]] = {}  # of each client when it left, outside queue groups
    retired: dict[str, bool] = {}  # subjects that have lost their channel to newer ones
    messages: dict[str, Message] = {}
    requests: dict[str, str] = {}  # reply subject -> the request's id
    announced: dict[str, tuple[int, str]] = {}  # id -> its number and first attempt, until it is published
    trips: dict[str, Trip] = {}
    numbered: int = 0  # core messages so far
    era: int = 0  # advances with each new part; unlike a time, it does not reorder parts that are all busy
    has_numbers: bool = False  # the application numbers its messages, so others get no number
    has_queue_groups: bool = False
    since: float = 0.0  # tape seconds before which traffic is left out
    first_era: int = 0  # the era that began then; 0 until then
    is_partial: bool = False  # set by the player: the tape has discarded events that are not counted
    latest: News = msgspec.field(default_factory=News)
    notice: News = msgspec.field(default_factory=News)
    consumers: Consumers = msgspec.field(default_factory=Consumers)
    unobserved: Unobserved = msgspec.field(default_factory=Unobserved)
    raft: RaftState = msgspec.field(default_factory=RaftState)

    def ensure_client(self, name: str) -> Client:
        """Return a client, which is added if it is new. Beyond MAX_CLIENTS, another one is forgotten."""
        if name not in self.clients:
            if len(self.clients) >= MAX_CLIENTS:
                gone = next((c for c in self.clients.values() if c.status), None)
                old = self.clients.pop((gone or min(self.clients.values(), key=lambda c: c.era)).name)
                for channel in self.channels.values():
                    for edges in (channel.senders, channel.receivers):
                        if edge := edges.pop(old.name, None):
                            edges.setdefault("", Edge()).merge(edge)
            self.clients[name] = Client(name)
        return self.clients[name]

    def ensure_sender(self, name: str) -> Client:
        """Return a client, which has a place among the senders from now on."""
        client = self.ensure_client(name)
        if not client.sender_rank:
            client.sender_rank = self.era = self.era + 1
        client.era = self.era
        return client

    def ensure_receiver(self, name: str) -> Client:
        """Return a client, which has a place among the receivers from now on."""
        client = self.ensure_client(name)
        if not client.receiver_rank:
            client.receiver_rank = self.era = self.era + 1
        client.era = self.era
        return client

    def add_message(self, message: Message) -> None:
        """Remember a message. A burst stays for a second, because its receipts may come after its end."""
        self.messages[message.id] = message
        while len(self.messages) > MAX_MESSAGES:
            oldest = next(iter(self.messages.values()))
            if message.t - oldest.t < 1 and len(self.messages) <= MAX_BURST:
                break
            del self.messages[oldest.id]

    def list_recent(self) -> list[Message]:
        """Return the latest MAX_MESSAGES messages, the oldest first."""
        return list(islice(reversed(self.messages.values()), MAX_MESSAGES))[::-1]

    def add_trip(self, key: str, trip: Trip, edge: Edge | None) -> None:
        """Record a leg along `edge`, unless its dots would blur."""
        if edge is not None and max(edge.rate, edge.recent - 1) <= BLUR_RATE:
            remember(self.trips, key, trip, MAX_TRIPS)
            if trip.kind in ("deliver", "answer"):
                self.ensure_client(trip.client).arrival = key

    def is_notice_overtaken(self) -> bool:
        """Return whether ordinary traffic has followed the notice, and the lab has been quiet since."""
        is_later = self.latest.kind in _TRAFFIC and self.latest.t - self.notice.t > _SAME_BURST
        # A still picture has the time of the last event, so a corrected command must not wait for quiet.
        is_corrected = self.notice.is_isolated and self.notice.kind in FAILURES
        return is_later and (is_corrected or self.now - self.latest.t >= _QUIET_TIME)

    def report(self, news: News) -> None:
        """Record the latest news. Notable news becomes the notice, unless another is still being read."""
        if self.era - self.notice.era >= NEW_SCENE or self.is_notice_overtaken():
            self.notice = News()
        news.era = self.era
        news.is_isolated = self.latest.kind not in _TRAFFIC or news.t - self.latest.t >= _QUIET_TIME
        if news.kind in _TRAFFIC and news.t - self.notice.t <= _SAME_BURST:
            self.notice.is_isolated = False
        self.latest, old = news, self.notice
        if rank := NOTABLE.get(news.kind):
            is_sequel = old.kind in DEAD and (news.kind, news.number) == ("redelivered", old.number)
            is_urgent = rank > NOTABLE.get(old.kind, 0) or news.kind in DEAD or is_sequel
            if (old.kind, old.subject) == (news.kind, news.subject) and news.kind == "dropped":
                news.count, is_urgent = 2, True  # its text no longer changes
            is_urgent |= (old.kind, old.client) == (news.kind, news.client) and news.kind == "overflow"
            if is_urgent or news.t - old.t >= READING_TIME:
                self.notice = news
        elif (
            news.kind == "server"
            or (old.kind in ("uneven", "outsider") and news.kind == "subscribed")
            or (
                news.kind == "subscribed"
                and old.kind in ("dropped", "no responders")
                and matches(news.subject, old.subject)
            )
        ):
            self.notice = News()  # the situation has changed

    def find_number(self, item: Item) -> int:
        """Return the number on an item's dot; 0 if it is unknown."""
        channel = self.channels.get(f"stream/{item.stream}")
        return channel.find_number(item.seq) if channel else item.number


def start(of: tuple[str, ...] = ()) -> State:
    """Return an empty state, limited to these streams, buckets, subjects, clients or `since=SECONDS`."""
    found = filter(None, (re.fullmatch(r"since=(\d+\.?\d*)([smh]?)", each) for each in of))
    times = {match[0]: float(match[1]) * {"m": 60, "h": 3600}.get(match[2], 1) for match in found}
    names = tuple(each for each in of if each not in times)
    return State(of=names, since=max(times.values(), default=0.0), ledger=Ledger(history=100))
