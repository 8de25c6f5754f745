"""Apply the server's reports on streams and consumers. They are authoritative; events only explain them."""

from __future__ import annotations

from msgspec.structs import replace

from natslab.tape.event import Ack, Snap
from natslab.tape.ledger.outcomes import confirm_floor, move_floor
from natslab.tape.ledger.records import (
    MAX_GONE,
    MAX_TRACKED,
    SETTLED,
    WAITING,
    Cell,
    Consumer,
    Entry,
    Ledger,
)
from natslab.tape.ledger.settle import (
    ANNOUNCED,
    ack_preceding,
    add_cell,
    create_consumer,
    ensure_consumer,
    mark_removed,
    raise_attempt,
    record_ack,
    set_state,
    settle,
)
from natslab.tape.ledger.stream import LAG, LONG_AGO
from natslab.tape.reports import (
    Advisory,
    Announcements,
    ConsumerConfig,
    ConsumerReport,
    Reset,
    StateFile,
    StreamReport,
    decode_report,
)


def apply_report(ledger: Ledger, event: Snap) -> None:
    """Apply a Snap, if it is about a stream or consumer."""
    match report := decode_report(event):
        case StreamReport():
            _on_stream_report(ledger, event, report)
        case ConsumerReport():
            _on_consumer_report(ledger, event, report)
        case StateFile():
            _on_file_report(ledger, event, report)
        case Announcements():
            _on_announcements(ledger, event, report)
        case Reset():
            _on_reset(ledger, event, report)
        case Advisory():
            _on_advisory(ledger, event, report)


def _on_stream_report(ledger: Ledger, event: Snap, report: StreamReport) -> None:
    """Create, update or delete a stream in the ledger from the server's report on it.

    Deleting it also deletes its consumers.
    """
    if report.gone:
        _forget_stream(ledger, report.name, event.t)
    else:
        ledger.ensure_stream(report.name).apply_report(report, event.t)


def _forget_stream(ledger: Ledger, name: str, t: float) -> None:
    """Remove a stream, all its consumers and its `deleted` entry from the ledger, if present."""
    for consumer in ledger.of_stream(name):
        _forget_consumer(ledger, name, consumer.name, t, "ended")
    if stream := ledger.streams.pop(name, None):
        ledger.ended[name] = replace(stream, subjects={}, active=t)
        ledger.entries.append(Entry("gone", name))
    ledger.deleted.pop(name, None)
    if len(ledger.ended) > MAX_GONE:
        del ledger.ended[next(iter(ledger.ended))]


def _on_consumer_report(ledger: Ledger, event: Snap, report: ConsumerReport) -> None:
    """Create, update or delete a consumer from the server's report, and reconcile its cells.

    Its stream is created if it is new. A deletion older than the consumer's newest event is ignored.
    """
    stream, name = report.stream, report.name
    if report.gone:
        old = ledger.consumers.get(f"{stream}/{name}")
        if old is None or old.changed <= event.t:  # otherwise it has been recreated since
            _forget_consumer(ledger, stream, name, event.t)
        return
    is_new = ledger.find(stream, name) is None
    consumer = ensure_consumer(ledger, stream, name)
    if is_new and report.delivered.consumer_seq:
        consumer.is_watched, consumer.skips_messages = False, True  # its past is not on the tape
    if not report.watched:
        consumer.is_watched, consumer.inferred_acks = False, 0
    _set_leader(consumer, event.place)
    filters = consumer.filters
    if event.data.get("config"):
        _configure(ledger, consumer, report.config)
    consumer.paused = report.paused
    delivered, floor = report.delivered, report.ack_floor
    position = delivered.consumer_seq, delivered.stream_seq, floor.stream_seq
    _set_position(ledger, consumer, event.t, *position, live=event.t >= consumer.changed)
    if not consumer.first and not floor.consumer_seq and floor.stream_seq:
        # Until the first ack, the floor is just before the consumer's first sequence.
        consumer.first = floor.stream_seq + 1
    if (consumer.reported and consumer.filters != filters) or consumer.max_passed > consumer.delivered:
        consumer.passed = _find_passed(ledger, consumer, report.num_pending)
        consumer.max_passed = max(consumer.max_passed, consumer.passed)
        ledger.streams[stream].has_new_filter = consumer.skips_messages = True
    consumer.reported = {
        "pending": report.num_ack_pending,
        "redelivered": report.num_redelivered,
        "stored": report.num_pending,
        "waiting": report.num_waiting,
        "bound": int(bool(report.push_bound)),
    }
    consumer.reported_at, consumer.report_n = event.t, event.n
    consumer.reported_floor, consumer.reported_consumer_seq = floor.stream_seq, delivered.consumer_seq
    confirm_floor(ledger, consumer)
    if event.t >= consumer.changed:
        consumer.undelivered = report.num_pending
    _check_disputed(ledger, consumer, event.t)
    if consumer.file_read_at < 0:
        _reconstruct(ledger, consumer, event.t)
    _reopen_below_floor(ledger, consumer)


