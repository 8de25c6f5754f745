"""The Snaps about streams and consumers as typed structs, with the server's field names and defaults."""

from __future__ import annotations

from typing import Annotated, TypeAlias

import msgspec

from natslab.tape.event import Snap

Seq: TypeAlias = Annotated[int, msgspec.Meta(le=2**63 - 1)]


class Origin(msgspec.Struct):
    """A mirror or a source: its settings in a configuration, or its state in a report."""

    name: str
    external: dict[str, str] | None = None
    filter_subject: str = ""
    subject_transforms: list[dict[str, str]] | None = None
    opt_start_seq: Seq = 0
    opt_start_time: str | None = None
    lag: int = 0
    error: dict[str, object] | None = None

    @property
    def filters(self) -> list[str]:
        """The subjects that it copies."""
        transformed = [each.get("src") or ">" for each in self.subject_transforms or ()]
        return transformed or [self.filter_subject or ">"]


class Origins(msgspec.Struct, kw_only=True):
    """The streams from which a stream copies."""

    mirror: Origin | None = None
    sources: list[Origin] | None = None

    def select(self, name: str = "") -> list[Origin]:
        """Return the mirror or the sources in its own account and domain; with `name`, only that stream's."""
        entries = [self.mirror] if self.mirror else self.sources or []
        return [each for each in entries if not each.external and name in ("", each.name)]


class StreamConfig(Origins):
    """A stream's settings. Durations are in nanoseconds."""

    subjects: list[str] | None = None
    storage: str = "file"
    retention: str = "limits"
    discard: str = "old"
    discard_new_per_subject: bool = False
    num_replicas: int = 1
    max_msgs: Seq = -1
    max_msgs_per_subject: Seq = -1
    max_bytes: Seq = -1
    max_msg_size: Seq = -1
    max_consumers: int = -1
    max_age: float = 0
    duplicate_window: float = 0  # the server leaves it out only if there is none
    subject_delete_marker_ttl: float = 0
    allow_msg_ttl: bool = False
    first_seq: Seq = 1
    sealed: bool = False
    no_ack: bool = False
    republish: dict[str, object] | None = None
    subject_transform: dict[str, object] | None = None


class StreamCounters(msgspec.Struct):
    """The message counts and sequence range of a stream."""

    messages: int = 0
    bytes: int = 0
    first_seq: Seq = 0
    last_seq: Seq = 0
    num_deleted: int = 0
    num_subjects: int = 0


class StreamReport(Origins):
    """The Snap "stream"."""

    name: str
    gone: bool = False
    kept: str = ""
    raft_group: str | None = None
    config: StreamConfig = msgspec.field(default_factory=StreamConfig)
    state: StreamCounters = msgspec.field(default_factory=StreamCounters)


class ConsumerConfig(msgspec.Struct):
    """A consumer's settings. Durations are in nanoseconds."""

    ack_policy: str = "explicit"
    ack_wait: float = 0
    backoff: list[float] | None = None
    max_deliver: int = -1
    max_ack_pending: int = -1
    filter_subject: str = ""
    filter_subjects: list[str] | None = None
    deliver_policy: str = "all"
    opt_start_seq: Seq = 0
    deliver_subject: str = ""
    deliver_group: str = ""
    idle_heartbeat: float = 0
    inactive_threshold: float = 0
    durable_name: str = ""
    mem_storage: bool = False
    direct: bool = False  # this or `sourcing`: the server's own, for a mirror or a source
    sourcing: bool = False

    @property
    def filters(self) -> list[str]:
        """Its filter subjects, from either setting; empty if it has none."""
        return [subject for subject in self.filter_subjects or [self.filter_subject] if subject]


class Sequences(msgspec.Struct, frozen=True):
    """A consumer's position."""

    consumer_seq: Seq = 0
    stream_seq: Seq = 0


class ConsumerReport(msgspec.Struct):
    """The Snap "consumer"."""

    stream: str
    name: str
    gone: bool = False
    config: ConsumerConfig = msgspec.field(default_factory=ConsumerConfig)
    delivered: Sequences = Sequences()
    ack_floor: Sequences = Sequences()
    num_ack_pending: int = 0
    num_redelivered: int = 0
    num_waiting: int = 0
    num_pending: int = 0
    paused: bool = False
    push_bound: bool | None = None
    watched: bool = True


class StateFile(msgspec.Struct):
    """The Snap "pending". `floor` is None for a consumer without a state file."""

    stream: str
    consumer: str
    floor: tuple[Seq, Seq] | None = None
    delivered: tuple[Seq, Seq] = (0, 0)
    pending: list[tuple[int, int, float]] = []
    redelivered: list[tuple[int, int]] = []
    left_out: int = 0
    left_out_again: int = 0
    singly: bool = True


class Announcements(msgspec.Struct):
    """The Snap "announced"."""

    stream: str
    consumer: str
    terms: list[tuple[Seq, int, str]] = []  # sequence, deliveries, reason
    may_redeliver: bool = True


class Reset(msgspec.Struct):
    """The Snap "reset"."""

    stream: str
    consumer: str
    seq: Seq


class Request(msgspec.Struct):
    """The body of an audited request, as far as it deletes a message."""

    seq: int = 0
    no_erase: bool = False


def format_stream_suffix(account: str, domain: str) -> str:
    """Return what an audit's `account` and `domain` add to the name of its stream, such as "@SHOP"."""
    return "".join(f"@{part}" for part in (account, domain) if part)


class Advisory(msgspec.Struct):
    """The Snap "advisory"."""

    type: str = ""
    stream: str = ""
    consumer: str = ""
    action: str = ""
    paused: bool = False
    leader: str = ""
    reason: str = ""
    state: StreamCounters | None = None
    account: str = ""
    domain: str = ""
    subject: str = ""
    request: Request | str | None = None
    client: object = ""  # in an audit, its label
    purged: int | None = None  # in the audit of a purge, the number of messages that it removed

    @property
    def kind(self) -> str:
        """The last part of its type, such as "api_audit"."""
        return self.type.rpartition(".")[2]


Report: TypeAlias = StreamReport | ConsumerReport | StateFile | Announcements | Reset | Advisory

_TYPES: dict[str, type[Report]] = {
    "stream": StreamReport,
    "consumer": ConsumerReport,
    "pending": StateFile,
    "announced": Announcements,
    "reset": Reset,
    "advisory": Advisory,
}

_latest: list[tuple[Snap | None, Report | None]] = [(None, None)]


def decode_report(event: Snap) -> Report | None:
    """Return a Snap's report; None if it is of another kind, or malformed, as a forged advisory may be.

    The readers of one event share the result, and must not change it.
    """
    if (kind := _TYPES.get(event.what)) is None:
        return None
    decoded, report = _latest[0]
    if decoded is not event:
        try:
            report = msgspec.convert(event.data, kind)
        except (msgspec.ValidationError, UnicodeError):
            report = None
        _latest[0] = event, report
    return report
