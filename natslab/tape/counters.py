"""The Snaps that tell of an attached NATS's JetStream: its counters, without any message.

Of each round of reports the streams and consumers that changed are told, or `name` and gone=True; a Scrape
ends the round. Times are unix seconds by the servers' clocks; a limit of 0 is none.
"""

from __future__ import annotations

import msgspec

STREAM, CONSUMER, SCRAPE = "stream counters", "consumer counters", "scrape"  # the `what` of each


class Group(msgspec.Struct, kw_only=True, omit_defaults=True, gc=False):
    """What has a leader and may have replicas, in the leader's words."""

    name: str
    leader: str = ""  # "": nobody answers for it
    followers: list[str] = []
    lagging: dict[str, int] = {}  # followers that are not current -> operations behind
    unheard: list[str] = []  # followers whose server is silent
    stale: int = 0  # when it was reported, if not in this round

    @property
    def members(self) -> list[str]:
        """The servers that have it."""
        return sorted(filter(None, (self.leader, *self.followers)))


class Origin(msgspec.Struct, kw_only=True, omit_defaults=True, gc=False):
    """What a mirror or a source copies."""

    stream: str
    name: str = ""  # as of a Stream; "" behind an import from another account
    mirror: bool = False
    filters: list[str] = []
    lag: int = 0
    error: str = ""


class Stream(Group, kw_only=True, omit_defaults=True, gc=False):
    """A stream; its `name` is ACCOUNT.STREAM or ACCOUNT.DOMAIN.STREAM."""

    counted: bool = True  # False: only its name is known
    messages: int = 0
    bytes: int = 0
    first_seq: int = 0
    last_seq: int = 0
    first_ts: int = 0
    last_ts: int = 0
    num_subjects: int = 0
    consumer_count: int = 0
    rate: float = 0.0  # messages stored a second
    origins: list[Origin] = []
    retention: str = ""  # "": its configuration is not known yet
    subjects: list[str] = []
    discard: str = "old"
    sealed: bool = False
    max_msgs: int = 0
    max_bytes: int = 0
    max_age: int = 0  # nanoseconds
    max_msgs_per_subject: int = 0


class Consumer(Group, kw_only=True, omit_defaults=True, gc=False):
    """A consumer; its `name` is that of its stream, a dot, and its own."""

    #: Ack floor and last delivered, as sequences of the stream. None: both are its last one, so that a
    #: consumer that keeps up is no change.
    position: tuple[int, int] | None = None
    num_pending: int = 0
    num_ack_pending: int = 0
    num_redelivered: int = 0
    last_ack: int = 0  # told only while acks are pending
    paused: bool = False
    configured: bool = True  # False: its limits are not known yet
    max_ack_pending: int = 1000
    max_deliver: int = 0


class Scrape(msgspec.Struct, kw_only=True, omit_defaults=True):
    """The end of one round."""

    at: int = 0
    home: str = ""  # how names begin in the account and domain in which lines run
    meta: list[Group] = []  # of each domain, and named after it
    complete: bool = False  # all streams that the logins may see are known
    gaps: list[str] = []  # what is not seen, and why


def parent(name: str) -> str:
    """The stream of a consumer; the account and domain of a stream. Their own names have no dot."""
    return name.rpartition(".")[0]


def own(name: str) -> str:
    """What the server calls it."""
    return name.rpartition(".")[2]
