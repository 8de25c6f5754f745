"""What the consumers of a work queue or an interest stream can have done to make a message leave it."""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Iterator
from typing import NamedTuple

from natslab._util.subjects import covers, matches
from natslab.sources.stream_contents import Run
from natslab.tape.reports import ConsumerReport

MAX_SEQUENCES = 50_000  # acks, and deliveries, that are remembered for each consumer
MAX_ENDED = 200  # deleted consumers that are remembered


class Cause(NamedTuple):
    """A cause that can have removed a message; `why` is as in `Drop`."""

    why: str
    at: float = 0.0  # the unix time at which it removed the message, if still there; 0: only possible
    by: int = 0  # the sequence of the message whose storing brought it about


class Consumer:
    """The life of one consumer, and the deliveries and acks that are known of it."""

    def __init__(self, since: float) -> None:
        self.since, self.until = since, math.inf  # unix seconds
        self.filters: list[tuple[float, list[str]]] = []  # each with the unix time since which it applies
        self.ack_policy = "explicit"
        self.acks: dict[int, Cause] = {}  # also terms; `why` is "" if the message left while it was pending
        self.acked_below = Cause("acked")  # with ack policy "all", the latest ack; `by` is its sequence
        self.deliveries: dict[int, None] = {}
        self.has_lost_terms = False
        self.unwatched_until = 0.0  # unix seconds; 0 if its acks have been observed since the last check
        self.outcomes = 0  # of its deliveries, as far as they were observed
        self.report: ConsumerReport | None = None
        self._reports: deque[tuple[float, ConsumerReport]] = deque(maxlen=50)  # with their unix times
        self.floor = 0  # it was done with everything up to this sequence at the last check, or at its start
        self.seen = (0, 0)  # all deliveries are known up to this consumer sequence and stream sequence

    @property
    def may_ack_unseen(self) -> bool:
        """Whether it can have been done with a message although no ack was observed."""
        report = self.report
        settled = report.delivered.consumer_seq - report.num_ack_pending if report else 0
        is_watched = not self.unwatched_until and self.ack_policy in ("explicit", "all")
        return not is_watched or settled > self.outcomes

    def note_report(self, report: ConsumerReport, at: float) -> None:
        """Apply the server's report of unix time `at`, unless a newer one is known."""
        if self._reports and at < self._reports[-1][0]:
            return
        filters = report.config.filters or [">"]
        if not self.filters or self.filters[-1][1] != filters:
            self.filters = [*self.filters[-20:], (at if self.filters else 0.0, filters)]
        # Only where it starts: later, purges and limits move its position too.
        if self.report is None and not report.delivered.consumer_seq and not self.seen[0]:
            self.floor = report.delivered.stream_seq
        self.report, self.ack_policy = report, report.config.ack_policy
        self._reports.append((at, report))

    def start_over(self) -> None:
        """Forget its deliveries and acks, after a reset or a crash."""
        self.acks, self.deliveries, self.acked_below = {}, {}, Cause("acked")
        self.outcomes, self.floor, self.seen, self.report = 0, 0, (0, 0), None
        self._reports.clear()

    def note_delivery(self, seq: int, cseq: int) -> None:
        """Record that it has delivered message `seq` with this consumer sequence."""
        self.deliveries[seq] = None
        if cseq == self.seen[0] + 1:
            self.seen = cseq, max(seq, self.seen[1])
        if len(self.deliveries) > MAX_SEQUENCES:
            self.deliveries, self.seen = {}, (0, 0)

    def note_outcome(self, seq: int, cause: Cause) -> None:
        """Record an ack or a term. The first one counts, except that the server's own term always does."""
        if not cause.why or seq not in self.acks:
            self.acks[seq] = cause
        if self.ack_policy == "all" and cause.why == "acked" and seq > self.acked_below.by:
            for earlier in _select(self.deliveries, self.acked_below.by + 1, seq):
                self.acks.setdefault(earlier, cause)
            self.acked_below = cause._replace(by=seq)
        if len(self.acks) > MAX_SEQUENCES:
            self.has_lost_terms |= any(each.why != "acked" for each in self.acks.values())
            self.acks, self.unwatched_until = {}, max(self.unwatched_until, cause.at)

    def may_have_delivered(self, seq: int) -> bool:
        """Return whether its counters and the known deliveries allow that it has delivered a message."""
        if seq in self.deliveries:
            return True
        if seq <= max(self.seen[1], self.floor):
            return False
        if self.report is None or self.until < math.inf:  # its last deliveries are in no report
            return self.may_ack_unseen or seq <= self.acked_below.by
        delivered = self.report.delivered
        return seq <= delivered.stream_seq and delivered.consumer_seq > self.seen[0]

    def find_interest(self, run: Run, subjects: list[str]) -> tuple[bool, bool, float]:
        """Return whether it wanted a run on arrival for certain, whether it did later, and until when it may.

        The last is 0 if it never did, and otherwise the unix time of the change of its filter, or infinity.
        `subjects` are those that the stream can store.
        """
        on_arrival, later, until = self.since <= run.since and run.until < self.until, False, 0.0
        for index, (since, filters) in enumerate(self.filters):
            end = self.filters[index + 1][0] if index + 1 < len(self.filters) else math.inf
            if min(end, self.until) <= run.since:
                continue
            if run.subject:
                is_certain = is_possible = any(matches(each, run.subject) for each in filters)
            else:
                is_certain, is_possible = all(any(covers(f, s) for f in filters) for s in subjects), True
            on_arrival &= is_certain or since > run.until
            later |= is_certain and run.until < min(end, self.until)
            until = end if is_possible else until
        return on_arrival and later, later, until if self.filters else math.inf

    def check(self, at: float, first: int) -> None:
        """Start afresh: all removals before unix time `at` are explained, and `first` is the oldest held."""
        report = next((report for when, report in reversed(self._reports) if when <= at), None)
        if report is None:
            return
        self.unwatched_until = 0.0 if self.unwatched_until < at else self.unwatched_until
        delivered = report.delivered
        self.outcomes = max(self.outcomes, delivered.consumer_seq - report.num_ack_pending)
        if not report.num_ack_pending and not report.num_redelivered:
            self.floor = max(self.floor, delivered.stream_seq)
            self.seen = max(self.seen, (delivered.consumer_seq, delivered.stream_seq))
        if self.deliveries and next(iter(self.deliveries)) < first:
            self.deliveries = {seq: None for seq in self.deliveries if seq >= first}
            self.acks = {seq: cause for seq, cause in self.acks.items() if seq >= first}


