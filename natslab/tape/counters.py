"""The data of the `Snap` events with an attached NATS's JetStream counters; they contain no messages.

Each poll emits the streams and consumers that changed, or `name` and gone=True for a deleted one, and ends
with a `Scrape`. Times are Unix seconds by the servers' clocks. A limit of 0 means unlimited.
"""

from __future__ import annotations

import msgspec

STREAM, CONSUMER, SCRAPE = "stream counters", "consumer counters", "scrape"  # values of `Snap.what`


class Group(msgspec.Struct, kw_only=True, omit_defaults=True, gc=False):
    """A RAFT group (stream, consumer or meta group) with its replicas, as its leader reports it."""

    name: str
    leader: str = ""  # "" if no server reports that it leads the group
    followers: list[str] = []
    lagging: dict[str, int] = {}  # followers that are not current -> operations behind
    unheard: list[str] = []  # followers whose server does not reply
    stale: int = 0  # the time of its last report, if that was not in this poll

    @property
    def members(self) -> list[str]:
        """The sorted names of the leader and the followers."""
        return sorted(filter(None, (self.leader, *self.followers)))


class Origin(msgspec.Struct, kw_only=True, omit_defaults=True, gc=False):
    """A stream that another stream mirrors or sources."""

    stream: str
    name: str = ""  # the origin's `Stream.name`; "" if it is imported from another account
    mirror: bool = False
    filters: list[str] = []
    lag: int = 0
    error: str = ""


class Stream(Group, kw_only=True, omit_defaults=True, gc=False):
    """A stream's counters and limits; its `name` is ACCOUNT.STREAM or ACCOUNT.DOMAIN.STREAM."""

    counted: bool = True  # False if only its name is known
    messages: int = 0
    bytes: int = 0
    first_seq: int = 0
    last_seq: int = 0
    first_ts: int = 0
    last_ts: int = 0
    num_subjects: int = 0
    consumer_count: int = 0
    rate: float = 0.0  # messages stored per second
    origins: list[Origin] = []
    retention: str = ""  # "" while its configuration is not known
    subjects: list[str] = []
    discard: str = "old"
    sealed: bool = False
    max_msgs: int = 0
    max_bytes: int = 0
    max_age: int = 0  # nanoseconds
    max_msgs_per_subject: int = 0


class Consumer(Group, kw_only=True, omit_defaults=True, gc=False):
    """A consumer's counters and limits; its `name` is its stream's full name, a dot, and its own name."""

    #: The ack floor and the last delivered message, as stream sequences. None if both equal the stream's last
    #: sequence, so that a consumer that keeps up does not count as changed.
    position: tuple[int, int] | None = None
    num_pending: int = 0
    num_ack_pending: int = 0
    num_redelivered: int = 0
    last_ack: int = 0  # reported only while acks are pending
    paused: bool = False
    configured: bool = True  # False while its limits are not known
    max_ack_pending: int = 1000
    max_deliver: int = 0


class Scrape(msgspec.Struct, kw_only=True, omit_defaults=True):
    """The marker that ends one poll, at the time `at`."""

    at: int = 0
    home: str = ""  # the name prefix of the account and domain in which commands run
    meta: list[Group] = []  # the meta group of each domain, named after the domain
    complete: bool = False  # all streams that the credentials may see are known
    gaps: list[str] = []  # what cannot be seen, and why


def parent_name(name: str) -> str:
    """Return a dotted name without its last part: a consumer's stream, or a stream's account and domain."""
    return name.rpartition(".")[0]


def base_name(name: str) -> str:
    """Return the last part of a dotted name: the name that the server uses for the stream or consumer."""
    return name.rpartition(".")[2]
