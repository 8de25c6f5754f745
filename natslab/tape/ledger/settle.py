"""State transitions of one message at one consumer: delivered, acknowledged, expired, settled."""

from __future__ import annotations

from itertools import islice

from natslab.tape.event import Ack, Deliver
from natslab.tape.ledger.outcomes import count_delivery, count_retired, evict_cell, is_counted
from natslab.tape.ledger.records import (
    MAX_ATTEMPTS,
    MAX_CLIENTS,
    MAX_RUNS,
    MIN_TRACKED,
    REMOVAL_LAG,
    SETTLED,
    WAITING,
    Attempt,
    Cell,
    Consumer,
    Entry,
    Ledger,
)

ANNOUNCED = "announced"  # the source of an Ack that stands for a term in such a Snap
MAX_IN_PROGRESS_ACKS = 20  # of one delivery, whose times are kept; the oldest are forgotten

_END = {"ack": "acked", "nak": "nak", "term": "terminated", "expired": "expired"}
_END |= {"exhausted": "exhausted", "wpi": "flight"}
_EVICTED = 16  # cells evicted at a time
_SHARED_HISTORY = 1_000  # settled cells of all the consumers that no reader looks at closely
_CROSSING = 0.25  # seconds


def ensure_consumer(ledger: Ledger, stream: str, name: str) -> Consumer:
    """Return the consumer, adding it and its stream to the ledger if they are new.

    Adding a consumer also removes its stream's entry from `ledger.deleted`.
    """
    key = f"{stream}/{name}"
    if key not in ledger.consumers:
        ledger.consumers[key] = create_consumer(ledger, stream, name)
        if ledger.covers(stream, name):
            ledger.deleted.pop(stream, None)
        ledger.entries.append(Entry("created", stream, name))
    return ledger.consumers[key]


def create_consumer(ledger: Ledger, stream: str, name: str) -> Consumer:
    """Return the record of a new consumer. Its stream is added to the ledger if it is new."""
    record = ledger.ensure_stream(stream)
    has_gaps = record.messages <= record.last - record.first
    is_covered = ledger.covers(stream, name)
    return Consumer(stream, name, since=record.last, skips_messages=has_gaps, is_covered=is_covered)


def set_state(consumer: Consumer, cell: Cell, state: str) -> None:
    """Set a cell's state and update the consumer's count of pending cells."""
    consumer.waiting += (state in WAITING) - (cell.state in WAITING)
    cell.state = state


def raise_attempt(consumer: Consumer, cell: Cell, attempt: int) -> None:
    """Raise a cell's delivery count to at least `attempt`, adding the increase to `consumer.repeats`."""
    consumer.repeats += max(0, attempt - cell.attempt)
    cell.attempt = max(cell.attempt, attempt)


