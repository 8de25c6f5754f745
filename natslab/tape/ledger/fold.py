"""Apply events to a ledger."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from natslab.tape.event import Ack, Conn, Deliver, Drop, Event, Leader, Link, Server, Snap, Store
from natslab.tape.ledger.outcomes import note_blind_spot, note_removal
from natslab.tape.ledger.records import MIN_TRACKED, NEW_LIFE, REMOVAL_LAG, Entry, Ledger
from natslab.tape.ledger.report import apply_report, expect_rollback, remove_purged, restore_passed
from natslab.tape.ledger.settle import (
    ack_preceding,
    ensure_consumer,
    mark_removed,
    record_ack,
    record_delivery,
)
from natslab.tape.ledger.stream import Stream

#: Removal reasons that imply consumers are done with the message; "" means unknown.
_SETTLED_REASONS = ("acked", "terminated", "no interest", "filter changed", "consumer deleted", "")
_AFTER_ANSWERS = ("acked", "terminated")  # the reasons for which no consumer can have lost a message
_REACH_EVENTS = frozenset((Conn, Link, Leader))


_NAMING_EVENTS = frozenset((Conn, Snap))


def apply_event(ledger: Ledger, event: Event) -> Sequence[Entry]:
    """Apply one event to the ledger, and return `ledger.entries`."""
    if ledger.entries:
        ledger.entries = []
    if type(event) in _NAMING_EVENTS:
        ledger.names.apply(event)
    if handler := _HANDLERS.get(type(event)):
        ledger.derived.clear()
        handler(ledger, event)
        for entry in ledger.entries:
            if entry.kind in NEW_LIFE:
                ledger.consumers[f"{entry.stream}/{entry.consumer}"].life = entry.kind, event.n
    elif type(event) in _REACH_EVENTS:
        ledger.reach.apply(event)
    return ledger.entries


def _is_late(ledger: Ledger, event: Deliver | Ack) -> bool:
    """Return whether an event is among the last of a consumer that is deleted by now."""
    return event.source == "acks" and ledger.is_gone(event.stream, event.consumer)


def _on_snap(ledger: Ledger, event: Snap) -> None:
    if event.what == "group":
        ledger.reach.apply(event)
    else:
        apply_report(ledger, event)


def _on_server(ledger: Ledger, event: Server) -> None:
    ledger.reach.apply(event)
    for consumer in ledger.consumers.values() if event.state in ("down", "up") else ():
        if consumer.place in ("", event.name):
            note_blind_spot(ledger, consumer)
            expect_rollback(consumer)


def _set_subject(ledger: Ledger, stream: Stream, seq: int, subject: str) -> None:
    stream.subjects[seq] = subject
    count = len(stream.subjects)
    if count > MIN_TRACKED and (count > ledger.history or not ledger.covers(stream.name)):
        del stream.subjects[next(iter(stream.subjects))]


def _on_store(ledger: Ledger, event: Store) -> None:
    """Record a stored message: update its stream's activity time, last sequence and subjects.

    The stream is created if it is new. A duplicate updates only the activity time.
    """
    # Only a PubAck's time can show that it is late: restored messages keep their old timestamps.
    if event.code or event.error or (event.client and ledger.is_before_deletion(event.stream, event.t)):
        return
    stream = ledger.ensure_stream(event.stream)
    stream.active = event.t
    if event.duplicate:
        return
    if stream.apply_store(event):
        ledger.entries.append(Entry("stored", stream.name))
    # A publisher does not know whether its subject was mapped.
    if event.subject and (event.seq not in stream.subjects if event.client else event.count == 1):
        _set_subject(ledger, stream, event.seq, event.subject)
        if stream.has_new_filter:
            restore_passed(ledger, stream.name, event.t)


def _on_drop(ledger: Ledger, event: Drop) -> None:
    """Remove the dropped sequences from their stream, and set its activity and removal times.

    Their pending or just-assumed-acked cells are marked as removed, unless the reason is unknown or implies
    that consumers were done with them.
    """
    # A removal can be a stream's first event, because its files are read before its first report is emitted.
    if not event.stream or (event.stream in ledger.ended and event.stream not in ledger.streams):
        return
    stream = ledger.ensure_stream(event.stream)
    stream.apply_drop(event)
    if event.seq and event.why not in _SETTLED_REASONS:
        _remove_cells(ledger, stream, event)
    for consumer in ledger.of_stream(stream.name) if event.why not in _AFTER_ANSWERS else ():
        note_removal(ledger, consumer, event.seq, max(event.seq, event.last), event.t)


def _remove_cells(ledger: Ledger, stream: Stream, event: Drop) -> None:
    """Mark the pending or just-assumed-acked cells of the dropped sequences as removed."""
    last = max(event.seq, event.last)
    ledger.entries.append(Entry("removed" if event.why in ("purged", "deleted") else "evicted", stream.name))
    for consumer in ledger.of_stream(stream.name):
        few = last - event.seq < len(consumer.cells)
        for seq in range(event.seq, last + 1) if few else list(consumer.cells):
            cell = consumer.cells.get(seq)
            if cell is None or not event.seq <= seq <= last:
                continue
            # A report that the message is no longer pending may have arrived first.
            assumed_acked = cell.guessed and cell.state == "acked" and event.t - cell.t < REMOVAL_LAG
            if cell.last is not None and cell.last.by and cell.last.wire in ("", "+ACK"):
                assumed_acked = False  # its ack was seen, although outdated reports then made it look lost
            # A purge by subject can leave a message pending; then only a report shows it.
            is_wanted = seq not in stream.subjects or consumer.wants(stream.subjects[seq])
            is_certain = event.why != "purged" or (seq < stream.first and is_wanted)
            if assumed_acked or (cell.waits and is_certain):
                mark_removed(consumer, cell, event.t)
        if consumer.file_read_at < 0:
            remove_purged(ledger, consumer, event.t)


def _on_deliver(ledger: Ledger, event: Deliver) -> None:
    """Record a delivery on its stream and consumer, creating them if they are new."""
    if _is_late(ledger, event):
        return
    stream = ledger.ensure_stream(event.stream)
    stream.active = event.t
    if event.seq > stream.last:
        stream.last = event.seq
    if event.subject and event.seq not in stream.subjects:
        _set_subject(ledger, stream, event.seq, event.subject)
    consumer = ensure_consumer(ledger, event.stream, event.consumer)
    cell = consumer.cells.get(event.seq)
    known = cell.attempts[-1] if cell and cell.attempts else None
    if known is None or known.n < event.attempt or event.cseq > consumer.dseq:
        kind = "redelivered" if event.attempt > 1 else "delivered"
        ledger.entries.append(Entry(kind, event.stream, event.consumer, event.seq))
    elif event.client not in ("", known.client):
        kind = "shared" if known.client else "attributed"
        ledger.entries.append(Entry(kind, event.stream, event.consumer, event.seq))
    is_new_attempt = cell and event.attempt > cell.attempt and event.cseq > consumer.file_consumer_seq
    if cell and is_new_attempt and cell.t < ledger.reach.find_leader(consumer.key)[1]:
        consumer.floor = min(consumer.floor, event.seq - 1)  # an ack may be lost with the previous leader
    record_delivery(ledger, consumer, event)


def _on_ack(ledger: Ledger, event: Ack) -> None:
    """Apply an ack event to its consumer, which is created if it is new, and update its `changed` time.

    With ack policy "all", an ack or term also settles the earlier messages. An answer that may not have
    reached the leader settles nothing; the leader's reports show whether it has.
    """
    if event.ignored:
        return
    if _is_late(ledger, event):
        if event.how == "observed" and event.stream in ledger.streams and not event.removed:
            deleted_at = ledger.deleted_at.get(f"{event.stream}/{event.consumer}", event.t)
            kind = "void" if event.verb == "ack" and event.t > deleted_at else event.verb
            ledger.entries.append(Entry(kind, event.stream, event.consumer, event.seq))
        return
    consumer, verb = ensure_consumer(ledger, event.stream, event.consumer), event.verb
    consumer.changed = max(consumer.changed, event.t)
    cell, reach = consumer.cells.get(event.seq), ledger.reach
    names = event.stream, event.consumer, event.seq
    # Without a body, a nak or a term is the leader's own advisory.
    if (
        reach.has_links
        and (verb == "ack" or event.wire)
        and cell
        and cell.waits
        and reach.is_obstructed(event, consumer.reported_at)
    ):
        if verb == "ack":
            cell.acked_attempt, cell.acked_by = event.attempt, event.client
        if (last := cell.last) is not None and not last.wire.startswith("+TERM"):
            last.by, last.wire, last.delay, last.reason = event.client, event.wire, event.delay, event.reason
        ledger.entries.append(Entry(verb if verb == "ack" else "unconfirmed", *names))
        return
    if consumer.ack == "all" and verb in ("ack", "term") and not event.removed:
        if event.seq <= consumer.floor and consumer.awaits_ack(event.seq):  # the server ignores it
            ledger.entries.append(Entry("needless", *names))
            return
        ack_preceding(ledger, consumer, event)
    before = cell and (cell.state, cell.guessed)
    record_ack(ledger, consumer, event)
    if event.removed:
        return
    entry = Entry(verb, *names)
    if cell is not None:
        if verb == "ack" and cell.acked_attempt not in (0, event.attempt):
            entry.earlier = cell.acked_by
        if before == (cell.state, cell.guessed) and not (verb in ("wpi", "nak") and cell.waits):
            # A redelivery that has crossed an answer still gets one of its own.
            is_first = verb != "ack" and event.client and cell.last and not cell.last.by
            is_answered = cell.acked_attempt or cell.state == "terminated"
            if verb == "expired" or (is_answered and entry.earlier is None and not is_first):
                return
            entry.kind = "needless"
        if verb == "ack":
            cell.acked_attempt, cell.acked_by = event.attempt, event.client
    ledger.entries.append(entry)


_HANDLERS: dict[type, Callable[[Ledger, Any], None]] = {
    Deliver: _on_deliver,
    Ack: _on_ack,
    Store: _on_store,
    Drop: _on_drop,
    Snap: _on_snap,
    Server: _on_server,
}
