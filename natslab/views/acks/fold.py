"""Apply events to the state of the acks view."""

from __future__ import annotations

from natslab.tape.event import LOST, Ack, Deliver, Drop, Event, Server, Snap, Store
from natslab.views._contract import fold_common
from natslab.views.acks.report import (
    on_advisory,
    on_consumer_report,
    on_file_report,
    on_reset,
    on_stream_report,
    remove_purged,
)
from natslab.views.acks.settle import (
    ack_preceding,
    ensure_consumer,
    mark_removed,
    record_ack,
    record_delivery,
    remove_range,
)
from natslab.views.acks.state import MAX_TRACKED, REMOVAL_LAG, State, Stream, is_wanted
from natslab.views.acks.steps import record_change

#: Removal reasons that imply consumers are done with the message; "" means unknown.
_SETTLED_REASONS = ("acked", "terminated", "no interest", "consumer deleted", "")


def fold(state: State, event: Event) -> None:
    """Apply one event to the shared fields, streams and consumers in `state`.

    Events outside the view's filters, failed stores and acks that the server ignored change only the shared
    fields.
    """
    fold_common(state, event)
    if (
        isinstance(event, Deliver | Ack)
        and event.source == "acks"
        and state.is_gone(event.stream, event.consumer)
    ):
        return
    if isinstance(event, Deliver):
        if is_wanted(state, event.stream, event.consumer):
            _on_deliver(state, event)
    elif isinstance(event, Ack):
        if is_wanted(state, event.stream, event.consumer) and not event.ignored:
            _on_ack(state, event)
    elif isinstance(event, Store):
        if is_wanted(state, event.stream) and not event.code and not event.error:
            _on_store(state, event)
    elif isinstance(event, Drop):
        if event.stream in state.streams:
            _on_drop(state, event)
    elif isinstance(event, Snap):
        if event.what == "stream":
            on_stream_report(state, event)
        elif event.what == "consumer":
            on_consumer_report(state, event)
        elif event.what == "pending":
            on_file_report(state, event)
        elif event.what == "reset":
            on_reset(state, event)
        elif event.what == "advisory":
            on_advisory(state, event)
    elif isinstance(event, Server) and event.state in ("down", "up"):
        for consumer in state.consumers.values():
            if consumer.place in ("", event.name):
                consumer.changed = -9.0  # trust its next report over earlier events
                consumer.doubts.clear()


def _on_store(state: State, event: Store) -> None:
    """Record a stored message: update its stream's activity time, last sequence and subjects.

    The stream is created if it is new. A duplicate updates only the activity time.
    """
    stream = _ensure_stream(state, event.stream)
    stream.active = event.t
    if event.duplicate:
        return
    if event.seq > stream.last:  # several sources report each message
        record_change(state, "stored", stream.name, event.t)
    stream.last = max(stream.last, event.seq)
    # A publisher does not know whether its subject was mapped.
    if event.subject and (event.seq not in stream.subjects if event.client else event.count == 1):
        stream.subjects[event.seq] = event.subject
        if len(stream.subjects) > MAX_TRACKED:
            del stream.subjects[next(iter(stream.subjects))]


def _ensure_stream(state: State, name: str) -> Stream:
    """Return the stream `name`, adding it to the state if it is new."""
    return state.streams.setdefault(name, Stream(name=name))


def _on_drop(state: State, event: Drop) -> None:
    """Remove the dropped sequences from their stream, and set its activity and removal times.

    Their pending or just-assumed-acked cells are marked as removed, unless the reason is unknown or implies
    that consumers were done with them.
    """
    stream = state.streams[event.stream]
    stream.active = stream.dropped = event.t
    if event.why == LOST:
        stream.last = event.seq - 1  # no gap: these sequences will be assigned again
    elif event.seq:  # 0: the removed sequence is unknown
        remove_range(stream, event.seq, max(event.seq, event.last))
    if event.why in _SETTLED_REASONS or not event.seq:
        return
    last = max(event.seq, event.last)
    if not state.change.is_recent(event.t, "stored", "working") or event.why in ("purged", "deleted"):
        record_change(state, "removed", stream.name, event.t)
    for consumer in state.of_stream(stream.name):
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
            remove_purged(state, consumer, event.t)


def _on_deliver(state: State, event: Deliver) -> None:
    """Record a delivery on its stream and consumer, creating them if they are new."""
    stream = _ensure_stream(state, event.stream)
    stream.active = event.t
    stream.last = max(stream.last, event.seq)
    if event.subject:
        stream.subjects.setdefault(event.seq, event.subject)
        if len(stream.subjects) > MAX_TRACKED:
            del stream.subjects[next(iter(stream.subjects))]
    consumer = ensure_consumer(state, event.stream, event.consumer)
    cell = consumer.cells.get(event.seq)
    if cell is None or cell.last is None or cell.attempt < event.attempt:
        kind = "redelivered" if event.attempt > 1 else "delivered"
        record_change(state, kind, consumer.name, event.t, event.seq)
    record_delivery(state, consumer, event)


def _on_ack(state: State, event: Ack) -> None:
    """Apply an ack event to its consumer, which is created if it is new, and update its `changed` time.

    With ack policy "all", an ack or term also settles the earlier messages.
    """
    consumer = ensure_consumer(state, event.stream, event.consumer)
    consumer.changed = max(consumer.changed, event.t)
    if consumer.ack == "all" and event.verb in ("ack", "term") and not event.removed:
        ack_preceding(consumer, event)
    cell = consumer.cells.get(event.seq)
    before = cell and (cell.state, cell.guessed)
    record_ack(state, consumer, event)
    changed = cell is None or before != (cell.state, cell.guessed) or (event.verb == "wpi" and cell.waits)
    if changed and not event.removed:
        record_change(state, event.verb, consumer.name, event.t, event.seq)
