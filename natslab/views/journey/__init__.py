"""The journey view: a traced message's path from server to server, and where it was lost.

For assertions in a notebook, `case_of(state)` returns what the picture shows:

    case.columns        the servers, each with `.server`
    case.receivers      the clients and streams that received it
    case.loss           None, or `.server` and `.suspect`: mapping, account, interest or permission
"""

from natslab.views._faults import keeps_headline
from natslab.views.journey.diagnosis import case_of
from natslab.views.journey.picture import FLUID, SIMPLE, SOURCES, TITLE, draw
from natslab.views.journey.state import State, fold, start
from natslab.views.journey.summary import concerns, describe, step, table

DESCRIBES_STATE = False

__all__ = [
    "DESCRIBES_STATE",
    "FLUID",
    "SIMPLE",
    "SOURCES",
    "TITLE",
    "State",
    "case_of",
    "concerns",
    "describe",
    "draw",
    "fold",
    "keeps_headline",
    "start",
    "step",
    "table",
]