class Retention:
    """The consumers of a stream that removes what they are done with."""

    def __init__(self) -> None:
        self._current: dict[str, Consumer] = {}
        self._ended: list[tuple[str, Consumer]] = []

    def __iter__(self) -> Iterator[Consumer]:
        """Yield the consumers, including those that were deleted since the last check."""
        yield from self._current.values()
        for _, consumer in self._ended:
            yield consumer

    def ensure(self, name: str, at: float, *, is_alive: bool = False) -> Consumer:
        """Return the consumer that had this name at unix time `at`, and add one if there is none.

        Unless `is_alive`, an event after a deletion is taken as a late one of the deleted consumer.
        """
        current = self._current.get(name)
        if current is not None and current.since <= at:
            return current
        for each, consumer in reversed(self._ended):
            if each == name and consumer.since <= at and (at < consumer.until or not is_alive):
                return consumer
        if current is None:
            current = self._current[name] = Consumer(at)
        current.since = min(current.since, at) if is_alive else current.since
        return current

    def end(self, name: str, at: float) -> None:
        """Record that a consumer was deleted at unix time `at`."""
        if name in self._current and self._current[name].since < at:
            self._current[name].until = at
            self._ended = [*self._ended[-MAX_ENDED:], (name, self._current.pop(name))]

    def check(self, at: float, first: int) -> None:
        """Forget what can explain no more removals; see `Consumer.check`."""
        self._ended = [(name, consumer) for name, consumer in self._ended if consumer.until > at - 1]
        for consumer in self._current.values():
            consumer.check(at, first)

    def list_boundaries(self, run: Run) -> Iterator[int]:
        """Yield the sequences of a run at which the evidence can differ from that of the one before."""
        for consumer in self:
            position = consumer.report.delivered.stream_seq if consumer.report else 0
            yield from (
                seq + 1 for seq in (consumer.floor, consumer.seen[1], consumer.acked_below.by, position)
            )
            for seqs in consumer.acks, consumer.deliveries:
                for seq in _select(seqs, run.first, run.last):
                    yield from (seq, seq + 1)

    def list_causes(self, run: Run, subjects: list[str], is_interest: bool) -> tuple[list[Cause], bool]:
        """Return how consumers can have removed a run, and whether an ack that went unseen could explain it.

        The latter is a last resort: it concerns consumers whose acks are normally all observed.
        """
        seq, releases, possible = run.first, list[Cause](), set[str]()
        is_wanted, may_be_wanted, is_needed, is_fallback = run.was_kept, False, False, False
        for consumer in self:
            ack = consumer.acks.get(seq)
            if ack and ack.why:
                is_wanted = True
                releases.append(ack)
                continue
            on_arrival, wants, until = consumer.find_interest(run, subjects)
            is_delivered = bool(ack) or seq in consumer.deliveries
            is_wanted |= on_arrival or is_delivered
            if not until or (seq <= consumer.floor and not is_delivered):
                continue
            may_be_wanted |= consumer.since <= run.until
            may_have_acked = not ack and consumer.may_have_delivered(seq)
            is_unseen = may_have_acked and (consumer.may_ack_unseen or seq <= consumer.acked_below.by)
            if is_unseen:
                possible |= {"acked", "terminated"} if consumer.has_lost_terms else {"acked"}
            if is_interest and (end := min(until, consumer.until)) < math.inf:
                why = "filter changed" if until < consumer.until else "consumer deleted"
                if (wants or is_delivered) and not is_unseen:
                    releases.append(Cause(why, end))
                else:
                    possible.add(why)
            elif not is_unseen and consumer.until == math.inf:
                is_fallback |= may_have_acked
                is_needed |= is_interest and (wants or is_delivered)
        causes = []
        if is_interest and not is_wanted:
            if not may_be_wanted:
                return [Cause("no interest", run.until, seq if run.count == 1 else 0)], False
            causes.append(Cause("no interest"))
        if not is_needed:
            if releases:  # a work queue has only one consumer for a message
                last = (max if is_interest else min)(releases, key=lambda cause: cause.at)
                causes.append(Cause(last.why) if possible and is_interest else last)
            if is_interest or not releases:
                causes += map(Cause, possible)
        return causes, is_fallback


def _select(seqs: dict[int, None] | dict[int, Cause], first: int, last: int) -> list[int]:
    """Return the keys from `first` to `last`, in a time that is limited by both the range and the keys."""
    if last - first < len(seqs):
        return [seq for seq in range(first, last + 1) if seq in seqs]
    return [seq for seq in seqs if first <= seq <= last]
