"""Fold the messages between clients and channels: publishes, deliveries, replies and acks."""

from __future__ import annotations

import zlib

from natslab._util.jetstream_protocol import strip_domain
from natslab._util.subjects import covers
from natslab._util.text import join_names
from natslab.drawing.text import preview_payload
from natslab.tape.event import Ack, Deliver, End, Event, Hop, Many, Pub, Recv, Snap, Store
from natslab.tape.observations.context import remember
from natslab.tape.reports import StreamReport, decode_report
from natslab.tape.work import MAX_HELD
from natslab.views._accounts import client_account, has_interest
from natslab.views._consumers import Receipt
from natslab.views.flow.channels import (
    OTHERS,
    ensure_stream,
    ensure_subject,
    find_family,
    find_stream,
    generalize,
    is_inbox,
    is_plumbing,
)
from natslab.views.flow.clients import accept_item
from natslab.views.flow.plan import choose_consumer
from natslab.views.flow.state import (
    MAX_INTERESTS,
    MAX_MESSAGES,
    MAX_TRIPS,
    Channel,
    Edge,
    Interest,
    Item,
    Message,
    News,
    State,
    Trip,
)

BACKLOG = 5  # undelivered messages that are notable
_MARKER_HEADERS = ("KV-Operation", "Nats-Marker-Reason")
_MAX_LISTED = 5  # subjects of one family that a sender lists singly
_MATCH_TIME = 1.0  # seconds within which a receipt without an id can belong to a publish


def on_publish(state: State, event: Pub) -> None:
    """Count a message on its way to a stream or subject, or a reply on its way back."""
    subject, (number, first) = strip_domain(event.subject), state.announced.pop(event.id, (0, ""))
    if event.dry:
        return
    if is_plumbing(state, subject):
        _send_reply(state, event)
        return
    message = Message(
        event.id, event.client, subject, event.t, number, first, bool(number), is_traced=event.traced
    )
    message.checksum = zlib.crc32(event.payload)
    state.add_message(message)
    _count_sent(state, event.client, subject, 1)
    if stream := find_stream(state, event.client, subject):
        _send_to_stream(state, message, stream)
        return
    message.is_request = bool(event.reply)
    if event.reply:
        remember(state.requests, event.reply, event.id, MAX_HELD)
    if not number:
        message.number = state.numbered = state.numbered + 1
    _send_to_subject(state, message)


def _count_sent(state: State, name: str, subject: str, count: int) -> None:
    """Add to a sender's total and to its subjects."""
    client = state.ensure_sender(name)
    client.sent += count
    if subject.startswith(("$O.", "$KV.")):
        bucket = _name_bucket_traffic(subject)
        remember(client.buckets, bucket, client.buckets.get(bucket, 0) + count, MAX_INTERESTS)
        return
    known = next((each for each in client.subjects if covers(each, subject)), "")
    remember(client.subjects, known or subject, client.subjects.get(known, 0) + count, MAX_INTERESTS)
    family = [] if known else find_family([each for each in client.subjects if "." in each])
    if len(family) > _MAX_LISTED:
        client.subjects[generalize(family)] = sum(client.subjects.pop(each) for each in family)


def _name_bucket_traffic(subject: str) -> str:
    """Return the words for messages on a bucket's subject, such as "files chunks"."""
    kind, bucket, *rest = subject.split(".")
    return f"to {bucket}" if kind == "$KV" else f"{bucket} {'chunks' if rest[:1] == ['C'] else 'metadata'}"


def _send(state: State, message: Message, key: str) -> None:
    """Count a message on the line from its sender to the channel `key`."""
    edge = state.channels[key].senders.setdefault(message.client, Edge())
    edge.add(message.t)
    trip = Trip("send", message.client, key, message.t, message.id, message.number)
    client = state.ensure_sender(message.client)
    trip.is_retry, trip.after = message.number in client.retrying, client.arrival
    state.channels[key].era = state.era
    if f"send/{message.id}" not in state.trips:
        state.add_trip(f"send/{message.id}", trip, edge)


