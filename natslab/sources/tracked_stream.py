"""Turn what one stream's files, publishers and reports show into Store and Drop events."""

from __future__ import annotations

import math
import time
from bisect import bisect_left, insort
from collections import Counter
from collections.abc import Iterable
from itertools import groupby
from operator import attrgetter
from typing import Any, NamedTuple

from natslab._system.clock import SERVER_CLOCK_STEP
from natslab._util.subjects import matches
from natslab._util.times import parse_ttl
from natslab.sources.plain_publishes import PlainPublishes
from natslab.sources.store_allowance import StoreAllowance
from natslab.sources.stream_contents import Run
from natslab.sources.stream_files import ERASED, MESSAGE, BlockReader, RawRecord, count_bytes, decode_message
from natslab.sources.stream_ledger import Removal, Report, StreamLedger, merge_removals
from natslab.sources.stream_retention import Cause
from natslab.tape.event import LOST, SKIPPED, Drop, Pub, Store
from natslab.tape.tape import Tape

MAX_DROPS = 200  # removals that are emitted singly at a time, apart from those that a single Store causes
MAX_ANNOUNCED = 20_000  # PubAcks and deliveries that wait for the sequences before them
READ_SIZE = 1 << 20  # bytes read before yielding to other tasks; takes 10 ms
PUB_ACK_LAG = 0.25  # seconds by which a message may be older than its PubAck, if its Pub is unknown
PLAIN_LAG = 0.25  # seconds in which a message without a PubAck is stored
LEADER_GRACE = 2.0  # seconds in which a new leader may still apply what the old one had
RECENT = 2.0  # seconds by which a Drop may be dated back to its cause

_Headers = dict[str, str]
_first = attrgetter("run.first")


class _Announced(NamedTuple):
    """Messages that a PubAck or a delivery has shown, and the headers that the stream acts on."""

    run: Run
    headers: _Headers
    size: int | None = None  # of a delivered message, which gets a Store unless the files still have it


