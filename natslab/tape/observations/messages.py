"""Observe core NATS: subscriptions, publishes, requests and their outcomes."""

from __future__ import annotations

import math
from collections.abc import Iterator

from natslab._util.subjects import has_empty_token, matches
from natslab._util.text import format_interval, pluralize
from natslab.tape.event import Conn, End, Many, Pub, Recv, Server, Snap, Sub
from natslab.tape.observations import library, mappings, misses
from natslab.tape.observations.context import MAX_ENTRIES, Context, credit, remember
from natslab.tape.observations.core_context import Message
from natslab.tape.observations.faults import describe_outage
from natslab.tape.observations.observation import MAX_SAMPLES, Handlers, Observation, clip, quote
from natslab.tape.observations.texts.kinds import DETAIL, NOTABLE

MAX_UNFINISHED = 5_000  # older messages whose trace or request has not ended

_INBOXES = ("_INBOX", "_R_.")


def on_subscription(context: Context, event: Sub) -> Iterator[Observation]:
    """Observe that a subscription begins or ends, unless it is an inbox or a service's own."""
    if not event.subject.startswith((*_INBOXES, "$SRV.")):
        kind = "subscribed" if event.state == "open" else "unsubscribed"
        subjects = (event.subject,)
        remember(context.subscribers, event.subject, (event.client, event.state == "open"))
        opened = event.t if event.state == "open" else context.spans.get(event.subject, (0.0, 0.0))[0]
        remember(context.spans, event.subject, (opened, event.t))
        observation = Observation(kind, actors=credit(event.client), subjects=subjects)
        if event.queue:  # the other members' shares depend on its server
            observation.detail, observation.evidence = clip(event.queue), _name_server(context, event.place)
        key, is_open = f"{event.subject} {event.queue}", event.state == "open"
        identity = f"{key} {event.client} {event.sid}"
        if context.counted.get(identity) != is_open:  # one that gets a limit is reported again
            remember(context.counted, identity, is_open)
            remember(context.members, key, context.members.get(key, 0) + (1 if is_open else -1))
        yield observation


def on_publish(context: Context, event: Pub) -> Iterator[Observation]:
    """Observe a publish, a request or a reply."""
    if event.dry:
        return
    request, text = context.messages.get(context.inboxes.get(event.subject, "")), quote(event.payload)
    is_reply = request is not None or (event.subject.startswith(_INBOXES) and not event.timeout)
    message = Message(event.client, event.subject, text, event.timeout, is_reply, event.t)
    message.open_ends = event.traced + bool(event.timeout)
    if len(context.messages) >= MAX_ENTRIES:
        oldest_id, oldest = next(iter(context.messages.items()))
        if oldest.open_ends > 0:
            remember(context.unfinished, oldest_id, oldest, MAX_UNFINISHED)
    remember(context.messages, event.id, message)
    if event.reply:
        remember(context.inboxes, event.reply, event.id)
    kind = "replied" if is_reply else "requested" if event.timeout else "published"
    observation = Observation(kind, "", "", {event.client: 1}, [], 1, (event.subject,), (text,))
    if request:
        observation.subjects, observation.others = (request.subject,), (request.client,)
        observation.kind = "late reply" if request.timed_out else kind
        request.responder = request.responder or event.client
        if request.responder != event.client and {request.responder, event.client} <= {*request.receivers}:
            observation.reason = "discovery" if request.subject.startswith("$SRV.") else "several responders"
        elif request.queue and not request.timed_out:
            observation.reason, observation.evidence = "one member", clip(request.queue)
    elif any(name == "Nats-Batch-Id" for name, _ in event.headers):
        observation.kind, observation.reason = "published", "batch"
        observation.stream = _find_stream(context, event.subject)
    elif kind == "published" and event.reply and _find_stream(context, event.subject):
        observation.significance = DETAIL  # the stream's response says more
        remember(context.unconfirmed, event.client, (event.subject, text))
    elif event.timeout and (name := _find_stream(context, event.subject)):
        is_reachable = len(context.accounts) < 2 and not describe_outage(context)
        if is_reachable and "no_ack" not in context.streams[name].config:
            observation.reason, observation.evidence = "captured", clip(name)
    elif kind == "published":
        _add_connection_state(context, event, observation)
    yield observation


