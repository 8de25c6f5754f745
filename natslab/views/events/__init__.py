"""The events view: a readable log of what happened, one line per entry, newest last.

For lessons:

    state.entries                  the newest 300, oldest first; each has:
        .kind                      server wire client stream consumer leader message health fault check
        .verb                      what happened, e.g. "down", "cut", "lost", "created", "leads", "nak"
        .items, .count             the affected names (at most 12), and how many were affected
        .places                    the servers where it happened
        .note, .t                  a reason or a detail; tape time in seconds
    state.of_kind("server")        the entries of one kind
    state.total, state.counts      the number of events, in total and per kind

Similar events that happen together share an entry. Times appear in the picture, not in the headline or table.
"""

from natslab.views._faults import keeps_headline
from natslab.views.events.fold import fold
from natslab.views.events.picture import FLUID, SOURCES, TITLE, draw
from natslab.views.events.state import Entry, State, start
from natslab.views.events.steps import DESCRIBES_STATE, NARRATED, concerns
from natslab.views.events.summary import describe, table

__all__ = [
    "DESCRIBES_STATE",
    "FLUID",
    "NARRATED",
    "SOURCES",
    "TITLE",
    "Entry",
    "State",
    "concerns",
    "describe",
    "draw",
    "fold",
    "keeps_headline",
    "start",
    "table",
]
