"""Servers over time: processor, memory, message rates, connections and slow consumers.

For lessons:

    state.series["n1"]             its readings, oldest first; of each, as VARZ names them:
        .cpu .mem .connections .in_msgs .out_msgs .slow_consumers
    state.points("n1", "in_msgs")  (tape seconds, value); of in_msgs and out_msgs the rate a second
    state.slow("n1")               (tape seconds, how many) whenever it counted slow consumers
    state.restarts("n1")           when it was first heard after each restart

Words that narrow the view are names of servers.
"""

from natslab.views.servers.picture import SOURCES, TITLE, draw
from natslab.views.servers.state import State, fold, start
from natslab.views.servers.words import describe, table

__all__ = ["SOURCES", "TITLE", "State", "describe", "draw", "fold", "start", "table"]
