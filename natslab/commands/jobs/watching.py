"""A report that is made again and again: `server watch`, `top`, `--watch`."""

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

_KEPT = 100  # looks
_CLEAR = b"\x1b[2J\x1b[H"  # of a terminal

Look = Callable[[], Awaitable[Result]]


class Watching(Handle):
    """`.latest` is the newest report; the cell that shows the handle follows it.

    `every`: seconds between two looks; `limit`: how many looks there are, 0 = no end.
    """

    def __init__(self, context: Context, kind: str, look: Look, every: float, limit: int = 0) -> None:
        super().__init__(context, kind, context.path.partition(" ")[2], limit)
        self._messages = deque(maxlen=_KEPT)
        self._look = look
        self._every = every
        self._task: asyncio.Task[None] | None = None
        self.latest: Result | None = None
        self.trouble = ""  # why the last look failed; the next may not
        self._cell: Any = None  # where a notebook shows it

    async def go(self) -> Watching:
        """Look once, and go on in the background. Raises NatslabError when the first look fails."""
        await self._again()
        self.register()
        if not self.limit or self.count < self.limit:
            self._task = self._place.spawn(self._on())
        else:
            await self.finish("it was enough")
        return self

    async def _on(self) -> None:
        while not self.limit or self.count < self.limit:
            await asyncio.sleep(self._every)
            try:
                await self._again()
                self.trouble = ""
            except NatslabError as e:  # a server that comes back is seen again
                self.trouble = e.what
            self._renew()
        loop().spawn(self.finish("it was enough"))

    async def _again(self) -> None:
        self.latest = await self._look()
        self._keep(Message("", escape_controls(self.latest.terminal()).encode()))

    async def finish(self, why: str) -> None:
        """End it, on natslab's loop."""
        task, self._task = self._task, None
        if task is not None:
            task.cancel()
        await super().finish(why)

    def _ipython_display_(self) -> None:
        from IPython.display import display

        self._cell = display(self._repr_mimebundle_(), raw=True, display_id=True)  # type: ignore[no-untyped-call]

    def _renew(self) -> None:
        """Put the newest report in place of the one in the cell."""
        if self._cell is not None and is_interactive():
            self._cell.update(self._repr_mimebundle_(), raw=True)

    def _ended(self) -> None:
        self._renew()

    def printed(self, message: Message, number: int) -> bytes:
        """In place of the one before, where somebody looks."""
        return (_CLEAR if sys.stdout.isatty() else b"") + message.data + b"\n"

    def text(self) -> str:
        """The newest report."""
        lines = [self.latest.text()] if self.latest is not None else []
        if self.trouble:
            lines.append(f"The last look failed: {escape_line(self.trouble)}")
        if not self.ended:
            lines.append(f"\nIt goes on: %natslab stop {self.id}")
        return "\n".join(lines)

    def table(self) -> tuple[list[str], list[list[str]]]:
        """The same."""
        table = self.latest.table() if self.latest is not None else None
        return table or ([], [])

    def json(self) -> Any:
        """Its facts."""
        return self.latest.json() if self.latest is not None else None
