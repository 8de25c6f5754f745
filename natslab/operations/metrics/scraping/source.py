"""The scraper: polls the servers, keeps the latest samples, and appends the alert states to the tape."""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import Awaitable, Callable

import msgspec
from msgspec.structs import replace

from natslab._util.listeners import Listeners
from natslab.operations.metrics.scraping import exporter, surveyor
from natslab.operations.metrics.scraping.evaluator import Evaluator
from natslab.operations.metrics.scraping.reports import Poll
from natslab.operations.metrics.scraping.samples import Scrape, group_samples
from natslab.tape.alerts import ALERTS
from natslab.tape.event import Snap
from natslab.tape.tape import Tape

INTERVAL = 15.0  # seconds between two scrapes, at speed 1
MAX_FIRING_SERIES = 5  # per alert, on the tape


class Scraper:
    """Periodically turns server reports into metrics and evaluates alerts. Runs on natslab's loop."""

    def __init__(self, tape: Tape, poll: Callable[[], Awaitable[Poll]], speed: float) -> None:
        self.evaluator = Evaluator(speed)
        self.latest: Scrape = {}
        self.firing: dict[str, list[str]] = {}
        self.scraped: Listeners[[float, Scrape]] = Listeners()
        self._tape, self._poll = tape, poll
        self._lock = asyncio.Lock()
        self._task: asyncio.Task[None] | None = None
        self._expected = 0

    @property
    def running(self) -> bool:
        """Whether periodic scraping is running, so that `latest` stays current."""
        return self._task is not None and not self._task.done()

    async def start(self) -> None:
        """Scrape once, then start periodic scraping, replacing any earlier task."""
        await self.scrape()
        # Start the new task first: in a gap Prometheus would read no samples, and raise an alert.
        before, self._task = self._task, asyncio.create_task(self._run())
        await _cancel(before)

    async def stop(self) -> None:
        """Stop periodic scraping."""
        await _cancel(self._task)

    async def _run(self) -> None:
        """Scrape every INTERVAL / speed seconds, until cancelled."""
        while True:
            await asyncio.sleep(INTERVAL / self.evaluator.speed)
            await self.scrape()

    async def scrape(self) -> None:
        """Poll the servers, update `latest` and `firing`, append the Snap "alerts", and notify `scraped`.

        For an attached system, the expected server count never decreases.
        """
        async with self._lock:
            poll = await self._poll()
            if self._tape.foreign:  # the survey forgets a dead server, and that must not clear its alert
                self._expected = max(self._expected, poll.expected)
                poll = poll._replace(expected=self._expected)
            now = self._tape.now()
            self.latest = group_samples(
                itertools.chain(surveyor.samples(poll), *map(exporter.samples, poll.reports))
            )
            result = self.evaluator.evaluate(now, self.latest)
            self.firing = {reading.name: reading.firing for reading in result.readings if reading.firing}
            result.readings = [
                replace(reading, firing=reading.firing[:MAX_FIRING_SERIES]) for reading in result.readings
            ]
            self._tape.append(Snap(t=now, source="metrics", what=ALERTS, data=msgspec.to_builtins(result)))
            self.scraped.notify(now, self.latest)


async def _cancel(task: asyncio.Task[None] | None) -> None:
    """Cancel a task, if there is one, and wait until it has ended."""
    while task is not None and not task.done():
        task.cancel()  # more than once: nats-py may swallow it
        await asyncio.wait({task}, timeout=0.1)
