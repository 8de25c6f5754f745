"""The mirrors view: which streams mirror or source which, their lag, and what only the copy still has.

For lessons:

    state.streams["COPY"].links[0]          Link(copy="COPY", origin="ORDERS", mirror=True, lag=0, ...)
    state.links                             all links; .error, .peak, .filter, .transforms, .pairs, .cut
    behind(state, link)                     number of messages that the copy lacks
    spared(state, link)                     number of messages that it has but the origin removed
    state.streams["ALL"].links[1].carried   number of messages from its second source
    state.bounces[-1]                       Bounce(stream="COPY", code=10060, client="shop", ...)
"""

from natslab.views._faults import keeps_headline
from natslab.views.mirrors.fold import fold
from natslab.views.mirrors.graph import dot
from natslab.views.mirrors.picture import FLUID, SIMPLE, SOURCES, draw
from natslab.views.mirrors.picture import TITLE_OF_VIEW as TITLE
from natslab.views.mirrors.state import Bounce, Link, State, Stream, behind, reached, spared, start
from natslab.views.mirrors.summary import concerns, describe, table

NARRATED = True

__all__ = [
    "FLUID",
    "NARRATED",
    "SIMPLE",
    "SOURCES",
    "TITLE",
    "Bounce",
    "Link",
    "State",
    "Stream",
    "behind",
    "concerns",
    "describe",
    "dot",
    "draw",
    "fold",
    "keeps_headline",
    "reached",
    "spared",
    "start",
    "table",
]
