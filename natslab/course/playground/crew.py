"""Run a level's shop and receivers as clients of a lab, on natslab's loop."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import time
from collections.abc import AsyncIterator, Callable, Coroutine, Sequence
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any

import nats.errors
from nats.aio.subscription import Subscription

from natslab.clients.client import Client
from natslab.clients.work import report_ready
from natslab.course.playground.orders import SHOP
from natslab.errors import CommandError, LabError
from natslab.loop import loop, run
from natslab.runtime.client_starters import ClientStarters

if TYPE_CHECKING:
    from natslab.course.playground.levels import Level
    from natslab.runtime.lab import Lab

MAX_UNCONFIRMED = 5  # orders that the shop retries; it takes no more meanwhile
_UNREADABLE_REPLY = ValueError, TypeError  # as nats-py raises them
_RECHECK = 0.1  # seconds within which the shop notices a new rate, or the end of a pause


class _Process:
    """A client with its tasks, which end with its connection as a program's would."""

    def __init__(self, client: Client) -> None:
        self.client = client
        self.is_alive = True
        self.subscription: Subscription | None = None
        self.tasks: set[asyncio.Task[Any]] = set()
        client._close_listeners.add(self._cancel)

    def spawn(self, work: Coroutine[Any, Any, Any]) -> None:
        """Run `work` in the background until the client closes."""
        task = loop().spawn(work)
        self.tasks.add(task)
        task.add_done_callback(self._forget)
        if not self.is_alive:
            task.cancel()

    def _forget(self, task: asyncio.Task[Any]) -> None:
        self.tasks.discard(task)
        # Its connection has gone, or a typed responder has answered in place of JetStream.
        with contextlib.suppress(asyncio.CancelledError, nats.errors.Error, *_UNREADABLE_REPLY):
            task.result()

    def _cancel(self) -> None:
        self.is_alive = False
        for task in self.tasks:
            task.cancel()
        if self.tasks:  # nats-py can swallow a cancellation
            self.client.loop.call_later(0.005, self._cancel)

    async def end(self, *, gracefully: bool = False) -> None:
        """Close the connection, and wait until the work has ended."""
        await (self.client.close() if gracefully else self.client.sever())
        if self.tasks:
            await asyncio.wait(self.tasks)


