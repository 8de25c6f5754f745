"""A tape's events in causal order, with everything that was observed in them."""

from __future__ import annotations

import math
from dataclasses import dataclass, field
from typing import Any, TypeVar

from natslab._util.subjects import matches
from natslab.tape.client_names import Names, read_names
from natslab.tape.event import Conn, Deliver, End, Event, Hop, Many, Pub, Recv, Snap, Store, Sub
from natslab.tape.ledger.records import MAX_TRACKED, NEW_LIFE, Attempt, Cell, Consumer
from natslab.tape.observations import Observation, Story, observe
from natslab.tape.observations.story import apply_actor
from natslab.tape.tape import Tape
from natslab.why.remedies import Remedy

E = TypeVar("E")

INBOXES = ("_INBOX", "_R_.")
INTERNAL = (*INBOXES, "$")
BUCKETS = ("KV_", "OBJ_")


@dataclass(frozen=True)
class Finding:
    """Something that happened to messages, and its cause as far as the tape shows it.

    Attributes
    ----------
    topic: its key in REMEDIES.
    n: the position of the step that shows it.
    rank: how surprising it is, on the scale of `Significance`.
    seqs: ranges of the stream's sequences that it concerns.
    ids: the core messages that it concerns.
    reason: that of its observation, if it has one.
    remedy: replaces the remedy of its topic, if the cause calls for another.
    """

    topic: str
    sentence: str
    cause: str
    n: int
    rank: int
    subjects: tuple[str, ...] = ()
    clients: tuple[str, ...] = ()
    stream: str = ""
    seqs: tuple[tuple[int, int], ...] = ()
    ids: frozenset[str] = frozenset()
    consumer: str = ""
    reason: str = ""
    remedy: Remedy | None = None


@dataclass
class Subscription:
    """A subscription's whole life. It `opened` with that event, and `closed` at that position."""

    opened: Sub
    account: str
    closed: float = math.inf
    limit: int = 0
    received: int = 0

    def covers(self, subject: str, n: int) -> bool:
        """Return whether it was open at position `n`, and matches a subject."""
        return self.opened.n < n < self.closed and matches(self.opened.subject, subject)


@dataclass
class Life:
    """A consumer's life, which began at position `n`.

    Attributes
    ----------
    events: the first event behind each of the ledger's entries, by kind and stream sequence.
    """

    n: int
    events: dict[str, dict[int, Event]] = field(default_factory=dict)

    def list_seqs(self, *kinds: str, since: int = 0) -> set[int]:
        """Return the messages that got an entry of one of these kinds after position `since`."""
        return {seq for kind in kinds for seq, event in self.events.get(kind, {}).items() if event.n > since}


