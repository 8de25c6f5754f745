"""The trust view: the chain of signatures in operator mode, or else each user's authentication method.

For lessons:

    state.row("till").outcome    "connected"   or the server's error
    state.row("till").fault      Fault(label="revoked", ...), or None
    state.branches()             each account with its users' rows
"""

from natslab.views._faults import keeps_headline
from natslab.views.trust.picture import FLUID, SOURCES, TITLE, draw
from natslab.views.trust.state import State, fold, start
from natslab.views.trust.steps import DESCRIBES_STATE, NARRATED, concerns
from natslab.views.trust.summary import describe, table

__all__ = [
    "DESCRIBES_STATE",
    "FLUID",
    "NARRATED",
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
