"""The alert board: which fault raised which alert, after how long, and whether it cleared.

For lessons:

    state.firing, state.fired     the names of the rules that fire now, and that have fired
    state.rows["storage"]         its newest `reading`, its `peak`, its `episodes`
"""

from natslab.views.alerts.picture import SOURCES, TITLE, draw
from natslab.views.alerts.state import State, fold, start
from natslab.views.alerts.words import describe, table

__all__ = ["SOURCES", "TITLE", "State", "describe", "draw", "fold", "start", "table"]