def record_delivery(ledger: Ledger, consumer: Consumer, event: Deliver) -> None:
    """Record a delivery as an attempt on the message's cell, and update the consumer's counters and clients.

    The cell is added if necessary; if there is no room, the message is tracked in `runs`. A redelivery ends
    an open previous attempt as expired. With ack policy "none" the cell is acked at once and the floor
    advances.
    """
    consumer.changed = max(consumer.changed, event.t)
    if event.how == "observed" and event.cseq > consumer.dseq and event.t > consumer.reported_at:
        consumer.undelivered = event.pending
    consumer.dseq = max(consumer.dseq, event.cseq or consumer.dseq + (event.seq > consumer.delivered))
    if not consumer.first and event.cseq == 1:
        consumer.first = event.seq  # earlier messages were never meant for it
    count_delivery(consumer, event)
    if event.client and (event.client in consumer.clients or len(consumer.clients) < MAX_CLIENTS):
        consumer.clients[event.client] = consumer.clients.get(event.client, 0) + 1
    elif event.client:
        consumer.has_more_clients = True
    cell = consumer.cells.get(event.seq)
    if cell is not None and event.attempt < cell.attempt and event.how == "inferred":
        return
    # A delivery that the state file already counted is stale: the file decides whether it is pending.
    stale = 0 < event.cseq <= consumer.file_consumer_seq or event.seq <= consumer.floor
    consumer.delivered = max(consumer.delivered, event.seq)
    if cell is None:
        counted = consumer.runs and consumer.awaits_ack(event.seq)
        if counted or (stale and consumer.unlisted and event.seq > consumer.horizon):
            return
        is_reported = event.cseq <= consumer.reported_consumer_seq and event.t > consumer.reported_at
        if consumer.unlisted and consumer.file_read_at < 0 and is_reported:
            consumer.unlisted -= 1  # the report has counted it
        cell = add_cell(ledger, consumer, event.seq)
        if cell is None:
            if not stale:
                consumer.accounted += 1
                _add_to_runs(consumer, event.seq)
            return
        set_state(consumer, cell, "acked" if stale else "flight")
        cell.guessed = stale
    crossed = event.attempt > cell.attempt and _crosses_late_ack(cell, event)
    attempt = cell.find(event.attempt)
    if attempt is None:
        previous = cell.attempts[-1] if cell.attempts else None
        if previous is not None and previous.n < event.attempt and not previous.end:
            # A redelivery implies that the previous attempt timed out.
            wait = consumer.wait(previous.n)
            previous.end, previous.ended = "expired", min(event.t, previous.since + wait)
            is_due = event.t - previous.since >= 0.9 * wait  # the wait begins a little before the receipt
            previous.is_overdue = bool(consumer.reported) and not cell.acked_attempt and is_due
            if previous.wire.startswith("-NAK") and not is_due:
                previous.end = "nak"  # it was unconfirmed, but has arrived
        consumer.accounted += event.cseq > consumer.file_consumer_seq or not event.cseq
        attempt = Attempt(n=event.attempt, t=event.t, inferred=event.how == "inferred")
        cell.attempts = [*cell.attempts[-MAX_ATTEMPTS + 1 :], attempt]
        if previous is not None:
            cell.attempts.sort(key=lambda each: each.n)
    elif event.how == "observed" and attempt.inferred:
        attempt.t, attempt.inferred = event.t, False
    elif attempt.t < 0:
        attempt.t = event.t
    if event.how == "observed":
        attempt.client, attempt.reply, attempt.held = event.client, event.reply, event.held
        attempt.consumer_seq, attempt.pending = event.cseq, event.pending
    cell.t = max(cell.t, event.t)
    if event.attempt > cell.attempt:
        raise_attempt(consumer, cell, event.attempt)
        if crossed:
            attempt.end, attempt.ended = cell.state, event.t
        elif cell.waits or not stale:
            set_state(consumer, cell, "flight")
    if cell.waits:
        cell.guessed = False
    if consumer.ack == "none":
        set_state(consumer, cell, "acked")
        consumer.floor = consumer.delivered
    consumer.disputed.pop(event.seq, None)


def _crosses_late_ack(cell: Cell, event: Deliver) -> bool:
    """Return whether a redelivery left while a late ack or term was on its way, which still settles it."""
    last = cell.last
    if last is None or cell.state not in ("acked", "terminated") or cell.guessed:
        return False
    return bool(last.timed_out_at) and event.t - last.ended < _CROSSING


def record_ack(ledger: Ledger, consumer: Consumer, event: Ack) -> None:
    """Apply an ack, nak, +WPI, term, expiry or exhaustion to its cell; if that settles it, advance the floor.

    A finished message leaves `runs`. Only a term or exhaustion adds a missing cell. A cell that was
    seen to finish is left alone, except that an exhaustion overrides anything but a term.
    """
    end = "removed" if event.removed else _END[event.verb]
    cell = consumer.cells.get(event.seq) or _add_answered_cell(ledger, consumer, event, end)
    if cell is None:
        return
    if not cell.waits and not cell.guessed and not (event.verb == "exhausted" and cell.state != "terminated"):
        return  # the server is done with it
    cell.t = max(cell.t, event.t)
    last = cell.last or cell.find(event.attempt)
    if event.verb == "wpi":
        if cell.state == "flight" or cell.state == "expired":
            if last is not None:
                last.wpi = [*last.wpi, event.t][-MAX_IN_PROGRESS_ACKS:]
                last.end, last.is_overdue = "", False
            set_state(consumer, cell, "flight")
        return
    if event.verb == "exhausted":
        raise_attempt(consumer, cell, event.attempt)
        set_state(consumer, cell, "exhausted")
        cell.guessed = False
        consumer.disputed.pop(event.seq, None)
        return
    if event.verb == "expired" and (cell.state != "flight" or event.attempt < cell.attempt):
        return
    if last is not None and (not last.end or end != "expired"):
        # A late ack of an earlier attempt ends the current one as well.
        last.timed_out_at = last.ended if last.end == "expired" else last.timed_out_at
        last.end, last.ended, last.delay = end, event.t, event.delay
        last.is_overdue |= end == "expired"
        last.by, last.wire, last.reason = event.client, event.wire, event.reason
    set_state(consumer, cell, end)
    cell.guessed = False
    consumer.disputed.pop(event.seq, None)
    if end in SETTLED:
        _advance_floor(consumer)


