"""Find out which clients read from which JetStream consumers, for the views of subscriptions.

A push consumer's clients subscribe to its deliver subject. A pull consumer's are known only once it has
delivered to them.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from operator import attrgetter
from typing import NamedTuple

import msgspec

from natslab.tape.event import Conn, Deliver, Event, Many, Snap, Sub, numeric_sid
from natslab.tape.ledger.records import NEW_LIFE
from natslab.tape.reports import ConsumerReport, StreamReport, decode_report
from natslab.views._accounts import client_account, stream_account
from natslab.views._contract import ViewState

MAX_CONSUMERS, MAX_INBOXES = 2_000, 10_000

_EVENTS = frozenset((Deliver, Many, Sub, Conn, Snap))
_get_kind = attrgetter("kind")
_LIFECYCLE = frozenset((*NEW_LIFE, "deleted", "ended"))


class Consumer(msgspec.Struct, omit_defaults=True):
    """A JetStream consumer, which stays after its deletion. Its life and its count follow the ledger."""

    stream: str
    name: str
    filters: list[str] = []
    deliver_subject: str = ""
    deliver_group: str = ""
    has_heartbeats: bool = False
    life: int = 0  # the position at which it was created; another one may have had its name before
    delivered: int = 0  # the ledger's count of its deliveries, which is kept here for after its deletion
    attributed: int = 0  # deliveries whose client is known
    deleted: bool = False

    @property
    def key(self) -> str:
        """Its stream and name, as in "ORDERS/billing"."""
        return f"{self.stream}/{self.name}"

    @property
    def unattributed(self) -> int:
        """The number of its deliveries whose client is unknown."""
        return max(0, self.delivered - self.attributed)

    @property
    def reads_bucket(self) -> bool:
        """Whether it belongs to a key-value or object store."""
        return self.stream.startswith(("KV_", "OBJ_"))


class Inbox(msgspec.Struct, omit_defaults=True):
    """An open subscription, to which a consumer may deliver."""

    client: str
    sid: int
    subject: str = ""
    is_external: bool = False
    consumer: str = ""  # its key, once that is known
    counted: int = 0  # messages, by the server


class Receipt(NamedTuple):
    """A subscription got this many `messages` from a consumer; with 0, it has begun to listen."""

    consumer: Consumer
    inbox: Inbox
    messages: int = 0


class Consumers(msgspec.Struct, omit_defaults=True):
    """A lab's consumers by key, and the subscriptions by client and sid."""

    by_key: dict[str, Consumer] = {}
    inboxes: dict[str, Inbox] = {}
    subjects: dict[str, list[str]] = {}  # by stream
    origins: dict[str, list[str]] = {}  # mirror, or stream with sources -> the streams that it copies
    renaming: dict[str, bool] = {}  # the streams that may store a message under another subject

    def patterns(self, consumer: Consumer) -> list[str]:
        """Return a consumer's filters, or else the subjects that its stream can hold."""
        is_open = consumer.stream in self.origins or consumer.stream in self.renaming
        return consumer.filters or (None if is_open else self.subjects.get(consumer.stream)) or [">"]

    def find_upstream(self, stream: str) -> set[str]:
        """Return the streams whose messages a stream copies, directly or through others."""
        names = list(self.origins.get(stream, ()))
        for name in names:
            # An external origin is configured without the account or domain that its label has.
            matching = [label for label in self.subjects if name == f"{label.partition('@')[0]}@"]
            names += [each for each in (*matching, *self.origins.get(name, ())) if each not in names]
        return set(names) - {stream}

    def find(self, client: str, sid: int) -> Consumer | None:
        """Return the consumer that delivers to an open subscription, or None."""
        inbox = self.inboxes.get(f"{client}/{sid}")
        return self.by_key.get(inbox.consumer) if inbox else None

    def is_affected(self, state: ViewState, event: Event) -> bool:
        """Return whether `fold` needs an event that the ledger has just applied. Most can be skipped."""
        return type(event) in _EVENTS or not _LIFECYCLE.isdisjoint(map(_get_kind, state.ledger.entries))

    def fold(self, state: ViewState, event: Event) -> Iterator[Receipt]:
        """Apply an event, and yield what it shows about the consumers' clients."""
        for entry in state.ledger.entries:
            if entry.kind in _LIFECYCLE and f"{entry.stream}/{entry.consumer}" in self.by_key:
                consumer = self._update(state, entry.stream, entry.consumer)
                if not consumer.deleted:
                    consumer.attributed = min(consumer.attributed, consumer.delivered) if entry.seq else 0
        if type(event) is Deliver:
            consumer = self._update(state, event.stream, event.consumer)
            if event.client:
                inbox = self.inboxes.get(f"{event.client}/{event.sid}") or Inbox(event.client, event.sid)
                yield _attribute(consumer, inbox, 1)
        elif type(event) is Many and event.way == "recv":
            source = self.find(event.client, event.sid)
            # A shared inbox also receives replies.
            if source and not all(subject.startswith("_INBOX.") for subject in event.first):
                yield _attribute(source, self.inboxes[f"{event.client}/{event.sid}"], event.count)
        elif type(event) is Sub:
            key = f"{event.client}/{event.sid}"
            if event.state == "closed":
                self.inboxes.pop(key, None)
            elif key not in self.inboxes and len(self.inboxes) < MAX_INBOXES:
                self.inboxes[key] = Inbox(event.client, event.sid, event.subject, event.source == "monitor")
                yield from _bind(state, self.by_key.values(), [self.inboxes[key]])
        elif type(event) is Conn and event.state == "closed":
            self.inboxes = {key: each for key, each in self.inboxes.items() if each.client != event.client}
        elif type(event) is Snap:
            yield from self._on_report(state, event)

    def _update(self, state: ViewState, stream: str, name: str) -> Consumer:
        """Return a consumer as the ledger has it. Beyond MAX_CONSUMERS, a deleted or the oldest one goes."""
        key = f"{stream}/{name}"
        record, consumer = state.ledger.consumers.get(key), self.by_key.get(key)
        if consumer is None:
            consumer = Consumer(stream, name)
            if len(self.by_key) >= MAX_CONSUMERS:
                del self.by_key[max(self.by_key.values(), key=lambda each: each.deleted).key]
                consumer.attributed = record.dseq if record else 0  # it may have been forgotten itself
            self.by_key[key] = consumer
        consumer.deleted = record is None
        if record is not None:
            consumer.delivered = record.dseq
            if record.life[0] in ("created", "recreated"):
                consumer.life = record.life[1]
        return consumer

    def _update_stream(self, report: StreamReport, config: dict[str, object]) -> None:
        """Record a stream's subjects and origins, or forget a deleted one."""
        name = report.name
        self.origins.pop(name, None)
        self.renaming.pop(name, None)
        if report.gone:
            self.subjects.pop(name, None)
            return
        self.subjects[name] = report.config.subjects or []
        origins = [report.config.mirror] if report.config.mirror else report.config.sources or []
        if origins:
            suffix = "".join(name.partition("@")[1:])
            self.origins[name] = [each.name + ("@" if each.external else suffix) for each in origins]
        if config.get("subject_transform") or any(each.subject_transforms for each in origins):
            self.renaming[name] = True

    def _on_report(self, state: ViewState, event: Snap) -> Iterator[Receipt]:
        report = decode_report(event)
        if isinstance(report, StreamReport):
            self._update_stream(report, event.data.get("config") or {})
        elif isinstance(report, ConsumerReport) and not report.gone:
            consumer, config = self._update(state, report.stream, report.name), report.config
            consumer.filters, consumer.has_heartbeats = config.filters, bool(config.idle_heartbeat)
            consumer.deliver_subject, consumer.deliver_group = config.deliver_subject, config.deliver_group
            yield from _bind(state, [consumer], self.inboxes.values())
        elif event.what == "connz" and self.by_key:
            yield from self._count_external(event)

    def _count_external(self, event: Snap) -> Iterator[Receipt]:
        """Yield what the server counted for external push subscribers, unless that includes heartbeats."""
        for connection in event.data.get("connections") or []:
            for sub in connection.get("subscriptions") or []:
                inbox = self.inboxes.get(f"{connection.get('client')}/{numeric_sid(sub.get('sid'))}")
                consumer = self.by_key.get(inbox.consumer) if inbox and inbox.is_external else None
                if inbox and consumer and not consumer.has_heartbeats and sub.get("msgs", 0) > inbox.counted:
                    count, inbox.counted = sub["msgs"] - inbox.counted, sub["msgs"]
                    yield _attribute(consumer, inbox, count)


def _bind(state: ViewState, consumers: Iterable[Consumer], inboxes: Collection[Inbox]) -> Iterator[Receipt]:
    """Assign the subscriptions on deliver subjects to their consumers, and yield each new pair."""
    for consumer in consumers:
        for inbox in inboxes if consumer.deliver_subject and not consumer.deleted else ():
            is_new = inbox.subject == consumer.deliver_subject and not inbox.consumer
            if is_new and client_account(state, inbox.client) == stream_account(state, consumer.stream):
                yield _attribute(consumer, inbox, 0)


def _attribute(consumer: Consumer, inbox: Inbox, count: int) -> Receipt:
    inbox.consumer = consumer.key
    consumer.attributed += count
    return Receipt(consumer, inbox, count)
