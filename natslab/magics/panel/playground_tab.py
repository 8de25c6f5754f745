"""The kernel side of the playground's own tab, whose kernel runs nothing else and has no magics.

The tab calls `start`, and opens the comm `natslab.playground`. It does both again after a reload or a lost
connection. The comm's first message is `module {esm, css}`; all others are those of playground/page.py.
"""

from __future__ import annotations

import contextlib
from typing import Any

from natslab._patches import lazy_aiohttp
from natslab._patches.comms import discard_comm, use_subshell
from natslab.magics.panel.comms import comm_data

TARGET = "natslab.playground"


class PlaygroundTab:
    """A playground, and its page for the comm that was opened last."""

    def __init__(self, level: int | str) -> None:
        import natslab.commands  # noqa: F401  (the package before what is in it, as all threads do)
        from natslab.course.playground.levels import LEVELS, check_level
        from natslab.course.playground.page import Page, load_stylesheets
        from natslab.course.playground.playground import Playground
        from natslab.course.playground.saved_goals import SavedGoals, find_progress_folder
        from natslab.drawing.attributes import STATIC

        esm = (STATIC / "playground.js").read_text(encoding="utf-8")
        self._module = {"op": "module", "esm": esm, "css": load_stylesheets()}
        self._comm: Any = None
        saved = SavedGoals()
        saved.attach(find_progress_folder)
        unfinished = next((each for each in LEVELS if not saved.is_complete(each)), LEVELS[-1])
        self._page = Page(Playground(check_level(level or unfinished.number), saved=saved), self._send)

    def connect(self, comm: Any, _: object) -> None:
        """Serve a newly opened comm in place of the previous one."""
        if self._comm is not None:
            discard_comm(self._comm)
        use_subshell(comm)
        comm.on_msg(lambda message: self._page.receive(comm_data(message)))
        comm.send(self._module)
        self._comm = comm

    def _send(self, message: dict[str, Any]) -> None:
        with contextlib.suppress(Exception):  # the browser may be gone
            self._comm.send(message)


def start(kernel: Any, level: int | str) -> None:
    """Start a playground and accept comms, unless this kernel has one. Raises NatslabError.

    Without a `level`, it opens the first one that the learner has not finished.
    """
    if TARGET not in kernel.comm_manager.targets:
        lazy_aiohttp.install()
        kernel.comm_manager.register_target(TARGET, PlaygroundTab(level).connect)
