"""The permissions view: where each user may publish and subscribe, as tested against a real server.

For assertions in a notebook:

    state.matrix.outcome("shop", "publish", "orders.new")    allowed, answer or refused
    state.violations                                         clients' violations that are not yet fixed
"""

from natslab.views._faults import keeps_headline
from natslab.views.permissions.picture import SIMPLE, SOURCES, TITLE, draw
from natslab.views.permissions.state import State, fold, start
from natslab.views.permissions.summary import DESCRIBES_STATE, concerns, describe, table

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
