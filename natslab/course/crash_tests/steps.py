"""Run a coroutine up to one of its steps, and crash it or let another writer act there.

A step is a message that the coroutine or one of its tasks sends with nats-py, which includes every request,
ack, read and write, or a call of `step`.
"""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import functools
import gc
from collections.abc import Awaitable, Callable, Coroutine, Iterator
from typing import Any, TypeVar

from nats.aio.client import Client as NatsClient

from natslab.clients.client import Client

T = TypeVar("T")

MAX_POINTS = 100  # code that polls has no last step
TIMEOUT = 20.0  # seconds for one run
_PATIENCE = 1.0  # seconds for the other writer, which may be waiting for a lock of the paused one
_MAX_REFUSED = 20  # messages after a crash, before the code is slowed down
_JETSTREAM_ACTIONS = {
    "$JS.ACK.": "acknowledged a message",
    "$JS.API.CONSUMER.MSG.NEXT.": "fetched messages",
    "$JS.API.DIRECT.GET.": "read from the server",
    "$JS.API.STREAM.MSG.GET.": "read from the server",
    "$JS.API.": "called the JetStream API",
    "$KV.": "wrote to the bucket",
    "_INBOX.": "replied",
}

_current: contextvars.ContextVar[_Trial | None] = contextvars.ContextVar("trial", default=None)


class _Trial:
    """One run of a coroutine, in which something happens at the point with this `number`.

    Attributes
    ----------
    point: where that was, as in "just before it published to orders.new"; "after it had finished" if nowhere.
    struck: whether the coroutine got as far as the point.
    """

    def __init__(self, number: int, timeout: float) -> None:
        self.number, self.point, self.struck = number, "after it had finished", False
        self._timeout, self._passed = timeout, 0

    def _arrive(self, point: str) -> bool:
        """Count a point, and return whether it is this trial's."""
        self._passed += 1
        if self._passed == self.number:
            self.point, self.struck = point, True
        return self._passed == self.number

    def _start(self, coroutine: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """Start a task whose steps, and those of its own tasks, are reported to this trial."""
        _watch(NatsClient)
        _watch(Client)  # it sends acks without its base class
        context = contextvars.copy_context()
        context.run(_current.set, self)
        return asyncio.get_running_loop().create_task(coroutine, context=context)

    async def _send(self, action: str, send: Callable[[], Awaitable[None]]) -> None:
        """Send one of the coroutine's messages."""
        raise NotImplementedError

    def _step(self, action: str) -> None:
        """Handle a call of `step`."""


class Crash(_Trial):
    """A crash at one point. `await crash(coroutine)` runs it until then, or to its end.

    Afterwards, `point` says where that was, and `struck` whether the code got that far.
    """

    def __init__(self, number: int, timeout: float) -> None:
        super().__init__(number, timeout)
        self._dead, self._refused = asyncio.Event(), 0
        self._loop: asyncio.AbstractEventLoop | None = None

    async def __call__(self, coroutine: Coroutine[Any, Any, Any]) -> None:
        """Run `coroutine` until it crashes or ends. Raises what it raises before that, or TimeoutError.

        After the crash, none of its steps has an effect, not even in a `finally` block.
        """
        self._loop = asyncio.get_running_loop()
        task, dead = self._start(coroutine), asyncio.ensure_future(self._dead.wait())
        del coroutine
        try:
            await asyncio.wait([task, dead], timeout=self._timeout, return_when=asyncio.FIRST_COMPLETED)
            if not (self.struck or task.done()):
                raise TimeoutError(f"the code did not finish within {self._timeout:g} s")
            if not self.struck:
                task.result()
        finally:
            self.number = 0  # from now on, its steps end whatever is left of it
            task.cancel()
            dead.cancel()
            await asyncio.wait([task, dead], timeout=_PATIENCE)
            if task.done() and not task.cancelled():
                task.exception()  # a dead process reports nothing
        if self.struck:
            del task
            gc.collect()  # closes its SQLite connections, and so rolls back their transactions

    def _die_at(self, point: str) -> None:
        """End the calling task if the process crashes at this point, or has crashed."""
        if self.struck or not self.number or self._arrive(point):
            assert self._loop is not None
            self._loop.call_soon_threadsafe(self._dead.set)
            raise asyncio.CancelledError

    async def _send(self, action: str, send: Callable[[], Awaitable[None]]) -> None:
        self._refused += self.struck
        if self._refused > _MAX_REFUSED:  # a retry loop with a bare `except` would block the event loop
            await asyncio.sleep(_PATIENCE)
        self._die_at(f"just before it {action}")
        await send()
        self._die_at(f"just after it {action}")

    def _step(self, action: str) -> None:
        self._die_at(f"just before it {action}")


class Interleaving(_Trial):
    """Another writer's turn at one point. `await interleave(first, second)` runs both coroutines.

    Afterwards, `point` says where that was, and `struck` whether the code got that far.
    """

    _turn: asyncio.Event
    _second: asyncio.Task[Any]

    async def __call__(self, first: Coroutine[Any, Any, Any], second: Coroutine[Any, Any, Any]) -> list[Any]:
        """Pause `first` at the point while `second` runs, and return the results of both.

        Raises what either raises, or TimeoutError.
        """
        self._turn = turn = asyncio.Event()

        async def wait_for_turn() -> Any:
            with contextlib.closing(second):  # it may never begin
                await turn.wait()
                return await second

        self._second = asyncio.ensure_future(wait_for_turn())
        tasks = [self._start(first), self._second]
        tasks[0].add_done_callback(lambda _: turn.set())
        try:
            _, pending = await asyncio.wait(tasks, timeout=self._timeout, return_when=asyncio.FIRST_EXCEPTION)
            results = [task.result() for task in tasks if task.done()]
            if pending:
                raise TimeoutError(f"the code did not finish within {self._timeout:g} s")
            return results
        finally:
            self.number = 0
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks, timeout=_PATIENCE)

    async def _send(self, action: str, send: Callable[[], Awaitable[None]]) -> None:
        if self._arrive(f"just before it {action}"):
            self._turn.set()
            await asyncio.wait([self._second], timeout=_PATIENCE)
        await send()


