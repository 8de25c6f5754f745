"""Apply events to the state of the flow view."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from natslab.tape import event as events
from natslab.views._contract import fold_common
from natslab.views.flow import clients, traffic
from natslab.views.flow.state import News, State
from natslab.views.raft.fold import fold as fold_raft


def fold(state: State, event: events.Event) -> None:
    """Update `state` in place with one event."""
    if not state.first_era and 0 < state.since <= event.t:
        traffic.reset_counts(state)
    _report_cluster_change(state, event)
    fold_common(state, event)
    if state.is_attached:
        return
    if len(state.servers) > 1 or type(event) is events.Server:
        fold_raft(state.raft, event)
        state.raft.now = 0.0  # or else every event would change the state, and cause a frame
    state.unobserved.fold(event)
    for entry in state.ledger.entries:
        if entry.kind in ("created", "recreated"):
            traffic.retire_consumer(state, entry.stream, entry.consumer)
    if handler := _HANDLERS.get(event.what if type(event) is events.Snap else type(event)):
        handler(state, event)
    for receipt in state.consumers.fold(state, event):
        traffic.on_receipt(state, receipt, event)


def _report_cluster_change(state: State, event: events.Event) -> None:
    """Report a change of a server or of a stream's leader, before it is applied."""
    if type(event) is events.Server and state.channels:
        if event.state not in ("starting", state.servers.get(event.name)):
            state.report(News("server", event.t, event.name, detail=event.state))
    elif type(event) is events.Leader and event.leader and event.group in state.led_by:
        group = state.raft.groups.get(event.group)
        channel = state.channels.get(f"stream/{group.stream}") if group and group.type == "stream" else None
        if channel and channel.senders and state.led_by[event.group] != event.leader:
            state.report(News("elected", event.t, event.leader, subject=channel.name))


#: By an event's type, or a Snap's kind.
_HANDLERS: dict[object, Callable[[State, Any], None]] = {
    events.Conn: clients.on_connection,
    events.Sub: clients.on_subscription,
    events.Drop: clients.on_drop,
    "program": clients.on_program,
    "backlog": clients.on_backlog,
    "work": clients.on_work,
    events.Pub: traffic.on_publish,
    events.Recv: traffic.on_receive,
    events.Many: traffic.on_many,
    events.Hop: traffic.on_hop,
    events.End: traffic.on_end,
    events.Store: traffic.on_store,
    events.Ack: traffic.on_ack,
    "stream": traffic.on_stream_report,
    "first pull": traffic.on_first_pull,
    "empty fetch": clients.on_response,
    "api error": clients.on_response,
    "settings differ": clients.on_response,
    "kv read": traffic.on_read,
    "kv value": traffic.on_read,
}
