"""The servers view: CPU, memory, message rates, connections and slow consumers over time.

For lessons:

    state.series["n1"]             its readings, oldest first, with the field names of VARZ:
        .cpu .mem .connections .in_msgs .out_msgs .slow_consumers
    state.points("n1", "in_msgs")  (tape seconds, value); for in_msgs and out_msgs, the rate per second
    state.slow("n1")               (tape seconds, increase) whenever its slow consumer count grew
    state.restarts("n1")           the time of the first reading after each restart

The view can be filtered by server name.
"""

from natslab.views._faults import keeps_headline
from natslab.views.servers.picture import SOURCES, TITLE, draw
from natslab.views.servers.state import State, fold, start
from natslab.views.servers.summary import DESCRIBES_STATE, concerns, describe, step, table

__all__ = [
    "DESCRIBES_STATE",
    "SOURCES",
    "TITLE",
    "State",
    "concerns",
    "describe",
    "draw",
    "fold",
    "keeps_headline",
    "start",
    "step",
    "table",
]
