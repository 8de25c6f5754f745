"""Follow messages through a stream: a reader is a consumer's client, and is shown like a subscription."""

from __future__ import annotations

from natslab.tape.event import Conn, Deliver, Event, Sub
from natslab.views._consumers import Consumer, Receipt
from natslab.views.routing.state import MAX_CLIENTS, Share, State, Subscription


def fold_readers(state: State, event: Event) -> None:
    """Add, close or count the readers that an event concerns."""
    if type(event) is Sub and event.state == "closed":
        consumer = state.consumers.find(event.client, event.sid)
        if consumer and consumer.deliver_subject:  # a pull client may use a new inbox for each fetch
            _close_readers(state, event, event.sid)
    elif type(event) is Conn and event.state == "closed":
        _close_readers(state, event)
    for receipt in state.consumers.fold(state, event):
        _count_receipt(state, receipt, event)


def _close_readers(state: State, event: Sub | Conn, sid: int | None = None) -> None:
    for reader in state.readers.values():
        if reader.client == event.client and sid in (None, reader.sid) and reader.open:
            reader.spans = [(reader.spans[0][0], event.n)]


def _ensure_reader(state: State, receipt: Receipt, n: int) -> Subscription:
    """Return the open reader of a receipt. One of an earlier consumer with that name gets another key."""
    consumer, inbox, _ = receipt
    key = f"sub/{inbox.client}/{consumer.key}"
    reader = state.readers.get(key)
    if reader is not None and reader.life != consumer.life:
        reader.previously_closed = n
        state.readers[reader.key] = state.readers.pop(key)
        if key in state.burst.readers:
            state.burst.readers[reader.key] = state.burst.readers.pop(key)
        reader = None
    if reader is None:
        if len(state.readers) >= MAX_CLIENTS:
            evicted = state.readers.pop(min(state.readers.values(), key=lambda each: each.open).key)
            state.burst.readers.pop(evicted.key, None)
            state.has_more_readers = True
        reader = Subscription(inbox.client, inbox.sid, "", consumer=consumer.key, life=consumer.life)
        state.readers[key] = reader
    if not reader.open:
        reader.sid, reader.spans = inbox.sid, [(n, 0)]
    return reader


def _count_receipt(state: State, receipt: Receipt, event: Event) -> None:
    """Count messages for their reader and its client, and for the message or burst that they belong to."""
    consumer, inbox, count = receipt
    reader = _ensure_reader(state, receipt, event.n)
    reader.reported_count += count
    if state.hides(inbox.subject) and not consumer.reads_bucket:  # otherwise its subscription counts them
        state.received[inbox.client] = state.received.get(inbox.client, 0) + count
    delivery = event if type(event) is Deliver else None
    if delivery and (stream := state.streams.get(consumer.stream)) and delivery.seq <= stream.traced:
        for message in (*state.messages, *state.pending.values()):
            if message.seqs.get(consumer.stream) == delivery.seq:
                message.receipts[reader.key] = True
    if count and _may_be_of_burst(state, consumer, delivery):
        burst, key = state.burst, f"sub/{inbox.client}/{consumer.key}"
        share = burst.readers.get(key) or burst.readers.setdefault(key, Share())
        burst.n = event.n
        share.is_counted &= delivery is not None and consumer.stream in burst.streams
        if delivery and delivery.attempt > 1:
            share.redelivered += 1
        else:
            share.messages += count


def _may_be_of_burst(state: State, consumer: Consumer, delivery: Deliver | None) -> bool:
    """Return whether a delivery, or for None a batch of them, may have had a message of the current burst."""
    burst, stream = state.burst, consumer.stream
    if stream in burst.streams:
        before = burst.streams[stream][0]
    elif stream in state.consumers.origins and state.consumers.find_upstream(stream) & burst.streams.keys():
        before = burst.copies.get(stream, 0)
    else:
        return False
    if delivery is not None and delivery.subject in burst.subjects:
        return delivery.seq > before
    is_renamed = stream in state.consumers.renaming or any(state.rules.values()) or bool(state.crossings)
    if delivery is None:
        return is_renamed or any(map(burst.may_match, state.consumers.patterns(consumer)))
    if is_renamed or not delivery.subject:
        return delivery.seq > before and state.wants(delivery.subject)
    return delivery.seq > before and burst.may_include(delivery.subject)
