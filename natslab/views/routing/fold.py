"""Apply events to the state of the routing view."""

from __future__ import annotations

import itertools
from collections.abc import Callable
from typing import Any, TypeVar

import msgspec

from natslab._util.jetstream_protocol import strip_domain
from natslab._util.subjects import template_pattern
from natslab.tape.event import (
    Base,
    Conn,
    Deliver,
    End,
    Event,
    Hop,
    Many,
    Pub,
    Recv,
    Server,
    Snap,
    Store,
    Sub,
    numeric_sid,
)
from natslab.tape.observations.mappings import Rules, parse_mappings
from natslab.tape.observations.misses import Interest
from natslab.tape.reports import StreamReport, decode_report
from natslab.tape.subject import matches
from natslab.views._accounts import client_account, stream_account
from natslab.views._contract import fold_common
from natslab.views._shares import list_subjects
from natslab.views.routing import bursts
from natslab.views.routing.readers import fold_readers
from natslab.views.routing.state import (
    GAP,
    GENERATED_INBOX,
    MAX_CLIENTS,
    MAX_MESSAGES,
    MAX_NAMED,
    MAX_QUOTED,
    Arrival,
    Message,
    Publisher,
    Series,
    State,
    Stream,
    Subscription,
    find_branch,
    is_delivery,
)

Published = TypeVar("Published", Pub, Many)

MAX_PENDING = 200  # messages with an incomplete trace; also limits mapping counts
TRACE_TIMEOUT = 2.0  # seconds after which an incomplete trace is given up
MAX_IN_FLIGHT = 1_000  # ids per subscription; older messages are only counted
MAX_ENDED = 100  # closed subscriptions kept because a retained message may have matched them


def fold(state: State, event: Event) -> None:
    """Apply one event to the shared fields, subscriptions, traced messages, counts and mappings in `state`.

    Any event may also expire the oldest pending trace. For an attached NATS, `state.traffic` is updated too.
    """
    fold_common(state, event)
    if state.is_attached:
        state.traffic.fold(event)
    if state.pending:
        _expire_pending(state, event.t)
    if handler := _HANDLERS.get(type(event)):
        handler(state, event)
    if not state.is_attached and state.consumers.is_affected(state, event):
        state.unobserved.fold(event)
        fold_readers(state, event)


def _without_domain(event: Published) -> Published:
    """Return a publish to the JetStream API of a domain with the subject that it has inside that domain."""
    if event.subject.startswith("$JS."):
        return msgspec.structs.replace(event, subject=strip_domain(event.subject))
    return event


def _on_server(state: State, event: Server) -> None:
    state.clusters[event.name] = event.cluster


def _on_deliver(state: State, event: Deliver) -> None:
    """Take a delivery as evidence of storing, which a stream in memory reports only when it is polled."""
    if (stream := state.streams.get(event.stream)) and event.seq > stream.last:
        bursts.add_stored(state, Store(stream=event.stream, subject=event.subject, seq=event.seq))


def _on_sub(state: State, event: Sub) -> None:
    """Add or close a subscription, or update an open one's auto-unsubscribe limit.

    A new one replaces its placeholder from a trace, moves a closed one with the same sid to another key, and
    enters its client in `state.received`. Closing may prune old closed subscriptions.
    """
    key = f"sub/{event.client}/{event.sid}"
    existing = state.subs.get(key)
    if (existing is not None and existing.open) == (event.state == "closed"):
        _note_change(state, key, existing.subject if existing and existing.open else event.subject)
    if event.state == "closed":
        if existing is not None:
            _close(state, existing, event.n)
            if len(state.subs) > 2 * MAX_ENDED:
                _prune_subs(state)
        return
    if not state.hides(event.subject):
        state.received.setdefault(event.client, 0)
    if existing is not None and existing.open:
        existing.limit = event.limit
        return
    if existing is not None:
        _remove_sub(state, existing)
        existing.previously_closed = existing.spans[-1][1]
        if existing.key in state.subs:
            _remove_sub(state, state.subs[existing.key])
        _add_sub(state, existing)
    placeholder = state.subs.get(f"sub/{event.client}/{_placeholder_sid(event.subject, event.queue)}")
    if placeholder is not None:
        _remove_sub(state, placeholder)
    _add_sub(
        state,
        Subscription(
            client=event.client,
            sid=event.sid,
            subject=event.subject,
            queue=event.queue,
            limit=event.limit,
            traced_count=placeholder.traced_count if placeholder else 0,
            is_external=state.is_attached or event.source == "monitor",
            spans=[(placeholder.spans[0][0] if placeholder else event.n, 0)],
            since=event.t,
            unconfirmed=event.source == "clients",
        ),
    )


