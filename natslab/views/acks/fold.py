"""Apply events to the state of the acks view."""

from __future__ import annotations

from natslab.tape.event import Event
from natslab.tape.ledger.fold import apply_event
from natslab.views._contract import fold_common
from natslab.views.acks.state import State
from natslab.views.acks.steps import record_change


def fold(state: State, event: Event) -> None:
    """Apply one event to the shared fields and the ledger of `state`."""
    fold_common(state, event)
    for entry in apply_event(state._ledger, event):
        record_change(state, entry, event.t)