class TrackedStream:
    """Feeds one stream's sequences to its ledger in order, and appends its Store and Drop events.

    Parameters
    ----------
    name: the stream's name on the tape.
    config: its configuration, as the server's JSON.
    since: the unix time of its creation.
    last: the sequence before the first one to account for.
    plain: the publishes without a reply subject that may have reached it.
    is_audited: whether the advisories and acks of its account are observed.
    """

    def __init__(
        self,
        tape: Tape,
        name: str,
        config: dict[str, Any],
        since: float,
        last: int,
        plain: PlainPublishes,
        *,
        is_audited: bool,
    ) -> None:
        self.name = name
        self.config = config
        self.since = since
        self.ledger = StreamLedger(config, last, is_audited=is_audited)
        self.created = ""  # the server's timestamp; "" until a poll has listed the stream
        self.leader = ""  # whose files are read
        self.moved_at = -math.inf  # last leader change, time.monotonic()
        self.raft_group = ""  # of the last report; "" with a single replica
        self.blocks: BlockReader | None = None  # None: its messages are known from events only
        self.origin: TrackedStream | None = None  # of a mirror that copies every message
        self.restarted = 0.0  # unix time at which its leader last started
        self.dropped_at = -math.inf  # tape seconds at which the latest Drop was appended
        self._tape = tape
        self._plain = plain
        self._announced: list[_Announced] = []  # in order; beyond the ledger's last sequence
        self._read = last  # the last sequence that the files have shown
        self._bulk_end = 0  # the last sequence of the latest Store for several messages
        self._newest = since  # unix seconds; the next message is no older
        self._known_at = since  # unix seconds by which the ledger's last sequence existed
        self._allowance = StoreAllowance(time.monotonic())
        self._polled_at = 0.0  # unix seconds; its consumers of that time are known
        self._ended_by = math.inf  # tape seconds; a later Drop would apply to a new stream with its name
        self._short_reports = 0  # reports in a row that end before the ledger does

    def follow(self, leader: str, blocks: BlockReader | None) -> None:
        """Continue with this leader's files, or with None from events and reports only."""
        self.leader, self.moved_at, self.blocks = leader, time.monotonic(), blocks
        self.ledger.list_removed = blocks.removed if blocks else None
        self.reread()

    def reread(self) -> None:
        """Read the newest block again, because it is another server's, or its end may be lost."""
        if self.blocks is not None and self._read:
            self.blocks.seek(self._read)

    # --- clients -----------------------------------------------------------------------------

    def add_pub_ack(self, store: Store, publish: Pub | None) -> None:
        """Take note of a client's Store. `publish` is the event of the message's publication, if known."""
        until, first, headers = self._tape.started + store.t, store.seq - store.count + 1, dict(store.headers)
        since = self._tape.started + publish.t if publish else until - PUB_ACK_LAG
        if self.blocks is None and store.count == 1 and self._known_at < self.restarted < since:
            self._emit_lost(first)  # it uses a sequence again
        if store.count > 1:
            run = Run(first, store.seq, since, until, self._find_stored_subject(store.subject))
        else:
            run = _describe(first, since, until, *self._measure(store.subject, publish), headers)
        self._announce(_Announced(run, headers))

    def _find_stored_subject(self, subject: str) -> str:
        """Return a published subject, or "" if a mapping, an import or a transform has changed it."""
        is_own = any(matches(pattern, subject) for pattern in self.config.get("subjects") or ())
        return subject if is_own and not self.config.get("subject_transform") else ""

    def _measure(self, subject: str, publish: Pub | None) -> tuple[str, int]:
        """Return the subject and the length with which a message is stored; "" and 0 where unknown."""
        subject = self._find_stored_subject(subject)
        if not subject or not publish or publish.traced or self.config.get("allow_msg_counter"):
            return subject, 0
        return subject, count_bytes(self.config, subject, publish.headers, publish.size)

    def add_delivered(self, seq: int, at: float, subject: str, size: int, marker: _Headers) -> None:
        """See that a message which was stored at unix time `at` gets a Store, unless the tape has one.

        `marker` has the headers of a marker, which gets another Store if it has only been counted so far.
        """
        run = Run(seq, seq, at, at, subject, was_kept=True)
        if marker:
            run = _describe(seq, at, at, subject, 0, marker, was_kept=True)
            if any(each.ttl is None for each in self.ledger.contents.list_within(seq, seq)):
                self.ledger.contents.update(seq, seq, ttl=run.ttl, is_marker=run.is_marker)
                self._emit_delivered(run, size, marker)
        index = bisect_left(self._announced, seq + 1, key=_first)
        if seq > self.ledger.last and not (index and seq <= self._announced[index - 1].run.last):
            if not self._awaits_files:
                self._emit_delivered(run, size, marker)
            self._announce(_Announced(run, marker, size if self._awaits_files else None))

    @property
    def _awaits_files(self) -> bool:
        """Whether its files are read, or may be once a poll has listed it."""
        return self.blocks is not None or (not self.created and self.config.get("storage") == "file")

    def _emit_delivered(self, run: Run, size: int, headers: _Headers) -> None:
        t = max(0.0, run.since - self._tape.started)
        self._emit_store(t, run.last, subject=run.subject, size=size, headers=list(headers.items()))

    def _announce(self, announced: _Announced) -> None:
        """Keep messages until it is their turn. That is at once, unless files or earlier ones are awaited."""
        if announced.run.last > self.ledger.last and len(self._announced) < MAX_ANNOUNCED:
            insort(self._announced, announced, key=_first)
        if self.blocks is None and (self.ledger.evidence.rules.has_limit or not self._awaits_files):
            self.add_announced()

    def add_announced(self, last: float = math.inf, *, is_gone: bool = False) -> None:
        """Add the announced messages up to sequence `last` to the ledger, as long as none is missing."""
        ledger, done = self.ledger, 0
        for announced in self._announced:
            run = announced.run
            if run.first > ledger.last + 1 or ledger.last >= last:
                break
            if last == math.inf and run.until > self._polled_at and ledger.would_discard(run):
                break  # its consumer's advisory may still be on its way, and the next poll will tell
            if run.last > ledger.last:
                if announced.size is not None:
                    self._emit_delivered(run, announced.size, announced.headers)
                run = run.cut(ledger.last + 1, int(min(run.last, last)))
                is_split = run.subject and ledger.evidence.rules.max_msgs_per_subject and run.count > 1
                self._bulk_end = run.last if run.count > 1 else self._bulk_end
                if not (run.was_kept and self._add_plain(run, run.until)):
                    for part in run.split(range(run.first, run.last + 1)) if is_split else [run]:
                        self._add(part, announced.headers, is_gone=is_gone)
            done += announced.run.last <= ledger.last
        del self._announced[:done]

    def _add(self, run: Run, headers: _Headers, *, is_gone: bool = False, hint: str = "") -> None:
        """Add the next messages to the ledger, with what their headers remove."""
        ledger = self.ledger
        ledger.add(run, is_gone=is_gone, hint=Cause(hint, run.until) if hint else None)
        self._newest, self._known_at = max(self._newest, run.since), max(self._known_at, run.until)
        if headers:
            if rollup := headers.get("Nats-Rollup"):
                if rollup != "sub" or run.subject:
                    ledger.roll_up(
                        run.subject if rollup == "sub" else "", Cause("rollup", run.until, run.last)
                    )
                else:
                    ledger.evidence.unread = run.last
            if headers.get("Nats-Schedule-Next") == "purge" and (schedule := headers.get("Nats-Scheduler")):
                ledger.roll_up(schedule, Cause("deleted", run.until, run.last))

    def _fill(self, last: int, until: float, *, is_gone: bool = False) -> None:
        """Add all sequences up to `last`, which existed by unix time `until`, whether announced or not.

        With `is_gone` they are vacant. Otherwise those that must have had a message get a Store.
        """
        ledger, start = self.ledger, self.ledger.last + 1
        while ledger.last < last:
            self.add_announced(last, is_gone=is_gone)
            following = self._announced[0].run if self._announced else None
            end = min(last, following.first - 1) if following else last
            if ledger.last < end:
                run = self._assume(end, min(until, following.until) if following else until)
                jump = ledger.evidence.find_jump(run)
                run = run.cut(0, jump.below - 1) if jump and jump.below else run
                is_described = self._add_plain(run, min(run.until, jump.at) if jump else run.until)
                if not is_described:
                    self._add(run, {}, is_gone=is_gone)
                if not is_gone and not is_described and ledger.evidence.may_skip(run):
                    ledger.unconfirmed.append(run)
                elif not is_gone:
                    self._emit_store(self._tape.now(), run.last, run.count)
        if is_gone and start <= last:
            ledger.vacate(start, last, time.time())

    def _add_plain(self, run: Run, before: float) -> bool:
        """Add a run's messages from their publishes before a unix time; return whether those are known."""
        publishes = (
            [] if self.blocks else self._plain.take(self.config, run.count, before - self._tape.started)
        )
        if run.subject and publishes and publishes[0].subject != run.subject:
            return False
        self._bulk_end = run.last if run.count > 1 else self._bulk_end
        for seq, publish in enumerate(publishes, run.first):
            since, headers = self._tape.started + publish.t, dict(publish.headers)
            since, until = max(since, run.since), min(run.until, max(since, run.since) + PLAIN_LAG)
            self._add(
                _describe(seq, since, until, *self._measure(publish.subject, publish), headers), headers
            )
        return bool(publishes)

    def _assume(self, last: int, until: float) -> Run:
        """Return the run from the ledger's next sequence to `last`, of which nothing has been seen."""
        first = self.ledger.last + 1
        if not self.config.get("mirror"):
            earlier = (report.requested for report in self.ledger.reports if report.last < first)
            return Run(first, last, min(until, max([self._newest, *earlier])), until, is_assumed=True)
        # A mirror keeps the times of the originals, and skips nothing that its origin still has.
        originals = self.origin.ledger.contents.list_within(first, last) if self.origin else []
        is_complete = sum(run.count for run in originals if not run.is_doubtful) > last - first
        since = min(run.since for run in originals) if is_complete else 0.0
        return Run(first, last, since, until, is_assumed=not is_complete)

    # --- reports -----------------------------------------------------------------------------

    def add_report(self, report: Report) -> None:
        """Take note of the stream's counters, and append the Stores that earlier reports imply."""
        ledger, self._polled_at = self.ledger, report.requested
        self.read_files()
        previous = ledger.reports[-1] if ledger.reports else None
        is_short = report.last < ledger.last and previous and previous.last == report.last
        self._short_reports = self._short_reports + 1 if is_short else 0
        # A report may lag behind newer messages, but a leader has applied all older ones before it reports.
        following = ledger.contents.find_from(report.last + 1)
        existed_at = min(self._known_at, following.until if following else math.inf)
        if existed_at < self.restarted < report.requested or (
            self._short_reports > 2 and time.monotonic() - self.moved_at > LEADER_GRACE
        ):
            self._emit_lost(report.last + 1)
        if self.blocks is not None and self.blocks.has_more:
            return
        if self.blocks is not None:
            self._fill(min(report.last, report.first - 1), report.received, is_gone=True)
        if ledger.reports and previous:  # by now, their PubAcks would have arrived
            self._fill(min(previous.last, report.last), previous.received)
        if self.blocks is None:
            self.add_announced()
        ledger.reports.append(report)

    def _emit_lost(self, first: int) -> None:
        """Append a Drop "lost" for the sequences from `first` on, if any. The stream reuses them."""
        if first <= self.ledger.last:
            self.settle(is_final=True)
            self._emit_drops([self.ledger.truncate(first, self.restarted)])
            self._announced = [each for each in self._announced if each.run.until > self.restarted]
            self._read, self._bulk_end, self._short_reports = min(self._read, first - 1), 0, 0

    # --- files -------------------------------------------------------------------------------

    def read_files(self) -> None:
        """Read about READ_SIZE bytes of new block records into the ledger, and append their Store events.

        Messages above the rate allowance are only counted. A file in an unexpected format switches the stream
        to events and reports. Does nothing without a block reader, or if the stream was recreated.
        """
        blocks, ledger = self.blocks, self.ledger
        if blocks is None or not blocks.was_created_at(self.created):
            return  # the next report will show that
        try:
            records = blocks.read(READ_SIZE)
        except ValueError:
            self.follow(self.leader, None)
            return
        for raw in records:
            if raw.kind == MESSAGE and raw.seq <= self._read:
                run = ledger.contents.find_from(raw.seq)
                if run is not None and run.first <= raw.seq and raw.at / 1e9 > run.until:
                    self._emit_lost(raw.seq)
        new = sum(raw.kind == MESSAGE and raw.seq > self._read for raw in records)
        counted = new - self._allowance.take(new, time.monotonic(), has_more=blocks.has_more)
        bulk, now = list[RawRecord](), time.time()
        for raw in records:
            is_new = raw.kind == MESSAGE and raw.seq > self._read
            if bulk and not (is_new and counted and raw.seq == bulk[-1].seq + 1):
                self._add_bulk(bulk)
                bulk = []
            if not is_new:
                self._add_vacant(raw, now)
            elif counted and raw.seq > ledger.last:
                bulk.append(raw)
            else:
                self._add_message(raw)
            counted -= is_new and counted > 0
            self._read = max(self._read, raw.seq)
        if bulk:
            self._add_bulk(bulk)
        self.add_announced(ledger.last)
        self._announced = [each for each in self._announced if each.run.last > ledger.last]

    def _add_vacant(self, raw: RawRecord, now: float) -> None:
        """Apply a record that is no new message: a tombstone, or a placeholder."""
        rules = self.ledger.evidence.rules
        hint = SKIPPED if rules.is_mirror else "no interest" if rules.retention == "interest" else ""
        if raw.kind == ERASED and hint and raw.seq > self.ledger.last:
            self._fill(raw.seq - 1, now, is_gone=True)
            self._add(Run(raw.seq, raw.seq, self._newest, now, ttl=0.0), {}, hint=hint)
        elif raw.kind != MESSAGE:
            self._fill(raw.seq, now, is_gone=True)
            self.ledger.vacate(raw.seq, raw.seq, now)

    def _add_message(self, raw: RawRecord) -> None:
        """Append a Store for one record, and add it to the ledger, or correct what its PubAck has added."""
        message, at = decode_message(raw), raw.at / 1e9
        is_new = raw.seq > self.ledger.last
        if is_new or self.ledger.contents.list_within(raw.seq, raw.seq):  # otherwise the tape has its Drop
            self._fill(raw.seq - 1, self._date_copy(at), is_gone=True)
            fields = message._asdict()
            self._emit_store(max(0.0, self._date_stamp(at)), raw.seq, size=raw.size, **fields)
        headers = dict(message.headers)
        run = _describe(raw.seq, at, at, message.subject, raw.length, headers, was_kept=True)
        if is_new:
            self._add(run, headers)
        else:  # the server may have raised the TTL that the publisher asked for
            self.ledger.contents.update(raw.seq, raw.seq, ttl=run.ttl)

    def _add_bulk(self, records: list[RawRecord]) -> None:
        """Append one Store for consecutive records, and add them with the details that the rules need."""
        rules, last = self.ledger.evidence.rules, records[-1]
        self._fill(records[0].seq - 1, self._date_copy(records[0].at / 1e9), is_gone=True)
        t, size = max(0.0, self._date_stamp(last.at / 1e9)), sum(raw.size for raw in records)
        self._emit_store(t, last.seq, len(records), size=size)
        needs_headers = rules.allows_ttl or rules.allows_rollup or rules.allows_schedules
        needs_subjects = needs_headers or rules.max_msgs_per_subject or rules.retention == "interest"

        def find_kind(raw: RawRecord) -> tuple[str, int, int]:
            """Return what the records of one run share: a subject, a length, and a single one's sequence."""
            subject, _, headers = decode_message(raw) if needs_subjects else ("", b"", [])
            is_single = rules.max_msgs_per_subject or (headers and needs_headers)
            return subject, raw.length if rules.max_bytes else 0, raw.seq if is_single else 0

        for (subject, length, single), alike in groupby(records, find_kind):
            first, *others = alike
            since, end = first.at / 1e9, others[-1] if others else first
            if single:
                headers = dict(decode_message(first).headers)
                self._add(_describe(single, since, since, subject, length, headers, was_kept=True), headers)
            else:
                until = max(since, end.at / 1e9)
                self._add(Run(first.seq, end.seq, since, until, subject, length, 0.0, was_kept=True), {})

    def _date_copy(self, at: float) -> float:
        """Return the unix time by which a message with the timestamp `at` was stored."""
        return time.time() if self.config.get("mirror") else at

    def _date_stamp(self, at: float) -> float:
        """Return the tape seconds by which the server had stamped a message with the Unix time `at`."""
        t = at - self._tape.started
        return max(t, min(t + SERVER_CLOCK_STEP, self._tape.now()))

    # --- events ------------------------------------------------------------------------------

    def settle(self, grace: float = 0.0, *, is_final: bool = False) -> None:
        """Append the Drops that are ready, and the Stores that a report has confirmed; see the ledger."""
        self._emit_drops(self.ledger.settle(time.time(), grace, is_final=is_final))
        for run in self.ledger.take_confirmed():
            self._emit_store(self._tape.now(), run.last, run.count)

    def end(self, by: float) -> None:
        """Append the last events of a stream that was gone by this tape time, and can no longer be read."""
        self._polled_at, self._ended_by = math.inf, by
        self.add_announced()
        self.settle(is_final=True)

    def _emit_store(self, t: float, seq: int, count: int = 1, **fields: Any) -> None:
        """Append a Store at tape time `t` for `count` messages that end at `seq`."""
        self._bulk_end = seq if count > 1 else self._bulk_end
        self._tape.append(
            Store(t=t, source="streams", place=self.leader, stream=self.name, seq=seq, count=count, **fields)
        )

    def _emit_drops(self, removals: list[Removal]) -> None:
        """Append a Drop for each removal. Above MAX_DROPS they are merged, and if need be only counted."""
        if len(removals) > MAX_DROPS:
            singles = [each for each in removals if each.cause.by > self._bulk_end]
            removals = _summarize(each for each in removals if each.cause.by <= self._bulk_end) + singles
        for seq, last, count, (why, at, by) in removals:
            self.dropped_at = self._tape.now()
            is_dated = at and (why == LOST or time.time() - at < RECENT)
            self._tape.append(
                Drop(
                    t=min(self._date_stamp(at) if is_dated else self.dropped_at, self._ended_by - 1e-6),
                    by=by,
                    source="streams",
                    place=self.leader,
                    how="observed" if why == "purged" or (why == "deleted" and (at or by)) else "inferred",
                    why=why,
                    stream=self.name,
                    seq=seq,
                    last=last if last > seq else 0,
                    count=count,
                )
            )


def _summarize(removals: Iterable[Removal]) -> list[Removal]:
    """Return at most MAX_DROPS removals: without their times, or else only a count for each cause."""
    merged = merge_removals(each._replace(cause=Cause(each.cause.why)) for each in removals)
    if len(merged) <= MAX_DROPS:
        return merged
    counts = Counter[Cause]()
    for removal in merged:
        counts[removal.cause] += removal.number
    return [Removal(0, 0, count, cause) for cause, count in counts.items()]


def _describe(
    seq: int,
    since: float,
    until: float,
    subject: str,
    length: int,
    headers: _Headers,
    *,
    was_kept: bool = False,
) -> Run:
    """Return the run of a single message whose headers are known."""
    ttl = parse_ttl(headers.get("Nats-TTL", "")) if headers else 0.0
    return Run(seq, seq, since, until, subject, length, ttl, "Nats-Marker-Reason" in headers, was_kept)
