"""The ledger's records: streams, their consumers, and each message's history at each consumer."""

from __future__ import annotations

from collections import Counter
from functools import cached_property
from itertools import repeat
from typing import Any

import msgspec

from natslab._util.subjects import matches
from natslab.tape.client_names import ClientNames
from natslab.tape.ledger.cache import per_render
from natslab.tape.ledger.reach import Reach
from natslab.tape.ledger.stream import LONG_AGO, Stream

MAX_TRACKED = 5_000  # sequences tracked individually, across all consumers
MIN_TRACKED = 50  # each consumer may track at least this many
MAX_CLIENTS = 500  # clients that are listed for each consumer
MAX_ATTEMPTS = 8  # attempts kept per message
MAX_RUNS = 2_000  # ranges of pending messages that are not tracked individually
MAX_GONE = 50  # deleted consumers that are remembered

#: A cell's states. The first three are the server's "ack pending".
WAITING = ("flight", "nak", "expired")
SETTLED = ("acked", "terminated", "removed")
#: The entries with which a consumer begins a new life, at their `seq`.
NEW_LIFE = ("created", "recreated", "reset", "rolled back")
REMOVAL_LAG = 2.0  # seconds within which a late removal event overrides an inferred ack


class Attempt(msgspec.Struct, omit_defaults=True, gc=False):
    """One delivery of one message, and its outcome."""

    n: int
    t: float  # tape seconds of the delivery; negative if unknown
    client: str = ""  # the receiver, if it is a client of this lab
    reply: str = ""
    consumer_seq: int = 0
    pending: int = 0
    held: bool = False
    inferred: bool = False  # known only from the consumer's counters
    wpi: list[float] = []
    end: str = ""  # acked | nak | terminated | removed | expired; "" while it is open
    ended: float = 0.0
    timed_out_at: float = 0.0  # when it timed out, if a response came after that; else 0
    delay: float = 0.0  # of a nak
    by: str = ""  # the client that responded
    wire: str = ""
    reason: str = ""
    is_overdue: bool = False  # its ack wait is known to have ended, which a redelivery alone does not prove

    @property
    def since(self) -> float:
        """The tape time at which the ack wait last started: the delivery, or the latest +WPI."""
        return self.wpi[-1] if self.wpi else self.t


class Cell(msgspec.Struct, omit_defaults=True, gc=False):
    """The state and delivery attempts of one message at one consumer."""

    seq: int
    state: str = "flight"  # flight | nak | expired | acked | terminated | removed | exhausted
    attempt: int = 1  # deliveries so far
    attempts: list[Attempt] = []
    t: float = 0.0  # tape seconds of the latest update
    guessed: bool = False  # the state is inferred from counters; the cause was not observed
    acked_attempt: int = 0  # the attempt whose ack was seen last
    acked_by: str = ""
    has_left: bool = False  # its message left the stream unacked, although the server may still wait for it

    @property
    def last(self) -> Attempt | None:
        """The current delivery attempt, or None if it was not observed."""
        return self.attempts[-1] if self.attempts and self.attempts[-1].n == self.attempt else None

    @property
    def waits(self) -> bool:
        """Whether the server is waiting for an ack of this message."""
        return self.state in WAITING

    @property
    def label(self) -> str:
        """Its state as far as events support it: "settled" instead of an ack that nobody saw."""
        return "settled" if self.guessed and self.state == "acked" and not self.acked_attempt else self.state

    def find(self, n: int) -> Attempt | None:
        """Return its `n`th delivery; None if that was not seen, or is forgotten."""
        return next((each for each in self.attempts if each.n == n), None) if self.attempts else None


