"""Subscriptions to $SRV say who is there, reports what they counted, messages how long each answer took."""

from __future__ import annotations

from typing import Annotated

import msgspec

from natslab.tape.event import Conn, Event, Many, Pub, Recv, Snap, Sub
from natslab.views._contract import fold_common, qualified
from natslab.views.services.state import Endpoint, Instance, State, endpoints

ANSWERS, OPEN = 60, 1000  # that are kept of an endpoint
GONE = 50  # instances that are kept after their end

_Count = Annotated[int, msgspec.Meta(ge=0, le=2**63 - 1)]


class _EndpointStats(msgspec.Struct):
    subject: str
    queue_group: str | None = None
    sid: _Count = 0
    num_requests: _Count = 0
    num_errors: _Count = 0
    processing_time: _Count = 0
    last_error: str | None = None


class _Stats(msgspec.Struct):
    """An answer to $SRV.STATS (ADR-32)."""

    name: str
    id: str
    version: str = ""
    endpoints: list[_EndpointStats] | None = None


def fold(state: State, event: Event) -> None:
    """Take one event into account."""
    fold_common(state, event)
    if isinstance(event, Snap) and event.what == "services":
        _report(state, event)
    elif isinstance(event, Sub) and event.subject.startswith("$SRV.STATS."):
        tokens = event.subject.split(".")[2:]
        if len(tokens) == 2 and not {"*", ">"} & set(tokens):
            _instance(state, tokens[0], tokens[1], event.client).gone = (
                "" if event.state == "open" else "stopped"
            )
    elif isinstance(event, Conn) and event.state == "closed":
        for one in _on(state, event.client):
            # To the server a program that dies and one that closes are the same: "Client Closed".
            one.gone = one.gone or ("stopped" if event.why in ("", "Client Closed") else "died")
        state.on.pop(event.client, None)
    elif isinstance(event, Recv | Pub | Many) and event.client in state.on:
        for endpoint in endpoints(_on(state, event.client)):
            if endpoint.sid:
                _message(endpoint, event)


def _on(state: State, client: str) -> list[Instance]:
    return [state.instances[id] for id in state.on.get(client, []) if id in state.instances]


def _instance(state: State, service: str, id: str, client: str) -> Instance:
    if id not in state.instances:
        for old in [key for key, one in state.instances.items() if one.gone][:-GONE]:
            del state.instances[old]
        state.seen += 1
        state.instances[id] = Instance(key=f"instance/{state.seen}", service=service, name=id[-6:])
    one = state.instances[id]
    if client and id not in state.on.setdefault(client, []):
        one.name, one.service = client, qualified(state, service, client)
        state.on[client].append(id)
    return one


def _report(state: State, event: Snap) -> None:
    heard = set()
    for raw in event.data.get("instances") or []:
        try:
            stats = msgspec.convert(raw, _Stats)
        except msgspec.ValidationError:
            continue  # anybody may answer there
        heard.add(stats.id)
        one = _instance(state, stats.name, stats.id, "")
        one.version = stats.version
        if one.gone == "silent":
            one.gone = ""
        for said in stats.endpoints or []:
            endpoint = one.endpoints.setdefault(said.subject, Endpoint())
            endpoint.queue, endpoint.sid = said.queue_group or "", said.sid or endpoint.sid
            endpoint.num_requests, endpoint.num_errors = said.num_requests, said.num_errors
            endpoint.processing_time = said.processing_time
            endpoint.last_error = (said.last_error or endpoint.last_error)[:200]
    if "name" not in event.data:  # all were asked
        for id in state.instances.keys() - heard:
            state.instances[id].gone = state.instances[id].gone or "silent"


def _message(endpoint: Endpoint, event: Recv | Pub | Many) -> None:
    if isinstance(event, Many):
        if event.way == "pub":
            endpoint.open.clear()  # their answers may be among those that were only counted
        elif event.sid == endpoint.sid:
            endpoint.arrived += event.count
    elif isinstance(event, Pub):
        if event.subject in endpoint.open:
            _answer(endpoint, event)
    elif event.sid == endpoint.sid:
        endpoint.arrived += 1
        if event.reply:
            endpoint.open[event.reply] = [*endpoint.open.get(event.reply, [])[-OPEN:], event.t]
            if len(endpoint.open) > OPEN:
                del endpoint.open[next(iter(endpoint.open))]


def _answer(endpoint: Endpoint, event: Pub) -> None:
    arrived, *others = endpoint.open.pop(event.subject)
    if others:
        endpoint.open[event.subject] = others
    headers = dict(event.headers)
    error = [
        str(headers[name]) for name in ("Nats-Service-Error-Code", "Nats-Service-Error") if name in headers
    ]
    if error:
        endpoint.failed += 1
        endpoint.last_error = " ".join(error)[:200]
    endpoint.answered += 1
    endpoint.answers.append((max(1e-6, event.t - arrived), bool(error)))
    del endpoint.answers[:-ANSWERS]