def _add_answered_cell(ledger: Ledger, consumer: Consumer, event: Ack, end: str) -> Cell | None:
    """Take a message without a cell that has reached the state `end` out of the pending ones.

    Return a new cell for it, unless it is acked or there is no room. Its outcome is then only counted.
    """
    if end in WAITING or consumer.ack == "none":
        return None
    seq = event.seq
    # An announced term has no time of its own, so only the next report may change `unlisted`.
    was_pending = _remove_from_runs(consumer, seq) or event.source == ANNOUNCED
    is_unreported = event.t > max(consumer.reported_at, consumer.file_read_at)
    if not was_pending and consumer.unlisted and consumer.horizon < seq <= consumer.delivered:
        was_pending, consumer.unlisted = True, consumer.unlisted - is_unreported
    if not was_pending and (end == "acked" or is_counted(ledger, consumer, seq)):
        return None
    if end == "acked" or (cell := add_cell(ledger, consumer, seq)) is None:
        count_retired(consumer, end)
        consumer.evicted = max(consumer.evicted, min(seq, consumer.delivered))
        if end != "exhausted":
            _advance_floor(consumer)
        return None
    cell.state, cell.guessed = "acked", True
    return cell


def ack_preceding(ledger: Ledger, consumer: Consumer, event: Ack) -> None:
    """Settle all pending messages before the acked one and raise the floor, for ack policy "all".

    The earlier sequences in `consumer.runs` are counted as acked, and leave it.
    """
    for seq, cell in _list_open_before(consumer, event.seq):
        if cell.waits:
            settle(ledger, consumer, cell, event.t, guessed=False)
            ledger.entries.append(Entry("covered", consumer.stream, consumer.name, seq))
        elif cell.label == "settled" and event.t - cell.t < REMOVAL_LAG:
            cell.guessed = False  # the report of this ack came first
    if covered := sum(min(b, event.seq - 1) - a + 1 for a, b in consumer.runs if a < event.seq):
        count_retired(consumer, "acked", covered)
    consumer.runs = [[max(a, event.seq), b] for a, b in consumer.runs if b >= event.seq]
    consumer.floor = max(consumer.floor, min(event.seq, consumer.delivered))


def _list_open_before(consumer: Consumer, end: int) -> list[tuple[int, Cell]]:
    """Return the pending cells and those with an inferred outcome before sequence `end`, in order."""
    cells = consumer.cells
    # A report of this ack may have raised the floor already.
    floor = consumer.floor if consumer.floor < end else 0
    seqs = range(floor + 1, end) if end - floor < len(cells) else sorted(cells)
    return [(s, cell) for s in seqs if s < end and (cell := cells.get(s)) and (cell.waits or cell.guessed)]


def settle(ledger: Ledger, consumer: Consumer, cell: Cell, t: float, *, guessed: bool) -> None:
    """Mark a cell as acked at time `t`, or as terminated if `guessed` and a +TERM was seen for it.

    No ack is guessed for a message that is known to have left its stream without one.

    Also store `guessed` in the cell, end its open attempt, and update the consumer's pending count.
    """
    if guessed and cell.has_left:
        mark_removed(consumer, cell, t)
        return
    # Outdated reports can make a term look lost, although it did reach the server.
    end = (
        "terminated" if guessed and cell.last is not None and cell.last.wire.startswith("+TERM") else "acked"
    )
    if end == "terminated":
        reason = cell.attempts[-1].reason
        ledger.entries.append(
            Entry("term", consumer.stream, consumer.name, cell.seq, None, cell.attempt, reason)
        )
    set_state(consumer, cell, end)
    cell.guessed, cell.t = guessed, max(cell.t, t)
    if cell.last is not None and not cell.last.end:
        cell.last.end, cell.last.ended = end, t


