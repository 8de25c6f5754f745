"""The sequence view: a lane for each client and the server, with an arrow for each message and each fault.

For lessons and tests:

    state.steps          the arrows and notes in order of time
    step.client          the lane's label; "" for the server's own lane
    step.label           such as "deliver JOBS #1, attempt 2", "ack JOBS #1" or "killed"
    step.lost            whether a fault kept this message from arriving
    state.faults         a sentence for each fault
    find_difference(state)   where the run first differs from the one that it is compared with, or None
"""

from natslab.views.sequence.comparison import find_difference
from natslab.views.sequence.observed import DESCRIBES_STATE, NARRATED, concerns, keeps_headline
from natslab.views.sequence.picture import FLUID, SIMPLE, SOURCES, TITLE, draw
from natslab.views.sequence.state import State, Step, fold, start
from natslab.views.sequence.summary import describe, step, table
from natslab.views.sequence.terminal import as_text

__all__ = [
    "DESCRIBES_STATE", "FLUID", "NARRATED", "SIMPLE", "SOURCES", "TITLE", "State", "Step", "as_text",
    "concerns", "describe", "draw", "find_difference", "fold", "keeps_headline", "start", "step", "table",
]  # fmt: skip