def _add_connection_state(context: Context, event: Pub | Many, observation: Observation) -> None:
    """Add to a publish why it could not reach its server, if that is so."""
    if event.source == "clients" and context.absent.get(event.client) == "disconnected":
        observation.reason = "buffered"
        return
    if isinstance(event, Pub) and event.place in context.unread:  # a batch may have begun before the freeze
        unread, key = context.unread[event.place], f"{event.subject} {event.client}"
        remember(unread, key, unread.get(key, 0) + 1)
        observation.reason, observation.evidence = "to frozen", clip(event.place)


def on_server(context: Context, event: Server) -> Iterator[Observation]:
    """Observe that the messages sent to a frozen server die with it."""
    remember(context.clusters, event.name, event.cluster)
    unread = context.unread.pop(event.name, {})
    if event.state == "frozen":
        remember(context.unread, event.name, unread)
    elif event.why == "killed":
        for key, count in unread.items():
            subject, _, client = key.partition(" ")
            observation = Observation("never read", "", "", {client: count}, [], count, (subject,))
            observation.reason, observation.evidence = "killed frozen", clip(event.name)
            yield observation


def on_connection(context: Context, event: Conn) -> Iterator[Observation]:
    """Record a client's account."""
    if event.account or event.state == "open":
        account = context.account_aliases.get(event.account, event.account)
        remember(context.client_accounts, event.client, account)
    yield from ()


def on_receipt(context: Context, event: Recv) -> Iterator[Observation]:
    """Observe that a subscriber receives a core message that is no reply."""
    is_reply = event.subject in context.inboxes or event.subject.startswith(_INBOXES)
    if is_reply:
        context.unconfirmed.pop(event.client, None)
    if is_reply or event.status or event.reply.startswith("$JS.ACK."):
        return
    observation = Observation("received", "", "", {event.client: 1}, [], 1, (event.subject,))
    if message := context.messages.get(event.id or context.inboxes.get(event.reply, "")):
        message.receivers = (*message.receivers[:MAX_SAMPLES], event.client)
        observation.payloads = (message.payload,)
        observation.significance = DETAIL if message.timeout else -1  # its reply or timeout says more
        message.pattern = (
            event.pattern if event.pattern != event.subject and not message.receivers[1:] else ""
        )
        is_shared = context.members.get(f"{event.pattern} {event.queue}", 0) > 1
        message.queue = event.queue if is_shared and not message.receivers[1:] else ""
        observation.reason = "renamed" if event.id and message.subject != event.subject else ""
    else:
        for account, pattern, exporter in context.imports:
            if account == context.client_accounts.get(event.client) and matches(pattern, event.subject):
                observation.reason = "imported"
                observation.evidence = f"{clip(pattern)} from account {clip(exporter)}"
    yield observation


def _name_server(context: Context, name: str) -> str:
    """Return a server's name; "" if there is no other."""
    return clip(name) if len(context.servers) > 1 and name in context.servers else ""


def on_many(context: Context, event: Many) -> Iterator[Observation]:
    """Observe messages that were only counted."""
    if not event.subject.startswith(_INBOXES):
        kind, actors = "published" if event.way == "pub" else "received", credit(event.client, event.count)
        observation = Observation(kind, actors=actors, count=event.count, subjects=(event.subject,))
        if event.way == "pub":
            _add_connection_state(context, event, observation)
        yield observation


