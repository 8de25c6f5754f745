"""The sale itself: the same orders, crash and outage in each run."""

from __future__ import annotations

import asyncio
import time

import nats.errors

from natslab.course.playground.crew import Crew
from natslab.course.playground.levels import BILLING
from natslab.course.playground.sale_judge import LIMIT, Judge

# All times are in seconds; those of orders and troubles count from the first order.
TIMES = (*(n / 2 for n in range(8)), *(4 + n / 4 for n in range(24)), *(10 + n / 2 for n in range(30)))
LENGTH = 25.0
RUSH = 4.0, 10.0
CRASH_ORDER = 41  # it is quick to pack, which leaves most of the limit to the ack wait
CRASH_AFTER, CRASH_LENGTH = 0.3, 3.0
OUTAGE = 19.25, 23.25  # between two orders
LEAD_IN = 1.0  # for the workers to subscribe, and the picture to appear
MAX_LAG = 0.5  # in one stall; a fifth of it if the lag persists
_MAX_OUTAGE_LAG = 0.15
_PERIOD = 0.02


class Stalled(Exception):
    """The machine has not kept up, so the outcome says nothing about the design."""


class Script:
    """Plays one sale with a crew. Use it on natslab's loop.

    Attributes
    ----------
    began: the tape time of the first order.
    crashed_at: when the packer crashed, or is expected to.
    """

    def __init__(self, crew: Crew, judge: Judge) -> None:
        self._crew, self._judge, self._tape = crew, judge, crew.lab.tape
        self.began = self._tape.now() + LEAD_IN
        self.crashed_at = TIMES[CRASH_ORDER - 1] + CRASH_AFTER
        self._lateness = 0.0  # of the latest order

    @property
    def now(self) -> float:
        """The seconds since the first order."""
        return self._tape.now() - self.began

    async def play(self) -> None:
        """Return when the outcome is decided, or someone has interfered. Raises Stalled."""
        main = asyncio.create_task(self._sell())
        others = [asyncio.create_task(work) for work in (self._crash(), self._outage(), self._watch_lag())]
        try:
            while not main.done() and not self._judge.interference:
                await asyncio.wait([main], timeout=5 * _PERIOD)
                for task in (each for each in (main, *others) if each.done()):
                    task.result()
        finally:
            while pending := [task for task in (main, *others) if task.cancel()]:
                await asyncio.wait(pending, timeout=_PERIOD)  # nats-py can swallow a cancellation
            await asyncio.gather(main, *others, return_exceptions=True)

    async def _sleep_until(self, moment: float) -> None:
        await asyncio.sleep(moment - self.now)

    async def _look(self) -> None:
        """Wait a moment, and bring the judge up to date."""
        await asyncio.sleep(_PERIOD)
        self._crew.lab.hub.flush()

    async def _sell(self) -> None:
        for moment in TIMES:
            await self._sleep_until(moment)
            self._lateness = self.now - moment
            self._crew.send_order()
        await self._sleep_until(LENGTH)
        calm_since = self.now
        # A late repeat must get its chance, and an order past the limit is late whatever follows.
        while self.now - calm_since < 0.5 and self.now < LENGTH + LIMIT:
            await self._look()
            if not self._judge.is_decided(self._tape.now()):
                calm_since = self.now

    async def _crash(self) -> None:
        """Kill the first packer that takes CRASH_ORDER or a later one, in the middle of it."""
        await self._sleep_until(TIMES[CRASH_ORDER - 1])
        while True:
            await self._look()
            for name, (order, work) in tuple(self._judge.working.items()):
                if name != BILLING and order.number >= CRASH_ORDER:
                    self.crashed_at = work.started + CRASH_AFTER - self.began
                    await self._sleep_until(self.crashed_at)
                    await self._crew.kill(name)
                    await self._look()
                    if work.is_finished:
                        raise Stalled
                    await self._sleep_until(self.crashed_at + CRASH_LENGTH)
                    await self._crew.start(name)
                    return

    async def _outage(self) -> None:
        await self._sleep_until(OUTAGE[0])
        lateness = self._lateness + self.now - OUTAGE[0]
        while BILLING in self._judge.working:
            await self._look()
        began = self.now
        await self._crew.disconnect(BILLING)
        lateness += self.now - began
        await self._look()
        # Billing must leave between two orders, or its ack wait would decide the sale by chance.
        billed = [bool(order.billing.finished) for order in self._judge.orders.values()]
        could_bill_all = any(billed) and not self._judge.design.is_shared
        if lateness > _MAX_OUTAGE_LAG and could_bill_all and not all(billed[-2:]):
            raise Stalled
        await self._sleep_until(OUTAGE[1])
        await self._crew.start(BILLING)

    async def _watch_lag(self) -> None:
        """Raise Stalled if timers fire late, or the server is slow to answer."""
        lag = 0.0
        await self._sleep_until(-0.1)
        while lag <= MAX_LAG:
            # The monotonic clock may stand still while the computer sleeps, and the server's does not.
            before = time.monotonic(), time.time()
            await asyncio.sleep(0.1)
            try:
                async with asyncio.timeout(MAX_LAG):
                    await self._crew.ping()
            except (TimeoutError, nats.errors.Error):
                break
            lag = 0.8 * lag + max(time.monotonic() - before[0], time.time() - before[1]) - 0.1
        raise Stalled
