"""Event source for the outcome of JetStream deliveries: acks on $JS.ACK.> and consumer state files."""

from __future__ import annotations

import asyncio
import contextlib
import math
import time
from collections.abc import Callable
from typing import Any, Literal

import nats.errors
from nats.aio.msg import Msg

from natslab._util.times import unix_time
from natslab.clients.records import Delivered
from natslab.clients.registry import ClientRegistry
from natslab.errors import NatslabError
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config.tenancy import split_watched, watch_prefix
from natslab.servers.process.server import StateChange
from natslab.sources.ack_body import parse_ack_body
from natslab.sources.ack_domains import DomainResolver
from natslab.sources.ack_subject import Attempt, list_patterns, parse
from natslab.sources.attempts import AttemptTracker
from natslab.sources.cluster_subscription import ClusterSubscription, SubjectListener
from natslab.sources.consumer_file import ConsumerState, StateFile
from natslab.sources.leader_reports import AssetReport, MergedReport
from natslab.sources.monitor import Monitor
from natslab.sources.stream_events import deleted_consumer_stream, deleted_stream
from natslab.sources.stream_files import VERSIONS
from natslab.sources.tracked_consumer import (
    MAX_ENTRIES,
    TrackedConsumer,
    matches_report,
    read_sequences,
)
from natslab.tape.event import MAX_ACK_BODY, Ack, Deliver, Snap
from natslab.tape.tape import Tape

BATCH_DELAY = 0.01  # seconds for which acks are batched before they are emitted, as traces are
SAMPLE_WAIT = 0.005  # seconds in which the server's latency sample for an ack may still arrive
POLL_INTERVAL = 0.1  # seconds between reads of the state files
GRACE = 0.05  # seconds after ack_wait in which an ack may still be on its way to us
INFER_AFTER = 0.25  # seconds after which an unreported delivery is attributed to an external client
FORGET_AFTER = 5.0  # seconds after which a consumer that no server reports is forgotten
MAX_INFERRED = 200  # deliveries to external clients that are inferred at a time
OVERLAP = 1.0  # seconds in which two subscriptions may receive the same ack
FILE_LAG = 1.0  # seconds in which a state file may still be outdated after a reset or an election
ACK_TRANSIT = 1.0  # seconds in which an ack may still be on its way to the leader

_ALL_ACKS = "*.$JS.ACK.>"  # the first token stands for the account
Verb = Literal["nak", "term"]
_Key = tuple[str, str]  # stream, consumer