def _note_change(state: State, key: str, pattern: str) -> None:
    """Record in `state.changed` that a subscription opened or closed, if the view shows its pattern."""
    if not state.hides(pattern) and state.concerns(pattern):
        state.changed, state.series.t = key, -10.0  # the next message begins a new series


def _add_sub(state: State, sub: Subscription) -> None:
    """Add a subscription to `state.subs` and to its indexes."""
    state.subs[sub.key] = sub
    state.keys_by_client.setdefault(sub.client, {})[sub.key] = True
    state.keys_by_interest.setdefault(f"{sub.client} {sub.subject} {sub.queue}", []).append(sub.key)


def _remove_sub(state: State, sub: Subscription) -> None:
    """Remove a subscription from `state.subs` and from its indexes."""
    del state.subs[sub.key], state.keys_by_client[sub.client][sub.key]
    if not state.keys_by_client[sub.client]:
        del state.keys_by_client[sub.client]
    index_key = f"{sub.client} {sub.subject} {sub.queue}"
    state.keys_by_interest[index_key].remove(sub.key)
    if not state.keys_by_interest[index_key]:
        del state.keys_by_interest[index_key]


def _close(state: State, sub: Subscription, n: int) -> None:
    """Mark an open subscription as closed at event number `n`, and stop counting its messages in flight."""
    _land_oldest(state, sub, len(sub.in_flight) + sub.unlisted)
    if sub.open:
        opened = sub.spans[-1][0]
        sub.spans[-1] = (opened, n)
        if not (state.is_attached or state.hides(sub.subject)):
            limit = sub.limit if 0 < sub.limit <= sub.received else 0
            account = state.account_of(sub)
            ended = Interest(
                sub.client, sub.subject, account, opened, n, sub.since, sub.queue, limit, sub.denied
            )
            state.ended = [*state.ended[-MAX_ENDED:], ended]


def _on_conn(state: State, event: Conn) -> None:
    """Record a client's account, server and whether it is external; forget them when it closes.

    Its subscriptions are suspended when the connection is lost, restored when it reopens, and closed with it.
    """
    if event.account:
        state.accounts[event.client] = event.account
    if event.place and event.state == "open":
        state.places[event.client] = event.place
    if event.state == "open" and not event.no and event.client not in state.external_clients:
        state.external_clients.append(event.client)
    for key in state.keys_by_client.get(event.client, ()):
        sub = state.subs[key]
        was_open = sub.open
        sub.denied |= f'subscription to "{sub.subject.lower()}"' in event.why.lower()
        if event.state == "open" and not sub.open and sub.limit < 0:
            sub.limit = -sub.limit - 1
            sub.spans, sub.since = [*sub.spans[-3:], (event.n, 0)], event.t
        elif event.state == "lost" and sub.open:
            # A negative limit marks a subscription that is restored when the client reconnects.
            _close(state, sub, event.n)
            sub.limit = -sub.limit - 1
        elif event.state == "closed":
            _close(state, sub, event.n)
            sub.limit, sub.account = max(0, sub.limit), state.account_of(sub)
        if sub.open != was_open:
            _note_change(state, sub.key, sub.subject)
    if event.state == "closed":
        state.accounts.pop(event.client, None)
        state.places.pop(event.client, None)
        if event.client in state.external_clients:
            state.external_clients.remove(event.client)
            state.mqtt = [client for client in state.mqtt if client != event.client]
            state.websockets = [client for client in state.websockets if client != event.client]


def _count_published(state: State, client: str, subject: str, count: int) -> Publisher:
    """Add `count` messages to the client's Publisher and to `state.published`; return the Publisher.

    Also set its last subject. A new Publisher evicts the oldest if there are MAX_CLIENTS.
    """
    if client not in state.publishers and len(state.publishers) >= MAX_CLIENTS:
        del state.publishers[next(iter(state.publishers))]
    publisher = state.publishers.get(client) or state.publishers.setdefault(client, Publisher())
    publisher.count += count
    publisher.subject = subject
    state.published += count
    return publisher


