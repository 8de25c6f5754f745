"""Reports that refresh periodically: `server watch`, `top` and `--watch`."""

from __future__ import annotations

import asyncio
import sys
from collections import deque
from collections.abc import Awaitable, Callable
from typing import Any

from natslab._util.escaping import escape_controls, escape_line
from natslab.commands.common.context import Context
from natslab.commands.common.results import Message, Result
from natslab.commands.jobs.job import Handle
from natslab.errors import NatslabError
from natslab.frontend import is_interactive
from natslab.loop import loop
from natslab.playback.presence import PRESENCE

_MAX_REPORTS = 100
_CLEAR_SCREEN = b"\x1b[2J\x1b[H"

Fetch = Callable[[], Awaitable[Result]]


class Watching(Handle):
    """A job that refreshes a report periodically. `latest` is the newest, and its cell's output follows it.

    `fetch` produces the report every `every` seconds, `limit` times; 0 means until it is stopped.
    """

    def __init__(self, context: Context, kind: str, fetch: Fetch, every: float, limit: int = 0) -> None:
        super().__init__(context, kind, context.path.partition(" ")[2], limit)
        self._messages = deque(maxlen=_MAX_REPORTS)
        self._fetch = fetch
        self._interval = every
        self._task: asyncio.Task[None] | None = None
        self.latest: Result | None = None
        self.trouble = ""  # why the last refresh failed, or ""
        self._display: Any = None  # the display handle of its notebook output

    async def go(self) -> Watching:
        """Fetch the first report, register the job, keep refreshing in the background, and return the job.

        Raises NatslabError if the first fetch fails. With a limit of 1, the job ends at once instead.
        """
        await self._refresh()
        self.register()
        if not self.limit or self.count < self.limit:
            self._task = self._context.spawn(self._poll())
        else:
            await self.finish("it reached its limit")
        return self

    async def _poll(self) -> None:
        """Refresh the report and its display at each interval until the limit, then end the job.

        A failed refresh is recorded in `trouble`, and polling continues.
        """
        while not self.limit or self.count < self.limit:
            await asyncio.sleep(self._interval)
            try:
                await self._refresh()
                self.trouble = ""
            except NatslabError as e:  # keep polling: the server may come back
                self.trouble = e.what
            self._update_display()
        loop().spawn(self.finish("it reached its limit"))

    async def _refresh(self) -> None:
        """Fetch a new report into `latest`, and store its terminal text as the job's next message."""
        self.latest = await self._fetch()
        self._store(Message("", escape_controls(self.latest.terminal()).encode()))

    async def finish(self, why: str) -> None:
        """Stop refreshing and end the job, with `why` as the reason. Call it on natslab's loop."""
        task, self._task = self._task, None
        if task is not None:
            task.cancel()
        await super().finish(why)

    def _ipython_display_(self) -> None:
        """Display the report in the notebook, and keep the display handle for later updates."""
        from IPython.display import display

        self._display = display(self._repr_mimebundle_(), raw=True, display_id=True)  # type: ignore[no-untyped-call]

    def _update_display(self) -> None:
        """Replace the notebook output with the newest report, if a user is there to see it."""
        if self._display is not None and is_interactive() and PRESENCE.may_send(retry=self._update_display):
            self._display.update(self._repr_mimebundle_(), raw=True)

    def _on_end(self) -> None:
        """Update the notebook output a last time."""
        self._update_display()

    def printed(self, message: Message, number: int) -> bytes:
        """Return a report's text for a terminal, after a clear-screen sequence if stdout is a TTY."""
        return (_CLEAR_SCREEN if sys.stdout.isatty() else b"") + message.data + b"\n"

    def text(self) -> str:
        """Return the newest report's text, any refresh error, and while the job runs, how to stop it."""
        lines = [self.latest.text()] if self.latest is not None else []
        if self.trouble:
            lines.append(f"The last refresh failed: {escape_line(self.trouble)}")
        if not self.ended:
            lines.append(f"\nStill refreshing. To stop, run: %natslab stop {self.id}")
        return "\n".join(lines)

    def table(self) -> tuple[list[str], list[list[str]]]:
        """Return the newest report's (column headings, rows), or two empty lists if it has none."""
        table = self.latest.table() if self.latest is not None else None
        return table or ([], [])

    def json(self) -> Any:
        """Return the newest report's JSON, or None before the first report."""
        return self.latest.json() if self.latest is not None else None
