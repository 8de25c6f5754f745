"""Dead letters: which messages a consumer gave up or a worker terminated, why, and where they are now.

NATS has no dead-letter queue of its own. So a copy and a redrive are inferred, from an equal payload.

For lessons:

    state.total                  2           given up or terminated so far
    state.letters                the newest: Letter(stream="ORDERS", consumer="kitchen", seq=3, ...)
    state.trails()[0].status     "parked"    and .letter, .original, .copy, .redrive
"""

from natslab.views.deadletters.fold import fold
from natslab.views.deadletters.picture import SOURCES, TITLE, draw
from natslab.views.deadletters.state import State, start
from natslab.views.deadletters.words import describe, table

__all__ = ["SOURCES", "TITLE", "State", "describe", "draw", "fold", "start", "table"]
