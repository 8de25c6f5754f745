"""The state from earlier events that is needed to explain later ones. Every table is bounded."""

from __future__ import annotations

from functools import cached_property
from typing import Any, TypeVar

import msgspec

from natslab.tape.ledger import records
from natslab.tape.ledger.stream import LONG_AGO
from natslab.tape.observations.core_context import CoreContext

K = TypeVar("K")
V = TypeVar("V")

MAX_ENTRIES = 128
MAX_ASSETS = 500  # streams, and consumers of each
LAG = 0.5  # seconds by which a poll may be outdated


class Asset(msgspec.Struct, omit_defaults=True):
    """A stream or consumer."""

    config: dict[str, Any] = {}  # the settings that differ from their defaults
    exists: bool = False
    changed: float = LONG_AGO  # tape seconds of its latest creation, update or deletion through the API


class Consumer(Asset, omit_defaults=True):
    """A consumer's clients, and what has been observed of it. Its messages are in the ledger."""

    counted: int = 0  # the deliveries that observations account for
    fates: dict[int, str] = {}  # sequence -> what has become of its holder: "gone" or "frozen"
    served: dict[str, float] = {}  # client -> tape seconds of its latest delivery
    paused: bool = False
    pinned: str | None = None  # "" until a delivery shows which client it is
    is_fast: bool = False  # not every delivery and ack has an event
    is_limited: bool = False  # it has reached max_ack_pending since it last caught up
    is_unattended: bool = False  # its backlog was reported as such since its latest delivery
    created_after: int = 0  # the stream's newest sequence at its creation


class Stream(Asset, omit_defaults=True):
    """A stream, and what has become of its newest messages."""

    consumers: dict[str, Consumer] = {}
    last: int = 0  # the newest sequence that observations account for
    acked: dict[int, tuple[str, str, int]] = {}  # sequence -> consumer, client, position
    ids: dict[str, float] = {}  # Nats-Msg-Id -> tape seconds at which it was stored
    latest: tuple[str, str] = ("", "")  # the subject and the payload of its newest message
    is_interrupted: bool = False  # a client has died since
    revisions: dict[str, list[tuple[int, float]]] = {}  # a key's subject -> its newest sequences, with times
    reads: dict[str, list[int]] = {}  # "client subject" -> the revisions read, less one for each write
    lowered: dict[str, str] = {}  # the limits that were lowered since its newest message
    deleters: dict[int, tuple[str, bool]] = {}  # sequence -> the client that had it deleted, and if erased
    payloads: dict[int, str] = {}  # by sequence
    originals: dict[int, tuple[int, str]] = {}  # checksum of a message -> its sequence and Nats-Msg-Id
    markers: dict[str, int] = {}  # a deleted key's subject -> the sequence of its marker
    gaps: dict[int, int] = {}  # the first and last sequences that a mirror has skipped
    writer: str | None = ""  # the client that got all its PubAcks; None if there were several
    schedules: dict[int, str] = {}  # sequence -> subject; "" once it has ended
    place: str = ""
    leader: str = ""
    previous_last: int = 0  # of a deleted stream with its name
    is_restoring: bool = False
    resumed: int = 0  # the first sequence with a PubAck since the restore began
    has_restarted: bool = False  # its server, since the stream was last reported
    void_acks: dict[int, tuple[str, str]] = {}  # sequence -> the deleted consumer, and the client that acked

    @property
    def origin(self) -> str:
        """The name of the stream in its own account and domain that it mirrors in full; else ""."""
        mirror = self.config.get("mirror", {})
        return str(mirror["name"]) if list(mirror) == ["name"] else ""


class Context(CoreContext, dict=True):
    """The state of `observe`."""

    streams: dict[str, Stream] = {}
    awaited: dict[str, tuple[str, str, float]] = {}  # an open request's id -> client, subject, tape seconds

    @cached_property
    def ledger(self) -> records.Ledger:
        """The ledger that `observe` reads. It is not encoded, because a view's state already has it."""
        return records.Ledger()

    def find_record(self, stream: str, name: str) -> records.Consumer:
        """Return a consumer's record in the ledger, or else an empty one."""
        return self.ledger.find(stream, name) or records.Consumer(stream, name)

    def find_program(self, client: str) -> str:
        """Return the label of the program that a client belongs to, or else its own."""
        return self.ledger.names.find_program(client)

    def find_backlog(self, stream: str, name: str) -> int | None:
        """Return the number of messages that a consumer has yet to deliver; None if it is unknown."""
        record = self.ledger.find(stream, name)
        return self.ledger.find_undelivered(record) if record and not record.is_fast else None

    def ensure_stream(self, name: str) -> Stream:
        """Return a stream, which is added if it is new."""
        return self.streams.get(name) or remember(self.streams, name, Stream(), MAX_ASSETS)

    def ensure_consumer(self, stream: str, name: str) -> Consumer:
        """Return a consumer, which is added if it is new."""
        consumers = self.ensure_stream(stream).consumers
        return consumers.get(name) or remember(consumers, name, Consumer(), MAX_ASSETS)


def remember(table: dict[K, V], key: K, value: V, limit: int = MAX_ENTRIES) -> V:
    """Store and return `value`, and forget the oldest entry beyond `limit`."""
    table[key] = value
    if len(table) > limit:
        del table[next(iter(table))]
    return value


def credit(client: str, count: int = 1) -> dict[str, int]:
    """Return `Observation.actors` for a client, which is "" if it is unknown."""
    return {client: count} if client else {}