def _on_pub(state: State, event: Pub) -> None:
    """Count a publish; start or fill in its Message if it is traced, else add it to the current burst.

    Hidden subjects are ignored, dry runs are not counted, and the burst takes only subjects that match the
    filters.
    """
    event = _without_domain(event)
    if state.hides(event.subject):
        return
    if not event.dry:
        _count_published(state, event.client, event.subject, 1)
    if not event.traced:
        bursts.add_published(state, event)
        return
    message = _find_message(state, event.id)
    if message is None:
        message = _add_pending(state, Message(id=event.id, n=event.n, t=event.t))
    message.publisher, message.published_as = event.client, event.subject
    message.reply, message.size, message.dry = event.reply, event.size, event.dry
    message.is_request = bool(event.reply and event.timeout)
    message.payload = event.payload if event.size <= MAX_QUOTED else b""
    if event.headers and len("".join(event.headers[0])) <= MAX_QUOTED:
        message.headers = event.headers[:1]


def _find_message(state: State, id: str) -> Message | None:
    """Return the pending or retained traced message with this id, or None."""
    return state.pending.get(id) or next((m for m in reversed(state.messages) if m.id == id), None)


def _add_pending(state: State, message: Message) -> Message:
    """Add `message` to those awaiting their trace, evicting the oldest if too many; return it."""
    state.pending[message.id] = message
    if len(state.pending) > MAX_PENDING:
        del state.pending[next(iter(state.pending))]
    return message


def _on_hop(state: State, event: Hop) -> None:
    """Append a trace step to its message, and count the delivery or stream copy that it reports.

    An unknown message is added to `state.pending`, and an import or export step finishes a pending one. A
    delivery to an unknown subscription adds a placeholder subscription. Steps after a client has forwarded
    the trace header are ignored.
    """
    message = _find_message(state, event.id)
    if message is None:
        if state.hides(event.subject):
            return
        message = _add_pending(state, Message(id=event.id, n=event.n, t=event.t))
    if event.step == "in" and event.via == "client":
        # An external client may copy the trace header into replies and forwarded messages.
        message.passed_on = any(h.step == "in" and h.via == "client" for h in message.hops)
    if message.passed_on:
        return
    if event.step in ("export", "import") and message.id in state.pending:
        # The trace stops at the account boundary unless the other account allows tracing.
        _finish(state, state.pending.pop(message.id))
    if event.step == "in" and not message.published_as:
        message.publisher, message.published_as = event.client, event.subject
    if is_delivery(event) and message.hops and message.hops[-1].step == "export":
        event = _as_subscribed(state, message, event)
    if len(message.hops) < state.most_hops or event.step == "store":
        message.hops.append(event)
    if event.step == "store" and not event.error and not message.dry:
        stream = state.streams.setdefault(event.stream, Stream(servers=[event.place]))
        stream.last += 1
        message.seqs[event.stream] = stream.traced = stream.last
        if event.stream in state.burst.streams:
            bursts.add_others(state.burst, event.stream, 1)
            bursts.add_stored_range(state, event.stream, stream.last - 1, stream.last)
    if is_delivery(event):
        message.deliveries += 1
        index_key = f"{event.client} {event.sub} {event.queue}"
        keys = state.keys_by_interest.get(index_key, [])
        # A trace can come long after its subscription ended; the client has counted that delivery already.
        if not keys and index_key not in state.forgotten and (state.is_attached or len(state.subs) < 1000):
            # An external client, known only from the trace.
            placeholder = Subscription(
                client=event.client,
                sid=_placeholder_sid(event.sub, event.queue),
                subject=event.sub,
                queue=event.queue,
                is_external=True,
                spans=[(message.n, 0)],
            )
            _add_sub(state, placeholder)
            keys = [placeholder.key]
        active = [key for key in keys if state.subs[key].is_active_at(message.n)] or keys
        if len(active) == 1 and not message.dry:
            # The trace cannot distinguish identical subscriptions, so count only a unique match.
            _count_received(state, event.client, state.subs[active[0]], traced=1)
        if not message.dry:
            _count_in_flight(state, message, event, [state.subs[key] for key in active])


