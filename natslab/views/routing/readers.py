"""Follow messages through a stream: a reader is a consumer's client, and is shown like a subscription."""

from __future__ import annotations

from natslab.tape.event import Conn, Deliver, Event, Sub
from natslab.views._consumers import Receipt
from natslab.views.routing.state import MAX_MESSAGES, State, Subscription

MAX_READERS = 100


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


def _count_receipt(state: State, receipt: Receipt, event: Event) -> None:
    """Count messages for their reader and its client, and for the current burst if they belong to it."""
    consumer, inbox, count = receipt
    new = Subscription(inbox.client, inbox.sid, "", consumer=consumer.key)
    reader = state.readers.setdefault(new.key, new)
    if not reader.open:
        reader.sid, reader.spans = inbox.sid, [(event.n, 0)]
    if len(state.readers) > MAX_READERS:
        del state.readers[min(state.readers.values(), key=lambda each: each.open).key]
    reader.reported_count += count
    if state.hides(inbox.subject) and not consumer.reads_bucket:  # otherwise its subscription counts them
        state.received[inbox.client] = state.received.get(inbox.client, 0) + count
    burst = state.burst
    is_in_burst = consumer.stream in burst.streams
    if isinstance(event, Deliver):
        is_repeated = event.attempt > 1 and event.seq in reader.seqs
        reader.seqs = [*reader.seqs[-MAX_MESSAGES:], event.seq]
        is_in_burst = is_in_burst and event.seq > burst.streams[consumer.stream][0]
        is_in_burst = is_in_burst and not is_repeated and state.wants(event.subject)
    if count and is_in_burst:
        burst.n, burst.readers[reader.key] = event.n, burst.readers.get(reader.key, 0) + count