def _send_to_stream(state: State, message: Message, stream: str) -> None:
    if message.stream != stream:
        message.stream = ensure_stream(state, stream).name
        _send(state, message, f"stream/{stream}")


def _send_to_subject(state: State, message: Message) -> str:
    """Count a message on its subject, once, and return the key of that channel."""
    key = ensure_subject(state, message.client, message.subject)
    if not message.is_core:
        message.is_core = True
        _send(state, message, key)
        account = client_account(state, message.client)
        for name, patterns in state.away.items():
            client = state.clients.get(name)
            if client and any(has_interest(state, name, each, account, message.subject) for each in patterns):
                client.missed, client.miss = client.missed + 1, f"send/{message.id}"
    return key


def _send_reply(state: State, event: Pub) -> None:
    """Count a publish to an inbox, if it replies to a known request."""
    request = state.messages.get(state.requests.get(event.subject, ""))
    if request is None:
        return
    key = _send_to_subject(state, request)
    state.add_message(Message(event.id, event.client, "", event.t, answers=request.id))
    if edge := state.channels[key].receivers.get(event.client):
        edge.replies += 1
    trip = Trip("reply", event.client, key, event.t, request.id, request.number)
    trip.after = f"deliver/{request.id}/{event.client}"
    state.add_trip(f"reply/{event.id}", trip, edge)
    text = preview_payload(event.payload, event.size)
    state.report(
        News("replied", event.t, event.client, request.number, request.subject, request.client, detail=text)
    )


def on_receive(state: State, event: Recv) -> None:
    """Count a core message or a reply at its receiver. A consumer's deliveries have their own events."""
    if event.status or event.reply.startswith("$JS.ACK."):
        return
    if is_plumbing(state, event.subject) or is_inbox(state, event.pattern):
        request = state.messages.get(state.requests.get(event.subject, ""))
        if request and request.client == event.client and request.is_core:
            key = _send_to_subject(state, request)
            edge = state.channels[key].senders.setdefault(event.client, Edge())
            edge.replies, request.is_answered = edge.replies + 1, True
            trip = Trip("answer", event.client, key, event.t, request.id, request.number)
            trip.after = f"reply/{event.id}" if event.id else f"send/{request.id}"
            state.add_trip(f"answer/{event.id or request.id}", trip, edge)
        return
    message = state.messages.get(event.id) if event.id else _match_untraced(state, event)
    if message and message.answers:
        return
    if message and event.reply:  # an import replaces the reply subject
        remember(state.requests, event.reply, message.id, MAX_HELD)
    key = _send_to_subject(state, message) if message else ensure_subject(state, event.client, event.subject)
    _count_interest(state, event.client, str(event.sid), event.pattern or event.subject, event.queue, 1)
    _deliver(state, event, key, message or Message(event.id, "", event.subject))


def _match_untraced(state: State, event: Recv) -> Message | None:
    """Return the publish behind a receipt without an id, if only one client can have sent it."""
    taker, account = event.queue or f"{event.client} {event.sid}", client_account(state, event.client)
    interest = state.ensure_client(event.client).interests.get(str(event.sid))
    since = max(event.t - _MATCH_TIME, interest.since if interest else 0)
    candidates = [
        m
        for m in state.list_recent()
        if m.t >= since and m.subject == event.subject and not m.is_traced and taker not in m.takers
    ]
    if len({m.client for m in candidates}) != 1 or client_account(state, candidates[0].client) != account:
        return None
    candidates[0].takers.append(taker)
    return candidates[0]


def _count_interest(state: State, name: str, key: str, text: str, queue: str, count: int) -> None:
    """Add to a receiver's total, and to the subscription or other source `key`."""
    client, closed = state.ensure_receiver(name), f"{text} {queue}"
    client.received += count
    interest = client.interests.get(key) or client.interests.get(closed)
    (interest or remember(client.interests, closed, Interest(text, queue), MAX_INTERESTS)).count += count


