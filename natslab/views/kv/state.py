"""The state of the KV view: buckets, keys and their revisions, conditional writes, and watchers."""

from __future__ import annotations

import math

import msgspec

from natslab.views._contract import ViewState
from natslab.views._counts import Count, StreamLabels

# Limits on how many of each are tracked individually; the counters are unbounded.
MAX_ENTRIES, MAX_TRIES, MAX_WATCHERS, MAX_INBOXES, MAX_REMOVED = 3_000, 100, 100, 300, 6
MAX_MISSED = 20  # ranges of revisions that may still be reported
STREAM_PREFIX = "KV_"  # prefix of a bucket's stream name


class Entry(msgspec.Struct, array_like=True):
    """One revision of a key, which is one message in the bucket's stream."""

    rev: int
    op: str  # put | del | purge | marker (written by the server when a key is removed)
    value: str = ""  # the start of the value as text; for a marker, its reason
    size: int = 0  # bytes
    t: float = 0.0
    client: str = ""  # the writer, if it is a lab client
    ttl: float = 0.0  # seconds, from its Nats-TTL header; 0 if it has none
    why: str = ""  # removal reason: history | purged | expired | erased | full | gone; "" if kept
    gone: float = 0.0  # tape time of its removal
    expected: int = -1  # the revision that the writer expected; -1 if unconditional

    @property
    def kept(self) -> bool:
        """Whether the bucket still holds this revision."""
        return not self.why


class Key(msgspec.Struct, omit_defaults=True):
    """One key and its revisions, oldest first, including a few that were removed."""

    name: str
    entries: list[Entry] = []
    written: int = 0  # revisions ever written
    earlier: int = 0  # retained revisions that were evicted from `entries`

    @property
    def kept(self) -> int:
        """The number of this key's revisions that the bucket holds."""
        return self.earlier + sum(e.kept for e in self.entries)

    @property
    def latest(self) -> Entry | None:
        """The newest retained revision, which may be a delete; None if there is none."""
        return next((e for e in reversed(self.entries) if e.kept), None)

    @property
    def value(self) -> str | None:
        """The value that a get returns, shortened; None if the key has no value."""
        newest = self.latest
        return newest.value if newest is not None and newest.op == "put" else None


class Try(msgspec.Struct, omit_defaults=True):
    """A conditional or refused write and the server's response; `code` is 0 if it was accepted."""

    n: int  # serial number among the bucket's conditional or refused writes
    key: str
    expected: int = -1  # expected revision; -1: unconditional; 0: the key must be new
    actual: int = 0  # the key's revision at the server, if refused
    rev: int = 0  # the new revision, if accepted
    code: int = 0
    error: str = ""
    client: str = ""
    value: str = ""
    t: float = 0.0

    @property
    def ok(self) -> bool:
        """Whether the server accepted the write."""
        return not self.code


class Watcher(msgspec.Struct, omit_defaults=True):
    """A KV watcher's consumer; `created_at` and `gone` are tape times, `gone` infinite while it is active."""

    consumer: str
    no: int  # serial number within the bucket
    client: str = ""
    pattern: str = ""  # key filter; "" for all keys
    inbox: str = ""
    rev: int = 0  # the last revision delivered
    told: int = 0  # number of revisions delivered
    done: int = -1  # the revision at which it had all initial values; -1 = not yet
    created_at: float = 0.0
    gone: float = math.inf
    is_connected: bool = False  # whether `client` has received a revision and is still connected


class Bucket(StreamLabels, omit_defaults=True):
    """One KV bucket: its settings, keys, writes and watchers; `gone` is its deletion time, or infinite."""

    place: str = ""  # the reporting server: its stream's leader
    keys: dict[str, Key] = {}
    history: int = 0  # revisions kept of each key; 0 = not known yet
    ttl: float = 0.0  # seconds until a revision expires; 0 = never
    marker: float = 0.0  # seconds that the marker of an expired key stays; 0 = no markers
    ttls: bool = False  # per-key TTLs are allowed
    rev: int = 0  # the newest revision
    seen_to: int = 0  # the newest revision that was seen individually
    missed: list[tuple[int, int]] = []  # sorted ranges of earlier revisions that were not
    unknown_to: int = 0  # any revision up to this one may have been missed or forgotten
    tries: list[Try] = []
    attempt_count: int = 0
    refused: int = 0
    watchers: dict[str, Watcher] = {}
    watched: int = 0  # watchers ever created
    has_other_keys: bool = False  # than those that pass the view's filter
    has_more_watchers: bool = False  # an active one was forgotten
    key_by_revision: dict[int, str] = {}  # revision -> key, for all tracked entries
    last: str = ""  # the key with the latest activity
    mirror: str = ""  # the stream that it mirrors
    gone: float = math.inf

    @property
    def stream_name(self) -> str:
        """The name of the bucket's stream."""
        return STREAM_PREFIX + self.name

    @property
    def unseen_to(self) -> int:
        """The newest stored revision that was not seen, or a later one; 0 if there is none."""
        record = self.record
        if record.within(self.seen_to + 1, record.last):
            return record.last
        missed_to = next((b for a, b in reversed(self.missed) if record.within(a, b)), 0)
        return max(record.doubted, missed_to, self.unknown_to if record.within(0, self.unknown_to) else 0)

    def is_current(self, key: Key) -> bool:
        """Return whether no unseen write or removal can have followed a key's latest known revision."""
        return (key.entries[-1].rev if key.entries else 0) > self.unseen_to or not self.unseen_to

    def count_keys(self) -> Count:
        """Return the number of keys that have a stored revision, which may be a delete marker."""
        record, keys = self.record, self.keys.values()
        if record.is_report_current and record.reported.num_subjects:
            return Count(record.reported.num_subjects)
        is_complete = not (self.unseen_to or self.has_other_keys)
        return Count(sum(bool(key.kept) and self.is_current(key) for key in keys), is_complete)

    def count_watchers(self) -> Count:
        """Return the number of its active watchers."""
        return Count(sum(w.gone == math.inf for w in self.watchers.values()), not self.has_more_watchers)

    @property
    def live(self) -> list[str]:
        """The names of the keys that currently have a value."""
        return [k.name for k in self.keys.values() if k.value is not None]


class State(ViewState, kw_only=True):
    """The lab's KV buckets, or those that `of` selects."""

    buckets: dict[str, Bucket] = {}
    inboxes: dict[str, str] = {}  # open inbox -> client
    last: str = ""  # the bucket with the latest activity

    def __post_init__(self) -> None:
        for bucket in self.buckets.values():
            bucket.ledger = self.ledger


def start(of: tuple[str, ...] = ()) -> State:
    """Return an empty state limited to the BUCKET or BUCKET/KEY names in `of`; () shows all buckets."""
    return State(of=of)


def effective_ttl(bucket: Bucket, entry: Entry) -> float:
    """Return a revision's lifetime in seconds, from its own TTL and the bucket's; 0 means unlimited.

    The server raises a message TTL that is shorter than the bucket's marker TTL (measured with 2.15.1).
    """
    message_ttl = max(entry.ttl, bucket.marker) if entry.ttl and entry.op == "put" else entry.ttl
    message_ttl = message_ttl or bucket.marker * (entry.op == "marker")
    if message_ttl and bucket.ttl:
        return min(message_ttl, bucket.ttl)
    return message_ttl or bucket.ttl