def _reopen_below_floor(ledger: Ledger, consumer: Consumer) -> None:
    """Take back the acks that were inferred from the ack floor, if num_ack_pending disproves all of them.

    After a purge by subject, the floor can pass messages that are still pending (nats-server 2.15.1).
    """
    stream, missing = ledger.streams[consumer.stream], consumer.reported.get("pending", 0) - consumer.pending
    if missing <= 0 or consumer.reported_at < max(consumer.changed, stream.dropped) or stream.dropped < 0:
        return
    inferred = [cell for cell in consumer.cells.values() if cell.guessed and cell.state == "acked"]
    if consumer.accounted < consumer.dseq or any(cell.seq > consumer.reported_floor for cell in inferred):
        return
    if len(inferred) > missing:
        inferred = [cell for cell in inferred if stream.holds(cell.seq)]
    for cell in inferred if len(inferred) == missing else ():
        _reopen(consumer, cell)


def restore_passed(ledger: Ledger, stream: str, t: float) -> None:
    """Correct how far a stream's consumers have read, if their reports overtook a message stored at `t`."""
    for consumer in ledger.of_stream(stream):
        if t - consumer.reported_at >= LAG:  # the report did not count this message, so its estimate stands
            consumer.max_passed = consumer.passed
        if consumer.max_passed > max(consumer.passed, consumer.delivered):
            estimate = _find_passed(ledger, consumer, consumer.reported["stored"])
            consumer.passed = min(consumer.max_passed, estimate)


def _find_passed(ledger: Ledger, consumer: Consumer, num_pending: int) -> int:
    """Return how far a consumer had read when its filter changed.

    It does not return to messages that the old filter skipped, and only num_pending shows which those are.
    """
    stream = ledger.streams[consumer.stream]
    wanted = (
        seq for seq, subject in stream.subjects.items() if stream.holds(seq) and consumer.wants(subject)
    )
    return max([consumer.delivered, *sorted(wanted, reverse=True)[num_pending:]])


def _set_leader(consumer: Consumer, server: str) -> None:
    """Set `consumer.place` to its leader, `server`."""
    if consumer.place and consumer.place != server:
        expect_rollback(consumer)
    consumer.place = server


def expect_rollback(consumer: Consumer) -> None:
    """Trust the next report over earlier events, because a restarted or new leader may remember less."""
    consumer.changed, consumer.is_unconfirmed = LONG_AGO, True
    consumer.disputed.clear()