def _count_in_flight(state: State, message: Message, hop: Hop, subs: list[Subscription]) -> None:
    """Count a traced delivery for one of a lab client's identical `subs`, unless the client reported it."""
    waiting = [sub for sub in subs if sub.key not in message.receipts and hop.id not in sub.in_flight]
    if hop.queue and len(waiting) < len(subs):
        return
    for sub in waiting:
        is_counted = sub.is_external or hop.t <= sub.run_at  # a later batch may include it
        if sub.open and not is_counted and not state.hides(sub.subject):
            sub.in_flight[hop.id] = True
            state.received[sub.client] = state.received.get(sub.client, 0) + 1
            if len(sub.in_flight) > MAX_IN_FLIGHT:
                del sub.in_flight[next(iter(sub.in_flight))]
                sub.unlisted += 1
            return


def _land_oldest(state: State, sub: Subscription, count: int) -> int:
    """End the flight of up to `count` of a subscription's oldest messages, and return their number."""
    unlisted = min(count, sub.unlisted)
    ids = list(itertools.islice(sub.in_flight, count - unlisted))
    sub.unlisted -= unlisted
    for id in ids:
        del sub.in_flight[id]
    if landed := unlisted + len(ids):
        state.received[sub.client] -= landed
    return landed


def _list_twins(state: State, sub: Subscription) -> list[Subscription]:
    """Return a subscription and its client's identical queue members, which a trace cannot tell apart."""
    if not sub.queue:
        return [sub]
    return [state.subs[key] for key in state.keys_by_interest[f"{sub.client} {sub.subject} {sub.queue}"]]


def _land(state: State, sub: Subscription, id: str) -> None:
    """End the flight of a traced message that a subscription has reported."""
    for twin in _list_twins(state, sub):
        if twin.in_flight.pop(id, False):
            state.received[twin.client] -= 1
        elif twin.unlisted:
            _land_oldest(state, twin, 1)


def _as_subscribed(state: State, message: Message, hop: Hop) -> Hop:
    """Return a delivery hop with the client's own pattern as `sub`, for use after a stream import.

    The trace names the subscription in the exporter's terms. Hops in other accounts are returned unchanged.
    """
    crossing = message.hops[-1]
    if hop.account != crossing.account:
        return hop
    served = [h.sub for h in message.hops if h.client == hop.client]
    patterns = [
        sub.subject
        for sub in state.subs.values()
        if (sub.client, sub.queue) == (hop.client, hop.queue)
        and sub.is_active_at(message.n)
        and matches(sub.subject, crossing.to)
    ]
    return msgspec.structs.replace(hop, sub=min(patterns, key=served.count, default=hop.sub))


def _placeholder_sid(subject: str, queue: str) -> int:
    """Return a negative, reproducible sid for a subscription whose real sid is unknown."""
    digest = 7
    for c in f"{subject} {queue}":
        digest = (digest * 31 + ord(c)) % 1_000_003
    return -digest - 1


def _on_trace_end(state: State, event: End) -> None:
    """Remove a message from `state.pending`, set its outcome and duration, and finish it.

    That counts its mapping, and appends it to `state.messages` if it matches the filters. Unknown ids are
    ignored.
    """
    message = state.pending.pop(event.id, None) if event.of == "trace" else None
    if message is None:
        return
    message.verdict, message.took = event.outcome, event.took
    _finish(state, message)


def _expire_pending(state: State, t: float) -> None:
    """Remove the oldest message from `state.pending`, which must not be empty, if it timed out by time `t`.

    If it has hops, flag it as torn and finish it like a complete trace.
    """
    message = next(iter(state.pending.values()))
    if t - message.t > TRACE_TIMEOUT:
        del state.pending[message.id]
        if message.hops:
            message.is_trace_incomplete = True
            _finish(state, message)


def _finish(state: State, message: Message) -> None:
    """Count a traced message's mapping, and set its publisher's `mapped` flag.

    If it matches the filters, also append it to `state.messages`, which keeps the newest MAX_MESSAGES, and
    prune closed subscriptions.
    """
    _count_branch(state, message)
    if not state.wants_from(message.publisher, message.published_as, message.subject):
        return
    state.messages.append(message)
    del state.messages[:-MAX_MESSAGES]
    _extend_series(state, message)
    _prune_subs(state)


