"""The state of the stream view: labels for each stream's messages, beside the ledger's counts of them."""

from __future__ import annotations

from collections import Counter

import msgspec
from msgspec.structs import replace

from natslab.tape.event import ABSENT, SKIPPED
from natslab.views._arrivals import Arrivals
from natslab.views._change import Change
from natslab.views._contract import ViewState
from natslab.views._counts import Count, StreamLabels
from natslab.views.stream.readers import Reader, build_reader

# Limits on the labels; the counts do not depend on them.
MAX_SLOTS = 5_000  # messages, of all streams together
MIN_SLOTS = 250  # per stream, however many streams there are
MAX_GONE = 300  # removal records per stream
MAX_TEXTS = 200  # messages of one stream whose payload is remembered
BLOCK = 1_000  # sequences per range when slots are merged
MAX_RANGES = 40
MAX_SUBJECTS = 500  # of one range
MAX_ANSWERS = 200
MAX_DELIVERIES = 500  # settled ones that are remembered
DEFAULT_WINDOW = 120.0  # the server's default duplicate window in seconds
SEVERAL = "several reasons"


class Limits(msgspec.Struct, omit_defaults=True):
    """A stream's configuration and limits; 0 means no limit, and times are in seconds."""

    subjects: list[str] = []
    retention: str = "limits"  # limits | workqueue | interest
    storage: str = "file"
    replicas: int = 1
    discard: str = "old"
    per_subject_too: bool = False  # discard_new_per_subject
    msgs: int = 0
    bytes: int = 0
    age: float = 0.0
    per_subject: int = 0
    consumers: int = 0
    window: float = DEFAULT_WINDOW
    first: int = 1  # its initial sequence
    sealed: bool = False
    transforms: bool = False  # it has a subject transform
    mirror: str = ""
    sources: list[str] = []


class Slot(msgspec.Struct, omit_defaults=True, array_like=True):
    """A message stored in a stream."""

    seq: int
    subject: str = ""
    t: float = 0.0  # tape seconds when it was stored
    size: int = 0  # bytes of payload
    id: str = ""  # its Nats-Msg-Id
    ttl: float = 0.0  # per-message TTL in seconds; 0 = none, -1 = never expires
    twice: int = 0  # duplicates of it that were rejected
    client: str = ""  # who published it, where that is known
    marker: str = ""  # if it is a delete marker written by the server, the reason
    text: str = ""  # start of its payload; kept only for the newest messages


class Gone(msgspec.Struct, omit_defaults=True, array_like=True):
    """The sequences `seq` to `last`, which have no messages for one reason."""

    seq: int
    last: int
    why: str = ""  # as in the event Drop; "" where it is not known
    subject: str = ""
    t: float = 0.0
    inferred: bool = False  # not reported, but inferred from limits or acks
    by: int = 0  # the message whose storing removed it, if that is known
    limit: int = 0  # the new value, if a lowered limit removed it

    @property
    def successor(self) -> int:
        """The message that pushed this one over a limit on the number of messages; 0 if there is none."""
        return self.by if self.why in ("max_msgs", "max_msgs_per_subject") and self.seq == self.last else 0


class Range(msgspec.Struct, omit_defaults=True, array_like=True):
    """The sequences `first` to `last`, of whose messages without a Slot only the subjects are known."""

    first: int
    last: int
    subjects: dict[str, int] = {}  # it has at least so many messages of each
    held: int = 0  # its sequences that were not known to be vacant when those counts were last updated


class Answer(msgspec.Struct, omit_defaults=True):
    """The server's response to the latest JetStream publish on a subject."""

    subject: str
    what: str  # stored | duplicate | refused
    seq: int = 0
    client: str = ""
    code: int = 0
    error: str = ""
    t: float = 0.0
    count: int = 1  # consecutive identical results