def _configure(ledger: Ledger, consumer: Consumer, config: ConsumerConfig) -> None:
    """Copy a consumer's settings to its record."""
    consumer.ack = config.ack_policy
    consumer.ack_wait = config.ack_wait / 1e9 or 30.0
    consumer.backoff = [wait / 1e9 for wait in config.backoff or ()]
    consumer.inactive_threshold = config.inactive_threshold / 1e9
    consumer.is_durable = bool(config.durable_name)
    consumer.max_deliver = config.max_deliver or -1
    consumer.limit = config.max_ack_pending or -1
    consumer.filters = [subject for subject in config.filters if subject != ">"]
    consumer.filter_subjects = config.filters
    consumer.push = bool(config.deliver_subject)
    consumer.memory = config.mem_storage or ledger.streams[consumer.stream].memory
    consumer.newest = config.deliver_policy == "last_per_subject"
    consumer.skips_messages |= consumer.newest
    if config.deliver_policy == "all":
        consumer.first = max(1, consumer.skipped_to)
    elif config.opt_start_seq:
        consumer.first = max(config.opt_start_seq, consumer.skipped_to)


def _set_position(
    ledger: Ledger, consumer: Consumer, t: float, dseq: int, delivered: int, floor: int, *, live: bool = False
) -> None:
    """Update a consumer's `dseq`, `delivered`, ack floor and unknown `first` from a report at tape time `t`.

    Pending cells up to the floor are settled or marked as removed, and cells past a rolled-back position are
    dropped; `runs` are trimmed likewise. A report that may predate the latest event moves nothing back.
    `dseq` is the consumer sequence; `live` means that the report is certainly newer than all events so far.
    """
    fresh = t - consumer.changed > LAG or not (dseq or consumer.dseq or consumer.waiting)
    if not consumer.first and dseq == 0:
        consumer.first = delivered + 1
    # A reset has skipped forwards. A late report from before the first delivery would be below that one.
    elif dseq == 0 and delivered > max(consumer.floor, (consumer.start or consumer.delivered + 1) - 1):
        consumer.first = consumer.skipped_to = delivered + 1
        consumer.cells = {n: cell for n, cell in consumer.cells.items() if cell.state in SETTLED}
        consumer.waiting, consumer.runs = 0, []
    if (
        live
        and consumer.is_unconfirmed
        and (t >= consumer.file_read_at or dseq >= consumer.file_consumer_seq)
    ):
        fresh, consumer.is_unconfirmed = True, False
    if fresh and (dseq < consumer.dseq or delivered < consumer.delivered):
        _roll_back(ledger, consumer, dseq, delivered)
    consumer.dseq, consumer.delivered = max(consumer.dseq, dseq), max(consumer.delivered, delivered)
    move_floor(consumer, floor if fresh or live else max(consumer.floor, floor), t)
    if floor and (consumer.waiting or consumer.runs):
        stream = ledger.streams[consumer.stream]
        for cell in consumer.cells.values():
            if cell.seq > floor or cell.state not in WAITING:
                continue
            if stream.retention == "limits" and not stream.holds(cell.seq):
                mark_removed(consumer, cell, t)
            else:
                settle(ledger, consumer, cell, t, guessed=True)
        consumer.runs = [[max(a, floor + 1), b] for a, b in consumer.runs if b > floor]


def _roll_back(ledger: Ledger, consumer: Consumer, dseq: int, delivered: int) -> None:
    """Move a consumer back to a reported position: it was reset, or has lost recent state in a crash."""
    for seq in [s for s in consumer.cells if s > delivered]:
        gone = consumer.cells.pop(seq)
        consumer.repeats -= gone.attempt - 1
        set_state(consumer, gone, "gone")
    consumer.runs = [[a, min(b, delivered)] for a, b in consumer.runs if a <= delivered]
    consumer.dseq, consumer.delivered, consumer.accounted = dseq, delivered, dseq
    consumer.file_consumer_seq = min(consumer.file_consumer_seq, dseq)
    consumer.max_passed = consumer.passed = min(consumer.passed, delivered)
    consumer.first, consumer.skipped_to, consumer.resumes = (
        min(seq, delivered + 1) for seq in (consumer.first, consumer.skipped_to, consumer.resumes)
    )
    consumer.has_rolled_back, consumer.reconciled = True, min(consumer.reconciled, dseq)
    consumer.seen, consumer.seen_firsts, consumer.seen_repeats = [[1, dseq]] if dseq else [], 0, 0
    consumer.inferred_acks, consumer.is_watched = 0, consumer.is_watched and not dseq
    if delivered < consumer.evicted or not dseq:  # it is unknown which of the counted outcomes remain
        consumer.retired, consumer.evicted = {}, min(consumer.evicted, delivered)
    ledger.entries.append(Entry("rolled back", consumer.stream, consumer.name, delivered + 1))