def _extend_series(state: State, message: Message) -> None:
    """Count a message in `state.series`. One whose receivers are not all known ends the series."""
    if (
        message.dry
        or message.is_trace_incomplete
        or state.mqtt
        or len(message.hops) >= state.most_hops
        or not message.verdict
    ):
        state.series = Series()
        return
    if message.t - state.series.t > GAP or state.burst.t > state.series.t:
        state.series = Series()
    series = state.series
    series.t, series.count = message.t, series.count + 1
    if series.count == 1:
        series.first = message.payload
    for names, name in ((series.publishers, message.publisher), (series.subjects, message.published_as)):
        if len(names) <= MAX_NAMED and name not in names:
            names.append(name)
    if not (message.deliveries or message.seqs):
        series.undelivered, series.undelivered_subject = series.undelivered + 1, message.published_as
    for client in dict.fromkeys(message.receivers):
        series.shares[client] = series.shares.get(client, 0) + 1


def _confirm(sub: Subscription | None, n: int) -> None:
    """Record that the server knew a subscription by event number `n`."""
    if sub is not None and sub.unconfirmed:
        sub.unconfirmed, sub.confirmed = False, n


def _prune_subs(state: State) -> None:
    """Drop closed subscriptions that no retained message could have matched, and any beyond MAX_ENDED.

    Those of lab clients are noted in `state.forgotten`. Those that await a reconnect are kept.
    """
    ended = [s for s in state.subs.values() if not s.open and s.limit >= 0]
    if not ended:
        return
    oldest = min((m.n for m in (*state.messages, *state.pending.values())), default=0)
    for i, sub in enumerate(sorted(ended, key=lambda s: -s.spans[-1][1])):
        if sub.spans[-1][1] < oldest or i >= MAX_ENDED:
            _remove_sub(state, sub)
            if not sub.is_external:
                state.forgotten = [*state.forgotten[-MAX_ENDED:], f"{sub.client} {sub.subject} {sub.queue}"]


def _count_branch(state: State, message: Message) -> None:
    """Count the mapping destination that a message took in `state.branches`, and store the step in `mapped`.

    First update `state.rules` to the mapping server's version of that rule. Ignore dry runs and unmapped
    messages.
    """
    step = message.mapping
    if step is None or message.dry:
        return
    source, name = find_branch(state, step)
    if destinations := state.rules_at.get(step.place, {}).get(source):
        for account, rules in state.rules.items():
            if rules.get(source) != destinations:
                _set_rules(state, account, {**rules, source: destinations})
    if source not in state.branches and len(state.branches) >= MAX_PENDING:
        return
    state.mapped[source] = step
    taken = state.branches.setdefault(source, {})
    if name in taken or len(taken) < MAX_PENDING:
        taken[name] = taken.get(name, 0) + 1


def _on_recv(state: State, event: Recv) -> None:
    """Count one received message for its subscription and client, unless it is a status or hidden.

    An untraced message that no lab client has published also becomes the `arrival`.
    """
    sub = state.subs.get(f"sub/{event.client}/{event.sid}")
    if sub and state.hides(sub.subject):
        return
    if sub and (event.status in ("404", "408", "409") or event.reply.startswith("$JS.ACK.")):
        _note_inbox_prefix(state, sub)
    if event.status or state.hides(sub.subject if sub else event.pattern or event.subject):
        return
    if sub is not None:
        _confirm(sub, event.n)
        if event.id:
            _land(state, sub, event.id)
        else:
            _land_oldest(state, sub, 1)
    if event.id:
        if sub is not None and (message := _find_message(state, event.id)):
            message.receipts[sub.key] = True
        _count_received(state, event.client, sub, got=1)
    else:
        _count_received(state, event.client, sub, bulk=1, t=event.t)
        if sub is not None and _is_unreported(state, sub, event):
            arrival, account = state.arrival, client_account(state, event.client)
            if (arrival.subject, arrival.account) != (event.subject, account) or event.t - arrival.t > GAP:
                state.arrival = Arrival(subject=event.subject, account=account)
            _add_to_arrival(state.arrival, sub, event, 1)


