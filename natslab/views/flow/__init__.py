"""The flow view: who sends, what the servers hold, who receives, and where each message is waiting.

For lessons:

    state.clients["billing"].received                       8
    state.clients["billing"].status                         "" while connected, or e.g. "killed"
    state.channels["subject/orders.new"].dropped            4
    state.channels["stream/ORDERS"].senders["shop"].count   12
"""

from natslab.views.flow.fold import fold
from natslab.views.flow.picture import FLUID, SIMPLE, SOURCES, TITLE, draw
from natslab.views.flow.state import Options, State, start
from natslab.views.flow.summary import DESCRIBES_STATE, describe, describe_step, step, table

__all__ = [
    "DESCRIBES_STATE",
    "FLUID",
    "SIMPLE",
    "SOURCES",
    "TITLE",
    "Options",
    "State",
    "describe",
    "describe_step",
    "draw",
    "fold",
    "start",
    "step",
    "table",
]
