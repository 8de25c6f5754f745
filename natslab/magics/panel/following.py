"""Let a notebook's pane show what the last cell did."""

from __future__ import annotations

import concurrent.futures
import contextlib

from natslab.errors import NatslabError
from natslab.loop import loop
from natslab.magics.panel.docked import LessonPane
from natslab.runtime.lab import Lab
from natslab.runtime.session import DEFAULT_SESSION
from natslab.why.choice import FLOW, choose_first_view

MAX_EVENTS = 5_000  # the latest of a cell, from which its view is chosen


class CellFollower:
    """IPython's callbacks before and after a cell, for the panes that follow cells."""

    def __init__(self) -> None:
        #: The lab and its position before the latest cell; None if that has chosen a view itself.
        self._start: tuple[Lab | None, int] | None = (None, 0)

    def start(self, *, has_pane: bool) -> None:
        """Note where a cell begins. A pane returns to the present, and its story begins there."""
        lab = DEFAULT_SESSION.lab
        self._start = lab, lab.tape.head if lab else 0
        if lab is not None and has_pane:
            lab.tape.pictures.append(lab.tape.head)
            loop().post(lab.tape.cursor.live)

    def cancel(self) -> None:
        """Leave the view to the running cell, which has chosen one itself."""
        self._start = None

    def finish(self, panes: list[LessonPane]) -> None:
        """Switch the panes to the view that fits the cell's events, if any, without delaying the kernel."""
        start, lab = self._start, DEFAULT_SESSION.lab
        if start is None or lab is None or DEFAULT_SESSION.remote is not None:
            return

        def choose() -> None:
            if self._start is not start:
                return
            with contextlib.suppress(NatslabError, concurrent.futures.CancelledError):  # the lab has stopped
                lab.refresh()
                lab.settle()
            tape = lab.tape
            since = max(tape.first, tape.head - MAX_EVENTS, start[1] if start[0] is lab else 0)
            view = choose_first_view(tape.between(since, tape.head))
            if not view and start[0] is not lab:  # the pane's view was about the previous lab
                view = FLOW
            if view:
                for pane in panes if self._start is start else ():
                    loop().post(pane.cue, view)

        loop().post(loop().asyncio.run_in_executor, None, choose)