class AckSource:
    """Event source that appends Ack, inferred Deliver and Snap "pending" events to the tape.

    Each ack, nak, term and wpi that a client sends becomes an Ack. A consumer with more than 2 000 of them a
    second is throttled (not subscribed to) until it slows down; `singly` is then False in its Snap "pending".
    That Snap holds the consumer's state file, and is appended when the file changes. The terms of a throttled
    consumer are still known from their advisories, and are appended together as a Snap "announced".

    No server announces `consumer reset`. The Snap "reset" is appended when consumer sequences start over.

    Two events are inferred: an Ack "expired" when ack_wait (or backoff) has passed, and a Deliver that only
    the state file or an ack reveals, because its client is external or too fast to report singly. A client
    that was not reading for a while reports its own Deliver later; (stream, consumer, cseq) identifies it.
    """

    def __init__(self, fleet: Fleet, registry: ClientRegistry, tape: Tape, monitor: Monitor) -> None:
        self._fleet = fleet
        self._registry = registry
        self._tape = tape
        self._monitor = monitor
        self.domains = DomainResolver(fleet, registry, monitor)
        # One subscription for all consumers; while any is throttled, one for each of the others.
        self._subscriber = ClusterSubscription(fleet, fleet.watcher_client)
        self._wildcard_sub: SubjectListener | None = None
        self._consumer_subs: dict[str, SubjectListener] = {}  # by subject
        self._resubscribing = False
        self._overlap_until = 0.0  # until then, both the old and the new subscription may get an ack
        self._overlap_acks: set[tuple[str, bytes]] = set()  # acks received during the overlap
        self._buffer: list[tuple[float, str, Attempt, bytes]] = []
        self._timer: asyncio.TimerHandle | None = None
        self._consumers: dict[_Key, TrackedConsumer] = {}
        self._latencies: dict[tuple[str, str, int], float] = {}
        self._tape_position = 0  # tape position processed so far
        self._up_since: dict[str, float] = {}  # Running servers -> start time, tape seconds.
        self._frozen: set[str] = set()
        self._cleanups: list[Callable[[], None]] = []
        self._task: asyncio.Task[None] | None = None
        self._stopped = False

    async def start(self) -> None:
        """Subscribe to all acks and start polling state files. Raises ServerError if no server responds.

        Also registers listeners for monitor reports and server state changes.
        """
        self._stopped = False
        self._tape_position = self._tape.head
        self._tape.order.find_awaited = self._find_awaited
        self._wildcard_sub = await self._subscriber.subscribe(_ALL_ACKS, self._on_ack)
        for server in self._fleet.servers.values():
            if server.state in ("up", "lame duck"):
                self._up_since[server.name] = self._tape.now()
        self._cleanups += [
            self._monitor.add_listener(self._on_report),
            self._fleet.listen(self._on_server_change),
        ]
        self._task = asyncio.create_task(self._run())

    async def stop(self) -> None:
        """Unsubscribe, remove the listeners, stop polling, and append the buffered acks to the tape."""
        self._stopped = True
        for cleanup in self._cleanups:
            cleanup()
        self._cleanups.clear()
        await self._subscriber.stop()
        self._wildcard_sub = None
        self._consumer_subs.clear()
        if self._task is not None:
            self._task.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await self._task
            self._task = None
        self.flush()

    # --- acks on $JS.ACK.> -------------------------------------------------------------------

    async def _on_ack(self, msg: Msg) -> None:
        """Buffer an ack message for the tape, or throttle its consumer if that exceeds the rate limit.

        Malformed subjects, duplicates and acks of throttled consumers are ignored. Throttling flushes the
        buffer, reads the consumer's state file and updates the subscriptions.
        """
        now = time.time()
        account, reply = split_watched(msg.subject)
        attempt = parse(reply)
        if attempt is None:
            return
        label = self._fleet.topology.stream_label(account, attempt.stream)
        if (stream := self.domains.resolve_ack(label, attempt.consumer, reply)) is None:
            return  # the counters and advisories of each domain show its effect
        attempt = attempt._replace(stream=stream)
        tracked = self._track(attempt.stream, attempt.consumer)
        if tracked.throttled:
            return
        if time.monotonic() < self._overlap_until:
            if (reply, msg.data) in self._overlap_acks:
                return
            self._overlap_acks.add((reply, msg.data))
        elif self._overlap_acks:
            self._overlap_acks.clear()
        if not tracked.count_ack(now):
            self.flush()  # while the deliveries of the waiting acks are still known
            tracked.throttled = True
            self._read_state_file((attempt.stream, attempt.consumer))
            await self._update_subscriptions()
            return
        self._buffer.append((now, reply, attempt, msg.data))
        self._schedule_flush()

    async def _update_subscriptions(self) -> None:
        """Subscribe to the acks of all consumers or, while any is throttled, of each unthrottled one.

        Other subscriptions are dropped, and acks are deduplicated for OVERLAP seconds. Does nothing if they
        are already right or being updated. Connection errors are ignored; the next poll retries.
        """
        throttled = any(tracked.throttled for tracked in self._consumers.values())
        keys = [key for key, tracked in self._consumers.items() if throttled and not tracked.throttled]
        wanted = {subject for key in keys for subject in self._list_ack_subjects(key)}
        if self._resubscribing or (
            throttled == (self._wildcard_sub is None) and wanted == self._consumer_subs.keys()
        ):
            return
        self._resubscribing = True
        self._overlap_acks.clear()
        try:
            # Subscribe first: some acks then arrive twice for a moment, but none is missed.
            self._overlap_until = math.inf
            for subject in wanted - self._consumer_subs.keys():
                listener = await self._subscriber.subscribe(subject, self._on_ack, wait=False)
                self._consumer_subs[subject] = listener
            if not throttled and self._wildcard_sub is None:
                self._wildcard_sub = await self._subscriber.subscribe(_ALL_ACKS, self._on_ack, wait=False)
            for subject in self._consumer_subs.keys() - wanted:
                self._subscriber.unsubscribe(self._consumer_subs.pop(subject))
            if throttled and self._wildcard_sub is not None:
                wildcard, self._wildcard_sub = self._wildcard_sub, None
                self._subscriber.unsubscribe(wildcard)
        except (NatslabError, nats.errors.Error, OSError):
            pass  # retried at the next poll
        finally:
            self._resubscribing = False
            self._overlap_until = time.monotonic() + OVERLAP

    def _list_ack_subjects(self, key: _Key) -> list[str]:
        """Return the subjects on which LAB receives the acks of one consumer, given its name on the tape."""
        label = self.domains.remove_domain(key[0])
        stream, _, account = label.rpartition("@")
        if account not in self._fleet.accounts.application_accounts or not stream:
            stream, account = label, self._fleet.topology.default_account
        return [f"{watch_prefix(account)}.{pattern}" for pattern in list_patterns(stream, key[1])]

    def _schedule_flush(self) -> None:
        """Schedule `_on_timer` in BATCH_DELAY seconds, unless it is already scheduled."""
        if self._timer is None:
            self._timer = asyncio.get_running_loop().call_later(BATCH_DELAY, self._on_timer)

    def _on_timer(self) -> None:
        """Append the buffered acks older than SAMPLE_WAIT to the tape, and reschedule if any remain.

        The clients' pending reports are appended first.
        """
        self._timer = None
        self._registry.flush()  # the delivery comes before its ack
        self._emit_until(time.time() - SAMPLE_WAIT)
        if self._buffer:
            self._schedule_flush()

    def flush(self) -> None:
        """Append all buffered acks to the tape, after the clients' pending reports.

        If no ack is buffered, the reports are not flushed either.
        """
        if self._buffer:
            self._registry.flush()
            self._emit_until(time.time())

    def _find_awaited(self) -> float:
        """Return the tape time of the oldest ack that a client has just sent and the tape lacks, or inf."""
        oldest = time.time() - INFER_AFTER
        written = (at for at, _ in tuple(self._registry.written_acks) if at > oldest)
        return min(written, default=math.inf) - self._tape.started

    def flush_unsampled(self) -> None:
        """Like `flush`, unless a buffered ack may still get a latency sample."""
        self._read_tape()
        if not any(self._track(*attempt[:2]).is_sampled for _, _, attempt, _ in self._buffer):
            self.flush()

    def record_latency(self, stream: str, consumer: str, cseq: int, seconds: float) -> None:
        """Store the ack latency that the server sampled for a delivery; it becomes that Ack's `took`.

        Only the newest MAX_ENTRIES samples are kept.
        """
        self._latencies[stream, consumer, cseq] = seconds
        while len(self._latencies) > MAX_ENTRIES:
            del self._latencies[next(iter(self._latencies))]

    def before_delivery(self, attempt: Attempt, delivery: Delivered) -> None:
        """Before a redelivery goes on the tape, append the previous attempt's buffered Ack or expiry.

        Before a message's first delivery, append only a Snap "reset", if the delivery reveals one.
        """
        if attempt.cseq == 1:
            self._emit_until(delivery.at)
            self._read_tape()
            key = attempt.stream, attempt.consumer
            if (deleted_at := self._track(*key).deleted_at) < delivery.at - self._tape.started:
                self._replace(key, deleted_at)  # the advisory of the new one's creation is still buffered
            elif self._track(*key).starts_over(attempt, delivery.client):
                self._emit_reset(key, attempt.seq, delivery.at - self._tape.started)
        if attempt.attempt < 2:
            return
        self._read_tape()
        self._emit_earlier_acks(attempt)
        self._read_tape()
        tracked = self._consumers.get((attempt.stream, attempt.consumer))
        previous = tracked.attempts.open.get(attempt.seq) if tracked is not None else None
        at = delivery.at - self._tape.started
        if tracked is None or previous is None or previous.expired or previous.attempt >= attempt.attempt:
            return
        if previous.due <= at + GRACE:  # otherwise it was nak'd, and the nak has yet to arrive
            self._emit_expiry(attempt.stream, attempt.consumer, tracked, previous.seq, min(previous.due, at))

    def _emit_reset(self, key: _Key, seq: int, t: float) -> None:
        """Forget a consumer's deliveries, and append a Snap "reset": from tape time `t` it resumes at `seq`.

        Its state file is emitted again at the next read.
        """
        tracked = self._consumers[key]
        tracked.attempts = AttemptTracker()
        tracked.attempts.configure(tracked.report.get("config") or {})
        tracked.answers.clear()
        tracked.announcements.terms.clear()
        tracked.unreported.clear()
        tracked.forget_progress()
        tracked.floor, tracked.state, tracked.first_delivery, tracked.reset_at = (0, 0), None, None, t
        if tracked.file is not None:
            tracked.file.invalidate()
        data = {"stream": key[0], "consumer": key[1], "seq": seq}
        self._tape.append(
            Snap(t=t, source="acks", place=tracked.leader, how="inferred", what="reset", data=data)
        )

    def _emit_earlier_acks(self, attempt: Attempt) -> None:
        """Move the buffered acks for earlier attempts of this message to the tape."""
        earlier = [
            ack
            for ack in self._buffer
            if ack[2][:2] == attempt[:2] and ack[2].seq == attempt.seq and ack[2].cseq < attempt.cseq
        ]
        for ack in earlier:
            self._buffer.remove(ack)
            self._emit_ack(*ack)

    def handle_advisory(
        self, t: float, stream: str, consumer: str, seq: int, cseq: int, tries: int, verb: Verb, reason: str
    ) -> None:
        """Append an Ack for a nak or term advisory, unless it was already emitted.

        An inferred Deliver is appended first if the delivery is unknown. `t` is in tape seconds. Counts
        towards the consumer's ack rate and may move its ack floor. Over the rate limit, a term is kept for
        the next Snap "announced" instead.
        """
        tracked = self._track(stream, consumer)
        tracked.announcements.may_redeliver |= verb == "nak"
        if (cseq, verb) in tracked.answers:
            return
        tracked.answers.append((cseq, verb))
        if tracked.throttled or not tracked.count_ack(time.time()):
            if verb == "term" and tracked.apply_to_floor(verb, seq, cseq):
                tracked.announcements.terms.append((seq, tries, reason[:MAX_ACK_BODY]))
            return
        self._read_tape()
        if not tracked.attempts.has_seen(cseq):
            self._infer_delivery(stream, consumer, tracked, seq, cseq, tries, t)
        self._tape.append(
            Ack(
                t=t,
                source="acks",
                place=tracked.leader,
                stream=stream,
                consumer=consumer,
                seq=seq,
                cseq=cseq,
                attempt=tries,
                verb=verb,
                reason=reason,
                ignored=not tracked.apply_to_floor(verb, seq, cseq),
            )
        )

    def _emit_until(self, end: float) -> None:
        """Move the buffered acks received up to unix time `end` to the tape."""
        count = 0
        while count < len(self._buffer) and self._buffer[count][0] <= end:
            count += 1
        ready, self._buffer = self._buffer[:count], self._buffer[count:]
        if ready:
            self._read_tape()
        for ack in ready:
            self._emit_ack(*ack)

    def _emit_ack(self, at: float, reply: str, attempt: Attempt, body: bytes) -> None:
        """Append an Ack for an ack message received at unix time `at`; ignore an unrecognised body.

        An inferred Deliver is appended first if the delivery is unknown. Also consumes the delivery's latency
        sample, may move the ack floor, and records a nak or term so that its advisory is not emitted too.
        """
        fields = parse_ack_body(body)
        if fields is None:
            return
        t = at - self._tape.started
        tracked = self._track(attempt.stream, attempt.consumer)
        with contextlib.suppress(ValueError, IndexError):  # a client's thread may append meanwhile
            self._registry.written_acks.remove((self._registry.ack_times.get(reply, at), reply))
        # Our copy can arrive after the deliveries that the ack has allowed.
        sent = self._registry.ack_times.get(reply, at) - self._tape.started
        if max(t - ACK_TRANSIT, self._up_since.get(tracked.leader, 0.0)) < sent < t:
            t = sent
            self._read_tape()
            current = tracked.attempts.open.get(attempt.seq)
            if current and current.cseq == attempt.cseq and not current.expired and current.due < t:
                self._emit_expiry(attempt.stream, attempt.consumer, tracked, attempt.seq, current.due)
        stream, consumer, tries, seq, cseq = attempt[:5]
        if not tracked.attempts.has_seen(cseq):
            self._infer_delivery(stream, consumer, tracked, seq, cseq, tries, t)
        if fields["verb"] in ("nak", "term"):
            tracked.answers.append((cseq, fields["verb"]))
        client = self._registry.ackers.get(reply, "")
        self._tape.append(
            Ack(
                t=t,
                source="acks",
                place=tracked.leader,
                stream=stream,
                consumer=consumer,
                seq=seq,
                cseq=cseq,
                attempt=tries,
                client=client,
                took=self._latencies.pop((stream, consumer, cseq), 0.0),
                wire=body.decode(errors="replace")[:MAX_ACK_BODY],
                ignored=not tracked.apply_to_floor(fields["verb"], seq, cseq),
                **fields,
            )
        )

    def _infer_delivery(
        self, stream: str, consumer: str, tracked: TrackedConsumer, seq: int, cseq: int, tries: int, t: float
    ) -> None:
        """Record a delivery that no client reported, and append an inferred Deliver at tape time `t`."""
        tracked.attempts.add_delivery(seq, cseq, tries, t, "")
        self._tape.append(
            Deliver(
                t=t,
                source="acks",
                place=tracked.leader,
                how="inferred",
                stream=stream,
                consumer=consumer,
                seq=seq,
                cseq=cseq,
                attempt=tries,
            )
        )

    def _emit_expiry(self, stream: str, consumer: str, tracked: TrackedConsumer, seq: int, t: float) -> None:
        """Mark the pending attempt for `seq` as expired, and append an inferred Ack "expired" at `t`."""
        attempt = tracked.attempts.open[seq]
        tracked.attempts.apply_ack(seq, "expired", t)
        self._tape.append(
            Ack(
                t=t,
                source="acks",
                place=tracked.leader,
                how="inferred",
                stream=stream,
                consumer=consumer,
                seq=seq,
                cseq=attempt.cseq,
                attempt=attempt.attempt,
                verb="expired",
                client=attempt.client,
            )
        )

    # --- tape events and monitor reports -----------------------------------------------------

    def _track(self, stream: str, consumer: str) -> TrackedConsumer:
        """Return the tracking state of a consumer, creating it if the consumer is new."""
        tracked = self._consumers.get((stream, consumer))
        if tracked is None:
            tracked = self._consumers[stream, consumer] = TrackedConsumer(self._tape.now())
        return tracked

    def _read_tape(self) -> None:
        """Apply the tape's new Deliver and Ack events to the consumers' pending attempts.

        Advances the read position and starts tracking new consumers. Ignored acks and deliveries of throttled
        consumers are skipped. An observed delivery with cseq 1 resets the ack floor.
        """
        head = self._tape.head
        if head == self._tape_position:
            return
        events = self._tape.between(self._tape_position, head)
        self._tape_position = head
        for event in events:
            if isinstance(event, Deliver):
                tracked = self._track(event.stream, event.consumer)
                if event.cseq == 1:
                    tracked.first_delivery = event
                if event.how == "observed":
                    tracked.delivered_at = min(tracked.delivered_at, event.t)
                if tracked.throttled:
                    continue
                if event.cseq == 1 and event.how == "observed":
                    tracked.floor = (0, 0)  # a reset consumer counts from 1 again, before any report shows it
                tracked.attempts.add_delivery(event.seq, event.cseq, event.attempt, event.t, event.client)
            elif isinstance(event, Ack) and not event.ignored:
                tracked = self._track(event.stream, event.consumer)
                tracked.attempts.apply_ack(event.seq, event.verb, event.t, below=tracked.ack_all)
                tracked.last_ack_at = max(tracked.last_ack_at, event.t)
            elif isinstance(event, Snap) and event.what == "consumer" and "config" in event.data:
                key = event.data["stream"], event.data["name"]
                if event.source == "advisories" and self._track(*key).deleted_at <= event.t:
                    self._replace(key, event.t)
                self._track(*key).configure(event.data["config"])
            elif stream := deleted_stream(event) or deleted_consumer_stream(event):
                self._note_deletion(stream, getattr(event, "data", {}).get("consumer", ""), event.t)

    def _replace(self, key: _Key, t: float) -> None:
        """Forget a deleted consumer, because a new one has had its name since tape time `t` or later."""
        del self._consumers[key]
        self._track(*key).replaced_at = t

    def _note_deletion(self, stream: str, consumer: str, t: float) -> None:
        """Mark a consumer, or with "" all of a stream, as deleted. Its last acks may still arrive."""
        for key, tracked in self._consumers.items():
            is_older = unix_time(tracked.created) - self._tape.started < t and tracked.replaced_at < t
            if key[0] == stream and consumer in ("", key[1]) and is_older:
                tracked.deleted_at = t

    def _on_report(self, report: MergedReport) -> None:
        """Update the tracked consumers from a monitor report; drop those deleted or never reported.

        May append a Snap "pending" for lost acks. An unreported consumer is dropped after FORGET_AFTER.
        """
        self._read_tape()
        for asset in report.present:
            if len(asset.key) > 1:
                self._update_consumer(asset)
        gone = set(report.gone)
        cutoff = (
            self._tape.now() - FORGET_AFTER
        )  # by then a consumer that was acked is either reported or gone
        for key, tracked in tuple(self._consumers.items()):
            is_replaced = tracked.replaced_at > -math.inf and not tracked.created
            if (key in gone and not is_replaced) or (not tracked.created and tracked.first_seen < cutoff):
                del self._consumers[key]

    def _update_consumer(self, asset: AssetReport) -> None:
        """Update a tracked consumer's config, ack floor, leader and throttling from its leader's report.

        Appends a Snap "pending" if acks turn out to be lost. A new or recreated consumer gets fresh tracking
        state. Without a state file, old open attempts are dropped once the report has no pending acks.
        """
        key, info = (asset.key[0], asset.key[1]), asset.info
        tracked = self._consumers.get(key)
        if tracked is not None and asset.requested < tracked.replaced_at and not tracked.created:
            return  # it may be about the deleted one
        if tracked is None or tracked.created not in ("", asset.created):
            tracked = self._consumers[key] = TrackedConsumer(self._tape.now())
        tracked.configure(info.get("config") or {})
        tracked.report, tracked.reported_at = info, asset.requested
        floor = read_sequences(info, "ack_floor")
        # A report can be older than the newest acks; after a reset the consumer counts from 1 again.
        recent = self._tape.now() - tracked.last_ack_at < ACK_TRANSIT
        tracked.floor = (
            max(tracked.floor, floor)
            if recent and read_sequences(info, "delivered") >= tracked.floor
            else floor
        )
        if not tracked.created:
            tracked.created, tracked.leader, tracked.leader_since = (
                asset.created,
                asset.leader,
                asset.leader_since,
            )
            tracked.file = self._find_state_file(asset)
        elif (tracked.leader, tracked.leader_since) != (asset.leader, asset.leader_since):
            self._change_leader(tracked, asset)
        self._check_reset(key, tracked, asset.requested)
        self._check_lost_acks(key, tracked)
        tracked.announcements.apply_report(info, asset.requested + self._tape.started, time.time())
        self._emit_announcements(key, tracked)
        if tracked.file is None and not info.get("num_ack_pending"):
            tracked.attempts.discard_before(self._tape.now() - FORGET_AFTER)
        if tracked.sample_is_slow(time.monotonic()) and tracked.throttled and tracked.reported_throttled:
            tracked.throttled = False

    def _check_reset(self, key: _Key, tracked: TrackedConsumer, requested: float) -> None:
        """Append a Snap "reset" if the report that was requested at this tape time has gone backwards."""
        if requested < tracked.reset_at:
            return
        self._read_tape()
        cseq = read_sequences(tracked.report, "delivered")[0]
        if cseq < tracked.reported_cseq or (not cseq and tracked.delivered_at < requested):
            self._emit_reset(key, read_sequences(tracked.report, "ack_floor")[1] + 1, requested)
        tracked.reported_cseq = cseq

    def _change_leader(self, tracked: TrackedConsumer, asset: AssetReport) -> None:
        """Switch a consumer to its newly elected leader's state file, and reset it as after a restart.

        The new leader is recorded; the reset is skipped if the time of its election is unknown.
        """
        tracked.leader, tracked.leader_since, tracked.moved_at = (
            asset.leader,
            asset.leader_since,
            time.monotonic(),
        )
        tracked.file = self._find_state_file(asset)
        self._read_tape()
        tracked.forget_progress()  # a new leader may remember less
        tracked.announcements.may_redeliver = True
        if asset.leader_since < math.inf:
            self._reset_after_restart(tracked, asset.leader_since - self._tape.started)

    def _reset_after_restart(self, tracked: TrackedConsumer, now: float) -> None:
        """Reset a consumer's ack floor and ack deadlines for a leader that took over at tape time `now`."""
        tracked.floor = (0, 0)  # the newest acks may be lost; the next report has the floor
        if tracked.state is not None:
            stored = {seq: at - self._tape.started for seq, (_, at) in tracked.state.pending.items()}
            tracked.attempts.reschedule_after_restart(now, stored)

    def _find_state_file(self, asset: AssetReport) -> StateFile | None:
        """Return the consumer's state file on its leader, or None if it cannot be used.

        That is the case for memory storage, encrypted stores, untested server versions and replicated
        last_per_subject consumers.
        """
        server = self._fleet.servers[asset.leader]
        config = asset.info.get("config") or {}
        on_disk = (asset.stream.get("config") or {}).get("storage") == "file" and not config.get(
            "mem_storage"
        )
        if not on_disk or not server.version.startswith(VERSIONS):
            return None
        replicas = config.get("num_replicas") or (asset.stream.get("config") or {}).get("num_replicas") or 1
        if replicas > 1 and config.get("deliver_policy") == "last_per_subject":
            return None  # its file omits pending messages of the initial set (measured, 2.15.1)
        account = self._fleet.names.to_key(asset.stream["account"])
        folder = server.config.store / "jetstream" / account / "streams" / str(asset.stream["config"]["name"])
        return None if (folder / "meta.key").exists() else StateFile(folder / "obs" / asset.key[1])

    # --- state files and expiry ----------------------------------------------------------------

    async def _run(self) -> None:
        """Until stopped, read state files, update subscriptions and emit expiries at each interval."""
        while not self._stopped:
            began = time.monotonic()
            for key in tuple(self._consumers):
                self._read_state_file(key)
                await asyncio.sleep(0)
            await self._update_subscriptions()
            self.expire()
            await asyncio.sleep(max(POLL_INTERVAL, 5 * (time.monotonic() - began)))
            await self._registry.activity.pause_if_idle()

    def read_state_files(self) -> None:
        """Read every consumer's state file now, and append events for what changed."""
        for key in tuple(self._consumers):
            self._read_state_file(key)

    def _read_state_file(self, key: _Key) -> None:
        """Read one consumer's state file; append a Snap "pending" if its state or throttling changed.

        Also appends inferred Deliver events for deliveries that only the file shows. Stores the state and
        reconciles the open attempts with it; a throttled consumer's attempts are dropped. A file in an
        unknown format is not read again, and an untracked `key` is ignored.
        """
        tracked = self._consumers.get(key)
        if tracked is None:
            return
        self._emit_announcements(key, tracked)
        state = None
        if tracked.file is not None:
            try:
                state = tracked.file.read_if_changed()
            except ValueError:
                tracked.file = None
            if tracked.file is not None and state is not None and self._is_lagging(tracked, state):
                tracked.file.invalidate()
                state = None
        # Report the end of throttling only once the consumer's acks are subscribed to again.
        toggled = tracked.throttled != tracked.reported_throttled and (
            tracked.throttled
            or self._wildcard_sub is not None
            or all(subject in self._consumer_subs for subject in self._list_ack_subjects(key))
        )
        # Emit an unchanged state again after a leader change: an ack that only the old leader had is lost,
        # although it was observed.
        leader = (tracked.leader, tracked.leader_since)
        if toggled or (state is not None and (state, leader) != (tracked.state, tracked.state_source)):
            tracked.reported_throttled = tracked.throttled if toggled else tracked.reported_throttled
            tracked.state_source = leader if state is not None else tracked.state_source
            self._emit_pending(key, tracked, state)
        if tracked.throttled:
            tracked.attempts = AttemptTracker()  # their acks are not observed
            tracked.attempts.configure(tracked.report.get("config") or {})
        if state is not None:
            tracked.state = state
            if not tracked.throttled:
                self._reconcile(tracked, state)
        if tracked.unreported:
            self._infer_external_deliveries(key, tracked)

    def _emit_announcements(self, key: _Key, tracked: TrackedConsumer) -> None:
        """Append a Snap "announced", if a consumer's advisories show something that the tape lacks."""
        if news := tracked.announcements.take_news(are_acks_missed=self._wildcard_sub is None):
            data = {"stream": key[0], "consumer": key[1], **news}
            self._tape.append(
                Snap(t=self._tape.now(), source="acks", place=tracked.leader, what="announced", data=data)
            )

    def _is_lagging(self, tracked: TrackedConsumer, state: ConsumerState) -> bool:
        """Return whether a state file may predate a reset, or is behind the previous leader's last state.

        The server does not save a reset during another write, so the file can be old until the next delivery.
        """
        if self._tape.now() - tracked.reset_at < FILE_LAG:
            return tracked.reported_at < tracked.reset_at or not matches_report(tracked, state)
        if -math.inf < tracked.reset_at <= tracked.reported_at and not tracked.reported_cseq:
            return state.delivered[0] > 0
        previous = tracked.state
        if (
            previous is None
            or time.monotonic() - tracked.moved_at > FILE_LAG
            or matches_report(tracked, state)
        ):
            return False
        return state.delivered[0] < previous.delivered[0] or state.floor[0] < previous.floor[0]

    def _emit_pending(self, key: _Key, tracked: TrackedConsumer, state: ConsumerState | None) -> None:
        """Append a Snap "pending" with `state`, or with the consumer's last state if that is None.

        Its lists are cut to MAX_ENTRIES. With no state at all, it only names the consumer and its throttling.
        """
        data: dict[str, Any] = {"stream": key[0], "consumer": key[1]}
        state = state or tracked.state
        if state is not None:
            pending = [[seq, cseq, at] for seq, (cseq, at) in sorted(state.pending.items())[:MAX_ENTRIES]]
            redelivered = [[seq, count] for seq, count in sorted(state.redelivered.items())[:MAX_ENTRIES]]
            data |= {
                "floor": list(state.floor),
                "delivered": list(state.delivered),
                "pending": pending,
                "redelivered": redelivered,
            }
            if omitted := len(state.pending) - len(pending):
                data["left_out"] = omitted
            if omitted := len(state.redelivered) - len(redelivered):
                data["left_out_again"] = omitted
        if tracked.reported_throttled:
            data["singly"] = False
        self._tape.append(
            Snap(t=self._tape.now(), source="acks", place=tracked.leader, what="pending", data=data)
        )

    def _check_lost_acks(self, key: _Key, tracked: TrackedConsumer) -> None:
        """Reopen acked attempts that the leader still lists as pending; if any, append a Snap "pending".

        Checks each ack once, ACK_TRANSIT after the latest one, and only if the consumer is not throttled and
        its state file matches the report.
        """
        state = tracked.state
        if (
            tracked.checked_until >= tracked.last_ack_at
            or self._tape.now() - tracked.last_ack_at < ACK_TRANSIT
        ):
            return
        if state is None or tracked.throttled or not matches_report(tracked, state):
            return
        tracked.checked_until = tracked.last_ack_at
        if tracked.attempts.reopen_lost(state.pending):
            self._emit_pending(key, tracked, state)

    def _reconcile(self, tracked: TrackedConsumer, state: ConsumerState) -> None:
        """Note pending messages that no client reported, and drop open attempts the state file lacks.

        The former replace `tracked.unreported` (at most MAX_INFERRED). The clients' pending reports are
        appended to the tape first.
        """
        self._registry.flush()
        self._read_tape()
        now = self._tape.now()
        attempts = tracked.attempts
        unreported: dict[int, float] = {}
        for seq, (cseq, _) in sorted(state.pending.items()):  # the server writes them in random order
            attempt = attempts.open.get(seq)
            tries = state.redelivered.get(seq, 0) + 1
            if (attempt is None and not attempts.has_seen(cseq)) or (
                attempt is not None and attempt.attempt < tries
            ):
                unreported[seq] = tracked.unreported.get(seq, now)
                if len(unreported) >= MAX_INFERRED:
                    break
        tracked.unreported = unreported
        for seq in [
            seq
            for seq, attempt in attempts.open.items()
            if seq not in state.pending
            and attempt.cseq <= state.delivered[0]
            and now - attempt.at > INFER_AFTER
        ]:
            if seq not in state.redelivered:  # a message that reached max_deliver stays there
                del attempts.open[seq]

    def _infer_external_deliveries(self, key: _Key, tracked: TrackedConsumer) -> None:
        """Append an inferred Deliver for each pending message that no lab client reported in INFER_AFTER.

        An overdue previous attempt gets an Ack "expired" first. Messages leave `tracked.unreported` once they
        are inferred, reported or no longer pending.
        """
        now = self._tape.now()
        self._read_tape()
        for seq, since in tuple(tracked.unreported.items()):
            state = tracked.state
            if state is None or seq not in state.pending or tracked.attempts.open.get(seq) is not None:
                attempt = tracked.attempts.open.get(seq)
                tries = state.redelivered.get(seq, 0) + 1 if state is not None else 1
                if state is None or attempt is None or attempt.attempt >= tries:
                    del tracked.unreported[seq]
                    continue
            if now - since < INFER_AFTER:
                continue
            del tracked.unreported[seq]
            assert state is not None
            cseq, _ = state.pending[seq]
            tries = state.redelivered.get(seq, 0) + 1
            previous = tracked.attempts.open.get(seq)
            if previous is not None and not previous.expired and previous.due <= now:
                self._emit_expiry(*key, tracked, seq, previous.due)
            # The file has only the first delivery's consumer seq, and no delivery times.
            self._infer_delivery(*key, tracked, seq, cseq if tries == 1 else 0, tries, since)

    def expire(self) -> None:
        """Append an Ack "expired" for each attempt whose ack wait has passed.

        Consumers whose leader is down or frozen are skipped, because its timers do not run. If any attempt is
        due, buffered acks and client reports are appended first.
        """
        now = self._tape.now()
        due = []
        self._read_tape()
        for key, tracked in self._consumers.items():
            if tracked.leader in self._up_since:
                due += [
                    (key, tracked, attempt.seq, attempt.due)
                    for attempt in tracked.attempts.pop_due(now - GRACE)
                ]
        if not due:
            return
        self.flush()
        self._registry.flush()
        self._read_tape()
        for key, tracked, seq, at in due:
            attempt = tracked.attempts.open.get(seq)
            if attempt is not None and attempt.due == at and not attempt.expired:
                self._emit_expiry(*key, tracked, seq, max(at, self._up_since[tracked.leader]))

    def _on_server_change(self, change: StateChange) -> None:
        """Track which servers are running, and reset the consumers led by one that has restarted."""
        if change.state == "frozen":
            self._frozen.add(change.name)
        if change.state not in ("up", "lame duck"):
            self._up_since.pop(change.name, None)
            if change.state != "frozen":
                self._frozen.discard(change.name)
            return
        if change.name in self._up_since:
            return
        now = self._up_since[change.name] = change.at - self._tape.started
        if change.name in self._frozen:
            self._frozen.discard(change.name)
            return
        self._read_tape()
        for tracked in self._consumers.values():
            if tracked.leader == change.name:
                tracked.forget_progress()  # it may not have saved all of it
                self._reset_after_restart(tracked, now)

    def is_settled(self) -> bool:
        """Return whether no acks are buffered and each consumer's state file matches its leader's report.

        False while a consumer has no leader, unless too many of its servers are down to elect one.
        """
        leaderless = {key for key in self._monitor.unreported() if len(key) > 1}
        if self._buffer or any(not self._monitor.lacks_quorum(key) for key in leaderless):
            return False
        led = [tracked for key, tracked in self._consumers.items() if key not in leaderless]
        if any(tracked.unreported or tracked.announcements.terms for tracked in led):
            return False
        return all(matches_report(tracked, tracked.state) for tracked in led)