class Crew:
    """The clients of a level. The shop takes orders while `is_open()` returns true.

    Attributes
    ----------
    shop, settings: the present settings of the shop, and of each receiver that the level can have.
    """

    def __init__(self, lab: Lab, level: Level, is_open: Callable[[], bool]) -> None:
        self.lab, self.level = lab, level
        self.shop = replace(level.shop)
        self.settings: dict[str, Any] = {name: replace(each) for name, each in level.receivers.items()}
        self.is_closed = False
        self._is_open = is_open
        self._processes: dict[str, _Process] = {}
        self._numbers = itertools.count(1)
        self._ordered_at = float("-inf")
        self._changing = asyncio.Lock()
        lab.session.state(_Slot).crew = self

    @property
    def receivers(self) -> list[str]:
        """The names of the receivers that have been added, dead or alive."""
        return [name for name in self.settings if name in self._processes]

    @property
    def next_name(self) -> str:
        """The name of the next receiver to add; "" if there is no room for one."""
        return next((name for name in self.settings if name not in self._processes), "")

    def is_alive(self, name: str) -> bool:
        """Return whether the shop or a receiver is running."""
        return name in self._processes and self._processes[name].is_alive

    def hurry(self) -> None:
        """Take the next order without waiting for its turn."""
        self._ordered_at = float("-inf")

    async def open(self, receivers: Sequence[str] = ()) -> None:
        """Start these receivers, by default the level's first ones, and then the shop."""
        for name in (*(receivers or list(self.settings)[: self.level.initial]), SHOP):
            await self.start(name)

    async def close(self) -> None:
        """Close all clients, the shop first."""
        self.is_closed = True
        async with self._changing:
            for name in sorted(self._processes, key=lambda name: name != SHOP):
                await self._processes[name].end(gracefully=True)

    def stop_lab(self) -> None:
        """Close all clients and stop the lab, unless that has stopped. Call this outside of the loop."""
        if self.lab.running:
            try:
                run(self.close())
            finally:
                self.lab.down()

    def check_name(self, name: str) -> None:
        """Raise CommandError if another client is about to take a name that the level uses."""
        if name == SHOP or name in self.settings:
            raise CommandError(f"{name} is one of the playground's own clients.", "Choose another name.")

    async def start(self, name: str) -> None:
        """Start the shop or a receiver, after killing it if it is running."""
        async with self._changing:
            if self.is_closed:
                raise LabError("This level has ended.")
            if name in self._processes:
                await self._processes[name].end()
            if name in self.lab.hub.clients:
                raise CommandError(f"Another client is called {name}.", f"End it first: %natslab kill {name}")
            client = await self.lab.connect(name, connect_timeout=10)  # a busy machine can need over 2 s
            process = self._processes[name] = _Process(client)
            self.lab.session.state(ClientStarters)[name] = partial(self.start, name)
            if name == SHOP:
                process.spawn(self._take_orders(process))
                return
            if self.level.has_packers:
                report_ready(process.client)
            receiving = self.level.receive(process.client, self.settings[name])
            if self.level.kind in ("stream", "sale"):
                process.spawn(receiving)
            else:
                process.subscription = await receiving
                await self._sync()

    async def disconnect(self, name: str) -> None:
        """Close the connection of the shop or a receiver, which ends its work."""
        async with self._between_orders():
            await self._processes[name].end(gracefully=True)

    async def kill(self, name: str) -> None:
        """Drop the connection of the shop or a receiver, as in a crash."""
        await self._processes[name].end()

    async def remove(self, name: str) -> None:
        """Close a receiver's connection, and forget that it was added."""
        await self.disconnect(name)
        self._processes.pop(name, None)
        self.lab.session.state(ClientStarters).pop(name, None)

    def send_order(self) -> None:
        """Let the shop send the next order now, whether or not it is open. Call this on the loop."""
        shop = self._processes[SHOP]
        shop.spawn(self.level.send(shop.client, self.shop, next(self._numbers)))

    async def ping(self) -> None:
        """Wait for a round trip from the shop to its server."""
        await self._processes[SHOP].client.flush()

    async def resubscribe(self, name: str) -> None:
        """Apply a receiver's new subject or queue group. It still handles the orders in its buffer."""
        async with self._between_orders():
            process = self._processes[name]
            if process.is_alive and (previous := process.subscription):
                process.subscription = await self.level.receive(process.client, self.settings[name])
                process.spawn(previous.drain())  # type: ignore[no-untyped-call]

    @contextlib.asynccontextmanager
    async def _between_orders(self) -> AsyncIterator[None]:
        """Hold new orders back during a change, so that none meets both subscriptions, or neither."""
        async with self._changing:
            await self._sync()
            yield
            await self._sync()

    async def _sync(self) -> None:
        await self.lab.hub.sync(5.0, without=self.lab._frozen_servers())

    async def _take_orders(self, shop: _Process) -> None:
        """Send each order in a task of its own. After a stall, the missed ones are not made up for."""
        while True:
            async with self._changing:
                wait = self._ordered_at + 1 / self.shop.rate - time.monotonic()
                has_room = len(shop.tasks) <= MAX_UNCONFIRMED  # this task is one of them
                can_send = has_room and (self.level.kind == "stream" or shop.client.is_connected)
                if wait <= 0 and self._is_open():
                    # A timer that is slightly late must not lower the rate.
                    self._ordered_at = time.monotonic() + max(wait, -0.05)
                    if can_send:
                        self.send_order()
                    else:
                        shop.client._report_work("abandoned")  # this customer is turned away
                    continue
            await asyncio.sleep(wait if 0 < wait < _RECHECK else _RECHECK)


class _Slot:
    """A session's crew, if its lab is a playground's."""

    crew: Crew | None = None


def find_crew(lab: Lab | None) -> Crew | None:
    """Return the crew that runs in a lab; None if it is not a playground's."""
    return lab.session.state(_Slot).crew if lab else None