def _reconstruct(ledger: Ledger, consumer: Consumer, t: float) -> None:
    """Reconcile the cells of a consumer that has no state file with the server's ack pending count.

    If it is 0, settle all pending messages. Otherwise mark purged ones as removed, or add in-flight cells for
    unobserved deliveries, where that explains the difference exactly. Where the events of some deliveries or
    acks are missing, the rest of the server's count becomes `unlisted`.
    """
    is_current = t >= consumer.changed
    if is_current:
        consumer.unlisted, consumer.reconciled = 0, consumer.reported_consumer_seq
    if not consumer.reported["pending"] and t - consumer.changed > LAG:
        for cell in consumer.cells.values():
            if cell.waits:
                settle(ledger, consumer, cell, t, guessed=True)
        consumer.runs, consumer.unlisted = [], 0
    missing = consumer.reported["pending"] - consumer.pending
    remove_purged(ledger, consumer, t)
    if missing > 0 and is_current and consumer.delivered - consumer.floor <= MAX_TRACKED:
        stream = ledger.streams[consumer.stream]
        between = range(max(consumer.floor, consumer.first - 1) + 1, consumer.delivered + 1)
        rest = [seq for seq in between if seq not in consumer.cells and stream.holds(seq)]
        rest = [seq for seq in rest if ledger.status(consumer, seq)]
        for seq in rest if len(rest) == missing else ():  # all were delivered unobserved
            if (new := add_cell(ledger, consumer, seq)) is not None:
                new.t, new.guessed = t, True
                set_state(consumer, new, "flight")
    if is_current and (consumer.was_fast or consumer.accounted < consumer.dseq):
        if consumer.was_fast and consumer.pending > consumer.reported["pending"]:  # some were acked unseen
            _unlist_pending(consumer, 0)
            consumer.runs = []
        consumer.unlisted = max(0, consumer.reported["pending"] - consumer.pending)
        consumer.horizon = consumer.floor


def _unlist_pending(consumer: Consumer, horizon: int) -> None:
    """Delete the pending cells after the sequence `horizon`, because `unlisted` counts them from now on."""
    for cell in [c for c in consumer.cells.values() if c.seq > horizon and c.waits]:
        consumer.repeats -= cell.attempt - 1
        set_state(consumer, consumer.cells.pop(cell.seq), "gone")


def remove_purged(ledger: Ledger, consumer: Consumer, t: float) -> None:
    """Mark pending cells whose messages left the stream as removed, if the server's count confirms it.

    The count is needed because some messages purged from mid-stream stay in flight (nats-server 2.15.1).
    """
    if consumer.reported_at < consumer.changed or not (consumer.reported and consumer.waiting):
        return
    gone = [
        c for c in consumer.cells.values() if c.waits and not ledger.streams[consumer.stream].holds(c.seq)
    ]
    if gone and len(gone) == consumer.pending - consumer.reported["pending"]:
        for cell in gone:
            mark_removed(consumer, cell, t)