def _deliver(state: State, event: Recv | Hop, key: str, message: Message) -> None:
    """Move a core message from the channel `key` to the event's client."""
    channel, client = state.channels[key], state.ensure_receiver(event.client)
    channel.queue = "" if key == OTHERS else event.queue or channel.queue
    edge = channel.receivers.setdefault(client.name, Edge())
    edge.add(event.t)
    name = f"deliver/{message.id or client.received}/{client.name}"
    trip = Trip("deliver", client.name, key, event.t, message.id, message.number, after=f"send/{message.id}")
    state.add_trip(name, trip, edge)
    kind = "requested" if message.is_request else "received"
    state.report(News(kind, event.t, client.name, message.number, message.subject, message.client))
    item = Item.from_receipt(event) if isinstance(event, Recv) else Item(message=event.id, t=event.t)
    item.number = message.number
    accept_item(state, client, item, name)


def on_hop(state: State, event: Hop) -> None:
    """Follow a traced message into a stream, or to a client that does not report its receipts."""
    message = state.messages.get(event.id)
    if message is None or message.answers or event.error:
        return
    if event.step == "store" and f"stream/{event.stream}" in state.channels and not message.stream:
        _send_to_stream(state, message, event.stream)
    elif event.step == "map":
        message.is_mapped = True
    elif event.step == "egress" and (client := state.clients.get(event.client)) and client.is_external:
        key = next(
            (k for k, i in client.interests.items() if (i.text, i.queue) == (event.sub, event.queue)), ""
        )
        _count_interest(state, client.name, key, event.sub, event.queue, 1)
        _deliver(state, event, _send_to_subject(state, message), message)


def on_many(state: State, event: Many) -> None:
    """Count the messages of a client that is too fast for single events."""
    if is_plumbing(state, event.subject):
        return
    if event.way == "pub":
        _count_sent(state, event.client, event.subject, event.count)
        stream = find_stream(state, event.client, event.subject)
        key = "" if stream else ensure_subject(state, event.client, event.subject)
        edges = (ensure_stream(state, stream) if stream else state.channels[key]).senders
    elif state.consumers.find(event.client, event.sid) is None:
        _count_interest(state, event.client, str(event.sid), event.subject, event.queue, event.count)
        known = [
            c.name for c in state.channels.values() if c.kind == "subject" and covers(event.subject, c.name)
        ]
        key = ensure_subject(state, event.client, known[0] if len(known) == 1 else event.subject)
        edges = state.channels[key].receivers
        state.clients[event.client].recent.clear()
    else:
        return
    edges.setdefault(event.client, Edge()).add(event.t, event.count)
    state.report(News("many", event.t))


def on_end(state: State, event: End) -> None:
    """Record that a message has reached nobody, or that a request has failed."""
    message = state.messages.get(event.id)
    if message is None or message.answers or message.stream:
        return
    news = News(event.outcome, event.t, message.client, message.number, message.subject)
    if event.outcome == "nobody" or (event.outcome == "no responders" and not message.is_traced):
        key = _send_to_subject(state, message)
        state.channels[key].dropped += 1
        state.last_dropped = message
        trip = Trip(
            "drop", message.client, key, event.t, message.id, message.number, after=f"send/{message.id}"
        )
        state.add_trip(f"drop/{message.id}", trip, state.channels[key].senders.get(message.client))
        news.kind = "no responders" if message.is_request else "dropped"
        patterns = (
            i.text
            for c in state.clients.values()
            for i in c.interests.values()
            if i.is_open and i.since < message.t
        )
        if message.is_mapped or any(covers(pattern, message.subject) for pattern in patterns):
            news.detail = "unexplained"
        state.report(news)
    elif event.outcome in ("timeout", "refused") and not message.is_answered:
        state.report(news)


