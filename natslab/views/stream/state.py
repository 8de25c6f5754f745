"""The state of the stream view: the messages that each stream holds, those it removed, and why."""

from __future__ import annotations

from collections import Counter
from functools import cached_property

import msgspec

from natslab.tape.ledger.records import Ledger
from natslab.views._change import Change
from natslab.views._contract import ViewState
from natslab.views.stream.readers import Reader, build_reader

# Limits on what is stored individually; counts are unbounded.
MAX_SLOTS = 5_000  # messages, of all streams together
MIN_SLOTS = 250  # per stream, however many streams there are
MAX_GONE = 300  # removal records per stream
MAX_TEXTS = 200  # messages of one stream whose payload is remembered
BLOCK = 1_000  # sequences per range when slots are merged
MAX_RANGES = 400
MAX_SUBJECTS = 1_000
MAX_ANSWERS = 200
MAX_DELIVERIES = 500  # settled ones that are remembered
DEFAULT_WINDOW = 120.0  # the server's default duplicate window in seconds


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
    """A removed message, or a range `seq` to `last` of removed messages that were only counted."""

    seq: int
    last: int
    why: str = ""  # as in the event Drop; "" where it is not known
    subject: str = ""
    t: float = 0.0
    count: int = 1  # number of messages that it covers
    inferred: bool = False  # not reported, but inferred from limits or acks
    guessed: bool = False  # inferred by this view from a report, without a Drop event
    limit: int = 0  # the new value, if a lowered limit removed it


class Range(msgspec.Struct, omit_defaults=True, array_like=True):
    """A range of stored messages that are only counted, by subject."""

    first: int
    last: int
    subjects: dict[str, int] = {}
    t: float = 0.0  # of the newest

    @property
    def count(self) -> int:
        """The number of messages in the range."""
        return sum(self.subjects.values())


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


