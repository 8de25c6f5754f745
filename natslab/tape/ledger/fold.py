"""Apply events to a ledger."""

from __future__ import annotations

from collections.abc import Sequence

from natslab.tape.event import LOST, Ack, Deliver, Drop, Event, Server, Snap, Store
from natslab.tape.ledger.records import REMOVAL_LAG, Entry, Ledger
from natslab.tape.ledger.report import (
    apply_report,
    expect_rollback,
    remove_purged,
)
from natslab.tape.ledger.settle import (
    ack_preceding,
    ensure_consumer,
    mark_removed,
    record_ack,
    record_delivery,
    remove_range,
)

#: Removal reasons that imply consumers are done with the message; "" means unknown.
_SETTLED_REASONS = ("acked", "terminated", "no interest", "consumer deleted", "")


def apply_event(ledger: Ledger, event: Event) -> Sequence[Entry]:
    """Apply one event to the ledger, and return what it has changed."""
    if type(event) is Deliver:
        if _is_followed(ledger, event):
            _on_deliver(ledger, event)
    elif type(event) is Ack:
        if _is_followed(ledger, event) and not event.ignored:
            _on_ack(ledger, event)
    elif type(event) is Store:
        if ledger.covers(event.stream) and not event.code and not event.error:
            _on_store(ledger, event)
    elif type(event) is Drop:
        if event.stream in ledger.streams:
            _on_drop(ledger, event)
    elif type(event) is Snap:
        apply_report(ledger, event)
    elif type(event) is Server and event.state in ("down", "up"):
        for consumer in ledger.consumers.values():
            if consumer.place in ("", event.name):
                expect_rollback(consumer)
    if not ledger.entries:
        return ()
    entries, ledger.entries = ledger.entries, []
    return entries


def find_stream(event: Event) -> str:
    """Return the name of the stream that an event is about, or ""."""
    if type(event) is Snap:
        return str(event.data.get("name" if event.what == "stream" else "stream", ""))
    return getattr(event, "stream", "")


def _is_followed(ledger: Ledger, event: Deliver | Ack) -> bool:
    """Return whether the ledger covers an event's consumer, and the event is not a deleted one's last."""
    is_late = event.source == "acks" and ledger.is_gone(event.stream, event.consumer)
    return not is_late and ledger.covers(event.stream, event.consumer)


def _on_store(ledger: Ledger, event: Store) -> None:
    """Record a stored message: update its stream's activity time, last sequence and subjects.

    The stream is created if it is new. A duplicate updates only the activity time.
    """
    stream = ledger.ensure_stream(event.stream)
    stream.active = event.t
    if event.duplicate:
        return
    if event.seq > stream.last:  # several sources report each message
        ledger.entries.append(Entry("stored", stream.name))
    stream.last = max(stream.last, event.seq)
    # A publisher does not know whether its subject was mapped.
    if event.subject and (event.seq not in stream.subjects if event.client else event.count == 1):
        stream.subjects[event.seq] = event.subject
        if len(stream.subjects) > ledger.capacity:
            del stream.subjects[next(iter(stream.subjects))]


def _on_drop(ledger: Ledger, event: Drop) -> None:
    """Remove the dropped sequences from their stream, and set its activity and removal times.

    Their pending or just-assumed-acked cells are marked as removed, unless the reason is unknown or implies
    that consumers were done with them.
    """
    stream = ledger.streams[event.stream]
    stream.active = stream.dropped = event.t
    if event.why == LOST:
        stream.last = event.seq - 1  # no gap: these sequences will be assigned again
    elif event.seq:  # 0: the removed sequence is unknown
        remove_range(stream, event.seq, max(event.seq, event.last))
    if event.why in _SETTLED_REASONS or not event.seq:
        return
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
            if assumed_acked or (cell.waits and (event.why != "purged" or seq < stream.first)):
                mark_removed(consumer, cell, event.t)
        if consumer.file_t < 0:
            remove_purged(ledger, consumer, event.t)


def _on_deliver(ledger: Ledger, event: Deliver) -> None:
    """Record a delivery on its stream and consumer, creating them if they are new."""
    stream = ledger.ensure_stream(event.stream)
    stream.active = event.t
    stream.last = max(stream.last, event.seq)
    if event.subject:
        stream.subjects.setdefault(event.seq, event.subject)
        if len(stream.subjects) > ledger.capacity:
            del stream.subjects[next(iter(stream.subjects))]
    consumer = ensure_consumer(ledger, event.stream, event.consumer)
    cell = consumer.cells.get(event.seq)
    if cell is None or cell.last is None or cell.attempt < event.attempt:
        kind = "redelivered" if event.attempt > 1 else "delivered"
        ledger.entries.append(Entry(kind, event.stream, event.consumer, event.seq))
    record_delivery(ledger, consumer, event)


def _on_ack(ledger: Ledger, event: Ack) -> None:
    """Apply an ack event to its consumer, which is created if it is new, and update its `changed` time.

    With ack policy "all", an ack or term also settles the earlier messages.
    """
    consumer = ensure_consumer(ledger, event.stream, event.consumer)
    consumer.changed = max(consumer.changed, event.t)
    if consumer.ack == "all" and event.verb in ("ack", "term") and not event.removed:
        ack_preceding(ledger, consumer, event)
    cell = consumer.cells.get(event.seq)
    before = cell and (cell.state, cell.guessed)
    record_ack(ledger, consumer, event)
    changed = cell is None or before != (cell.state, cell.guessed) or (event.verb == "wpi" and cell.waits)
    if changed and not event.removed:
        ledger.entries.append(Entry(event.verb, event.stream, event.consumer, event.seq))
