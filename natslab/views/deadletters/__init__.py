"""The dead letters view: messages that hit max_deliver or were terminated, why, and where they are now.

NATS has no built-in dead-letter queue, so copies and redrives are inferred from equal payloads.

For lessons:

    state.total                  2           dead letters so far
    state.letters                the newest: Letter(stream="ORDERS", consumer="kitchen", seq=3, ...)
    state.trails()[0].status     "parked"    also .letter, .original, .copy, .redrive
"""

from natslab.views._faults import keeps_headline
from natslab.views.deadletters.fold import fold
from natslab.views.deadletters.picture import FLUID, SIMPLE, SOURCES, TITLE, draw
from natslab.views.deadletters.state import State, start
from natslab.views.deadletters.summary import concerns, describe, table

NARRATED = True

__all__ = [
    "FLUID",
    "NARRATED",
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
