"""The requests view: a sequence diagram of who sent each request, and what did or did not come back.

A request is a publish with an inbox as its reply subject and a timeout; a reply is a publish to that
inbox. It ends in one of three ways: answered; refused at once, because the server reports that there is
no subscriber (status 503); or timed out, which says nothing about whether the work was done.

For lessons:

    state.requests          the newest 50, oldest first; each has:
        .id .subject .requester
        .outcome            "answered" | "error" | "no responders" | "timeout" | "waiting" | "abandoned"
        .responders         labels of the clients that the server sent it to
        .by                 the client whose reply came first, "" if none did
        .answers            replies that the requester accepted
        .late, .discarded   replies that came after the deadline; after it had enough
        .took               seconds until the outcome
        .deadline           its timeout in seconds
    state.outcomes          {"answered": 1, "no responders": 1, "timeout": 1}, over all requests ever

Only the scene shows times. The headline and the table omit them, so that two runs of a lesson are comparable.
"""

from natslab.views._faults import keeps_headline
from natslab.views.requests.picture import FLUID, SIMPLE, SOURCES, TITLE, draw
from natslab.views.requests.state import Leg, Reply, Request, State, fold, start
from natslab.views.requests.summary import concerns, describe, step, table

NARRATED = True

__all__ = [
    "FLUID",
    "NARRATED",
    "SIMPLE",
    "SOURCES",
    "TITLE",
    "Leg",
    "Reply",
    "Request",
    "State",
    "concerns",
    "describe",
    "draw",
    "fold",
    "keeps_headline",
    "start",
    "step",
    "table",
]
