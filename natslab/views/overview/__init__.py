"""The overview: the doctor's findings for a whole NATS system, one row per cause, with totals.

For lessons:

    state.findings                 most urgent first; each has:
        .rule                      e.g. "never acks", "full", "server down", "near miss"
        .name, .kind, .level       "billing", "consumer on ORDERS", "trouble" or "note"
        .sentence, .line           its consequence, and a command to investigate it
    state.overview                 the whole `natslab.tape.overview.Overview`

The view can be filtered by a finding's name, server, account or rule.
"""

from natslab.views.overview.picture import FLUID, SIMPLE, SOURCES, TITLE, draw
from natslab.views.overview.state import State, fold, start
from natslab.views.overview.summary import describe, table

__all__ = ["FLUID", "SIMPLE", "SOURCES", "TITLE", "State", "describe", "draw", "fold", "start", "table"]
