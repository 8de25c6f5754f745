"""The playground for the site's page, which has no Jupyter; see labextension/src/site/index.ts.

Only this module runs the steps of a link, so a link to JupyterLab never runs anything.
"""

from __future__ import annotations

import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

from natslab._util.files import write_atomic
from natslab.course.lessons import progress
from natslab.course.playground.console import MAX_ENTRIES, format_error
from natslab.course.playground.page import Page
from natslab.course.playground.playground import Playground
from natslab.course.playground.sandbox import Sandbox
from natslab.course.playground.saved_goals import SavedGoals
from natslab.course.playground.shared_steps import MAX_SLEEP, write_steps
from natslab.errors import CommandError, NatslabError

Message = dict[str, Any]


class _PageGoals(SavedGoals):
    """Goals whose progress file the page keeps between visits."""

    def __init__(self, text: str, send: Callable[[Message], None]) -> None:
        super().__init__()
        self._file, self._send = Path(tempfile.mkdtemp(), progress.FILE), send
        write_atomic(self._file, text.encode(errors="replace"))
        self.attach(lambda: self._file.parent)

    def _add(self, record: progress.Record) -> None:
        super()._add(record)
        self._send({"op": "progress", "text": self._file.read_text("utf-8")})


class _SharingPage(Page):
    async def _carry_out(self, request: Message) -> object:
        if request.get("action") != "share":
            return await super()._carry_out(request)
        entries = self._playground.console.list_entries()
        if len(entries) == MAX_ENTRIES:
            raise CommandError(
                f"This cannot be shared, because only the latest {MAX_ENTRIES:,} commands are kept.",
                "Press Reset, and run only the commands that matter.",
            )
        if not (lines := list(write_steps(entries))):
            raise CommandError("There is nothing to share yet.", "Run a command first.")
        servers = len(self._playground.lab.fleet.servers)
        return {"servers": servers, "lines": lines, "is_shortened": f"sleep {MAX_SLEEP}" in lines}


def serve(receive: Callable[[], Message], send: Callable[[Message], None]) -> None:
    """Start what the first message asks for, and then pass all others to the playground's page.

    It has `level`, the text of the `progress` file and, for a shared sandbox, a `script`.
    """
    start = receive()
    script = start.get("script") or {"servers": 1, "lines": []}
    try:
        saved = _PageGoals(start["progress"], send)
        playground = Playground(start["level"], saved=saved, servers=script["servers"])
    except NatslabError as error:
        send({"op": "failed", "error": format_error(error)})
        return
    page = _SharingPage(playground, send)
    send({"op": "started"})
    page.receive(receive())  # a link that is opened in the background waits for its viewer
    if script["lines"] and isinstance(playground.game, Sandbox):
        playground.game.replay(script["lines"])
    while True:
        page.receive(receive())