class Stream(msgspec.Struct, omit_defaults=True, dict=True):
    """One stream: its limits, stored and removed messages, publish acks and consumers.

    For lessons: `messages`, `bytes`, `first`, `last`, `came`, `kept`, `slots`, `removed`, `reasons`,
    `answers`, `refused`, `duplicates`, `per_subject`, `readers`, `full`.
    """

    name: str
    place: str = ""  # its leader, the server that reports on it
    limits: Limits = msgspec.field(default_factory=Limits)
    slots: dict[int, Slot] = {}  # by sequence, oldest first
    ranges: list[Range] = []
    subjects: dict[str, int] = {}  # messages of each subject, in order of appearance
    gone: list[Gone] = []  # recent removals, oldest first
    reasons: dict[str, int] = {}  # removal reason -> number of messages
    answers: dict[str, Answer] = {}  # by subject, the newest last
    refused: int = 0
    duplicates: int = 0
    bytes: int = 0  # as the server counts them, headers and subjects included
    reported_messages: int = 0  # messages in the server's newest report
    sized: int = 0  # the last sequence in that report
    missing: int = 0  # that count minus the messages tracked here; may be negative
    reported: float = -1.0  # tape seconds of that report
    changed: float = -1.0  # tape seconds of the latest store or removal
    first_seq: int = 0  # of the newest report
    last_seq: int = 0  # highest sequence ever assigned
    reused: int = 0  # sequences that were assigned again, after a crash had lost their messages
    ids: bool = False  # some message had a Nats-Msg-Id
    by_events: bool = False  # its messages are known from events alone
    exists: bool = True
    lost: bool = False  # a single-replica memory stream whose server restarted
    ended: float = 0.0  # when a stream of this name was deleted, until a report confirms it
    renewed: bool = False  # messages were stored after that deletion
    hint: str = ""  # the reason for removals whose sequences are unknown
    lowered: dict[str, int] = {}  # the value to which a limit was last lowered, by the reason of its removals
    has_restarted: bool = False  # its only server restarted after the latest report
    restarted: float = 0.0  # tape seconds of that restart

    @cached_property
    def ledger(self) -> Ledger:
        """The ledger of its State, which sets this. As a field, it would be encoded once more."""
        return Ledger()

    @property
    def readers(self) -> dict[str, Reader]:
        """Its consumers by name."""
        ledger = self.ledger
        if self.name not in ledger.derived:
            ledger.derived[self.name] = {c.name: build_reader(ledger, c) for c in ledger.of_stream(self.name)}
        return ledger.derived[self.name] if self.exists else {}

    @property
    def left(self) -> list[str]:
        """The names of its recently deleted consumers."""
        return [key.rpartition("/")[2] for key in self.ledger.gone if key.startswith(f"{self.name}/")]

    @property
    def counted(self) -> int:
        """The number of stored messages tracked by this view, as slots or in ranges."""
        return len(self.slots) + sum(r.count for r in self.ranges)

    @property
    def messages(self) -> int:
        """The number of stored messages: the server's last count, adjusted by the events since."""
        return max(0, self.counted + self.missing)

    @property
    def is_size_current(self) -> bool:
        """Whether `bytes` still applies, because nothing was stored or removed since its report."""
        return self.reported_messages == self.messages and (self.sized >= self.last_seq or not self.messages)

    @property
    def first(self) -> int:
        """The sequence of the oldest stored message, or the next sequence if the stream is empty."""
        candidates = [self.last_seq + 1, *list(self.slots)[:1], *(r.first for r in self.ranges[:1])]
        if self.missing > 0 and self.first_seq:
            candidates.append(self.first_seq)
        return min(candidates)

    @property
    def last(self) -> int:
        """The highest sequence assigned so far, even if that message has been removed."""
        return self.last_seq

    @property
    def came(self) -> int:
        """The number of messages ever stored, computed from the sequences that were assigned."""
        return max(0, self.last_seq - self.limits.first + 1) + self.reused

    @property
    def kept(self) -> list[int]:
        """The sequences of the stored messages that are tracked individually, oldest first."""
        return list(self.slots)

    @property
    def removed(self) -> dict[int, str]:
        """The removal reason of each recently removed message, by sequence.

        Removals that span more than MAX_GONE sequences are left out.
        """
        return {
            seq: g.why for g in self.gone for seq in range(g.seq, g.last + 1) if g.last - g.seq < MAX_GONE
        }

    @property
    def per_subject(self) -> dict[str, int]:
        """The number of stored messages per subject, omitting subjects with none."""
        return {s: n for s, n in self.subjects.items() if n}

    @property
    def full(self) -> str:
        """The stream-wide limit that is reached: "max_msgs", "max_bytes" or "".

        max_bytes counts as reached if one more message of average size would exceed it.
        """
        if self.limits.msgs and self.messages >= self.limits.msgs:
            return "max_msgs"
        if (
            self.limits.bytes
            and self.messages >= self.reported_messages > 0
            and self.bytes + self.bytes / self.reported_messages > self.limits.bytes
        ):
            return "max_bytes"
        return ""

    @property
    def differs(self) -> int:
        """The server's message count minus this view's own; 0 if they agree.

        A stream known only from events may lack external clients' messages, so a surplus there counts as 0.
        """
        return 0 if self.by_events and self.missing > 0 else self.missing

    def expires(self, slot: Slot) -> float:
        """Return the tape time at which max_age or its TTL removes a message; 0 if never."""
        ages = [a for a in (self.limits.age if slot.ttl >= 0 else 0.0, max(0.0, slot.ttl)) if a]
        return slot.t + min(ages) if ages else 0.0

    def count_subject(self, subject: str) -> int | None:
        """Return how many messages have this subject; None if they may all be among the unidentified."""
        return self.subjects.get(subject) or (None if self.subjects.get("") else 0)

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
        named = [s for s, n in self.subjects.items() if n]
        named += [a.subject for a in self.answers.values()] + [g.subject for g in self.gone if g.subject]
        wanted = set(named)
        return list(dict.fromkeys([*(s for s in self.subjects if s in wanted), *named]))

    def gap_reasons(self) -> Counter[str]:
        """Return the exact number of removed messages per reason, with unexplained ones under ""."""
        counts = Counter(self.reasons)
        unexplained = self.came - self.messages - sum(counts.values())
        if unexplained > 0:
            counts[""] += unexplained
        return counts


class State(ViewState, kw_only=True):
    """The state of the stream view: all streams of the lab, or those that `of` names."""

    streams: dict[str, Stream] = {}
    change: Change = msgspec.field(default_factory=Change)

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
