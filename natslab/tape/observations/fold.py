"""Pass each event to the functions that observe its type."""

from __future__ import annotations

from natslab.tape import event as events
from natslab.tape.observations import access, assets, commands, deliveries, faults, messages, storage
from natslab.tape.observations.context import Context
from natslab.tape.observations.observation import Observation
from natslab.tape.observations.texts import KINDS

_MODULES = faults, messages, assets, storage, deliveries, access, commands
_HANDLERS = {
    key: [each.HANDLERS[key] for each in _MODULES if key in each.HANDLERS]
    for module in _MODULES
    for key in module.HANDLERS
}


def observe(context: Context, event: events.Event) -> list[Observation]:
    """Apply an event to `context`, and return what it shows.

    The kind "actor" only names the client of an earlier observation, whose possible kinds are its `detail`.
    """
    handlers = _HANDLERS.get(event.what if type(event) is events.Snap else type(event))
    if handlers is None:
        return []
    try:
        observations = [each for handler in handlers for each in handler(context, event)]
    except (LookupError, TypeError, ValueError, AttributeError, OverflowError):
        return []  # the tape does not check a Snap's data, and any client can forge an advisory
    for observation in observations:
        observation.first = observation.n = event.n
        observation.t = event.t
        if observation.significance < 0 and observation.kind != "actor":
            observation.significance = KINDS[observation.kind].significance
    return observations
