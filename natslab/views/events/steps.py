"""The story of the events view: the observations of its entries, and the faults that explain them."""

from __future__ import annotations

from natslab.tape.observations import Observation
from natslab.views._faults import is_fault
from natslab.views.events.state import State, passes_filter

NARRATED = True
DESCRIBES_STATE = False

#: The kind of an entry -> the kinds of observation that describe it. Those of streams also cover consumers.
_OBSERVED = {
    "server": ("server started", "server removed"),
    "wire": ("linked",),
    "client": (
        "connected", "left", "disconnected", "reconnected", "stayed away", "expelled", "closed", "killed",
        "exited", "dropped", "denied", "connect failed", "draining",
    ),
    "stream": (
        "created", "deleted", "gone", "settings changed", "backed up", "restored", "paused", "resumed",
    ),
    "leader": ("meta leader", "new leader", "quorum lost"),
    "message": ("nak", "terminated", "ack wait expired", "max_deliver reached"),
    "fault": ("command", "command failed", "marked"),
}  # fmt: skip
_ENTRY_KINDS = {observed: kind for kind, kinds in _OBSERVED.items() for observed in kinds}


def concerns(state: State, observation: Observation) -> bool:
    """Return whether an observation passes the filter, or is an outage since the first entry."""
    kind = _ENTRY_KINDS.get(observation.kind)
    if kind is None:
        return bool(state.entries) and is_fault(observation)
    names = (*observation.actors, *observation.others, observation.stream, observation.consumer)
    return passes_filter(state, "consumer" if kind == "stream" and observation.consumer else kind, names)
