"""The queue view: which member of a queue group got which message, and whether the split was fair.

A group's lanes are its members. Each message goes to one of the members whose subscription matches,
chosen at random (measured on 2.15.1: binomial, not round robin). A fair share is therefore not n/k but a
band around it: `mean` sums 1/k over the messages sent while the member was one of k, `var` sums
(1/k)(1 - 1/k), and 95 % of fair draws end within two sigma.

For lessons:

    state.groups["workers"].members      {"w1": 17, "w2": 12}      messages sent to each member
    state.groups["workers"].total        48                        their sum
    state.groups["workers"].expected     {"w1": (14.0, 3.1), ...}  mean and sigma of a fair draw
    state.groups["workers"].lost         [23]                      numbers of lost messages
    state.groups["workers"].chi2, .p     chi-squared of the shares, and its p-value
    state.groups["workers"].fair         True, False, or None: too few to judge
    state.shares                         {"workers": {"w1": 17, ...}}
    state.plain                          {"audit": 48}             messages of plain subscribers
    state.twice                          messages that more than one group handled, except those that
                                         a consumer delivered too fast to report each
"""

from natslab.views._faults import keeps_headline
from natslab.views.queue.fold import fold
from natslab.views.queue.graph import dot
from natslab.views.queue.listing import table
from natslab.views.queue.picture import FLUID, SIMPLE, SOURCES, TITLE, draw
from natslab.views.queue.state import Brick, Due, Group, Lane, Message, Publisher, State, start
from natslab.views.queue.steps import DESCRIBES_STATE, concerns, step
from natslab.views.queue.summary import describe

__all__ = [
    "DESCRIBES_STATE",
    "FLUID",
    "SIMPLE",
    "SOURCES",
    "TITLE",
    "Brick",
    "Due",
    "Group",
    "Lane",
    "Message",
    "Publisher",
    "State",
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
