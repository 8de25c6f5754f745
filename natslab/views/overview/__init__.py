"""Overview: what needs attention in a whole NATS, one row for each cause, and the rest counted.

For lessons:

    state.findings                 the most urgent first; of each:
        .rule                      e.g. "never acks", "full", "server down", "near miss"
        .name, .kind, .level       "billing", "consumer on ORDERS", "trouble" or "note"
        .sentence, .line           what follows from it, and the line that looks closer
    state.overview                 all of `natslab.tape.overview.Overview`

Words that narrow the view choose the findings whose name, server, account or rule is one of them.
"""

from natslab.views.overview.picture import SOURCES, TITLE, draw
from natslab.views.overview.state import State, fold, start
from natslab.views.overview.words import describe, table

__all__ = ["SOURCES", "TITLE", "State", "describe", "draw", "fold", "start", "table"]
