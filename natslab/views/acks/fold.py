"""Apply events to the state of the acks view."""

from __future__ import annotations

from natslab.tape.event import Event
from natslab.views._arrivals import record_arrivals
from natslab.views._contract import fold_common
from natslab.views.acks.state import State
from natslab.views.acks.steps import record_change


def fold(state: State, event: Event) -> None:
    """Apply one event to the shared fields and the ledger of `state`."""
    fold_common(state, event)
    record_arrivals(state, state.arrivals)
    for entry in state.ledger.entries:
        if state.ledger.covers(entry.stream, entry.consumer):
            record_change(state, entry, event.t)
