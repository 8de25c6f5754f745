"""Fold the messages between clients and channels: publishes, deliveries, replies and acks."""

from __future__ import annotations

import zlib
from copy import copy

from natslab._util.jetstream_protocol import strip_domain
from natslab._util.redaction import MASK
from natslab._util.secret_detection import find_in_variable
from natslab._util.subjects import covers
from natslab._util.text import join_names
from natslab.drawing.text import preview_payload
from natslab.tape.event import Ack, Deliver, End, Event, Hop, Many, Pub, Recv, Snap, Store
from natslab.tape.observations.context import remember
from natslab.tape.reports import StreamReport, decode_report
from natslab.tape.work import MAX_HELD
from natslab.views._accounts import client_account, find_arrivals, has_interest, stream_account
from natslab.views._consumers import Receipt
from natslab.views._families import widen_pattern
from natslab.views.flow.channels import (
    OTHERS,
    absorbs,
    ensure_stream,
    ensure_subject,
    find_largest_family,
    find_stream,
    find_subject,
    is_inbox,
    is_plumbing,
    quote_wildcards,
)
from natslab.views.flow.clients import accept_item, mark_throttled, on_response
from natslab.views.flow.consumers import choose_consumer
from natslab.views.flow.state import (
    BLUR_RATE,
    MAX_HISTORY,
    MAX_INTERESTS,
    MAX_MESSAGES,
    MAX_SOURCES,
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
_UNCONFIRMED = {"timeout": "no PubAck", "no responders": "no PubAck", "refused": "refused"}
_PROMPT_ACK = 0.25  # seconds after other news within which an ack gets no step of its own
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
    message.checksum, state.has_numbers = zlib.crc32(event.payload), state.has_numbers or bool(number)
    state.add_message(message)
    state.ensure_sender(event.client)
    if stream := find_stream(state, event.client, subject):
        _send_to_stream(state, message, stream)
        return
    if event.reply:
        remember(state.requests, event.reply, event.id, MAX_HELD)
        message.is_request = is_inbox(state, event.reply)  # other replies have a lane of their own
    if not state.has_numbers:
        message.number = state.numbered = state.numbered + 1
    _send_to_subject(state, message)


def reset_counts(state: State) -> None:
    """Forget the traffic so far. Streams keep their messages, and clients their subscriptions."""
    state.first_era = state.era = state.era + 1
    state.channels = {key: channel for key, channel in state.channels.items() if channel.kind == "stream"}
    for channel in state.channels.values():
        channel.senders, channel.receivers, channel.earlier = {}, {}, 0
    for client in state.clients.values():
        client.missed = client.discarded = 0
        client.interests = {key: each for key, each in client.interests.items() if each.is_open}
    state.messages, state.trips, state.retired, state.numbered = {}, {}, {}, 0
    state.latest, state.notice = News(), News()


def _ensure_edge(state: State, channel: Channel, edges: dict[str, Edge], client: str) -> Edge:
    """Return a client's edge among a channel's senders or receivers, and mark the channel as active."""
    edge, account = edges.get(client) or edges.setdefault(client, Edge()), client_account(state, client)
    owner = stream_account(state, channel.name) if channel.kind == "stream" else channel.account
    edge.account = "" if owner in ("", account) or client in state.accountless else account
    edge.is_partial |= channel.is_partial
    channel.era = state.era
    return edge


def _count_sent(state: State, channel: Channel, sent: Message | Many, count: int) -> Edge:
    """Count messages on the edge from their sender to a channel, by subject for a stream; return the edge."""
    edge = _ensure_edge(state, channel, channel.senders, sent.client)
    edge.add(sent.t, count)
    _record_history(state, channel, int(sent.t), count)
    channel.is_sampled |= isinstance(sent, Many)
    subject = sent.subject if isinstance(sent, Many) else quote_wildcards(sent.subject)
    _count_subject(state, channel, edge, subject, count)
    return edge


def _record_history(state: State, channel: Channel, second: int, count: int) -> None:
    """Add to a channel's messages in a second. In each new one, record a busy stream's backlogs."""
    latest = next(reversed(channel.history), second - 1)
    if second > latest:
        is_busy = channel.kind == "stream" and channel.history.get(latest, 0) > BLUR_RATE
        consumers = state.ledger.of_stream(channel.name)[:MAX_INTERESTS] if is_busy else []
        channel.backlogs = {
            each.name: [
                *channel.backlogs.get(each.name, [])[1 - MAX_HISTORY :],
                (second, state.ledger.count_undelivered(each)),
            ]
            for each in consumers
        }
        if second > latest + 1:  # a chart shows only uninterrupted traffic
            channel.history = {}
    latest = max(latest, second)
    remember(channel.history, latest, channel.history.get(latest, 0) + count, MAX_HISTORY)


def _count_subject(state: State, channel: Channel, edge: Edge, subject: str, count: int) -> None:
    """Add to an edge's messages on a subject. At a stream, merge a large family of them into a pattern."""
    if channel.kind == "subject":
        edge.add_subject(subject, count)
        return
    subject, counts = _strip_bucket(subject), edge.subjects
    edge.add_subject(subject, count)
    covering = (each for each in counts if absorbs(state, each, subject))
    known = subject if subject in counts else next(covering, "")
    if not known and (count < 0 or len(counts) >= MAX_INTERESTS):
        return
    counts[known or subject] = counts.get(known, 0) + count
    family = [] if known else find_largest_family(state, [each for each in counts if "." in each])
    if len(family) > _MAX_LISTED:
        counts[widen_pattern(*family)] = sum(counts.pop(each) for each in family)


def _strip_bucket(subject: str) -> str:
    """Return "key NAME", "chunks" or "metadata" for a bucket's subject, and any other subject unchanged."""
    rest = subject.split(".", 2)[-1]
    if subject.startswith("$O."):
        return "chunks" if rest.startswith("C.") else "metadata"
    return f"key {rest}" if subject.startswith("$KV.") else subject


def _name_subscription(pattern: str, queue: str) -> str:
    return f"queue {queue}" if queue else "> (everything)" if pattern == ">" else pattern


def _send(state: State, message: Message, key: str) -> None:
    """Count a message on the line from its sender to the channel `key`."""
    edge = _count_sent(state, state.channels[key], message, 1)
    state.channels[key].requests += message.is_request
    trip = Trip("send", message.client, key, message.t, message.id, message.number)
    client = state.ensure_sender(message.client)
    trip.is_retry, trip.after = message.number in client.retrying, client.arrival
    if f"send/{message.id}" not in state.trips:
        state.add_trip(f"send/{message.id}", trip, edge)


def _retract(state: State, message: Message, key: str) -> None:
    """Undo `_send` to the channel `key`, and remove what only this message has put there."""
    state.trips.pop(f"send/{message.id}", None)
    channel = state.channels.get(key)
    if channel is None or (edge := channel.senders.get(message.client)) is None:
        return
    edge.count -= 1
    channel.requests -= message.is_request
    _count_subject(state, channel, edge, quote_wildcards(message.subject), -1)
    if edge.count <= 0:
        del channel.senders[message.client]
    if channel.kind == "subject" and not (channel.senders or channel.receivers):
        del state.channels[key]


def _send_to_stream(state: State, message: Message, stream: str) -> None:
    """Count a message in a stream, instead of where an outdated configuration made it seem to go."""
    if message.stream != stream:
        if message.stream:
            _retract(state, message, f"stream/{message.stream}")
        elif message.is_core:
            account = client_account(state, message.client)
            key = find_subject(state, account, quote_wildcards(message.subject)) or OTHERS
            if not message.is_received:
                _retract(state, message, key)
                message.is_core = message.is_request = False
            elif (channel := state.channels.get(key)) and (edge := channel.senders.get(message.client)):
                channel.stream, edge.shared = stream, edge.shared + 1
        message.stream = ensure_stream(state, stream).name
        _send(state, message, f"stream/{stream}")


def _send_to_subject(state: State, message: Message) -> str:
    """Count a message on its subject, once, and return the key of that channel."""
    key = ensure_subject(state, message.client, quote_wildcards(message.subject))
    if not message.is_core:
        message.is_core = True
        _send(state, message, key)
        state.channels[key].senders[message.client].shared += bool(message.stream)
        account = client_account(state, message.client)
        for name, patterns in state.departed_patterns.items():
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
    text = preview_payload(event.payload, event.size)
    if edge := state.channels[key].receivers.get(event.client):
        edge.replies, edge.reply = edge.replies + 1, text
    trip = Trip("reply", event.client, key, event.t, request.id, request.number)
    trip.after = f"deliver/{request.id}/{event.client}"
    state.add_trip(f"reply/{event.id}", trip, edge)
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
    subject = quote_wildcards(event.subject)
    key = _send_to_subject(state, message) if message else ensure_subject(state, event.client, subject)
    _count_interest(state, event.client, str(event.sid), event.pattern or event.subject, event.queue, 1)
    _deliver(state, event, key, message or Message(event.id, "", event.subject))


def _match_untraced(state: State, event: Recv) -> Message | None:
    """Return the publish behind a receipt without an id, if only one client can have sent it."""
    taker, account = event.queue or f"{event.client} {event.sid}", client_account(state, event.client)
    interest = state.ensure_client(event.client).interests.get(str(event.sid))
    since = max(event.t - _MATCH_TIME, interest.since if interest else 0)

    def can_be_source(message: Message) -> bool:
        if client_account(state, message.client) == account:
            return message.subject == event.subject and not message.is_traced
        # A service import removes the id of a traced message too.
        return (account, event.subject) in find_arrivals(state, message.client, message.subject)

    candidates = [
        m
        for m in state.list_recent()
        if m.t >= since and taker not in m.untraced_receivers and can_be_source(m)
    ]
    if len({(m.client, m.subject) for m in candidates}) != 1:
        return None
    candidates[0].untraced_receivers.append(taker)
    return candidates[0]


def _count_interest(state: State, name: str, key: str, text: str, queue: str, count: int) -> None:
    """Add to a receiver's total, and to the subscription or other source `key`."""
    client, closed = state.ensure_receiver(name), f"{text} {queue}"
    client.received += count
    interest = client.interests.get(key) or client.interests.get(closed)
    (interest or remember(client.interests, closed, Interest(text, queue), MAX_SOURCES)).count += count


def _count_subscriptions(state: State, name: str, edge: Edge, pattern: str) -> None:
    """Record on a receiver's edge how many of its subscriptions to a pattern get a copy each."""
    if len(interests := state.clients[name].interests.values()) > 1:
        count = sum(each.text == pattern and each.is_open and not each.queue for each in interests)
        edge.subscriptions = max(edge.subscriptions, count)


def _deliver(state: State, event: Recv | Hop, key: str, message: Message) -> None:
    """Move a core message from the channel `key` to the event's client."""
    channel, client = state.channels[key], state.ensure_receiver(event.client)
    channel.queue = "" if key == OTHERS else event.queue or channel.queue
    edge = _ensure_edge(state, channel, channel.receivers, client.name)
    pattern = event.pattern or event.subject if isinstance(event, Recv) else event.sub
    is_renamed = isinstance(event, Recv) and strip_domain(event.subject) != message.subject
    edge.add(event.t, 1, f"as {event.subject}" if is_renamed else _name_subscription(pattern, event.queue))
    edge.add_subject(quote_wildcards(message.subject), 1)
    _count_subscriptions(state, client.name, edge, pattern)
    channel.repeats += message.is_received
    message.is_received = True
    if message.client:
        remember(edge.origins, message.client, True, MAX_INTERESTS)
        if sent := channel.senders.get(message.client):
            sent.is_received = True
    channel.stream = message.stream or channel.stream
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
    if event.way == "recv" and event.client in state.clients:
        mark_throttled(state, event.client)
    if is_plumbing(state, event.subject):
        return
    if event.way == "pub":
        state.ensure_sender(event.client)
        stream = find_stream(state, event.client, event.subject)
        key = "" if stream else ensure_subject(state, event.client, event.subject)
        channel = ensure_stream(state, stream) if stream else state.channels[key]
        _count_sent(state, channel, event, event.count)
    elif state.consumers.find(event.client, event.sid) is None:
        _count_interest(state, event.client, str(event.sid), event.subject, event.queue, event.count)
        known = [c for c in state.channels.values() if c.kind == "subject" and covers(event.subject, c.name)]
        for channel in known:
            channel.is_sampled = True
            if known[1:] and event.client in channel.receivers:  # its share of these is unknown
                channel.receivers[event.client].is_partial = True
        key = ensure_subject(state, event.client, known[0].name if len(known) == 1 else event.subject)
        edge = _ensure_edge(state, state.channels[key], state.channels[key].receivers, event.client)
        edge.add(event.t, event.count, _name_subscription(event.subject, event.queue))
        edge.add_subject(event.subject, event.count)
        _count_subscriptions(state, event.client, edge, event.subject)
        state.clients[event.client].recent.clear()
    else:
        return
    state.report(News("many", event.t))


def on_end(state: State, event: End) -> None:
    """Record that a message has reached nobody, or that a request has failed."""
    message = state.messages.get(event.id)
    if message is None or message.answers:
        return
    if message.stream:
        channel = state.channels.get(f"stream/{message.stream}")
        if channel and message.client in channel.senders and event.outcome in _UNCONFIRMED:
            channel.senders[message.client].add_problem(_UNCONFIRMED[event.outcome])
        return
    news = News(event.outcome, event.t, message.client, message.number, message.subject)
    if event.outcome == "nobody" or (event.outcome == "no responders" and not message.is_traced):
        key = _send_to_subject(state, message)
        state.channels[key].dropped += 1
        state.channels[key].last_dropped = copy(message)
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
        if edge := state.channels[_send_to_subject(state, message)].senders.get(message.client):
            edge.add_problem("timed out" if event.outcome == "timeout" else "refused")
        state.report(news)


def on_stream_report(state: State, event: Snap) -> None:
    """Add a stream's channel. That of a deleted stream stays if it has had traffic."""
    report = decode_report(event)
    if not isinstance(report, StreamReport) or report.name.startswith("$"):
        return
    channel = ensure_stream(state, report.name)
    channel.origins = [origin.name for origin in report.config.select()]
    if report.gone:
        channel.is_deleted, channel.originals = True, {}
        for client in state.clients.values():  # a new stream of this name reuses the sequences
            for item in (*client.buffer, *client.working, *client.recent):
                if item.stream == report.name:
                    item.number, item.stream = state.find_number(item), ""
        channel.numbers, channel.copies, channel.markers, channel.arrivals = {}, {}, {}, {}
        channel.values = {}
        if not (channel.senders or channel.receivers or channel.earlier):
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
    elif event.stream.startswith("KV_") and event.count == 1 and event.payload and not event.duplicate:
        value = preview_payload(event.payload, event.size)
        value = MASK if value and find_in_variable(event.subject.split(".", 2)[-1], value) else value
        remember(ensure_stream(state, event.stream).values, event.seq, value, MAX_INTERESTS)
    message = state.messages.get(event.id) if event.id else _match_stored(state, event)
    if message is None or message.answers:
        return
    if event.stream and event.stream != message.stream:
        if message.seq or (ensure_stream(state, event.stream).origin and not event.client):
            return  # a copy of what another stream has taken
        _send_to_stream(state, message, event.stream)
    news = News(
        "stored", event.t, message.client, message.number, event.stream, topic=_strip_bucket(message.subject)
    )
    target = state.channels.get(f"stream/{message.stream}")
    if (event.code or event.error or event.duplicate) and target and message.client in target.senders:
        target.senders[message.client].add_problem("duplicates" if event.duplicate else "not stored")
    if event.code or event.error or not event.stream:
        news.kind, news.detail = "refused", event.error
        news.subject = event.stream or message.stream or message.subject
        state.report(news)
        return
    channel = ensure_stream(state, event.stream)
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
    if (
        consumer is None
        or not consumer.dseq
        or (waiting := state.ledger.count_undelivered(consumer)) < BACKLOG
    ):
        return False
    record = state.ledger.streams[event.stream]
    is_full = record.drops.keys() & {"max_msgs", "max_bytes"} and record.messages - waiting < BACKLOG
    state.report(News("full" if is_full else "backlog", event.t, subject=event.stream, other=consumer.name))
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
    known = state.ledger.find(consumer.stream, consumer.name)
    is_acking = known is not None and known.reported_at >= 0 and known.ack != "none"  # no watcher does that
    text = "watch" if channel.is_bucket and not is_acking else f"via {consumer.name}"
    if isinstance(event, Deliver) and event.subject.startswith("$O."):
        text = _strip_bucket(event.subject)
    if receipt.messages or not channel.name.startswith("OBJ_"):
        _count_interest(state, client.name, "", f"{channel.name} {text}", "", receipt.messages)
    edge = _ensure_edge(state, channel, channel.receivers, client.name)
    _count_consumer(channel, edge, consumer.name, receipt.messages)
    client.record_reading(event.t, f"{consumer.stream}/{consumer.name}")
    if receipt.messages:
        edge.add(event.t, receipt.messages, text)
    if isinstance(event, Deliver):
        if event.subject and not channel.is_bucket:
            _count_subject(state, channel, edge, quote_wildcards(event.subject), receipt.messages)
        name, message = _name_delivery(event), f"{event.stream} {event.seq}"
        trip = Trip("deliver", client.name, f"stream/{event.stream}", event.t, message, seq=event.seq)
        trip.consumer_name = event.consumer
        if event.attempt > 1:
            trip.is_retry = True
            edge.add_problem("redelivered")
        state.add_trip(name, trip, edge)
        _report_delivery(state, channel, event)
        accept_item(state, client, Item.from_receipt(event), name)


def on_first_pull(state: State, event: Snap) -> None:
    """Connect a client with the consumer that it has begun to pull from."""
    stream, name = str(event.data.get("stream")), str(event.data.get("consumer"))
    if (channel := state.channels.get(f"stream/{stream}")) and not channel.is_bucket:
        client = state.ensure_receiver(str(event.data.get("client")))
        _count_consumer(channel, _ensure_edge(state, channel, channel.receivers, client.name), name, 0)
        client.record_reading(event.t, f"{stream}/{name}")


def retire_consumer(state: State, stream: str, name: str) -> None:
    """Keep what a consumer has delivered apart from a new one that has taken its name."""
    channel = state.channels.get(f"stream/{stream}")
    for edge in channel.receivers.values() if channel else ():
        if channel and edge.consumers.get(name):
            _count_consumer(channel, edge, f"{name} (earlier)", edge.consumers.pop(name))


def _count_consumer(channel: Channel, edge: Edge, consumer: str, count: int) -> None:
    """Add to the messages that a stream's receiver got from a consumer. A bucket's are not drawn."""
    if not channel.is_bucket:
        remember(edge.consumers, consumer, edge.consumers.get(consumer, 0) + count, MAX_SOURCES)


def _name_delivery(event: Deliver | Ack) -> str:
    """Return the key of the trip of a delivery."""
    return f"deliver/{event.stream}/{event.consumer}/{event.seq}/{event.attempt}/{event.client}"


def _report_delivery(state: State, channel: Channel, event: Deliver) -> None:
    """Report a delivery, and for a redelivery how the previous one ended."""
    kind = "redelivered" if event.attempt > 1 else "delivered"
    news = News(kind, event.t, event.client, channel.find_number(event.seq), event.stream)
    news.topic = _strip_bucket(event.subject)
    consumer = state.ledger.find(event.stream, event.consumer)
    cell = consumer.cells.get(event.seq) if consumer else None
    if cell and (previous := cell.find(event.attempt - 1)):
        news.other = previous.client
        news.detail = "nak" if previous.end == "nak" else "overdue" if previous.is_overdue else ""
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
        trip.after, trip.consumer_name = _name_delivery(event), event.consumer
        name = f"{event.verb}/{event.stream}/{event.consumer}/{event.seq}/{event.attempt}"
        state.add_trip(name, trip, channel.receivers[event.client])
        last = state.clients[event.client].last
        consumer = state.ledger.find(event.stream, event.consumer)
        is_settled = event.verb == "ack" and not (consumer and consumer.awaits_ack(event.seq))
        if last and last.trip == trip.after and last.state == "received" and is_settled:
            last.state = "finished"  # the ledger forgets it with its consumer
        if event.verb != "ack" or event.t - state.latest.t > _PROMPT_ACK:
            state.report(news)


def on_read(state: State, event: Snap) -> None:
    """Count a value that a client has read from a bucket."""
    on_response(state, event)
    key, revision = f"stream/{event.data.get('stream')}", str(event.data.get("revision"))
    channel, seq = state.channels.get(key), int(revision) if revision.isdecimal() else 0
    if channel is None or not seq:
        return
    client = state.ensure_receiver(str(event.data["client"]))
    _count_interest(state, client.name, "", f"get {channel.label}", "", 1)
    edge = _ensure_edge(state, channel, channel.receivers, client.name)
    edge.add(event.t, 1, "get")
    if event.what == "kv value" and edge.recent > BLUR_RATE:  # a fast program's reads are sampled silently
        mark_throttled(state, client.name)
    edge.is_partial |= client.is_throttled
    name, message = f"read/{client.name}/{client.received}", f"{channel.name} {seq}"
    state.add_trip(name, Trip("deliver", client.name, key, event.t, message, seq=seq), edge)
    client.set_aside(Item(client.received, name, message=message, stream=channel.name, seq=seq))
    state.report(News("delivered", event.t, client.name, seq, channel.name))
