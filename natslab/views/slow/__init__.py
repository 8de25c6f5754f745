"""Slow consumers: where messages wait for a reader, what its library dropped, whom the server cut off.

For lessons:

    state.lane("billing")     the newest Lane of that client or consumer
    lane.where                "library", "server" or "stream"
    lane.waiting, .limit      messages; in the server bytes
    lane.dropped, .taken      messages that the library threw away, and that it gave to the handler
    lane.cut                  the server's reason, e.g. "Slow Consumer (Pending Bytes)"; else ""
"""

from natslab.views.slow.fold import fold
from natslab.views.slow.picture import SOURCES, TITLE, draw
from natslab.views.slow.state import Lane, State, start
from natslab.views.slow.words import describe, table

__all__ = ["SOURCES", "TITLE", "Lane", "State", "describe", "draw", "fold", "start", "table"]