class History:
    """A snapshot of a tape, up to any position `until`. Findings are about the events after `since`."""

    def __init__(self, tape: Tape, since: int = 0, until: int = 0) -> None:
        self.since, self.context = since, Story().context
        self.context.ledger.history = MAX_TRACKED
        #: The latest life of each consumer that there has been, by stream and name.
        self.lives: dict[str, dict[str, Life]] = {}
        #: Each delivery with its records, which the ledger lets go of later; None if it was only counted.
        self.deliveries: list[tuple[Deliver, Consumer, Cell | None, Attempt | None]] = []
        # Of its discarded events, a tape keeps the connections and subscriptions that still existed.
        first = 0 if tape.first == tape.cut else tape.first
        self.events: list[Event] = tape.order.between(first, until or tape.head)
        self.observations: list[Observation] = []
        self.subscriptions: list[Subscription] = []
        #: Where each stream's latest life began, if an earlier stream had its name.
        self.recreated: dict[str, int] = {}
        #: The first event of each stored message of that life, by stream and sequence.
        self.stored: dict[str, dict[int, Store]] = {}
        #: Every configuration that the server has reported, with its position, by stream and consumer.
        self.configs: dict[tuple[str, str], list[tuple[int, dict[str, Any]]]] = {}
        self._starts: dict[str, list[int]] = {}  # of each program
        self._names: dict[str, list[tuple[int, Names]]] = {}  # by label, each with its position
        self._deleted: set[str] = set()
        self._by_type: dict[type, list[Any]] = {}
        self._open: dict[tuple[str, int], Subscription] = {}
        for event in self.events:
            self._by_type.setdefault(type(event), []).append(event)
            if isinstance(event, Snap) and (event.what, event.data.get("state")) == ("program", "started"):
                self._starts.setdefault(str(event.data["client"]), []).append(event.n)
            if names := read_names(event):
                self._names.setdefault(names.label, []).append((event.n, names))
            self._add_observations(event)
            self._follow_streams(event)
            self._follow_subscriptions(event)
        self._withdraw_unwanted()
        self.published = {event.id: event for event in self.list_all(Pub)}
        self.hops: dict[str, list[Hop]] = {}  # by message id
        for hop in self.list_all(Hop):
            self.hops.setdefault(hop.id, []).append(hop)
        #: The message whose trace or request ends at a position.
        self.ended = {e.n: self.published[e.id] for e in self.list_all(End) if e.id in self.published}

    def _add_observations(self, event: Event) -> None:
        for each in observe(self.context, event):
            if each.kind == "actor":
                apply_actor(self.observations, each)
            else:
                self.observations.append(each)
            if each.kind in ("deleted", "gone") and not each.consumer:
                self._deleted.add(each.stream)
            elif each.kind in ("created", "found") and each.stream in self._deleted:
                self._deleted.remove(each.stream)
                self.recreated[each.stream], self.stored[each.stream] = each.n, {}

    def _withdraw_unwanted(self) -> None:
        """Take back that no consumer wanted a message, if one has delivered it or wants it by now."""
        delivered = {(event.stream, event.seq): event.n for event in self.list_all(Deliver)}
        for each in (each for each in self.observations if each.reason == "unwanted"):
            records = self.context.ledger.of_stream(each.stream)
            is_wanted = any(record.wants(each.subjects[0]) for record in records)
            if is_wanted or delivered.get((each.stream, each.seqs[0][0]), 0) > each.n:
                each.reason = ""

    def _follow_streams(self, event: Event) -> None:
        for entry in self.context.ledger.entries:
            lives = self.lives.setdefault(entry.stream, {})
            if entry.kind in NEW_LIFE:
                lives[entry.consumer] = Life(event.n)
            elif entry.seq:
                lives[entry.consumer].events.setdefault(entry.kind, {}).setdefault(entry.seq, event)
            if isinstance(event, Deliver) and entry.kind in ("delivered", "redelivered"):
                record = self.context.find_record(entry.stream, entry.consumer)
                cell = record.cells.get(entry.seq)
                self.deliveries.append((event, record, cell, cell.find(event.attempt) if cell else None))
        if isinstance(event, Store) and event.seq and not event.duplicate:
            stored = self.stored.setdefault(event.stream, {})
            first = stored.setdefault(event.seq, event)
            if event.headers and first.count == 1 and not first.subject:
                stored[event.seq] = event  # a reader has shown what was only counted
        elif isinstance(event, Snap) and event.what in ("stream", "consumer") and "config" in event.data:
            name, stream = str(event.data.get("name")), event.data.get("stream")
            known = self.configs.setdefault((str(stream), name) if stream else (name, ""), [])
            if not known or known[-1][1] != event.data["config"]:
                known.append((event.n, event.data["config"]))

    def _follow_subscriptions(self, event: Event) -> None:
        if isinstance(event, Sub):
            known = self._open.get((event.client, event.sid))
            if event.state == "open" and (known is None or known.closed < math.inf):
                known = self._open[event.client, event.sid] = Subscription(event, self.account(event.client))
                self.subscriptions.append(known)
            if known is not None:
                known.limit = event.limit or known.limit
                known.closed = min(known.closed, event.n) if event.state == "closed" else known.closed
        elif isinstance(event, Recv | Many) and (known := self._open.get((event.client, event.sid))):
            known.received += event.count if isinstance(event, Many) else 1
        elif isinstance(event, Conn) and event.state != "open":
            for known in self._open.values():
                known.closed = min(known.closed, event.n if known.opened.client == event.client else math.inf)

    def account(self, client: str) -> str:
        """Return the name of a client's account; "" if it is unknown."""
        return self.context.client_accounts.get(client, "")

    def find_names(self, client: str, n: int) -> Names:
        """Return the names of the client that had this label at position `n`; for 0, of the latest one."""
        earlier = (names for start, names in reversed(self._names.get(client, ())) if start <= n or not n)
        return next(earlier, None) or Names.from_label(client)

    def find_run(self, client: str, n: int) -> tuple[float, float]:
        """Return where the run of a client's program around position `n` begins, and where the next does."""
        starts = self._starts.get(self.find_names(client, n).program, [])
        return max((s for s in starts if s < n), default=0), min(
            (s for s in starts if s > n), default=math.inf
        )

    def find_unsubscribe(self, delivery: Deliver) -> float:
        """Return where a client ended the subscription that got a delivery; inf if it did not."""
        key = delivery.client, delivery.sid
        changes = (e for e in self.list_all(Sub) if (e.client, e.sid) == key and e.n > delivery.n)
        first = next(changes, None)  # a later connection can have the same label and sid
        return first.n if first and first.state == "closed" else math.inf

    def find_config(self, stream: str, n: int) -> dict[str, Any]:
        """Return a stream's configuration at position `n`; {} if it did not exist then."""
        changes = (o for o in self.observations if o.n < n and (o.stream, o.consumer) == (stream, ""))
        if [o.kind for o in changes if o.kind in ("created", "found", "deleted", "gone")][-1:] in (
            ["deleted"], ["gone"]
        ):  # fmt: skip
            return {}
        return next((config for at, config in reversed(self.configs.get((stream, ""), [])) if at < n), {})

    def list_all(self, kind: type[E]) -> list[E]:
        """Return the events of one type. The caller must not change the list."""
        return self._by_type.get(kind, [])

    def list_new(self, kind: type[E]) -> list[E]:
        """Return the events of one type after `since`."""
        return [event for event in self._by_type.get(kind, []) if event.n > self.since]

    def list_stream_events(self) -> list[Store | Deliver]:
        """Return the events after `since` in which a stream stores or delivers a message."""
        return sorted([*self.list_new(Store), *self.list_new(Deliver)], key=lambda event: event.n)

    def list_snaps(self, what: str) -> list[Snap]:
        """Return the snapshots of one kind after `since`."""
        return [event for event in self.list_new(Snap) if event.what == what]
