"""Pass each event to the function that observes its type."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from natslab.tape import event as events
from natslab.tape.observations import assets, deliveries, faults, messages, storage
from natslab.tape.observations.context import Context
from natslab.tape.observations.kinds import KINDS
from natslab.tape.observations.observation import Observation

#: By the type of an event, or the `what` of a Snap.
_HANDLERS: dict[object, Callable[[Context, Any], Iterator[Observation]]] = {
    events.Server: faults.on_server,
    events.Link: faults.on_link,
    events.Leader: faults.on_leader,
    events.Mark: faults.on_mark,
    events.Conn: faults.on_connection,
    events.Sub: messages.on_subscription,
    events.Pub: messages.on_publish,
    events.Recv: messages.on_receipt,
    events.Many: messages.on_many,
    events.End: messages.on_end,
    events.Store: storage.on_store,
    events.Drop: storage.on_drop,
    events.Deliver: deliveries.on_deliver,
    events.Ack: deliveries.on_ack,
    "stream": assets.on_stream_report,
    "consumer": assets.on_consumer_report,
    "advisory": assets.on_advisory,
    "reset": assets.on_reset,
    "api error": assets.on_api_error,
    "kv read": storage.on_read,
    "pending": deliveries.on_state_file,
    "empty fetch": deliveries.on_empty_fetch,
    "reply ignored": deliveries.on_ignored_reply,
    "program": faults.on_program,
    "fault": faults.on_injected_fault,
    "violation": messages.on_violation,
}


def observe(context: Context, event: events.Event) -> list[Observation]:
    """Apply an event to `context`, and return what it shows.

    The kind "actor" only names the client of an earlier observation, whose possible kinds are its `detail`.
    """
    handler = _HANDLERS.get(event.what if type(event) is events.Snap else type(event))
    if handler is None:
        return []
    try:
        observations = list(handler(context, event))
    except (LookupError, TypeError, ValueError, AttributeError, OverflowError):
        return []  # the tape does not check a Snap's data, and any client can forge an advisory
    for observation in observations:
        observation.first = observation.n = event.n
        observation.t = event.t
        if observation.significance < 0 and observation.kind != "actor":
            observation.significance = KINDS[observation.kind].significance
    return observations
