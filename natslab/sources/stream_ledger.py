"""Track which messages one stream holds, and work out why each removed message was removed.

The ledger is fed the stored messages, in order, and the server's counters, and returns removals with their
reasons. If a limit alone decides (max_msgs, max_bytes, max_msgs_per_subject, discard old) and every message
is tracked individually, it returns the removal at once, before the counters show it.
"""

from __future__ import annotations

import math
import time
from collections import Counter, deque
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from itertools import groupby
from typing import Any, NamedTuple

from natslab.tape.event import LOST, How
from natslab.tape.reports import ConsumerReport
from natslab.tape.subject import matches

MAX_TRACKED = 5_000  # messages tracked individually; older ones are only counted
# Reasons that a request or ack still in transit may correct.
_TENTATIVE_REASONS = (
    "deleted",
    "acked",
    "terminated",
    "no interest",
    "filter changed",
    "consumer deleted",
    "skipped",
    "",
)
_LIMITS = ("max_msgs", "max_bytes", "max_msgs_per_subject")
MAX_SPLIT = 200  # messages of one removal that are dated individually
RECENT = 2.0  # seconds in which a request can explain a removal
PUB_ACK_LAG = 0.05  # seconds by which a message may be older than its PubAck
REPORT_WAIT = 3.0  # seconds that an unexplained removal waits for the next report


class MessageInfo(NamedTuple):
    """What the ledger keeps of a message in order to explain its removal later."""

    subject: str
    at: float  # unix seconds
    length: int = 0  # bytes on disk, without the headers if only a PubAck is known; 0: not known
    ttl: float = 0.0  # per-message TTL in seconds; 0: none, -1: never expires
    marker: bool = False  # it is a delete marker


class Removal(NamedTuple):
    """The removal of `number` messages from `seq` to `last`, and its reason; `seq` 0: unknown which."""

    seq: int
    last: int
    number: int
    why: str
    how: How


class Cause(NamedTuple):
    """A removal's cause: the unix time of a request or ack, or a new message's sequence; 0 if unknown."""

    at: float = 0.0
    by: int = 0


class AckInfo(NamedTuple):
    """Which consumers have acked or terminated a message, and when and how the last one did."""

    at: float = 0.0  # unix seconds of the last ack or term
    why: str = "acked"  # or "terminated"
    by: frozenset[str] = frozenset()  # consumers whose acks were seen


@dataclass(slots=True)
class Purge:
    """An observed purge request; an empty `subject` or a `below` of 0 means no such restriction."""

    at: float  # unix seconds
    subject: str
    below: int
    remaining: int  # purged messages not yet attributed to it
    unknown_scope: bool = False  # the request's body is unknown


@dataclass(slots=True)
class Interest:
    """A consumer's filters, and the unix times between which it had them."""

    name: str
    filters: list[str]
    since: float
    until: float = math.inf


class Position(NamedTuple):
    """A consumer's filters at unix time `at`, and the highest sequence that it had delivered by then."""

    at: float
    filters: list[str]
    delivered: int
    edited: float  # unix seconds by which it had these filters
    settled: int  # its deliveries that no longer await an ack

    def wants(self, subject: str) -> bool:
        """Return whether one of the filters matches a subject."""
        return any(matches(each, subject) for each in self.filters)


