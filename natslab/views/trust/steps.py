"""The story of the trust view: logins, refusals, and the changes that explain them."""

from __future__ import annotations

from natslab.tape.observations import Observation
from natslab.views.trust.state import State

NARRATED = True
DESCRIBES_STATE = False

_GENERAL = (
    "trusted",
    "token revoked",
    "configured",
    "command failed",
    "connect failed",
    "marked",
    "denied",
    "server down",
    "server back",
)


def concerns(state: State, observation: Observation) -> bool:
    """Return whether an observation is about access to the accounts that the view shows."""
    kind, names = observation.kind, observation.actors.keys()
    if kind in ("pushed", "unpushed", "revoked"):
        return not state.of or not names.isdisjoint(state.of)
    if kind in ("logged in", "login refused"):
        users = [*state.trust.users, *state.logins.values()]
        return not state.of or any(u.account in state.of and u.user == "".join(names) for u in users)
    if kind == "expelled":  # an expiry or a revocation is also a refused login
        return "authentication" not in observation.evidence
    if kind == "published":
        logins = [state.logins[name] for name in names if name in state.logins]
        return any(not state.of or login.account in state.of for login in logins)
    return kind in _GENERAL
