"""`nats sub --graph`: a live bar chart of the messages received in each recent second."""

from __future__ import annotations

from collections import deque

from natslab.commands.common.context import Context
from natslab.commands.common.report import text_bar
from natslab.commands.common.results import Rows, cli_count
from natslab.commands.jobs.job import Handle
from natslab.commands.jobs.watching import Watching
from natslab.loop import loop

_HISTORY_SECONDS = 20


class Rate(Watching):
    """A job that charts the message rate of the subscription job `subscription`, newest second last.

    When either of the two jobs ends, so does the other.
    """

    def __init__(self, context: Context, subscription: Handle) -> None:
        super().__init__(context, "graph", self._refresh_chart, 1.0)
        self.subscription = subscription
        self._last_count = 0
        self._per_second: deque[int] = deque(maxlen=_HISTORY_SECONDS)

    async def _refresh_chart(self) -> Rows:
        """Take a sample and return the chart; also schedule this job's end if the subscription has ended."""
        if self.subscription.ended:
            loop().spawn(self.finish("its subscription ended"))
        return self._sample()

    def _sample(self) -> Rows:
        """Record how many messages arrived since the last call, and return the last 20 samples as bars."""
        count = self.subscription.count
        self._per_second.append(count - self._last_count)
        self._last_count = count
        peak = max(self._per_second)
        rows = [[f"{n:,}", text_bar(n, peak)] for n in self._per_second]
        fields = {"count": count, "seconds": list(self._per_second)}
        return Rows(
            f"{self.subscription.what}: {cli_count(count, 'message')}", ["Per second", ""], rows, fields
        )

    async def finish(self, why: str) -> None:
        """End both the subscription and the chart, with `why` as the reason. Call it on natslab's loop."""
        await self.subscription.finish(why)
        await super().finish(why)