def _on_file_report(ledger: Ledger, event: Snap, report: StateFile) -> None:
    """Reconcile a consumer's position and cells with the pending and redelivered lists in its state file.

    Also create the consumer if it is new, and record its leader and the file's counts.
    """
    stream, name = report.stream, report.consumer
    if ledger.is_gone(stream, name):
        return
    consumer = ensure_consumer(ledger, stream, name)
    consumer.is_fast = not report.singly
    consumer.was_fast |= consumer.is_fast
    if report.floor is None:  # it has no state file
        if report.singly and consumer.was_fast and consumer.reported and consumer.file_read_at < 0:
            _reconstruct(ledger, consumer, max(event.t, consumer.changed))  # a poll has just confirmed it
        return
    _set_leader(consumer, event.place)
    dseq, delivered = report.delivered
    _set_position(ledger, consumer, event.t, dseq, delivered, report.floor[1])
    redelivered = dict(report.redelivered)
    pending = {seq: cseq for seq, cseq, _ in report.pending}
    consumer.first = consumer.first or next((seq for seq, cseq in pending.items() if cseq == 1), 0)
    left_out, left_out_again = report.left_out, report.left_out_again
    horizon = max(pending, default=0) if left_out else delivered
    consumer.file_read_at, consumer.file_pending = event.t, len(pending) + left_out
    consumer.file_consumer_seq = dseq
    consumer.accounted = max(consumer.accounted, consumer.file_consumer_seq)
    consumer.disputed.clear()
    if left_out:
        _unlist_pending(consumer, horizon)
    _mark_pending(ledger, consumer, event.t, pending, redelivered)
    _close_unlisted(ledger, consumer, event.t, pending, horizon)
    if not left_out and not left_out_again and consumer.max_deliver > 0:
        _mark_exhausted(ledger, consumer, event.t, pending, redelivered)
    consumer.unlisted, consumer.horizon = left_out, horizon
    consumer.untracked_redelivered = sum(1 for seq in redelivered if seq not in consumer.cells)
    if left_out_again:
        last_listed = max(redelivered, default=0)
        tracked = sum(
            c.attempt > 1 and c.state not in SETTLED for s, c in consumer.cells.items() if s > last_listed
        )
        consumer.untracked_redelivered += max(0, left_out_again - tracked)
    _check_disputed(ledger, consumer, event.t)
    _reopen_below_floor(ledger, consumer)


def _mark_pending(
    ledger: Ledger, consumer: Consumer, t: float, pending: dict[int, int], redelivered: dict[int, int]
) -> None:
    """Mark the sequences that the state file lists as pending, adding or reopening their cells.

    Attempt counts are raised to match `redelivered`, and `consumer.runs` is replaced by the sequences that
    get no cell. A cell that was settled very recently is only noted in `disputed`, as the file may be older.
    """
    runs: list[list[int]] = []
    for seq in sorted(pending):
        cell = consumer.cells.get(seq)
        if cell is not None and not cell.waits and t - cell.t < LAG and not cell.guessed:
            consumer.disputed[seq] = "flight"
            continue
        if cell is None:
            cell = add_cell(ledger, consumer, seq)
            if cell is None:
                if runs and runs[-1][1] == seq - 1:
                    runs[-1][1] = seq
                else:
                    runs.append([seq, seq])
                continue
            cell.t = t
            set_state(consumer, cell, "flight")
            cell.guessed = True
        elif not cell.waits:
            _reopen(consumer, cell)
        attempts = _count_attempts(consumer, redelivered.get(seq, 0))
        if attempts > cell.attempt:
            raise_attempt(consumer, cell, attempts)
            if cell.state != "flight":
                set_state(consumer, cell, "flight")
    consumer.runs = runs


def _reopen(consumer: Consumer, cell: Cell) -> None:
    """Make a settled cell pending again. A nak or an expiry of its current attempt still holds."""
    last = cell.last
    if last is not None and last.end in SETTLED:
        last.end = ""
    set_state(consumer, cell, last.end if last and last.end else "flight")


def _close_unlisted(
    ledger: Ledger, consumer: Consumer, t: float, pending: dict[int, int], horizon: int
) -> None:
    """Close the pending cells up to sequence `horizon` that the state file no longer lists.

    A cell that was delivered very recently is only noted in `disputed`, as the file may be older.
    """
    for seq, cell in consumer.cells.items() if consumer.waiting else ():
        if cell.state in WAITING and seq <= horizon and seq not in pending:
            counted = cell.last is not None and 0 < cell.last.consumer_seq <= consumer.file_consumer_seq
            if t - cell.t < LAG and not counted:  # the file may predate the delivery
                consumer.disputed[seq] = "over"
            else:
                _close_cell(ledger, consumer, cell, t)