def _note_inbox_prefix(state: State, sub: Subscription) -> None:
    """Hide the inboxes that share the prefix of one to which a consumer has sent a message or status."""
    inbox = GENERATED_INBOX.match(sub.subject)
    if inbox and inbox[1] not in state.inbox_prefixes:
        state.inbox_prefixes = [*state.inbox_prefixes[-MAX_PENDING:], inbox[1]]
        if state.changed in state.subs and state.hides(state.subs[state.changed].subject):
            state.changed = ""


def _is_unreported(state: State, sub: Subscription, event: Recv) -> bool:
    """Return whether the view shows a received message's subject, but the current burst cannot explain it."""
    if event.reply.startswith("$JS.ACK.") or not matches(sub.subject, event.subject):
        return False  # a consumer delivered it from a stream
    if not state.wants(event.subject) or event.t - state.last_batch_at <= GAP:
        return False
    burst = state.burst
    if sub.burst > burst.count and event.t - burst.t > GAP:
        return True
    if burst.may_include(event.subject):
        return False
    sources = (source for rules in state.rules.values() for source in rules)
    is_mapped = any(matches(source, subject) for source in sources for subject in burst.subjects)
    return not is_mapped and not state.burst_reaches(client_account(state, event.client), [event.subject])


def _add_to_arrival(arrival: Arrival, sub: Subscription, event: Base, count: int) -> None:
    """Add the messages that a subscription received to `arrival`, and move that to this event."""
    arrival.n, arrival.t = event.n, max(event.t, arrival.t)
    arrival.copies[sub.key] = arrival.copies.get(sub.key, 0) + count


def _count_received(
    state: State,
    client: str,
    sub: Subscription | None,
    *,
    traced: int = 0,
    got: int = 0,
    bulk: int = 0,
    t: float = 0.0,
) -> None:
    """Add messages to a subscription's counters, if `sub` is given, and to its client's total.

    `traced` come from traces, `got` from the client or server, and `bulk` are untraced ones received at `t`.
    """
    before = 0
    after = got + bulk
    if sub is not None:
        before = sub.received
        sub.traced_count += traced
        sub.reported_count += got
        sub.bulk += bulk
        sub.burst += bulk
        if bulk:
            sub.run = bulk if t - sub.run_at > GAP else sub.run + bulk
            sub.run_at = t
        after = sub.received
    state.received[client] = state.received.get(client, 0) + after - before


def _on_many(state: State, event: Many) -> None:
    """Count a batch of published or received messages, unless its subjects are hidden.

    A received batch also sets `state.last_batch_at`. However late it is, it counts towards the current burst.
    """
    if event.way == "pub":
        event = _without_domain(event)
        subject = list_subjects(event)[0]
        if not state.hides(subject):
            _count_published(state, event.client, subject, event.count)
            bursts.add_published(state, event)
        return
    sub = state.subs.get(f"sub/{event.client}/{event.sid}")
    if state.hides(sub.subject if sub else event.subject):
        return
    state.last_batch_at = event.t
    traced = sum(_land_oldest(state, twin, event.count) for twin in _list_twins(state, sub)) if sub else 0
    _count_received(state, event.client, sub, bulk=event.count, t=event.t)
    if sub is not None:
        sub.burst -= min(traced, event.count)
        if sub.key in state.arrival.copies and event.t - state.arrival.t <= GAP:
            _add_to_arrival(state.arrival, sub, event, event.count)


