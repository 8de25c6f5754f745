"""Note on the tape where an experiment begins, so that its replay and headline leave out earlier ones."""

from __future__ import annotations

import sys
from collections.abc import Callable
from typing import Any

from natslab._util.cell_titles import CONCLUSIONS, find_title, remove_title

SETTLE_TIME = 0.25  # seconds that the previous experiment's last events may take to arrive


def begin_experiment() -> None:
    """Let later replays of the notebook's lab, if it has one, begin at the present."""
    # No import, which could deadlock with the warm-up thread: without a session there is no lab.
    session = getattr(sys.modules.get("natslab.runtime.session"), "DEFAULT_SESSION", None)
    if session is not None and (lab := session.lab) is not None:
        lab._settle_within(SETTLE_TIME)
        if (head := lab.tape.head) not in lab.tape.pictures:
            lab.tape.pictures.append(head)


class ConclusionWatcher:
    """Begins an experiment after each result, proof and check, where the kernel cannot read its notebook.

    `is_lesson` returns whether it can. Then the lesson's cells, including its headings, decide.
    """

    def __init__(self, is_lesson: Callable[[], bool]) -> None:
        self._is_lesson = is_lesson
        self._has_ended = False

    def start_cell(self, info: Any) -> None:
        """Follow the cell in IPython's ExecutionInfo, which is about to run."""
        source = remove_title(info.raw_cell).lstrip()
        is_hidden = find_title(info.raw_cell) or source.startswith(("%%natslab predict", "%natslab picture"))
        if source.startswith(CONCLUSIONS):
            self._has_ended = True
        elif self._has_ended and not is_hidden:
            self._has_ended = False
            if not self._is_lesson():
                begin_experiment()