def _mark_exhausted(
    ledger: Ledger, consumer: Consumer, t: float, pending: dict[int, int], redelivered: dict[int, int]
) -> None:
    """Mark messages that the state file counts as redelivered but not pending as exhausted.

    That applies only to messages without a cell, which get one, or with an inferred
    ack. Cells inferred to be exhausted earlier are settled if the file no longer lists them.
    """
    for seq, count in redelivered.items():
        cell = consumer.cells.get(seq)
        if seq in pending:
            continue
        if cell is None:
            # Its advisory counts it too, so only one that natslab may have missed needs a cell from here.
            new = None if consumer.retired or seq <= consumer.evicted else add_cell(ledger, consumer, seq)
            if new is not None:
                raise_attempt(consumer, new, _count_attempts(consumer, count))
                new.t, new.guessed = t, True
                set_state(consumer, new, "exhausted")
        elif cell.guessed and cell.state == "acked":
            set_state(consumer, cell, "exhausted")
    for seq, cell in consumer.cells.items():
        if cell.state == "exhausted" and seq not in redelivered and t - cell.t >= LAG and cell.guessed:
            settle(ledger, consumer, cell, t, guessed=True)


def _close_cell(ledger: Ledger, consumer: Consumer, cell: Cell, t: float) -> None:
    """Set a cell that is no longer pending to its likely outcome: removed, exhausted or settled."""
    stream = ledger.streams[consumer.stream]
    if stream.retention == "limits" and not stream.holds(cell.seq):
        mark_removed(consumer, cell, t)
    elif consumer.last_chance(cell) and cell.state != "flight":
        set_state(consumer, cell, "exhausted")
        cell.guessed = True
    else:
        settle(ledger, consumer, cell, t, guessed=True)


def _check_disputed(ledger: Ledger, consumer: Consumer, t: float) -> None:
    """Close or reopen the cells in `disputed` to match the state file, then clear `disputed`.

    Do so only if the server's ack pending count is newer than the events, agrees with the file and differs
    from the cells.
    """
    if consumer.reported_at < consumer.changed or consumer.reported.get("pending") != consumer.file_pending:
        return
    if consumer.disputed and consumer.pending != consumer.file_pending:
        _resolve_disputed(ledger, consumer, t)


def _resolve_disputed(ledger: Ledger, consumer: Consumer, t: float) -> None:
    """Close or reopen each disputed cell to match the state file, then clear `disputed`."""
    for seq, file_state in consumer.disputed.items():
        cell = consumer.cells.get(seq)
        if cell is None:
            continue
        if file_state == "over" and cell.waits:
            _close_cell(ledger, consumer, cell, t)
        elif file_state == "flight" and not cell.waits:
            _reopen(consumer, cell)
    consumer.disputed.clear()


def _count_attempts(consumer: Consumer, count: int) -> int:
    """Return the deliveries of a message with `count` redeliveries: count + 1, capped at max_deliver."""
    return min(count + 1, consumer.max_deliver) if consumer.max_deliver > 0 else count + 1


def _on_announcements(ledger: Ledger, event: Snap, report: Announcements) -> None:
    """Apply the terms and removals that the server has announced while a consumer was too fast for events."""
    if (consumer := ledger.find(report.stream, report.consumer)) is None:
        return
    consumer.may_redeliver = report.may_redeliver
    for seq, attempt, reason in report.terms:
        term = Ack(
            t=event.t,
            source=ANNOUNCED,
            stream=consumer.stream,
            consumer=consumer.name,
            seq=seq,
            verb="term",
            attempt=attempt,
            reason=reason,
        )
        if consumer.ack == "all" and not term.removed:
            ack_preceding(ledger, consumer, term)
        record_ack(ledger, consumer, term)
        if not term.removed:
            ledger.entries.append(Entry("term", consumer.stream, consumer.name, seq, None, attempt, reason))
    if consumer.file_read_at < 0 and consumer.reported_at >= consumer.changed and consumer.unlisted:
        # The latest report may have counted these terms already; if not, another one follows.
        consumer.unlisted += max(0, consumer.reported["pending"] - consumer.pending)


