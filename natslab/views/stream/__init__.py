"""The stream view: which messages a stream keeps, which were removed, and why.

A stream stores messages under increasing sequences until a limit, an ack or a user removes them.
Columns are sequences, and rows ("shelves") are subjects. A dashed outline is a removed message.

For lessons:

    s = state.streams["ORDERS"]
    s.messages, s.bytes        as counted by the server
    s.first, s.last, s.came    sequences, and how many messages were ever stored
    s.kept, s.slots            [5, 6, 8]; sequence -> Slot(seq, subject, t, size, id, ttl, twice, client)
    s.removed                  {1: "max_msgs", 7: "deleted"}   the newest; "" if the reason is unknown
    s.reasons                  {"max_msgs": 4, "deleted": 1}   exact counts; "" for unknown reasons
    s.per_subject              {"orders.eu": 6, "orders.us": 5}
    s.full                     "max_msgs", "max_bytes" or ""
    s.answers["orders.eu"]     .what "stored", "duplicate" or "refused"; .seq, .code, .error, .client
    s.refused, s.duplicates    counts
    s.readers["billing"]       .delivered, .floor, .out, .due; .hands[seq].state, .client
"""

from natslab.views.stream.fold import fold
from natslab.views.stream.graph import dot
from natslab.views.stream.picture import FLUID, SIMPLE, SOURCES, TITLE, draw
from natslab.views.stream.readers import Hand, Reader
from natslab.views.stream.rows import table
from natslab.views.stream.state import Answer, Gone, Limits, Range, Slot, State, Stream, start
from natslab.views.stream.steps import NARRATED, concerns, keeps_headline, step
from natslab.views.stream.summary import describe

__all__ = [
    "FLUID",
    "NARRATED",
    "SIMPLE",
    "SOURCES",
    "TITLE",
    "Answer",
    "Gone",
    "Hand",
    "Limits",
    "Range",
    "Reader",
    "Slot",
    "State",
    "Stream",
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