def on_stream_report(state: State, event: Snap) -> None:
    """Add a stream's channel. That of a deleted stream stays if it has had traffic."""
    report = decode_report(event)
    if not isinstance(report, StreamReport) or report.name.startswith("$"):
        return
    channel = ensure_stream(state, report.name)
    if report.gone:
        for client in state.clients.values():  # a new stream of this name reuses the sequences
            for item in (*client.buffer, *client.working, *client.recent):
                if item.stream == report.name:
                    item.number, item.stream = state.find_number(item), ""
        channel.numbers, channel.copies, channel.markers, channel.arrivals = {}, {}, {}, {}
        if not (channel.senders or channel.receivers):
            del state.channels[f"stream/{report.name}"]
    elif report.config.mirror:
        channel.origin = f"mirror of {report.config.mirror.name}"
    else:
        names = join_names(dict.fromkeys(source.name for source in report.config.sources or ()))
        channel.origin = names and f"from {names}"


def on_store(state: State, event: Store) -> None:
    """Connect a stored message with its publish, or report that the stream did not take it."""
    if event.stream.startswith("KV_") and any(name in _MARKER_HEADERS for name, _ in event.headers):
        remember(ensure_stream(state, event.stream).markers, event.seq, True, MAX_MESSAGES)
    message = state.messages.get(event.id) if event.id else _match_stored(state, event)
    if message is None or message.answers:
        return
    news = News("stored", event.t, message.client, message.number, event.stream, detail=message.subject)
    if event.code or event.error or event.duplicate:
        state.ensure_client(message.client).rejected += 1
    if event.code or event.error or not event.stream:
        news.kind, news.detail = "refused", event.error
        state.report(news)
        return
    channel = ensure_stream(state, event.stream)
    _send_to_stream(state, message, event.stream)
    if message.seq == event.seq and not event.duplicate:
        return  # several sources report it
    message.seq = event.seq
    if message.is_numbered:
        original = channel.originals.get(message.first_attempt, event.seq)
        remember(channel.originals, message.first_attempt, original, MAX_MESSAGES)
        if event.seq not in (original, *channel.numbers):
            news.kind = "stored twice"
            remember(channel.copies, event.seq, True, MAX_MESSAGES)
        remember(channel.numbers, event.seq, message.number, MAX_HELD)
    else:
        message.number = news.number = channel.find_number(event.seq)
        if trip := state.trips.get(f"send/{message.id}"):
            trip.number = message.number
    if event.duplicate:
        news.kind = "duplicate"
    else:
        remember(channel.arrivals, event.seq, f"send/{message.id}", MAX_TRIPS)
        if _report_backlog(state, event) and (trip := state.trips.get(f"send/{message.id}")):
            trip.is_queued = True
    state.report(news)


def _report_backlog(state: State, event: Store) -> bool:
    """Report it if the stream's consumer has begun to deliver and is far behind; return whether it is."""
    consumer = choose_consumer(state, event.stream)
    if consumer is None or not consumer.dseq or state._ledger.count_undelivered(consumer) < BACKLOG:
        return False
    state.report(News("backlog", event.t, subject=event.stream, other=consumer.name))
    return True


def _match_stored(state: State, event: Store) -> Message | None:
    """Return the publish with a stored message's subject and payload, unless that is ambiguous."""
    channel = state.channels.get(f"stream/{event.stream}")
    if channel is None or event.count > 1 or event.seq in channel.arrivals:
        return None
    wanted = (event.stream, event.subject, zlib.crc32(event.payload))
    candidates = [m for m in state.list_recent() if not m.seq and (m.stream, m.subject, m.checksum) == wanted]
    return candidates[0] if len({(m.client, m.number) for m in candidates}) == 1 else None