def _on_reset(ledger: Ledger, event: Snap, report: Reset) -> None:
    """Discard a reset consumer's deliveries, except the settled ones before its new position."""
    old, seq = ledger.consumers.get(f"{report.stream}/{report.consumer}"), report.seq
    if old is None or not (old.dseq or old.cells or old.has_rolled_back):  # its state file may come first
        return  # it was recreated instead
    stream = ledger.streams[old.stream]
    skips = seq > max(old.floor + 1, old.first)  # those messages would look acked
    ledger.consumers[old.key] = replace(
        old,
        cells={n: cell for n, cell in old.cells.items() if n < seq and old.certain_state(cell) in SETTLED},
        first=seq if skips else min(old.first, seq),
        skipped_to=seq if skips else min(old.skipped_to, seq),
        floor=seq - 1,
        delivered=seq - 1,
        resumes=seq,
        passed=min(old.passed, seq - 1),
        max_passed=min(old.passed, seq - 1),
        changed=max(old.changed, event.t),
        runs=[],
        disputed={},
        retired={},
        seen=[],
        recent_floors=[],
        evicted=min(old.evicted, seq - 1),
        lost=None,
        skips_messages=old.skips_messages or stream.within(seq, stream.last) <= stream.last - seq,
        **dict.fromkeys(("inferred_acks", "seen_firsts", "seen_repeats", "reconciled", "start"), 0),
        **dict.fromkeys(("dseq", "repeats", "accounted", "waiting", "unlisted", "horizon"), 0),
        **dict.fromkeys(("untracked_redelivered", "file_pending", "file_consumer_seq"), 0),
    )
    ledger.entries.append(Entry("reset", old.stream, old.name, seq))


def _on_advisory(ledger: Ledger, event: Snap, report: Advisory) -> None:
    """Apply an advisory: remove a deleted stream or consumer, or reset a recreated consumer.

    Ignore other advisories, and those older than the latest event or report about their subject.
    """
    kind = report.type
    stream, name = report.stream, report.consumer
    # Advisories are batched, so later events and reports belong to a recreated stream or consumer. If they do
    # not, the next report shows that it is gone.
    if kind.endswith("stream_action") and report.action == "delete":
        existing = ledger.streams.get(stream)
        if existing is not None and max(existing.active, existing.reported_at) <= event.t:
            _forget_stream(ledger, stream, event.t)
    elif kind.endswith("consumer_pause") and (consumer := ledger.consumers.get(f"{stream}/{name}")):
        consumer.paused = report.paused
    elif kind.endswith("consumer_action"):
        old = ledger.consumers.get(f"{stream}/{name}")
        if old is None or max(old.changed, old.reported_at) > event.t:
            return
        if report.action == "delete":
            _forget_consumer(ledger, stream, name, event.t)
        elif (
            report.action == "create"
            and old.dseq
            and old.reported_at >= old.changed
            and not old.reported_consumer_seq
        ):
            # Without that report it may be an update, which a cluster announces in the same way.
            ledger.consumers[old.key] = replace(create_consumer(ledger, stream, name), changed=event.t)
            ledger.entries.append(Entry("recreated", stream, name))


def _forget_consumer(ledger: Ledger, stream: str, name: str, t: float, kind: str = "deleted") -> None:
    """Remove a consumer that was deleted by tape time `t`, if present, with an entry of this kind."""
    if old := ledger.consumers.pop(f"{stream}/{name}", None):
        if old.is_covered:
            ledger.deleted[stream] = name
        ledger.busy.pop(old.key, None)
        ledger.gone = [*ledger.gone[-MAX_GONE:], old.key]
        times = ledger.deleted_at | {old.key: t}
        ledger.deleted_at = {key: times[key] for key in ledger.gone if key in times}
        ledger.entries.append(Entry(kind, stream, name))
