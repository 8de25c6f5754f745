"""The trust view: the chain of signatures in operator mode, or else each user's authentication method.

For lessons:

    state.row("till").outcome    "connected"   or the server's error
    state.row("till").fault      Fault(label="revoked", ...), or None
    state.branches()             each account with its users' rows
"""

from natslab.views.trust.picture import SOURCES, TITLE, draw
from natslab.views.trust.state import State, fold, start
from natslab.views.trust.summary import describe, table

__all__ = ["SOURCES", "TITLE", "State", "describe", "draw", "fold", "start", "table"]