class StreamLedger:
    """The messages that one stream holds, and the evidence for why messages are removed.

    Parameters
    ----------
    config: the stream's configuration, as the server's JSON.
    counters_only: individual removals cannot be observed; only the counters show them.
    """

    def __init__(self, config: dict[str, Any], *, counters_only: bool = False) -> None:
        self.config = config
        self.counters_only = counters_only
        self.created = 0.0  # unix seconds; 0 if unknown
        self.tracked: dict[int, MessageInfo] = {}
        self.messages = 0  # tracked or only counted
        self.first = 0  # lowest sequence that may still exist
        self.last = 0  # highest sequence stored
        self.bytes = 0  # of the tracked messages
        self.acked: dict[int, AckInfo] = {}  # only with workqueue or interest retention
        self._rollups: dict[str, int] = {}  # subject ("": all) -> sequence of its newest rollup
        self._subjects: dict[str, deque[int]] = {}
        self._deleted: dict[int, float] = {}
        self._blind_deletes: deque[float] = deque(maxlen=100)  # times of deletions with an unknown sequence
        self._purges: deque[Purge] = deque(maxlen=20)
        self._unread: dict[int, float] = {}  # removed before they were read: seq -> when noticed
        self._displaced: dict[int, tuple[str, int]] = {}  # by an unread message: seq -> limit, that message
        self._unexplained = 0  # messages missing in the last report, without explanation
        self._reported = (0, 0)  # first_seq and messages of the last report
        self._unexplained_since = 0.0  # when that count last changed
        self._deleted_consumers: dict[
            str, float
        ] = {}  # consumers that were deleted: name -> when, unix seconds
        self._lowered: dict[str, float] = {}  # limits that were lowered: name -> when that was noticed
        self._erased: dict[int, float] = {}  # removed, reason still pending: seq -> when noticed
        self._published: dict[
            int, MessageInfo
        ] = {}  # from PubAcks, for messages that go before they are read
        self._updated_at = 0.0  # unix time of the latest update that the API has reported
        self._updates: deque[tuple[float, dict[str, Any]]] = deque(maxlen=20)  # those not applied yet
        self._interests: list[Interest] = []  # only with interest retention
        self._positions: dict[str, Position] = {}  # by consumer; only if acks remove messages
        self._ack_counts: Counter[str] = Counter()  # the observed acks of each consumer; likewise
        self._deliveries: dict[int, None] = {}  # the latest sequences that were delivered; likewise
        self._polled_at = math.inf  # unix time at which the latest report was requested
        self._causes: dict[int, Cause] = {}  # of the latest removals, by sequence

    @property
    def has_limit(self) -> bool:
        """Whether the stream limits its messages or bytes."""
        return any(int(self.config.get(name) or 0) > 0 for name in _LIMITS)

    @property
    def removes_acked(self) -> bool:
        """Whether the stream has workqueue or interest retention."""
        return self.config.get("retention") in ("workqueue", "interest")

    # --- evidence ----------------------------------------------------------------------------

    def note_delete(self, seq: int, at: float = 0.0) -> None:
        """Record a request at unix time `at` to delete message `seq` (0 if unknown), as evidence."""
        if not seq:
            self._blind_deletes.append(time.time())
            return
        self._deleted[seq] = at
        while len(self._deleted) > 1_000:
            del self._deleted[next(iter(self._deleted))]

    def note_schedule_end(self, subject: str) -> None:
        """Record that a message has ended the schedule on a subject, which makes the server delete it."""
        for seq in self._subjects.get(subject, ()):
            self.note_delete(seq)

    def note_pub_ack(self, seq: int, info: MessageInfo) -> None:
        """Record what a publisher knows of a message, in case it is removed before it is read."""
        self._published[seq] = info
        if len(self._published) > MAX_TRACKED:
            self._published = dict(list(self._published.items())[-MAX_SPLIT:])

    def note_rollup(self, seq: int, subject: str) -> None:
        """Record that message `seq` replaces the earlier ones on a subject, or on all if that is ""."""
        self._rollups.pop(subject, None)
        self._rollups[subject] = seq
        if len(self._rollups) > MAX_TRACKED:
            del self._rollups[next(iter(self._rollups))]

    def note_purge(self, purge: Purge) -> None:
        """Record a purge request, as evidence for later removals."""
        self._purges.append(purge)

    def configure(self, config: dict[str, Any]) -> None:
        """Replace the stream's configuration, and note the time of any limit that was lowered."""
        for name in _LIMITS:
            old, new = int(self.config.get(name) or 0), int(config.get(name) or 0)
            if new > 0 and (old <= 0 or new < old):
                self._lowered[name] = time.time()
        self.config = config

    def note_reported_config(self, config: dict[str, Any], requested: float) -> None:
        """Apply the configuration of a poll from this unix time, unless the API's updates tell more."""
        self._polled_at = requested
        if not self._updates and requested > self._updated_at:
            self.configure(config)

    def note_update(self, config: dict[str, Any], at: float) -> None:
        """Record that the stream has had this configuration since the unix time `at`."""
        self._updated_at = at
        self._updates.append((at, config))

    def _apply_updates(self, until: float) -> list[Removal]:
        """Apply the updates before a unix time, and return the removals that their limits have caused."""
        removals = []
        while self._updates and self._updates[0][0] < until:
            at, config = self._updates.popleft()
            self.configure(config)
            lowered = [name for name, noticed in self._lowered.items() if noticed > at]
            for info in {each.subject: each for each in self.tracked.values()}.values() if lowered else ():
                removals += self._remove_gone_before(info._replace(at=at))
                for removal in self._enforce_limits(info):
                    self._causes[removal.seq] = Cause(at)
                    removals.append(removal)
            self._lowered |= dict.fromkeys(lowered, at)
        return merge_removals(sorted(removals))

    def note_delivery(self, seq: int) -> None:
        """Record that a consumer delivered message `seq`, as evidence of an ack that is not observed."""
        if self.removes_acked:
            self._deliveries[seq] = None
            if len(self._deliveries) > 2 * MAX_TRACKED:
                self._deliveries = dict.fromkeys(list(self._deliveries)[-MAX_TRACKED:])

    def note_consumer(self, report: ConsumerReport, since: float, *, at: float = 0.0) -> None:
        """Record a consumer that has existed since this unix time; its earlier filters still count.

        `at` is the unix time of a poll's report.
        """
        name, filters, count = report.name, report.config.filters or [">"], report.delivered.consumer_seq
        if self.removes_acked:
            at, old = max(at, since), self._positions.pop(name, None)
            edited = min(at, old.edited) if old and old.filters == filters else at
            delivered = report.delivered.stream_seq if count else 0  # otherwise it is only where it starts
            new = Position(at, filters, delivered, edited, count - report.num_ack_pending)
            self._positions[name] = old if old and old.at > at else new
            if len(self._positions) > MAX_TRACKED:
                del self._positions[next(iter(self._positions))]
        is_known = any((i.name, i.filters, i.until) == (name, filters, math.inf) for i in self._interests)
        if self.config.get("retention") == "interest" and not is_known:
            self._interests.append(Interest(name, filters, since))

    def note_consumer_deleted(self, consumer: str, at: float) -> None:
        """Record that a consumer was deleted at unix time `at`, as evidence for later removals.

        A repeated notice within RECENT seconds is ignored.
        """
        for each in self._interests:
            if each.name == consumer and each.since < at:
                each.until = min(each.until, at)
        self._interests = [each for each in self._interests if each.until > at - 10 * RECENT]
        if at - self._deleted_consumers.get(consumer, 0.0) > RECENT:  # otherwise it is a duplicate notice
            self._deleted_consumers[consumer] = at
            del self._ack_counts[consumer]
        while len(self._deleted_consumers) > 100:
            del self._deleted_consumers[next(iter(self._deleted_consumers))]

    def note_ack(
        self, seq: int, consumer: str, at: float, *, term: bool = False, below: bool = False
    ) -> None:
        """Record an ack or term of `seq` at unix time `at`; with `below`, also of all earlier messages.

        Does nothing unless the stream has workqueue or interest retention.
        """
        if self.removes_acked:
            self._ack_counts[consumer] += 1
            for n in [*(n for n in self.tracked if below and n < seq), seq]:
                by = self.acked.get(n, AckInfo()).by | {consumer}
                self.acked[n] = AckInfo(at, "terminated" if term else "acked", by)
            while len(self.acked) > MAX_TRACKED:
                del self.acked[next(iter(self.acked))]

    # --- additions and removals --------------------------------------------------------------

    def add_message(self, seq: int, info: MessageInfo) -> list[Removal]:
        """Track a newly stored message, and return the removals that it causes through the stream's limits.

        Returns [] if `seq` is already tracked. The removals are already applied to the ledger. Above
        MAX_TRACKED, the oldest message is only counted.
        """
        if seq in self.tracked:
            return []
        removals = self._apply_updates(info.at) if self._updates else []
        self.first = self.first or seq
        self.last = max(self.last, seq)
        self.messages += 1
        self.tracked[seq] = info
        self.bytes += info.length
        self._subjects.setdefault(info.subject, deque()).append(seq)
        removals += self._remove_gone_before(info)
        displaced = self._enforce_limits(info)
        for each in displaced:
            if each.why in ("ttl", "max_age"):  # the server's timer can be late, so the moment is unknown
                self._causes[each.seq] = Cause(info.at - 1e-5)
            elif not each.why.startswith("new "):
                self._causes[each.seq] = Cause(by=seq)
        removals += displaced
        if len(self.tracked) > MAX_TRACKED:
            self._untrack(next(iter(self.tracked)))
        return removals

    def add_published(self) -> list[Removal]:
        """Add the next messages, as far as their PubAcks are known, and return the resulting removals."""
        removals = []
        while (info := self._published.get(self.last + 1)) and not self.config.get("subject_transform"):
            removals += self.add_message(self.last + 1, info)
        return removals

    def add_count(self, last: int, count: int) -> None:
        """Count `count` new messages ending at sequence `last`, without tracking them individually.

        Updates `messages`, `last` and, if unset, `first`. No limits are enforced.
        """
        self.first = self.first or last - count + 1
        self.last = max(self.last, last)
        self.messages += count

    def note_missed(self, last: int) -> None:
        """Record that new sequences up to `last` were gone before they were read; `settle` reports them.

        Advances `self.last`, and sets `first` if unset. Does nothing unless `last` is beyond `self.last`.
        """
        first = max(self.last + 1, last - MAX_TRACKED)
        if last >= first:
            now = time.time()
            self._unread |= dict.fromkeys(range(first, last + 1), now)
            self.first, self.last = self.first or first, last
            if max(len(self.tracked), last - first) <= MAX_SPLIT and not self.config.get("subject_transform"):
                self._note_displaced(range(first, last + 1))

    def _note_displaced(self, missed: range) -> None:
        """Record which messages these had left no room for, as evidence once those are seen to be gone."""
        max_msgs, max_bytes, per_subject = (int(self.config.get(name) or 0) for name in _LIMITS)
        if self.config.get("discard") != "old":
            max_msgs = max_bytes = 0
            per_subject = 0 if self.config.get("discard_new_per_subject") else per_subject
        if max(max_msgs, max_bytes, per_subject) <= 0 or len(self.tracked) < self.messages:
            return
        held = {seq: (info, self._find_departure(seq)) for seq, info in self.tracked.items()}
        for seq in filter(self._published.__contains__, missed):
            new = self._published[seq]
            if self.config.get("retention") == "interest" and not self._find_interested(new, new.at):
                continue
            held = {n: (info, until) for n, (info, until) in held.items() if until > new.at}
            held[seq] = new, self._find_departure(seq)
            while True:
                on_subject = [n for n, (info, _) in held.items() if info.subject == new.subject]
                if 0 < per_subject < len(on_subject):
                    oldest, why = on_subject[0], "max_msgs_per_subject"
                elif 0 < max_msgs < len(held):
                    oldest, why = min(held), "max_msgs"
                elif 0 < max_bytes < sum(info.length for info, _ in held.values()):
                    oldest, why = min(held), "max_bytes"
                else:
                    break
                del held[oldest]
                self._displaced.setdefault(oldest, (why, seq))

    def _find_departure(self, seq: int) -> float:
        """Return the unix time at which evidence has a message leave; 0 if undated, infinity without any."""
        evidence = self._find_evidence(seq)
        return self._find_cause(seq, evidence[0]).at if evidence else math.inf

    def note_erased(self, seq: int) -> None:
        """Record that message `seq` was removed, if the stream held it; `settle` reports it with a reason."""
        if seq in self.tracked or (len(self.tracked) < self.messages and self.first <= seq):
            self._erased.setdefault(seq, time.time())

    def truncate(self, first: int, restarted: float = 0.0) -> Removal:
        """Remove the messages from sequence `first` on, which a crash has lost, and return that removal.

        `restarted` is the unix time at which the stream's server last started.
        """
        lost = [seq for seq in self.tracked if seq >= first]
        is_by_restart = lost and self.tracked[lost[0]].at < restarted
        self._causes[self.last] = Cause(restarted if is_by_restart else 0.0)
        complete = len(self.tracked) == self.messages
        removal = Removal(
            first, self.last, len(lost) if complete else self.last - first + 1, LOST, "inferred"
        )
        for seq in lost:
            self._untrack(seq)
            self.acked.pop(seq, None)
            self._erased.pop(seq, None)
        self.messages, self.last = max(len(self.tracked), self.messages - removal.number), first - 1
        return removal

    def settle(self, grace: float = 0.0) -> list[Removal]:
        """Remove the erased and missed messages from the ledger, and return them as merged removals.

        One with only a tentative reason is held back for up to `grace` seconds, and one without any
        until the next report.
        """
        removals = self._apply_updates(math.inf)
        now = time.time()
        for seq, at in tuple(self._erased.items()):
            why, how = self._reason(seq)
            if (
                how == "inferred"
                and (why in _TENTATIVE_REASONS or seq not in self.tracked)
                and now - at < grace
            ):
                continue
            if not why and self._awaits_report(at):
                continue
            del self._erased[seq]
            self._remove(seq, why)
            removals.append(Removal(seq, seq, 1, why, how))
        for seq, at in tuple(self._unread.items()):
            why, how = self._reason(seq)
            if how == "inferred" and why in _TENTATIVE_REASONS and seq not in self.acked and now - at < grace:
                continue
            if not why and self._awaits_report(at):
                continue
            del self._unread[seq]
            self._causes[seq] = self._find_cause(seq, why)
            self._displaced.pop(seq, None)
            removals.append(Removal(seq, seq, 1, why, how))
        return merge_removals(sorted(removals))

    def _awaits_report(self, noticed: float) -> bool:
        """Return whether a report may still explain a removal that was noticed at this unix time."""
        return self._polled_at < noticed and time.time() - noticed < REPORT_WAIT

    def reconcile(
        self, state: dict[str, Any], grace: float = 0.0, removed: Callable[[], list[range]] = list
    ) -> list[Removal]:
        """Bring the ledger in line with the server's stream `state`, and return the removals that implies.

        Unexplained removals are returned only after `grace` seconds, since their cause may still arrive.
        `removed` returns the sequence ranges of deleted block files.
        """
        last, first = int(state["last_seq"]), int(state["first_seq"])
        self.first = self.first or first
        newer = max(0, self.last - last)  # the files are read after the counters
        unseen = max(0, last - self.last)
        # While messages are leaving, every report lags behind the files.
        is_steady, self._reported = self._reported == (first, state["messages"]), (first, state["messages"])
        removals: list[Removal] = []
        for seq in [seq for seq in self.tracked if seq < first and seq not in self._erased]:
            why, how = self._reason(seq, limits=True)
            if why in _TENTATIVE_REASONS and self._find_evidence(seq) is None:
                self._erased[seq] = time.time()
                continue
            self._remove(seq, why)
            removals.append(Removal(seq, seq, 1, why, how))
        excess = self.messages - newer - (int(state["messages"]) - unseen) - len(self._erased)
        if self.counters_only:
            explained = self._remove_explained(excess)
            excess, removals = excess - len(explained), removals + explained
        # Wait for the next report to confirm it: one report may predate the cause.
        before, self._unexplained = self._unexplained, excess
        if excess != before:
            self._unexplained_since = time.time()
        if excess < 0 and before == excess and is_steady and not newer and not unseen:
            self.messages -= excess  # more messages than were tracked: trust the counters
            self._unexplained = 0
        excess = min(excess, before) if time.time() - self._unexplained_since >= grace else 0
        if excess > 0:
            explained = self._remove_explained(excess, observed=True)
            explained += self._remove_in_spans(removed(), excess - len(explained))
            self._unexplained -= len(explained)
            excess, removals = excess - len(explained), removals + explained
        removals = merge_removals(sorted(removals))
        if excess > 0:
            self._unexplained -= excess
            why, how = self._reason(0, limits=True)
            below = min(first, min(self.tracked, default=first))
            fits = below - self.first >= excess
            self.messages -= excess
            removals.append(Removal(self.first if fits else 0, below - 1 if fits else 0, excess, why, how))
        self.first = max(self.first, first)
        return removals

    def _remove_explained(self, limit: int, *, observed: bool = False) -> list[Removal]:
        """Remove up to `limit` tracked messages with evidence of removal, and return those removals.

        With `observed`, only an observed request counts as evidence.
        """
        removals: list[Removal] = []
        for seq in list(self.tracked) if limit > 0 else ():
            evidence = self._find_evidence(seq) if len(removals) < limit and seq not in self._erased else None
            if evidence is not None and (evidence[1] == "observed" or not observed):
                self._remove(seq, evidence[0])
                removals.append(Removal(seq, seq, 1, *evidence))
        return removals

    def _remove_in_spans(self, spans: list[range], limit: int) -> list[Removal]:
        """Remove up to `limit` tracked messages within these sequence ranges, and return those removals."""
        removals = []
        seqs = [seq for seq in self.tracked if seq not in self._erased and any(seq in span for span in spans)]
        for seq in seqs[:limit]:
            why, how = self._reason(seq, limits=True)
            self._remove(seq, why)
            removals.append(Removal(seq, seq, 1, why, how))
        return removals

    def is_settled(self, messages: int, last: int) -> bool:
        """Return whether no removal is pending, and the ledger matches a report's count or is ahead of it."""
        return not self._erased and not self._unread and (self.last > last or self.messages == messages)

    # --- bookkeeping and reasons -------------------------------------------------------------

    def _remove(self, seq: int, why: str = "") -> None:
        """Remove a message from the ledger and its count, and use up the request that explains `why`."""
        self._causes[seq] = self._find_cause(seq, why)
        if why == "purged":
            purge = next((purge for purge in self._purges if self._purge_covers(purge, seq)), None)
            if purge is not None:
                purge.remaining -= 1
        if why == "deleted" and seq not in self._deleted and self._blind_deletes:
            self._blind_deletes.popleft()
        self._untrack(seq)
        self.acked.pop(seq, None)
        self._deleted.pop(seq, None)
        self.messages -= 1

    def _find_cause(self, seq: int, why: str) -> Cause:
        """Return what dates the removal of a message for this reason."""
        if seq in self._displaced and why in _LIMITS:
            return Cause(by=self._displaced[seq][1])
        if why == "purged":
            covering = (purge.at for purge in self._purges if self._purge_covers(purge, seq))
            is_dated = seq in self.tracked or seq in self._published  # otherwise it may be newer than a purge
            return Cause(next(covering, 0.0) if is_dated else 0.0)
        times = {
            "deleted": self._deleted.get(seq, 0.0),
            "consumer deleted": max(self._deleted_consumers.values(), default=0.0),
            **dict.fromkeys(("acked", "terminated"), self.acked.get(seq, AckInfo()).at),
        }
        at = self._find_filter_edit(seq) if why == "filter changed" else times.get(why, 0.0)
        info = self.tracked.get(seq)
        rollup = self._find_rollup(seq, info) if info else 0
        has_marker = why in ("ttl", "max_age") and info and rollup == self._rollups.get(info.subject)
        by = rollup if why == "rollup" or has_marker else seq if why == "no interest" else 0
        return Cause(at if time.time() - at < RECENT else 0.0, by)

    def split_by_cause(self, removals: Iterable[Removal]) -> Iterator[tuple[Removal, Cause]]:
        """Yield recent removals with their causes; a short range with several causes comes in parts."""
        if len(self._causes) > 2 * MAX_TRACKED:
            self._causes.clear()  # those of long ranges are never asked for
        for removal in removals:
            seqs = range(removal.seq, removal.last + 1)
            if removal.why == LOST or not removal.number == len(seqs) <= MAX_SPLIT:
                yield removal, self._causes.pop(removal.last, Cause())
                continue
            for cause, group in groupby(seqs, lambda seq: self._causes.pop(seq, Cause())):
                part = list(group)
                yield removal._replace(seq=part[0], last=part[-1], number=len(part)), cause

    def _untrack(self, seq: int) -> None:
        """Stop tracking a message individually, without changing the message count.

        Also subtracts its length from `bytes`. Does nothing if it is not tracked.
        """
        info = self.tracked.pop(seq, None)
        self._displaced.pop(seq, None)
        if info is not None:
            self.bytes -= info.length
            seqs = self._subjects.get(info.subject)
            if seqs is not None:
                if seqs[0] == seq:
                    seqs.popleft()
                else:
                    seqs.remove(seq)
                if not seqs:
                    del self._subjects[info.subject]

    def _remove_gone_before(self, new: MessageInfo) -> list[Removal]:
        """Remove what had left before `new` arrived, so that no limit is blamed; return those removals."""
        usage = self.messages, self.bytes, len(self._subjects.get(new.subject, ()))
        if not any(0 < int(self.config.get(k) or 0) < used for k, used in zip(_LIMITS, usage, strict=True)):
            return []
        is_purged = any(purge.remaining and new.at - purge.at < RECENT for purge in self._purges)
        is_open = is_purged or self.config.get("retention") == "interest"
        suspects = self.tracked if is_open and self.messages <= MAX_SPLIT else [*self._deleted]
        if self.config.get("retention") == "workqueue":
            suspects = [*suspects, *self.acked]
        removals = []
        for seq in sorted(self.tracked.keys() & suspects):
            why, how = self._find_evidence(seq) or ("", "inferred")
            is_needed = self._find_interested(self.tracked[seq], new.at) - self.acked.get(seq, AckInfo()).by
            is_gone = how == "observed" or (seq in self.acked and not is_needed)
            if why == "no interest" or (is_gone and 0 < self._find_cause(seq, why).at < new.at):
                self._erased.pop(seq, None)
                self._remove(seq, why)
                removals.append(Removal(seq, seq, 1, why, how))
        return removals

    def _find_interested(self, info: MessageInfo, at: float) -> set[str]:
        """Return the consumers whose filters matched a message at unix time `at`."""
        return {
            each.name
            for each in self._interests
            if each.since <= at < each.until and any(matches(f, info.subject) for f in each.filters)
        }

    def _enforce_limits(self, new: MessageInfo) -> list[Removal]:
        """Remove the oldest messages that exceed a limit after `new`, and return those removals.

        Under discard "new" only the per-subject limit applies, and none with discard_new_per_subject.
        max_msgs and max_bytes apply only while every message is tracked.
        """
        if self.config.get("discard") != "old" and self.config.get("discard_new_per_subject"):
            return []
        removals = []
        # Measured: with discard new, too, a subject at its own limit replaces its oldest.
        per_subject = int(self.config.get("max_msgs_per_subject") or 0)
        seqs = self._subjects.get(new.subject, deque())
        while 0 < per_subject < len(seqs):
            removals.append(self._displace(seqs[0], "max_msgs_per_subject", new))
        if self.config.get("discard") != "old":
            return removals
        max_msgs, max_bytes = int(self.config.get("max_msgs") or 0), int(self.config.get("max_bytes") or 0)
        while len(self.tracked) == self.messages > 1:  # all are tracked
            if 0 < max_msgs < self.messages:
                why = "max_msgs"
            elif 0 < max_bytes < self.bytes and new.length:
                why = "max_bytes"
            else:
                break
            removals.append(self._displace(next(iter(self.tracked)), why, new))
        return removals

    def _displace(self, seq: int, limit: str, new: MessageInfo) -> Removal:
        """Remove a message that `new` leaves no room for. A deletion or an expiry came first."""
        is_deleted, old = seq in self._deleted, self.tracked[seq]
        self._erased.pop(seq, None)
        self._remove(seq)
        if is_deleted:
            return Removal(seq, seq, 1, "deleted", "observed")
        lifetime = old.ttl or _seconds(self.config.get("max_age"))
        if 0 < lifetime <= new.at - old.at and not (old.marker or new.marker):
            return Removal(seq, seq, 1, "ttl" if old.ttl else "max_age", "inferred")
        return Removal(seq, seq, 1, self._limit_reason(limit, new), "inferred")

    def _limit_reason(self, limit: str, new: MessageInfo) -> str:
        """Return "new <limit>" if the limit was just lowered after `new` was stored, else `limit`."""
        at = self._lowered.get(limit, 0.0)
        return f"new {limit}" if new.at < at and time.time() - at < RECENT else limit

    def _reason(self, seq: int, limits: bool = False) -> tuple[str, How]:
        """Return (why, "observed" or "inferred") for a removed message; `why` is "" without evidence.

        `seq` is 0 for messages that are only counted. `limits` allows a stream limit as the reason.
        """
        if evidence := self._find_evidence(seq):
            return evidence
        why = self._find_retention_reason(seq) if self.removes_acked else ""
        if not why and seq in self._unread and self._has_expired_unread(seq):
            why = "max_age"
        if not why and seq in self._unread and self.config.get("mirror") and not self._may_evict():
            why = "" if 0 < _seconds(self.config.get("max_age")) <= RECENT else "skipped"
        if not why and (limits or not (seq in self.tracked or seq in self._unread or self.removes_acked)):
            why = self._find_limit(seq)
        return why, "inferred"

    def _has_expired_unread(self, seq: int) -> bool:
        """Return whether an unread message had reached max_age, or nothing else can have removed it."""
        age, noticed = _seconds(self.config.get("max_age")), self._unread[seq]
        if info := self._published.get(seq):
            return 0 < age <= noticed - info.at + PUB_ACK_LAG
        has_other_cause = self._may_evict() or self.config.get("mirror")
        return 0 < age <= min(RECENT, noticed - self.created) and not has_other_cause

    def _may_evict(self) -> bool:
        """Return whether the stream can remove a new message by itself, apart from its max_age."""
        return bool(self.has_limit or self.removes_acked or self._rollups or self.config.get("allow_msg_ttl"))

    def _find_retention_reason(self, seq: int) -> str:
        """Return why a workqueue or interest stream removed a message without an observed ack, or ""."""
        info = self.tracked.get(seq) or self._published.get(seq)
        if self.config.get("subject_transform") and (self.counters_only or seq not in self.tracked):
            info = None  # the publisher's subject is not the stored one
        if self._lost_its_consumer(seq):
            return "consumer deleted"
        if info and (edited := self._find_filter_edit(seq)):
            return "filter changed" if edited > info.at else "no interest"
        if seq in self._deliveries:
            return "acked"
        passed = [
            each for each in self._positions.values() if each.delivered >= (seq or max(1, self.first - 1))
        ]
        # A message that was read from a file was kept, so a consumer wanted it.
        is_open = self.config.get("retention") == "interest" and (self.counters_only or seq in self._unread)
        if is_open and not (self._find_interested(info, info.at) if info else self._wants_everything()):
            return "" if info is None and self._may_have_had_consumer(seq) else "no interest"
        return "acked" if any(info is None or each.wants(info.subject) for each in passed) else ""

    def _may_have_had_consumer(self, seq: int) -> bool:
        """Return whether a message with an unknown subject may have been acked, or lost its consumer."""
        noticed = self._unread.get(seq) or self._erased.get(seq) or self._unexplained_since
        if any(at > noticed - RECENT for at in self._deleted_consumers.values()):
            return True
        if not seq:  # a count may include both kinds
            return any(each.delivered >= max(1, self.first - 1) for each in self._positions.values())
        return any(
            self._awaits_report(noticed) or (each.delivered >= seq and each.settled > self._ack_counts[name])
            for name, each in self._positions.items()
        )

    def _wants_everything(self) -> bool:
        """Return whether an interest stream has had a consumer without a filter for some seconds."""
        since = time.time() - REPORT_WAIT
        return any(
            each.since < since and each.until == math.inf and self._positions[each.name].filters == [">"]
            for each in self._interests
            if each.name in self._positions
        )

    def _find_filter_edit(self, seq: int) -> float:
        """Return the unix time of the filter edit after which no consumer wanted a message; 0 if none."""
        info = self.tracked.get(seq) or self._published.get(seq)
        if info is None:
            return 0.0
        names = self._find_interested(info, time.time())  # by their earlier filters too
        positions = [self._positions[name] for name in names if name in self._positions]
        if any(each.wants(info.subject) for each in positions):
            return 0.0
        return max((each.edited for each in positions), default=0.0)

    def _find_limit(self, seq: int) -> str:
        """Return the limit that a report shows as reached, or the only one that can apply; otherwise ""."""
        max_msgs, max_bytes, per_subject = (int(self.config.get(name) or 0) for name in _LIMITS)
        discards = self.config.get("discard") == "old"
        if discards and 0 < max_msgs <= self._reported[1]:
            return "max_msgs"
        # The limits were already enforced on messages whose subjects and sizes are known.
        has_unknown = self.counters_only or len(self.tracked) < self.messages
        age = _seconds(self.config.get("max_age"))
        conditions = {
            "max_age": seq not in self.tracked and 0 < age <= time.time() - self.created,
            "max_msgs": discards and 0 < max_msgs < self.messages,
            "max_bytes": discards and max_bytes > 0 and (has_unknown or max_bytes < self.bytes),
            "max_msgs_per_subject": per_subject > 0 and has_unknown,
        }
        possible = [name for name, holds in conditions.items() if holds]
        return possible[0] if len(possible) == 1 else ""

    def _lost_its_consumer(self, seq: int) -> bool:
        """Return whether an interest stream's message may have been removed with a deleted consumer."""
        info, ack = self.tracked.get(seq), self.acked.get(seq, AckInfo())
        if info is None and (unread := self._published.get(seq)) and self._find_interested(unread, unread.at):
            info = unread
        if info is None or self.config.get("retention") != "interest":
            return False
        return any(
            at > max(info.at, ack.at) and name not in ack.by
            for name, at in self._deleted_consumers.items()
            if name not in self._positions or self._positions[name].wants(info.subject)
        )

    def _lowered_limit_reason(self, info: MessageInfo) -> str:
        """Return "new <limit>" if a limit that was just lowered removes this message, else ""."""
        now = time.time()
        for name in [name for name, at in self._lowered.items() if info.at < at and now - at < RECENT]:
            limit = int(self.config.get(name) or 0)
            per_subject = name == "max_msgs_per_subject"
            count = len(self._subjects.get(info.subject, ())) if per_subject else self.messages
            if (0 < limit < count or (name == "max_bytes" and limit)) and (
                per_subject or self.config.get("discard") == "old"
            ):
                return f"new {name}"
        return ""

    def _purge_covers(self, purge: Purge, seq: int) -> bool:
        """Return whether a recent purge may have removed message `seq`."""
        info = self.tracked.get(seq) or self._published.get(seq)
        return (
            purge.remaining > 0
            and time.time() - purge.at < RECENT
            and (not purge.below or seq < purge.below)
            and (not purge.subject or (info is not None and matches(purge.subject, info.subject)))
            and (info is None or info.at < purge.at)
        )

    def _find_evidence(self, seq: int) -> tuple[str, How] | None:
        """Return (why, how) if a request, ack, expiry or the like would explain removing `seq`; else None."""
        if seq in self._displaced:
            return self._displaced[seq][0], "inferred"
        if seq in self._deleted:
            return "deleted", "observed"
        info = self.tracked.get(seq)
        if any(self._purge_covers(purge, seq) for purge in self._purges if not purge.unknown_scope):
            return "purged", "observed"
        if seq in self.acked:
            return "consumer deleted" if self._lost_its_consumer(seq) else self.acked[seq].why, "inferred"
        is_recent = info is not None and time.time() - info.at < 5 * RECENT
        is_renamed = self.config.get("subject_transform")
        is_inferable = self.counters_only and self._interests and is_recent and not is_renamed
        if info is not None and is_inferable and not self._find_interested(info, info.at):
            return "no interest", "inferred"
        return (
            self._find_automatic_cause(seq, info) if info is not None else None
        ) or self._find_weak_evidence(seq)

    def _find_weak_evidence(self, seq: int) -> tuple[str, How] | None:
        """Return ("purged" or "deleted", "inferred") after a recent request of unknown scope; else None."""
        if any(self._purge_covers(purge, seq) for purge in self._purges if purge.unknown_scope):
            return "purged", "inferred"
        if self._blind_deletes and time.time() - self._blind_deletes[0] < RECENT:
            return "deleted", "inferred"
        return None

    def _find_rollup(self, seq: int, info: MessageInfo) -> int:
        """Return the sequence of a rollup that replaces a message; 0 if there is none."""
        return min((n for key in ("", info.subject) if (n := self._rollups.get(key, 0)) > seq), default=0)

    def _find_automatic_cause(self, seq: int, info: MessageInfo) -> tuple[str, How] | None:
        """Return (why, "inferred") if a marker, TTL, rollup, max_age or lowered limit applies; else None."""
        now = time.time()
        if info.marker:
            return "marker", "inferred"
        if info.ttl > 0 and now >= info.at + info.ttl:
            return "ttl", "inferred"
        if self._find_rollup(seq, info):
            return "rollup", "inferred"
        age = _seconds(self.config.get("max_age"))
        if age and info.ttl >= 0 and now >= info.at + age:
            return "max_age", "inferred"
        reason = self._lowered_limit_reason(info)
        return (reason, "inferred") if reason else None


def merge_removals(removals: Iterable[Removal]) -> list[Removal]:
    """Return the removals with adjacent sequence ranges of the same reason combined."""
    merged: list[Removal] = []
    for removal in removals:
        if merged and merged[-1].last + 1 == removal.seq and merged[-1][3:] == removal[3:]:
            merged[-1] = merged[-1]._replace(last=removal.last, number=merged[-1].number + removal.number)
        else:
            merged.append(removal)
    return merged


def exclude_sequences(removals: Iterable[Removal], excluded: set[int]) -> list[Removal]:
    """Return the removals without these sequences. A range with gaps stays whole."""
    result = []
    for removal in removals:
        seqs = range(removal.seq, removal.last + 1)
        if not removal.number == len(seqs) <= MAX_TRACKED:
            result.append(removal)
            continue
        result += merge_removals(
            Removal(n, n, 1, removal.why, removal.how) for n in seqs if n not in excluded
        )
    return result


def _seconds(ns: object) -> float:
    """Convert nanoseconds to seconds; None or any other falsy value counts as 0."""
    return int(str(ns or 0)) / 1e9
