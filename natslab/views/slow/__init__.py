"""The slow consumers view: where messages queue up, what clients dropped, whom the server disconnected.

For lessons:

    state.lane("billing")     the newest Lane of that client or consumer
    lane.where                "library", "server" or "stream"
    lane.waiting, .limit      in messages, or in bytes if `where` is "server"
    lane.dropped, .taken      messages that the client library dropped, and passed to the handler
    lane.cut                  the server's reason, e.g. "Slow Consumer (Pending Bytes)"; else ""
"""

from natslab.views._faults import keeps_headline
from natslab.views.slow.fold import fold
from natslab.views.slow.picture import SOURCES, TITLE, draw
from natslab.views.slow.state import Lane, State, start
from natslab.views.slow.summary import concerns, describe, step, table

DESCRIBES_STATE = False

__all__ = [
    "DESCRIBES_STATE",
    "SOURCES",
    "TITLE",
    "Lane",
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