def _on_snapshot(state: State, event: Snap) -> None:
    """Apply a monitoring report: mappings (accountz), streams (jsz, stream) or clients (traffic, connz)."""
    if event.what == "accountz":
        detail = event.data.get("account_detail") or event.data
        if isinstance(detail, dict):
            cluster = state.clusters.get(event.place, "")
            local = state.rules_at[event.place] = parse_mappings(detail.get("mappings") or {}, cluster)
            merged = {source: to for rules in state.rules_at.values() for source, to in rules.items()}
            _set_rules(state, str(detail.get("account_name", "")), merged | local)
    elif event.what == "jsz":
        _update_streams(state, event.place, event.data.get("streams") or [])
    elif isinstance(stream := decode_report(event), StreamReport):
        name = stream.name
        if name not in state.streams and (subjects := stream.config.subjects):  # no poll has listed it yet
            state.streams[name] = Stream(subjects, last=stream.state.last_seq, servers=[event.place])
        state.republishes.pop(name, None)
        if republish := stream.config.republish:
            state.republishes[name] = template_pattern(str(republish.get("dest") or ">"))
    elif event.what == "traffic":
        _on_traffic(state, event)
    elif event.what == "connz" and not state.is_attached:
        for conn in event.data.get("connections") or []:
            client = str(conn.get("client", ""))
            for report in conn.get("subscriptions") or []:
                _confirm(state.subs.get(f"sub/{client}/{report.get('sid')}"), event.n)
            if client in state.places:
                # A client with its own credentials does not know its account; connz omits "A".
                state.accounts[client] = str(conn.get("account", "A"))
            if client in state.external_clients:
                if conn.get("type") == "mqtt" and client not in state.mqtt:
                    state.mqtt.append(client)
                elif conn.get("type") == "websocket" and client not in state.websockets:
                    state.websockets.append(client)
                if conn.get("in_msgs") and (client in state.sent or len(state.sent) < MAX_CLIENTS):
                    state.sent[client] = int(conn["in_msgs"])
                _adopt_server_counts(state, client, conn.get("subscriptions") or [])


def _on_traffic(state: State, event: Snap) -> None:
    """Adopt an attached NATS's subscription counts for the reporting server.

    Also close all placeholders known only from traces, and prune closed subscriptions.
    """
    for sub in state.subs.values():
        client = state.traffic.clients.get(sub.client)
        if sub.sid < 0:
            _close(state, sub, event.n)
        elif client and client.place == event.place and sub.open and (meter := client.meters.get(sub.sid)):
            _count_received(state, sub.client, sub, got=meter.total - sub.reported_count)
    _prune_subs(state)


def _set_rules(state: State, account: str, rules: Rules) -> None:
    """Replace an account's subject mappings, and reset the counts of those that changed."""
    for source, before in state.rules.get(account, {}).items():
        state.burst.mapped |= any(matches(source, subject) for subject in state.burst.subjects)
        if rules.get(source) != before:
            state.branches.pop(source, None)  # those counts belong to the previous mapping
            state.mapped.pop(source, None)
    if rules or account in state.rules:
        state.rules[account] = rules


def _update_streams(state: State, server: str, reports: list[dict[str, Any]]) -> None:
    """Add or update the streams hosted on `server` from its report, preferring the leader's.

    A stream that is not listed loses that server, and is deleted with its last one. New sequences on subjects
    of the current burst are attributed to that burst.
    """
    by_name = {str(s.get("name", "")): s for s in reports}
    for name in [name for name, stream in state.streams.items() if server in stream.servers]:
        if name not in by_name:
            state.streams[name].servers.remove(server)
            if not state.streams[name].servers:
                del state.streams[name]
    for name, s in by_name.items():
        stream = state.streams.get(name, Stream())
        if server not in stream.servers:
            stream.servers.append(server)
        if s.get("leader", "") not in ("", server) and stream.subjects:
            continue
        before, stream.last = stream.last, int(s.get("last_seq", 0))
        stream.subjects = [str(x) for x in s.get("subjects") or []]
        state.streams[name] = stream
        if stream.last > before and state.burst_reaches(stream_account(state, name), stream.subjects):
            bursts.add_stored_range(state, name, before, stream.last)


def _adopt_server_counts(state: State, client: str, subs: list[dict[str, Any]]) -> None:
    """Set an external client's subscription counts from connz, since it reports nothing itself.

    Also adjust its total in `state.received`. Unknown and hidden subscriptions are skipped.
    """
    for report in subs:
        sub = state.subs.get(f"sub/{client}/{numeric_sid(report.get('sid'))}")
        if sub is not None and not state.hides(sub.subject):
            _count_received(state, client, sub, got=int(report.get("msgs", 0)) - sub.reported_count)


_HANDLERS: dict[type, Callable[[State, Any], None]] = {
    Recv: _on_recv,
    Hop: _on_hop,
    Pub: _on_pub,
    End: _on_trace_end,
    Many: _on_many,
    Sub: _on_sub,
    Conn: _on_conn,
    Store: bursts.add_stored,
    Snap: _on_snapshot,
    Server: _on_server,
    Deliver: _on_deliver,
}
