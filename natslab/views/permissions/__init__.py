"""Authorization: which user may publish and subscribe where, as a server answered when it was tried.

For assertions in a notebook:

    state.matrix.outcome("shop", "publish", "orders.new")    allowed, answer or refused
    state.violations                                         what clients were refused and still lack
"""

from natslab.views.permissions.picture import SOURCES, TITLE, draw
from natslab.views.permissions.state import State, fold, start
from natslab.views.permissions.words import describe, table

__all__ = ["SOURCES", "TITLE", "State", "describe", "draw", "fold", "start", "table"]