def on_end(context: Context, event: End) -> Iterator[Observation]:
    """Observe that a message has reached nobody, or that a request has failed."""
    message = context.messages.get(event.id) or context.unfinished.get(event.id)
    if message is None:
        return
    message.open_ends -= 1
    if message.open_ends <= 0:
        context.unfinished.pop(event.id, None)
    if event.outcome in ("delivered", "answered", "refused"):
        return
    if message.is_reply and event.outcome != "no responders":
        return
    if event.outcome == "timeout" and event.count and 0 < event.took < 0.9 * message.timeout:
        return  # it collected replies until they paused
    observation = Observation(event.outcome, actors=credit(message.client), subjects=(message.subject,))
    observation.stream = _find_stream(context, message.subject)
    if has_empty_token(message.subject):
        observation.reason = "invalid subject"
    elif outage := describe_outage(context):
        observation.reason, observation.evidence = "outage", outage
    if event.outcome == "nobody":
        if message.timeout:
            return
        observation.kind, observation.payloads = "not delivered", (message.payload,)
        if not observation.reason:
            _add_cause_of_miss(context, message, observation)
    elif event.outcome == "error":
        observation.kind, observation.reason, observation.evidence = "error reply", "error", event.error
    elif event.outcome == "no responders":
        observation.reason = observation.reason or ("no subscriber" if message.timeout else "no stream")
        if observation.reason == "no stream" and not observation.stream:
            observation.significance = NOTABLE  # it is no headline for the view of some other stream
    else:
        message.timed_out, context.missed = True, context.unconfirmed.pop(message.client, context.missed)
        observation.detail = format_interval(message.timeout) if message.timeout > 0 else ""
        if event.count:
            observation.reason = "few replies"
            observation.evidence = pluralize(event.count, "reply", "replies")
        elif message.receivers:
            observation.reason, observation.others = "no reply", message.receivers
            observation.evidence = clip(message.pattern)
    yield observation


def _add_cause_of_miss(context: Context, message: Message, observation: Observation) -> None:
    """Add to an observation why its message reached nobody, as far as the recent subscriptions show."""
    interests = []
    for pattern, (client, is_open) in context.subscribers.items():
        opened, changed = context.spans[pattern]
        closed = math.inf if is_open else changed
        if client in context.absent and client != message.client:
            closed = opened
        # A tap on everything was not the intended receiver.
        if opened <= message.t and (closed > message.t or not pattern.startswith(("*", ">"))):
            account = context.client_accounts.get(client, "")
            interests.append(misses.Interest(client, pattern, account, -math.inf, closed, -math.inf))
    account = context.client_accounts.get(message.client, "")
    if any(matches(source, message.subject) for rules in context.mappings.values() for source in rules):
        return  # only its trace has the subject by which it was routed
    if any(origin == account and matches(pattern, message.subject) for _, pattern, origin in context.imports):
        return  # it may have entered another account
    undelivered = misses.Undelivered(message.client, account, message.subject, message.t, message.t)
    miss = misses.explain_miss(undelivered, interests)
    if miss and miss.topic == "ended" and miss.interest:
        observation.reason, observation.others = "subscriber gone", (miss.interest.client,)
    elif miss:
        observation.reason, observation.evidence = "stated", miss.brief.removesuffix(".")
    elif not any(matches(each.pattern, message.subject) for each in interests):
        observation.reason = "not kept"


def on_violation(_: Context, event: Snap) -> Iterator[Observation]:
    """Observe that a client's permissions forbid an operation."""
    right, rule = event.data["right"], clip(str(event.data.get("rule", "")), 200)
    yield Observation(
        "denied",
        actors=credit(str(event.data["client"])),
        subjects=(str(right["subject"]),),
        detail=str(right["operation"]),
        reason=rule and "stated",
        evidence=f"The rule: {rule}",
    )


def _find_stream(context: Context, subject: str) -> str:
    """Return the name of a stream that is configured to store a subject; "" if none is known."""
    for name, stream in context.streams.items():
        if any(matches(pattern, subject) for pattern in stream.config.get("subjects", ())):
            return "" if has_empty_token(subject) else name
    return ""


HANDLERS: Handlers = {
    Sub: on_subscription,
    Pub: on_publish,
    Recv: on_receipt,
    Many: on_many,
    End: on_end,
    Server: on_server,
    Conn: on_connection,
    "violation": on_violation,
    "accountz": mappings.on_mappings,
    "accounts": mappings.on_accounts,
    "backlog": library.on_backlog,
    "drain": library.on_drain,
    "services": library.on_service,
}
