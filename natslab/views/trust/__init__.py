"""Trust: who proved what to whom. In operator mode the chain of signatures, else each user's method.

For lessons:

    state.row("till").outcome    "connected"   or what the server answered
    state.row("till").fault      Fault(label="revoked", ...), or None
    state.branches()             each account with its rows
"""

from natslab.views.trust.picture import SOURCES, TITLE, draw
from natslab.views.trust.state import State, fold, start
from natslab.views.trust.words import describe, table

__all__ = ["SOURCES", "TITLE", "State", "describe", "draw", "fold", "start", "table"]
