"""The acks view: the state of every message at every consumer, and which acks the server awaits.

Sequences run across and consumers down. A line marks each consumer's ack floor: everything left of it is
settled. The consumer's workers are below it.

For lessons:

    c = state.consumers["ORDERS/billing"]
    c.floor, c.delivered            5, 16       stream sequences
    c.pending, c.limit              6, 8        acks pending, and max_ack_pending
    c.cells[7].state                flight | nak | expired | acked | terminated | removed | exhausted
    c.cells[7].attempt              2           deliveries so far
    c.cells[7].attempts[0].client   "w1"        the client that received the first delivery
    c.clients                       {"w1": 9}   deliveries per client that shares the consumer
    state.totals("ORDERS", "billing")           flight, retry, stored, redelivered, acked, terminated,
                                                exhausted, removed, unknown; .ack_pending = flight + retry
"""

from natslab.tape.ledger.records import Attempt, Cell, Consumer
from natslab.tape.ledger.stream import Stream
from natslab.views.acks.fold import fold
from natslab.views.acks.graph import dot
from natslab.views.acks.picture import FLUID, SIMPLE, SOURCES, TITLE, draw, table
from natslab.views.acks.state import State, Totals, start
from natslab.views.acks.steps import NARRATED, concerns, keeps_headline, step
from natslab.views.acks.summary import describe

__all__ = [
    "FLUID",
    "NARRATED",
    "SIMPLE",
    "SOURCES",
    "TITLE",
    "Attempt",
    "Cell",
    "Consumer",
    "State",
    "Stream",
    "Totals",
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