def on_receipt(state: State, receipt: Receipt, event: Event) -> None:
    """Count what a consumer has delivered to a client."""
    consumer, client = receipt.consumer, state.ensure_receiver(receipt.inbox.client)
    channel = ensure_stream(state, consumer.stream)
    deliver_subject = client.interests.get(str(receipt.inbox.sid))
    if deliver_subject and not deliver_subject.count:
        del client.interests[str(receipt.inbox.sid)]
    text = f"watch {channel.label}" if channel.is_bucket else f"{channel.name}/{consumer.name}"
    if isinstance(event, Deliver) and event.subject.startswith("$O."):
        text = _name_bucket_traffic(event.subject)
    if receipt.messages or not channel.name.startswith("OBJ_"):
        _count_interest(state, client.name, "", text, "", receipt.messages)
    edge = channel.receivers.setdefault(client.name, Edge())
    edge.add(event.t, receipt.messages)
    channel.era = state.era
    if isinstance(event, Deliver):
        name, message = _name_delivery(event), f"{event.stream} {event.seq}"
        trip = Trip("deliver", client.name, f"stream/{event.stream}", event.t, message, seq=event.seq)
        trip.is_retry = event.attempt > 1
        state.add_trip(name, trip, edge)
        _report_delivery(state, channel, event)
        accept_item(state, client, Item.from_receipt(event), name)


def _name_delivery(event: Deliver | Ack) -> str:
    """Return the key of the trip of a delivery."""
    return f"deliver/{event.stream}/{event.consumer}/{event.seq}/{event.attempt}/{event.client}"


def _report_delivery(state: State, channel: Channel, event: Deliver) -> None:
    """Report a delivery, and for a redelivery how the previous one ended."""
    kind = "redelivered" if event.attempt > 1 else "delivered"
    news = News(kind, event.t, event.client, channel.find_number(event.seq), event.stream)
    consumer = state._ledger.find(event.stream, event.consumer)
    cell = consumer.cells.get(event.seq) if consumer else None
    if cell and (previous := cell.find(event.attempt - 1)):
        news.other = previous.client
        news.detail = "nak" if previous.end == "nak" else "overdue" if previous._is_overdue else ""
    state.report(news)


def on_ack(state: State, event: Ack) -> None:
    """Send a client's ack back to the stream, or report that the consumer has given up."""
    key = f"stream/{event.stream}"
    if (channel := state.channels.get(key)) is None:
        return
    news = News(
        "acked", event.t, event.client, channel.find_number(event.seq), event.stream, detail=event.verb
    )
    if event.verb == "exhausted":
        news.kind = "given up"
        state.report(news)
    elif event.client in channel.receivers and event.verb != "expired":
        trip = Trip(event.verb, event.client, key, event.t, f"{event.stream} {event.seq}")
        trip.after = _name_delivery(event)
        name = f"{event.verb}/{event.stream}/{event.consumer}/{event.seq}/{event.attempt}"
        state.add_trip(name, trip, channel.receivers[event.client])
        last = state.clients[event.client].last
        if last and last.trip == trip.after and last.state == "received" and event.verb == "ack":
            last.state = "finished"  # the ledger forgets it with its consumer
        state.report(news)


def on_read(state: State, event: Snap) -> None:
    """Count a value that a client has read from a bucket."""
    key, revision = f"stream/{event.data.get('stream')}", str(event.data.get("revision"))
    channel, seq = state.channels.get(key), int(revision) if revision.isdecimal() else 0
    if channel is None or not seq:
        return
    client = state.ensure_receiver(str(event.data["client"]))
    _count_interest(state, client.name, "", f"get {channel.label}", "", 1)
    edge = channel.receivers.setdefault(client.name, Edge())
    edge.add(event.t)
    name, message = f"read/{client.name}/{client.received}", f"{channel.name} {seq}"
    state.add_trip(name, Trip("deliver", client.name, key, event.t, message, seq=seq), edge)
    client.set_aside(Item(client.received, name, message=message, stream=channel.name, seq=seq))
    state.report(News("delivered", event.t, client.name, seq, channel.name))