class Consumer(msgspec.Struct, omit_defaults=True):
    """One consumer: its ack-related configuration, its position and its messages."""

    stream: str
    name: str
    place: str = ""  # its leader, the server that reports on it
    ack: str = "explicit"  # explicit | all | none | flow_control
    ack_wait: float = 30.0  # seconds
    backoff: list[float] = []
    max_deliver: int = -1
    limit: int = -1  # max_ack_pending
    filters: list[str] = []
    push: bool = False
    memory: bool = False
    paused: bool = False
    first: int = 0  # its first sequence; 0 = not known
    newest: bool = False  # deliver policy last_per_subject
    since: int = 0  # upper bound on the stream's last sequence when it was created
    undelivered: int = 0  # the server's latest num_pending
    floor: int = 0
    delivered: int = 0
    dseq: int = 0  # deliveries so far, attempts of all messages
    repeats: int = 0  # how many of those the cells show as redeliveries; `count_outcomes` has the total
    accounted: int = 0  # how many of those an event or the state file accounted for
    cells: dict[int, Cell] = {}
    waiting: int = 0  # number of cells with an ack pending
    runs: list[list[int]] = []  # [first, last] ranges of pending messages without cells
    unlisted: int = 0  # number of pending messages after `horizon` whose sequences are unknown
    horizon: int = 0
    untracked_redelivered: int = 0  # number of redelivered messages without cells
    reported: dict[str, int] = {}  # the server's counters
    reported_at: float = -1.0  # when they were reported; negative if never
    file_read_at: float = -1.0  # when its state file was last read; negative if never
    file_pending: int = 0
    file_consumer_seq: int = 0  # deliveries counted by the state file
    disputed: dict[int, str] = {}  # sequence -> "flight" or "over", where a possibly older file disagrees
    clients: dict[str, int] = {}  # client -> deliveries that have an event
    has_more_clients: bool = False  # than the MAX_CLIENTS in `clients`
    resumes: int = 0  # the sequence at which it resumed after its latest reset; 0 = never reset
    changed: float = LONG_AGO  # tape seconds of the newest event about it
    skipped_to: int = 0  # the sequence to which a reset has moved it past unacknowledged messages
    life: tuple[str, int] = ("created", 0)  # how its life began (see NEW_LIFE), and at which position
    report_n: int = 0  # the position of its latest report
    filter_subjects: list[str] = []  # as configured; `filters` leaves ">" out
    inactive_threshold: float = 0  # seconds; 0 = it stays without clients
    is_durable: bool = False
    evicted: int = 0  # the highest sequence whose cell was dropped from the history
    reported_floor: int = 0
    reported_consumer_seq: int = 0
    passed: int = 0  # the last sequence that it has read with an earlier filter
    max_passed: int = 0  # the highest estimate of that
    is_unconfirmed: bool = False  # no current report has followed its leader's restart or election
    has_rolled_back: bool = False
    is_fast: bool = False  # not every delivery and ack has an event
    was_fast: bool = False  # now or earlier, so a pending cell may have missed its ack
    is_covered: bool = True  # by its ledger's `of`
    # The evidence for `count_outcomes`, since its creation or latest reset:
    retired: dict[str, int] = {}  # outcome -> number of messages that have it, but no cell
    inferred_acks: int = 0  # the acks that followed from the counters while `can_infer_acks` held
    seen: list[list[int]] = []  # sorted [first, last] ranges of the consumer sequences that have an event
    seen_firsts: int = 0  # how many of those were first deliveries
    seen_repeats: int = 0  # and how many were redeliveries
    reconciled: int = 0  # the deliveries that `pending` covers, by a report that stood in for a state file
    start: int = 0  # the sequence of its first delivery; 0 = not seen
    lost: tuple[int, int] | None = None  # the lowest and highest sequence that may have left it unacked
    recent_floors: list[tuple[float, int]] = []  # when a report lately raised the ack floor, and from where
    skips_messages: bool = False  # because of a gap in the stream, an earlier filter, or its deliver policy
    may_redeliver: bool = True  # False while no nak, ack wait or change of leader can have caused that
    is_watched: bool = True  # natslab has received all of its advisories

    @property
    def workers(self) -> list[str]:
        """The names of its clients, without the lab's second client for `--hold` if "you" is among them."""
        return [name for name in self.clients if name != "hold" or "you" not in self.clients]

    @property
    def key(self) -> str:
        """The consumer's key in `consumers`, e.g. "ORDERS/billing"."""
        return f"{self.stream}/{self.name}"

    @property
    def pending(self) -> int:
        """The number of messages awaiting an ack."""
        return self.waiting + sum(b - a + 1 for a, b in self.runs) + self.unlisted

    @property
    def reconstructed(self) -> bool:
        """Whether it is a memory consumer without a state file, known only from events and counters."""
        return self.memory and self.file_read_at < 0

    @property
    def has_lost_messages(self) -> bool:
        """Whether a message within the range that it has delivered may have left the stream unacked."""
        start = self.start or self.first
        return self.lost is not None and self.lost[0] <= self.delivered and self.lost[1] >= start

    @property
    def can_infer_acks(self) -> bool:
        """Whether only an ack can explain a message that is no longer pending and has no other outcome."""
        return self.is_watched and not self.has_lost_messages

    @property
    def settled_to(self) -> int:
        """The sequence up to which a message without a cell is settled."""
        is_complete = self.accounted >= self.dseq and not (self.runs or self.unlisted)
        return max(self.floor, min(self.evicted, self.delivered)) if is_complete else self.floor

    def wait(self, attempt: int) -> float:
        """Return the seconds allowed to ack the 1-based `attempt`: its backoff step, or else ack_wait."""
        return self.backoff[min(attempt, len(self.backoff)) - 1] if self.backoff else self.ack_wait

    def deadline(self, cell: Cell) -> float | None:
        """Return the tape time at which a cell's ack wait ends; None if it is not in flight or unknown."""
        last = cell.last
        if cell.state != "flight" or last is None or last.t < 0:
            return None
        return last.since + self.wait(cell.attempt)

    def due(self, cell: Cell) -> float | None:
        """Return the tape time from which a cell may be redelivered; None if not pending or unknown."""
        last = cell.last
        if cell.state == "nak" and last is not None:
            return last.ended + last.delay
        if cell.state == "expired":
            return last.ended if last is not None else cell.t
        return self.deadline(cell)

    def certain_state(self, cell: Cell) -> str:
        """Return a cell's state, or "settled" if it is no longer pending for an unknown reason."""
        return cell.label if cell.guessed and not self.can_infer_acks else cell.state

    def shown(self, cell: Cell, now: float) -> str:
        """Return a cell's `certain_state` at tape time `now`; "expired" if it is in flight and overdue."""
        if cell.state != "flight":
            return self.certain_state(cell)
        end = self.deadline(cell)
        return "expired" if end is not None and now > end + 0.05 else cell.state

    def has_settled(self, seq: int) -> bool:
        """Return whether it is known to be done with a message. Reaching max_deliver settles none."""
        cell = self.cells.get(seq)
        if cell is not None:
            return cell.state in SETTLED
        return seq <= (self.delivered if self.ack == "none" else self.settled_to)

    def awaits_ack(self, seq: int) -> bool:
        """Return whether a message is known to be ack pending."""
        cell = self.cells.get(seq)
        return cell.waits if cell else any(a <= seq <= b for a, b in self.runs)

    def find_held(self) -> dict[int, Attempt]:
        """Return the latest delivery of each pending message, if it was seen and has not been acked."""
        cells = self.cells.values() if self.waiting and not self.is_fast else ()
        return {c.seq: last for c in cells if c.waits and not c.acked_attempt and (last := c.last)}

    def last_chance(self, cell: Cell) -> bool:
        """Return whether the cell has reached max_deliver, so that it will not be delivered again."""
        return 0 < self.max_deliver <= cell.attempt

    def outlasts_wait(self, cell: Cell) -> bool:
        """Return whether it would still exist after a cell's ack wait, even if it had no clients."""
        return not 0 < self.inactive_threshold < self.wait(cell.attempt)

    def wants(self, subject: str) -> bool:
        """Return whether `subject` matches the consumer's filters; True if it has none."""
        return not self.filters or any(map(matches, self.filters, repeat(subject)))