def mark_removed(consumer: Consumer, cell: Cell, t: float) -> None:
    """Mark a cell and its open or acked attempt as removed: the message left the stream unacked at `t`.

    While a consumer's acks are not observed, the cell is only marked as no longer pending. Also update the
    consumer's pending count, and drop the sequence from its `disputed`.
    """
    consumer.disputed.pop(cell.seq, None)
    if consumer.is_fast:
        set_state(consumer, cell, "acked")
        low, high = consumer.lost or (cell.seq, cell.seq)
        cell.guessed, consumer.lost = True, (min(low, cell.seq), max(high, cell.seq))
        return
    set_state(consumer, cell, "removed")
    cell.guessed, cell.has_left, cell.t = False, True, max(cell.t, t)
    if cell.last is not None and cell.last.end in ("", "acked"):
        cell.last.end, cell.last.ended = "removed", t


def _advance_floor(consumer: Consumer) -> None:
    """Advance the ack floor as the server does: to just before the first pending or exhausted message.

    If none is pending, it moves to the last delivery. It stays put while some deliveries are untracked.
    """
    if consumer.unlisted or consumer.accounted < consumer.dseq:
        return  # the server knows of deliveries that are not tracked here
    if consumer.ack == "none" or (not consumer.waiting and not consumer.runs):
        consumer.floor = consumer.delivered
        return
    stop = consumer.delivered
    if consumer.runs:
        stop = min(stop, consumer.runs[0][0] - 1)
    if stop - consumer.floor > 100_000:
        held = [s for s, c in consumer.cells.items() if c.waits or c.state == "exhausted"]
        consumer.floor = max(consumer.floor, min([*(s - 1 for s in held if s > consumer.floor), stop]))
        return
    while consumer.floor < stop:
        cell = consumer.cells.get(consumer.floor + 1)
        if cell is not None and (cell.waits or cell.state == "exhausted"):
            return
        consumer.floor += 1


def add_cell(ledger: Ledger, consumer: Consumer, seq: int) -> Cell | None:
    """Add and return a cell for `seq` in the state "new", evicting the oldest finished ones at the limit.

    Return None, adding nothing, if none can be evicted.
    """
    cells, is_drawn = consumer.cells, consumer.is_covered and ledger.history
    history = MIN_TRACKED if is_drawn else min(MIN_TRACKED, _SHARED_HISTORY // len(ledger.consumers))
    limit, ended = MIN_TRACKED, len(cells) - consumer.waiting
    if len(cells) >= MIN_TRACKED:
        ledger.busy[consumer.key] = consumer.is_covered
        sharers = sum(ledger.busy.values()) if consumer.is_covered else len(ledger.busy)
        history = max(history, ledger.history // sharers) if is_drawn else history
        limit = max(limit, history if consumer.is_fast else ledger.capacity // sharers)
    is_full = len(cells) >= limit
    if ended and (is_full or ended >= history):
        # Several go at once, which saves searches and shrinks the history after a burst of acks.
        old = (c for c in cells.values() if c.state in SETTLED or (c.state == "exhausted" and not is_drawn))
        for each in list(islice(old, 1 if is_full else ended - history + _EVICTED)):
            evict_cell(consumer, each)
            is_full = False
    if is_full:
        return None
    cell = consumer.cells[seq] = Cell(seq=seq, state="new")
    return cell


def _add_to_runs(consumer: Consumer, seq: int) -> None:
    """Track a pending message without a cell in `consumer.runs`, or, if they are full, in `unlisted`."""
    runs = consumer.runs
    if runs and runs[-1][1] == seq - 1:
        runs[-1][1] = seq
    elif len(runs) < MAX_RUNS:
        runs.append([seq, seq])
        runs.sort()
    else:
        consumer.unlisted += 1


def _remove_from_runs(consumer: Consumer, seq: int) -> bool:
    """Remove a sequence from `consumer.runs`; return whether it was in one."""
    for i, (a, b) in enumerate(consumer.runs):
        if a <= seq <= b:
            consumer.runs[i : i + 1] = [r for r in ([a, seq - 1], [seq + 1, b]) if r[0] <= r[1]]
            return True
    return False
