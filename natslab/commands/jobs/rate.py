"""`nats sub --graph`: how many messages came in each of the last seconds."""

from __future__ import annotations

from collections import deque

from natslab.commands.common.context import Context
from natslab.commands.common.report import bar
from natslab.commands.common.results import Rows, counted
from natslab.commands.jobs.job import Handle
from natslab.commands.jobs.watching import Watching
from natslab.loop import loop

_SECONDS = 20


class Rate(Watching):
    """Bars, the newest second last; `heard` is the subscription, and ends with them."""

    def __init__(self, context: Context, heard: Handle) -> None:
        super().__init__(context, "graph", self._bars, 1.0)
        self.heard = heard
        self._before = 0
        self._each: deque[int] = deque(maxlen=_SECONDS)

    async def _bars(self) -> Rows:
        if self.heard.ended:
            loop().spawn(self.finish("its subscription ended"))
        return self._rows()

    def _rows(self) -> Rows:
        count = self.heard.count
        self._each.append(count - self._before)
        self._before = count
        most = max(self._each)
        rows = [[f"{n:,}", bar(n, most)] for n in self._each]
        facts = {"count": count, "seconds": list(self._each)}
        return Rows(f"{self.heard.what}: {counted(count, 'message')}", ["A second", ""], rows, facts)

    async def finish(self, why: str) -> None:
        """End both, on natslab's loop."""
        await self.heard.finish(why)
        await super().finish(why)
