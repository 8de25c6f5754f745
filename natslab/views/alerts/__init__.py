"""The alerts view: which alerts fired and whether they cleared, on one time axis with the faults.

For lessons:

    state.firing, state.fired     the names of the rules that are firing, and that have fired
    state.rows["storage"]         a rule's newest `reading`, its `peak` and its `episodes`
"""

from natslab.views._faults import keeps_headline
from natslab.views.alerts.picture import SIMPLE, SOURCES, TITLE, draw
from natslab.views.alerts.state import State, fold, start
from natslab.views.alerts.summary import DESCRIBES_STATE, concerns, describe, table

__all__ = [
    "DESCRIBES_STATE",
    "SIMPLE",
    "SOURCES",
    "TITLE",
    "State",
    "concerns",
    "describe",
    "draw",
    "fold",
    "keeps_headline",
    "start",
    "table",
]
