"""Which observations belong to the story of a view of streams, consumers or buckets."""

from __future__ import annotations

from collections.abc import Callable

from natslab.tape.observations import Observation

OUTAGES = frozenset(("server down", "server frozen", "lame duck", "server back", "link fault", "link healed"))
_GENERAL = OUTAGES | {
    "killed",
    "frozen",
    "exited",
    "fault",
    "denied",
    "not an ack",
    "rejected",
    "back",
    "command",
}


def concerns_streams(observation: Observation, is_shown: Callable[[str], bool]) -> bool:
    """Return whether an observation is about a stream that `is_shown`, or is a fault that may affect it."""
    if observation.stream:
        return is_shown(observation.stream)
    return observation.kind in _GENERAL or observation.reason == "no stream"