class Stream(StreamLabels, omit_defaults=True):
    """One stream: its limits, stored and removed messages, publish acks and consumers.

    For lessons: `messages`, `bytes`, `first`, `last`, `came`, `kept`, `slots`, `removed`, `reasons`,
    `answers`, `refused`, `duplicates`, `per_subject`, `readers`, `full`.
    """

    place: str = ""  # its leader, the server that reports on it
    limits: Limits = msgspec.field(default_factory=Limits)
    slots: dict[int, Slot] = {}  # by sequence, oldest first
    ranges: list[Range] = []  # in order, and without overlaps
    subject_order: dict[str, int] = {}  # the first subjects -> their rank in the order of appearance
    gone: list[Gone] = []  # recent removals, oldest first
    answers: dict[str, Answer] = {}  # by subject, the newest last
    refused: int = 0
    duplicates: int = 0
    lost_from: int = 1  # the sequences from here to `lost_to` were taken back after a crash
    lost_to: int = 0
    ids: bool = False  # some message had a Nats-Msg-Id
    by_events: bool = False  # its messages are known from events alone
    exists: bool = True
    is_reported: bool = False
    lost: bool = False  # a single-replica memory stream whose server restarted
    lowered: dict[str, int] = {}  # the value to which a limit was last lowered, by the reason of its removals
    has_restarted: bool = False  # its only server restarted after the latest report

    @property
    def stream_name(self) -> str:
        """The name of the stream; "" if it is known not to exist."""
        return self.name if self.exists else ""

    @property
    def readers(self) -> dict[str, Reader]:
        """Its consumers by name."""
        ledger = self.ledger
        if self.name not in ledger.derived:
            ledger.derived[self.name] = {c.name: build_reader(ledger, c) for c in ledger.of_stream(self.name)}
        return ledger.derived[self.name] if self.exists else {}

    @property
    def bytes(self) -> int:
        """Its size in the server's latest report, headers and subjects included."""
        return self.record.reported.bytes

    @property
    def first(self) -> int:
        """The sequence of the oldest stored message, or the next sequence if the stream is empty."""
        return self.record.first if self.messages else self.record.last + 1

    @property
    def last(self) -> int:
        """The highest sequence assigned so far, even if that message has been removed."""
        return max(self.record.last, self.lost_to)

    @property
    def came(self) -> int:
        """The number of messages that are known to have been stored."""
        return self.record.received

    @property
    def reasons(self) -> Counter[str]:
        """The number of removed messages for each reason, which is "" if it is unknown."""
        return self.record.removals

    @property
    def totals(self) -> tuple[Count, Count]:
        """The numbers of messages that it has stored, and removed."""
        record = self.record
        return Count(record.received, record.is_complete), Count(record.removed, record.is_complete)

    @property
    def kept(self) -> list[int]:
        """The sequences of the stored messages that are tracked individually, oldest first."""
        return list(self.slots)

    @property
    def removed(self) -> dict[int, str]:
        """The removal reason of each recently removed message, by sequence.

        Removals that span more than MAX_GONE sequences are left out.
        """
        spans = (g for g in self.gone if g.last - g.seq < MAX_GONE)
        reasons = {seq: g.why for g in spans for seq in range(g.seq, g.last + 1)}
        return {seq: why or self.explain_vacancy(seq, seq).why for seq, why in reasons.items()}

    @property
    def subjects(self) -> dict[str, int]:
        """The least number of stored messages of each subject. Those of unknown subjects are under ""."""
        if (key := f"{self.stream_name} subjects") not in self.ledger.derived:
            self.ledger.derived[key] = self._count_subjects()
        counts: dict[str, int] = self.ledger.derived[key]
        return counts

    def _count_subjects(self) -> dict[str, int]:
        counts, record = Counter(slot.subject for slot in self.slots.values()), self.record
        for block in self.ranges:
            counts.update(block.subjects)
        if unlocated := record.unlocated:  # any of the labelled messages may be gone
            counts = Counter({subject: n - unlocated for subject, n in counts.items() if n > unlocated})
        if len(counts) == record.reported.num_subjects == 1 and record.is_report_current:
            return dict.fromkeys(counts, record.messages)
        return dict(counts + Counter({"": record.messages - counts.total()}))

    @property
    def per_subject(self) -> dict[str, int]:
        """The number of stored messages per subject, omitting subjects with none; see `subjects`."""
        return dict(self.subjects)

    @property
    def full(self) -> str:
        """The stream-wide limit that is reached: "max_msgs", "max_bytes" or "".

        max_bytes counts as reached if one more message of average size would exceed it.
        """
        if self.limits.msgs and self.messages >= self.limits.msgs:
            return "max_msgs"
        if (
            self.limits.bytes
            and self.messages >= self.record.reported.messages > 0
            and self.bytes + self.bytes / self.record.reported.messages > self.limits.bytes
        ):
            return "max_bytes"
        return ""

    @property
    def differs(self) -> int:
        """The server's message count minus the messages that are drawn as stored; 0 if they agree."""
        record = self.record
        return 0 if record.doubted else record.messages - record.within(record.first, record.last)

    @property
    def settled_at(self) -> float:
        """The tape seconds by which a report and the events should agree, unless more happens."""
        return max(self.record.reported_at, self.record.active) + 1

    def explain_vacancy(self, first: int, last: int) -> Gone:
        """Return the reason that all of these vacant sequences share.

        Without one, it is SEVERAL or "" if they are known to have had messages, and otherwise ABSENT.
        """
        spans = [g for g in self.gone if g.seq <= last and first <= g.last]
        covered = first - 1
        for gone in sorted(spans, key=lambda g: g.seq):
            covered = max(covered, gone.last) if gone.seq <= covered + 1 else covered
        if covered >= last and spans[-1].why and len({g.why for g in spans}) == 1:
            return spans[-1] if first == last else replace(spans[-1], by=0)
        record = self.record
        reasons = {*record.removals, *(record.drops.keys() & {SKIPPED})}
        reasons |= set() if record.is_complete else {ABSENT}
        if len(reasons) == 1:
            return Gone(first, last, reasons.pop(), inferred=True)
        possible = {g.why for g in spans} if covered >= last else reasons
        if not possible.isdisjoint((SKIPPED, ABSENT)):
            return Gone(first, last, ABSENT)
        return Gone(first, last, SEVERAL if covered >= last and len(possible - {""}) > 1 else "")

    def expires(self, slot: Slot) -> float:
        """Return the tape time at which max_age or its TTL removes a message; 0 if never."""
        ages = [a for a in (self.limits.age if slot.ttl >= 0 else 0.0, max(0.0, slot.ttl)) if a]
        return slot.t + min(ages) if ages else 0.0

    def count_subject(self, subject: str) -> Count:
        """Return how many stored messages have this subject."""
        n = self.subjects.get(subject, 0)
        return Count(n, "" not in self.subjects or 0 < self.limits.per_subject <= n)

    def lets_in(self, subject: str) -> bool:
        """Return whether the limits would accept a message to `subject` now; True with discard "old"."""
        if self.limits.discard != "new":
            return True
        at_its_limit = (
            bool(self.limits.per_subject) and self.subjects.get(subject, 0) >= self.limits.per_subject
        )
        if at_its_limit:
            # Measured on 2.15.1: it replaces the subject's oldest even if the stream is full.
            return not self.limits.per_subject_too
        return not self.full

    def shelves(self) -> list[str]:
        """Return the subjects to give a row: those with messages, publish acks or recent removals."""
        named = [*self.subjects, *self.answers, *(g.subject for g in self.gone)]
        order = self.subject_order
        return sorted(dict.fromkeys(filter(None, named)), key=lambda s: order.get(s, len(order)))


class State(ViewState, kw_only=True):
    """The state of the stream view: all streams of the lab, or those that `of` names."""

    streams: dict[str, Stream] = {}
    change: Change = msgspec.field(default_factory=Change)
    arrivals: Arrivals = {}

    def __post_init__(self) -> None:
        self.ledger.of, self.ledger.history = () if self.of[1:] else self.of, MAX_DELIVERIES
        for stream in self.streams.values():
            self._add(stream)

    def _add(self, stream: Stream) -> None:
        self.streams[stream.name], stream.ledger = stream, self.ledger

    @property
    def shown(self) -> list[Stream]:
        """The streams to draw: those named in `of`, in that order, or else all existing ones by name."""
        if self.of:
            return [self.streams[name] for name in dict.fromkeys(self.of) if name in self.streams]
        # Reports list new streams in any order; sort them so that the scene is reproducible.
        return [s for _, s in sorted(self.streams.items()) if s.exists]


def start(of: tuple[str, ...] = ()) -> State:
    """Return an empty state. `of` names the streams to show; empty means all."""
    return State(of=of)
