"""The story of the topology view: the observations that concern it."""

from __future__ import annotations

from natslab.tape.observations import Observation, Significance
from natslab.views._contract import describe_outage
from natslab.views.topology.state import State

NARRATED = True
DESCRIBES_STATE = False

_FAILURES = ("not delivered", "timeout", "denied", "request failed")


def concerns(state: State, observation: Observation) -> bool:
    """Return whether an observation is more than the routine of consumers, services, logins or retention."""
    is_minor = observation.consumer or observation.kind in ("removed", "replied", "logged in", "shared")
    return not is_minor or observation.significance >= Significance.FAULT


def keeps_headline(state: State) -> bool:
    """Return whether the view's own headline, which names the present faults, matters most."""
    headline = state.observed and state.observed.find_headline()
    if not headline or describe_outage(state):
        return True
    return headline.significance < Significance.DAMAGE and headline.kind not in _FAILURES