def crashes(*, timeout: float = TIMEOUT) -> Iterator[Crash]:
    """Yield a crash before each step of some code and after each message, and last one that never strikes.

    Use each of them once, on the same code. `timeout` is the seconds that one run may take.

    Examples
    --------
    >>> for crash in crash_tests.crashes():
    ...     await crash(crash_tests.restart(forward)(order))
    ...     await crash_tests.restart(forward)(order)
    ...     assert await count(order) == 1, f"it was not sent once after a crash {crash.point}"
    """
    return _try_each_point(Crash, timeout)


def interleavings(*, timeout: float = TIMEOUT) -> Iterator[Interleaving]:
    """Yield an interleaving for the point before each message of some code, and last one for its end.

    Use each of them once, on the same code. `timeout` is the seconds that one run may take.

    Examples
    --------
    >>> for interleave in crash_tests.interleavings():
    ...     key = f"seat-{interleave.number}"
    ...     booked = await interleave(crash_tests.restart(book)(key), crash_tests.restart(book)(key))
    ...     assert booked.count(True) == 1, f"both got the seat, when one paused {interleave.point}"
    """
    return _try_each_point(Interleaving, timeout)


def step(action: str) -> None:
    """Mark an effect outside NATS as a step: a crash can strike before it, and prevents it afterwards.

    Call it first in a function that stands for the outside world. `action` is in the past tense, as in
    "sent the mail". Outside a crash's run, it does nothing.
    """
    if (trial := _current.get()) is not None:
        trial._step(action)


_TrialT = TypeVar("_TrialT", bound=_Trial)


def _try_each_point(kind: type[_TrialT], timeout: float) -> Iterator[_TrialT]:
    """Yield trials for the points in order, until one is not reached."""
    for number in range(1, MAX_POINTS + 1):
        yield (trial := kind(number, timeout))
        if not trial.struck:
            return


@functools.cache
def _watch(client_class: type[NatsClient]) -> None:
    """Report the messages of a class's clients to the trial that sends them, if there is one."""
    publish = client_class.publish

    @functools.wraps(publish)
    async def publish_as_step(client: NatsClient, subject: str, *args: Any, **options: Any) -> None:
        if (trial := _current.get()) is None:
            return await publish(client, subject, *args, **options)

        async def send() -> None:
            _current.set(None)  # the base class must not report it again
            try:
                await publish(client, subject, *args, **options)
            finally:
                _current.set(trial)

        actions = (action for prefix, action in _JETSTREAM_ACTIONS.items() if subject.startswith(prefix))
        return await trial._send(next(actions, f"published to {subject}"), send)

    client_class.publish = publish_as_step  # type: ignore[assignment, method-assign]
