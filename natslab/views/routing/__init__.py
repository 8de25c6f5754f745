"""The routing view: who gets a message and why, by comparing its subject with each subscribed pattern.

It compares two accounts of each message: the server's own trace, and natslab's subject matcher applied to
the subscriptions that existed at the time. Differences are marked with a Δ. Messages that the server did
not trace are counted along their paths and never drawn individually.
"""

from natslab.views.routing.fold import fold
from natslab.views.routing.graph import dot
from natslab.views.routing.narration import DESCRIBES_STATE, concerns, keeps_headline, step
from natslab.views.routing.picture import FLUID, SIMPLE, SOURCES, TITLE, draw
from natslab.views.routing.state import Message, Publisher, State, Stream, Subscription, start
from natslab.views.routing.summary import describe, table

__all__ = [
    "DESCRIBES_STATE",
    "FLUID",
    "SIMPLE",
    "SOURCES",
    "TITLE",
    "Message",
    "Publisher",
    "State",
    "Stream",
    "Subscription",
    "concerns",
    "describe",
    "dot",
    "draw",
    "fold",
    "keeps_headline",
    "start",
    "step",
    "table",
]
