"""Fold tape events into the state of the services view.

$SRV subscriptions identify the instances, $SRV.STATS replies give their counters, and messages give
latencies.
"""

from __future__ import annotations

from typing import Annotated

import msgspec

from natslab.tape.event import Conn, Event, Many, Pub, Recv, Snap, Sub
from natslab.views._contract import fold_common, qualify_name
from natslab.views.services.state import Endpoint, Instance, State, endpoints_of, filter_instance

MAX_ANSWERS, MAX_PENDING = 60, 1000  # latencies and pending requests kept per endpoint
MAX_ENDED = 50  # ended instances that are kept

_Count = Annotated[int, msgspec.Meta(ge=0, le=2**63 - 1)]


class _EndpointStats(msgspec.Struct):
    """One endpoint's counters in a $SRV.STATS reply; `processing_time` is in nanoseconds."""

    subject: str
    queue_group: str | None = None
    sid: _Count = 0
    num_requests: _Count = 0
    num_errors: _Count = 0
    processing_time: _Count = 0
    last_error: str | None = None


class _Stats(msgspec.Struct):
    """A reply to $SRV.STATS (ADR-32)."""

    name: str
    id: str
    version: str = ""
    endpoints: list[_EndpointStats] | None = None


def fold(state: State, event: Event) -> None:
    """Update `state` in place with one tape event."""
    fold_common(state, event)
    if isinstance(event, Snap) and event.what == "services":
        _apply_stats(state, event)
    elif isinstance(event, Sub) and event.subject.startswith("$SRV.STATS."):
        tokens = event.subject.split(".")[2:]
        if len(tokens) == 2 and not {"*", ">"} & set(tokens):
            _ensure_instance(state, tokens[0], tokens[1], event.client).gone = (
                "" if event.state == "open" else "stopped"
            )
    elif isinstance(event, Conn) and event.state == "closed":
        for instance in _instances_on(state, event.client):
            # The server reports "Client Closed" whether a client crashed or closed cleanly.
            instance.gone = instance.gone or ("stopped" if event.why in ("", "Client Closed") else "died")
        state.on.pop(event.client, None)
    elif isinstance(event, Recv | Pub | Many) and event.client in state.on:
        for endpoint in endpoints_of(_instances_on(state, event.client)):
            if endpoint.sid:
                _handle_message(endpoint, event)


def _instances_on(state: State, client: str) -> list[Instance]:
    """Return the service instances that run on a connected client."""
    return [state.instances[id] for id in state.on.get(client, []) if id in state.instances]


def _ensure_instance(state: State, service: str, id: str, client: str) -> Instance:
    """Return the instance with this id, creating it if needed, and link it to `client` if one is given.

    Linking adds it to `state.on`, names it after the client and qualifies its service by account. Creating
    one also evicts the oldest ended instances.
    """
    if id not in state.instances:
        if state.seen % max(1, len(state.instances) // MAX_ENDED) == 0:  # a search costs more among many
            for old in [key for key, instance in state.instances.items() if instance.gone][:-MAX_ENDED]:
                state.has_forgotten |= filter_instance(state.instances.pop(old), state.of) is not None
        state.seen += 1
        state.instances[id] = Instance(key=f"instance/{state.seen}", service=service, name=id[-6:])
    instance = state.instances[id]
    if client and id not in state.on.setdefault(client, []):
        instance.name, instance.service = client, qualify_name(state, service, client)
        state.on[client].append(id)
    return instance


def _apply_stats(state: State, event: Snap) -> None:
    """Create or update instances and their endpoints from $SRV.STATS replies, skipping malformed ones.

    If all were asked, running instances that did not reply become "silent"; a reply clears that again.
    """
    replied = set()
    for raw in event.data.get("instances") or []:
        try:
            stats = msgspec.convert(raw, _Stats)
        except msgspec.ValidationError:
            continue  # any client may reply on that subject
        replied.add(stats.id)
        client = event.data.get("client", "") if stats.id not in state.instances else ""
        instance = _ensure_instance(state, stats.name, stats.id, "")
        instance.name = client or instance.name  # its account may not be known yet, so it is linked later
        instance.version = stats.version
        if instance.gone == "silent":
            instance.gone = ""
        for counters in stats.endpoints or []:
            endpoint = instance.endpoints.setdefault(counters.subject, Endpoint())
            endpoint.queue, endpoint.sid = counters.queue_group or "", counters.sid or endpoint.sid
            endpoint.num_requests, endpoint.num_errors = counters.num_requests, counters.num_errors
            endpoint.processing_time = counters.processing_time
            endpoint.last_error = (counters.last_error or endpoint.last_error)[:200]
    if "name" not in event.data:  # the request went to all instances
        for id in state.instances.keys() - replied:
            state.instances[id].gone = state.instances[id].gone or "silent"


def _handle_message(endpoint: Endpoint, event: Recv | Pub | Many) -> None:
    """Count a request that arrived at an endpoint, or match a published reply to its request.

    A request with a reply subject waits in `endpoint.open`. An aggregated publish event clears all of those.
    """
    if isinstance(event, Many):
        if event.way == "pub":
            endpoint.has_more_open |= bool(endpoint.open)
            endpoint.open.clear()  # their replies may be among the messages that were only counted
        elif event.sid == endpoint.sid:
            endpoint.arrived += event.count
            endpoint.has_more_open = True
    elif isinstance(event, Pub):
        if event.subject in endpoint.open:
            _record_reply(endpoint, event)
    elif event.sid == endpoint.sid:
        endpoint.arrived += 1
        if event.reply:
            arrivals = endpoint.open.setdefault(event.reply, [])
            arrivals.append(event.t)
            if len(arrivals) > MAX_PENDING:
                endpoint.has_more_open = True
                del arrivals[0]
            if len(endpoint.open) > MAX_PENDING:
                endpoint.has_more_open = True
                del endpoint.open[next(iter(endpoint.open))]


def _record_reply(endpoint: Endpoint, event: Pub) -> None:
    """Count a reply on its endpoint, record its latency and any error, and clear the oldest request.

    Only the newest MAX_ANSWERS latencies are kept.
    """
    arrived, *pending = endpoint.open.pop(event.subject)
    if pending:
        endpoint.open[event.subject] = pending
    headers = dict(event.headers)
    error = [
        str(headers[name]) for name in ("Nats-Service-Error-Code", "Nats-Service-Error") if name in headers
    ]
    if error:
        endpoint.failed += 1
        endpoint.last_error = " ".join(error)[:200]
    endpoint.answered += 1
    endpoint.answers.append((max(1e-6, event.t - arrived), bool(error)))
    del endpoint.answers[:-MAX_ANSWERS]