class Entry(msgspec.Struct, array_like=True, gc=False):
    """One change of the ledger.

    Kinds for a stream: stored, removed (purged or deleted), evicted (for another reason) and gone.
    For a consumer: created, recreated, reset, rolled back, deleted, and ended (with its stream).
    For a message: delivered, redelivered, attributed (to a client, later), shared (with another subscriber),
    each `Ack.verb`, covered (by a later message's ack), needless (an answer that changes nothing),
    unconfirmed (a nak, term or +WPI that may not have reached the leader), and void (an ack that was sent
    after its consumer's deletion). A term can also be the entry of a report that reveals or confirms it.

    Attributes
    ----------
    earlier: for an ack, the client that has already acked another delivery of the message; else None.
    attempt, reason: for a term that a report has revealed or confirmed, the delivery and the client's reason.
    """

    kind: str
    stream: str
    consumer: str = ""
    seq: int = 0
    earlier: str | None = None
    attempt: int = 0
    reason: str = ""


class Ledger(msgspec.Struct, omit_defaults=True, dict=True):
    """All streams and consumers.

    Attributes
    ----------
    of: what a reader looks at closely: a stream, then any of its consumers.
    capacity: how many messages those consumers track singly, together.
    history: how many of these may be settled. Other consumers keep up to MIN_TRACKED settled ones each.
    """

    of: tuple[str, ...] = ()
    capacity: int = MAX_TRACKED
    history: int = 0
    streams: dict[str, Stream] = {}
    consumers: dict[str, Consumer] = {}  # "ORDERS/billing"
    busy: dict[str, bool] = {}  # those that need a share of the capacity -> whether `of` covers them
    deleted: dict[str, str] = {}  # stream -> its most recently deleted consumer that `of` covers
    gone: list[str] = []  # the keys of recently deleted consumers
    deleted_at: dict[str, float] = {}  # the tape seconds by which each of those was deleted
    ended: dict[str, Stream] = {}  # the last records of recently deleted streams, `active` at their deletion
    reach: Reach = msgspec.field(default_factory=Reach)
    names: ClientNames = msgspec.field(default_factory=ClientNames)

    @cached_property
    def entries(self) -> list[Entry]:
        """The changes made by the latest event. As a property, they stay out of keyframes."""
        return []

    @cached_property
    def derived(self) -> dict[str, Any]:
        """A cache for readers, which the next change empties."""
        return {}

    def find(self, stream: str, name: str) -> Consumer | None:
        """Return a consumer; None if it is unknown or deleted."""
        return self.consumers.get(f"{stream}/{name}")

    def covers(self, stream: str, consumer: str = "") -> bool:
        """Return whether `of` includes a stream or consumer. Buckets and MQTT's streams have to be named."""
        if not self.of:
            return not stream.startswith(("KV_", "OBJ_", "$"))
        return self.of[0] == stream and (len(self.of) < 2 or not consumer or consumer in self.of[1:])

    def ensure_stream(self, name: str) -> Stream:
        """Return a stream, which is added if it is new."""
        return self.streams.get(name) or self.streams.setdefault(name, Stream(name))

    def count_messages(self, name: str) -> int:
        """Return how many messages a stream holds, or held at its deletion; 0 for an unknown stream."""
        stream = self.streams.get(name) or self.ended.get(name)
        return stream.messages if stream else 0

    def is_before_deletion(self, name: str, t: float) -> bool:
        """Return whether an event of tape time `t` belongs to a deleted stream with this name."""
        return name in self.ended and t < self.ended[name].active

    def is_gone(self, stream: str, name: str) -> bool:
        """Return whether a consumer is known to be deleted, so that a late ack must not bring it back."""
        key = f"{stream}/{name}"
        return key not in self.consumers and key in self.gone

    def of_stream(self, stream: str) -> list[Consumer]:
        """Return the consumers of a stream, in the order in which they were first seen."""
        return [c for c in self.consumers.values() if c.stream == stream]

    def status(self, consumer: Consumer, seq: int) -> str:
        """Return a message's status at a consumer: a cell state, "stored" (undelivered) or "settled".

        A pending message without a cell is "flight". Return "" if the message is gone, may be gone
        undelivered, or is not known to belong to this consumer.
        """
        cell = consumer.cells.get(seq)
        if cell is not None:
            return consumer.certain_state(cell)
        if any(a <= seq <= b for a, b in consumer.runs):
            return "flight"
        stream = self.streams[consumer.stream]
        subject = stream.subjects.get(seq)
        if seq < consumer.first or seq <= consumer.passed:
            return ""
        if consumer.filters and (subject is None or not consumer.wants(subject)):
            return ""
        if consumer.newest and seq <= consumer.since and seq not in last_per_subject(self, consumer):
            return ""
        if seq > consumer.delivered:
            return "stored" if stream.surely_holds(seq) else ""
        if not consumer.first:
            return ""
        may_be_lost = consumer.lost is not None and consumer.lost[0] <= seq <= consumer.lost[1]
        if stream.holds(seq) or (stream.retention != "limits" and seq <= stream.last and not may_be_lost):
            return "settled"
        return ""

    def stored(self, consumer: Consumer) -> int:
        """Return the ledger's own count of undelivered messages; if it cannot count, the server's latest."""
        count = self._count_stored(consumer)
        return consumer.undelivered if count is None else count

    def _count_stored(self, consumer: Consumer) -> int | None:
        if consumer.newest:
            return None
        stream = self.streams[consumer.stream]
        start = max(consumer.delivered + 1, consumer.passed + 1, consumer.first, stream.first)
        total = min(stream.within(start, stream.last), stream.messages)
        if total and stream.unlocated and start > stream.first:
            return None  # the messages that are missing may lie on either side
        if not consumer.filters or not total:
            return total
        if total > len(stream.subjects):
            return None
        known = Counter(subject for s, subject in stream.subjects.items() if s >= start and stream.holds(s))
        if known.total() != total:
            return None
        return sum(count for subject, count in known.items() if consumer.wants(subject))

    def find_undelivered(self, consumer: Consumer) -> int | None:
        """Return the server's num_pending, or the ledger's own count after later events; None if unknown."""
        stream = self.streams[consumer.stream]
        if consumer.reported and consumer.reported_at > max(consumer.changed, stream.active):
            return consumer.undelivered
        if not consumer.reported or stream.unlocated:
            return None  # its filters, or some removed sequences, are unknown
        return self._count_stored(consumer)

    def count_undelivered(self, consumer: Consumer) -> int:
        """Return the best estimate of the server's num_pending."""
        count = self.find_undelivered(consumer)
        if count is None and consumer.reported:
            return min(consumer.undelivered, self.stored(consumer))
        return self.stored(consumer) if count is None else count

    def count_unacked(self, consumer: Consumer) -> int:
        """Return the server's latest num_ack_pending, or the ledger's own count after later events."""
        latest = max(consumer.changed, consumer.file_read_at, self.streams[consumer.stream].dropped)
        is_current = consumer.reported and consumer.reported_at > latest
        return consumer.reported["pending"] if is_current else consumer.pending


@per_render
def last_per_subject(ledger: Ledger, consumer: Consumer) -> frozenset[int]:
    """Return the sequences known to be the last of their subject when the consumer was created."""
    stream = ledger.streams[consumer.stream]
    latest: dict[str, int] = {}
    above = consumer.since + 1
    for seq in sorted((s for s in stream.subjects if s <= consumer.since), reverse=True):
        if stream.within(seq + 1, above - 1):
            break  # the subjects of these messages are unknown
        latest.setdefault(stream.subjects[seq], seq)
        above = seq
    return frozenset(latest.values())
