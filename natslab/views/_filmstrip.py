"""Types for views that offer a filmstrip.

Such a view adds two functions to those in `_contract.py`:

    def moments(state) -> Film      the moments of the tape to show, and a summary of what happened
    def frame(state) -> Frame       a small drawing of the state at one of those moments
"""

from __future__ import annotations

import msgspec

from natslab.drawing.scene import Flight, Mark

FRAME_WIDTH = 250.0  # pixels, so that two frames with their borders fit into a static picture


class Moment(msgspec.Struct, frozen=True):
    """A point on the tape: right after event `n`, or after the last event no later than `t`."""

    word: str  # the frame's caption, e.g. "silence"
    n: int = 0
    t: float = 0.0  # tape seconds


class Film(msgspec.Struct):
    """The filmstrip of the latest episode: its moments and a summary.

    If there are no moments, `sentence` explains why and `note` suggests what to do.
    """

    sentence: str  # the summary, without times
    timed: str = ""  # the summary with times, for the scene
    note: str = ""
    sources: str = ""  # set if the view overrides its SOURCES
    moments: list[Moment] = []
    selection: str = ""  # key of the entity that all frames show


class Frame(msgspec.Struct):
    """The drawing of one moment, FRAME_WIDTH pixels wide; y = 0 is just below its heading."""

    marks: list[Mark]
    height: float  # y of the bottom of the marks
    words: str
    row: dict[str, str]  # its table row, by column; empty if there is nothing to show yet
    flights: list[Flight] = []
