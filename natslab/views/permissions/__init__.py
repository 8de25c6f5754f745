"""The permissions view: where each user may publish and subscribe, as tested against a real server.

For assertions in a notebook:

    state.matrix.outcome("shop", "publish", "orders.new")    allowed, answer or refused
    state.violations                                         clients' violations that are not yet fixed
"""

from natslab.views.permissions.picture import SIMPLE, SOURCES, TITLE, draw
from natslab.views.permissions.state import State, fold, start
from natslab.views.permissions.summary import describe, table

__all__ = ["SIMPLE", "SOURCES", "TITLE", "State", "describe", "draw", "fold", "start", "table"]
