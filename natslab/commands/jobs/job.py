"""Jobs: the handles that background commands return, which collect messages and print nothing."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import queue
import random
import threading
import time
import weakref
from collections import deque
from collections.abc import Awaitable, Callable, Iterator, Sequence
from typing import Any

import nats.errors
from nats.aio.client import Client
from nats.aio.msg import Msg

from natslab import frontend
from natslab._util.escaping import escape_line, one_line
from natslab._util.text import inflect
from natslab.clients.barrier import sync
from natslab.clients.client import Client as LabClient
from natslab.clients.jsapi import Api
from natslab.commands.common import client_errors
from natslab.commands.common.context import Context, new_error_since
from natslab.commands.common.results import Message, Result, format_message, format_table
from natslab.commands.common.subscription_sync import wait_for_interest
from natslab.commands.jobs.stream_readers import Reader
from natslab.commands.jobs.timeout_hint import explain_missing
from natslab.errors import HandlerError, LabError, NatslabError, Timeout
from natslab.loop import loop, run
from natslab.runtime.session import Session, current_session

MAX_KEPT = 100_000  # messages that a handle keeps; its count includes older ones
MAX_SHOWN = 20  # messages that its text shows
_PRINT_BATCH = 10_000  # messages that a terminal prints at once
_PRINT_PAUSE = 0.005  # seconds between two batches
#: How much nats-py may buffer for a slow pipe; it drops anything more.
_PIPE_BUFFER_LIMITS: dict[str, Any] = {"pending_msgs_limit": 2_000_000, "pending_bytes_limit": 2**30}


class _Jobs:
    """A session's jobs that belong to no lab, and the counters that number and name jobs."""

    def __init__(self) -> None:
        self.without_target: dict[int, Handle] = {}  # their connections go where --server says
        #: By lab or attached NATS, or by this object for the jobs above.
        self.last_id: weakref.WeakKeyDictionary[object, int] = weakref.WeakKeyDictionary()
        self.name_counts: weakref.WeakKeyDictionary[object, dict[str, int]] = weakref.WeakKeyDictionary()


def running_jobs(session: Session) -> dict[int, Handle]:
    """Return the live dict of the session's running jobs, by job number.

    They are those of its target, or without a target those that connect with --server.
    """
    try:
        return session.target().jobs
    except LabError:
        return session.state(_Jobs).without_target


def next_name(session: Session, kind: str) -> str:
    """Advance the lab's counter for `kind`, and return the next unused client name: sub1, sub2, ...

    Without a lab, the number is always 1.
    """
    try:
        lab = session.require_lab()
    except LabError:
        return f"{kind}1"
    counts = session.state(_Jobs).name_counts.setdefault(lab, {})
    while True:
        counts[kind] = counts.get(kind, 0) + 1
        name = f"{kind}{counts[kind]}"
        if name not in lab.hub.clients and not lab.program_manager.find_snippet(name):
            return name


class Handle(Result):
    """A background job: a subscription on its own connection, which collects messages until it ends.

    Commands such as `sub` and `reply` return one at once. `len()` gives `count`; iterating and indexing give
    `messages`.

    Attributes
    ----------
    id: the job's number in `%natslab jobs`.
    line: the command that started it.
    kind: the kind of job, such as "sub" or "reply".
    what: its description, such as "sub orders.>".
    name: its connection's name.
    count: how many messages it has received.
    limit: the count at which it ends by itself; 0 means never.
    ended: whether it has ended. `why` then gives the reason, and `broken` whether that was a failure.

    Examples
    --------
    >>> orders = lab.run("sub 'orders.>'")
    >>> lab.run("pub orders.new hello")
    >>> orders.wait(count=1).stop().messages
    [Message('orders.new', b'hello')]
    """

    line_end = b"\n"  # what a terminal prints after each message
    counted = "message", "messages"  # what `count` counts
    activity = ""  # what its connection is doing, such as "listening on orders.>"
    #: Adds a live card to the MIME bundle of its next display.
    _add_card: Callable[[dict[str, str]], Any] | None = None

    def __init__(self, context: Context, kind: str, what: str, limit: int = 0) -> None:
        super().__init__()
        self.line = context.text
        self.kind = kind
        self.what = what
        self.name = ""
        self.limit = limit
        self.count = 0
        self.id = 0
        self.ended = False
        self.why = ""  # the reason it ended
        self.broken = False  # it ended because of a failure, which `why` describes
        self.subject = ""  # the first subject, or the stream's name
        self.dropped = 0  # messages lost to a slow pipe in a terminal; set when it ends
        self._messages: deque[Message] = deque(maxlen=MAX_KEPT)
        self._changed = asyncio.Event()
        self._closed = asyncio.Event()
        self._has_capacity = asyncio.Event()  # cleared while too many messages wait to be printed
        self._has_capacity.set()
        self._wait_task: asyncio.Task[None] | None = None  # runs --wait while a terminal prints
        self._streaming = frontend.streams_output()
        self._printed_count = 0  # how many of the messages a terminal has printed
        self._client: Client | None = None
        self._subscriptions: list[Any] = []
        self._context = context
        self._lab = None if context.is_external else context.session.lab
        self._registry: dict[int, Handle] = {}
        self._last_received = time.monotonic()

    # Received messages

    @property
    def messages(self) -> list[Message]:
        """A new list of the Messages received so far, oldest first; only the newest 100,000 are kept.

        It does not wait for messages in transit: call `wait` first. It stays readable after the job ends.

        Examples
        --------
        >>> [message.subject for message in orders.wait(count=2).messages]
        ['orders.new', 'orders.paid']
        """
        return list(self._messages)

    @property
    def subjects(self) -> dict[str, int]:
        """The number of kept messages on each subject."""
        counts: dict[str, int] = {}
        for message in list(self._messages):
            counts[message.subject] = counts.get(message.subject, 0) + 1
        return counts

    @property
    def is_connected(self) -> bool:
        """Whether it is running, and its connection is not known to be lost."""
        return not self.ended and (self._client is None or self._client.is_connected)

    def __len__(self) -> int:
        return self.count

    def __bool__(self) -> bool:
        return True

    def __iter__(self) -> Iterator[Message]:
        return iter(self.messages)

    def __getitem__(self, i: int) -> Message:
        return self.messages[i]

    async def lines(self) -> list[bytes]:
        """Wait for unprinted messages and return them formatted for a terminal; [] once the job has ended.

        Call it on natslab's loop. The printed messages are discarded, and receiving pauses while too many are
        unprinted. Raises Timeout if --wait expired.
        """
        if self._printed_count:
            await asyncio.sleep(_PRINT_PAUSE)  # batch messages: a loop turn for each would be slower
        while self._printed_count == self.count:
            if self.ended:
                if self._wait_task is not None:
                    await self._wait_task
                return []
            self._changed.clear()
            await self._changed.wait()
        first = self._printed_count + 1
        new = itertools.islice(self._messages, len(self._messages) - self.count + self._printed_count, None)
        lines = [self.printed(m, n) for n, m in enumerate(itertools.islice(new, _PRINT_BATCH), first)]
        self._printed_count += len(lines)
        # keep one printed message, for --delta-time
        while len(self._messages) > self.count - self._printed_count + 1:
            self._messages.popleft()
        if not self._has_capacity.is_set():
            self._last_received = time.monotonic()  # more messages are waiting, so it is not idle
            self._has_capacity.set()
        return lines

    def printed(self, message: Message, number: int) -> bytes:
        """Return a message as the line that a terminal prints: "#NUMBER", subject and payload."""
        return escape_line("  ".join([f"#{number}", *self._format_row(message, number)])).encode()

    # Waiting and stopping

    def wait(self, timeout: float = 5.0, count: int = 0) -> Handle:
        """Block until the job has received `count` messages or, without a count, until it ends.

        Parameters
        ----------
        timeout: the seconds to wait at most.
        count: the total to wait for, including the messages already received. With 0, wait for the job to
            end, for example through its --count.

        Returns the handle itself, so that calls can be chained. Waiting does not stop the job.

        Raises Timeout if the time runs out, or if the job ends with fewer than `count` messages.

        Examples
        --------
        >>> orders = lab.run("sub 'orders.>'")
        >>> lab.run("pub orders.new hello")
        >>> orders.wait(count=1).messages[0].data
        b'hello'
        """
        run(self.until(timeout, count))
        return self

    async def until(self, timeout: float, count: int = 0) -> None:
        """Wait on natslab's loop until the job has `count` messages or has ended: the async form of `wait`.

        Raises Timeout after `timeout` seconds, or if the job ends with fewer than `count` messages.
        """
        deadline = time.monotonic() + timeout
        while not self.ended and not (count and self.count >= count):
            self._changed.clear()
            try:
                async with asyncio.timeout(max(0.0, deadline - time.monotonic())):
                    await self._changed.wait()
            except TimeoutError:
                wanted = count or self.limit
                out_of = f" of {wanted}" if wanted else ""
                raise Timeout(
                    f"{self.what}: received {self.count}{out_of} "
                    f"message{'' if (wanted or self.count) == 1 else 's'} within {timeout:g} s.",
                    self._explain_timeout(),
                ) from None
        if count and self.count < count:
            raise Timeout(
                f"{self.what} ended after {self.count} of {count} messages.", f"It ended because {self.why}."
            )

    def _explain_timeout(self) -> str:
        """Return why no more messages have come; "" unless the lab's tape shows that."""
        reads_stream = any(isinstance(each, Reader) for each in self._subscriptions)
        if self._lab is None or reads_stream or self.kind not in ("sub", "reply"):
            return ""
        tape = self._lab.tape
        return explain_missing(tape.between(tape.first, tape.head), self.name)

    async def until_quiet(self, timeout: float) -> None:
        """Wait until no message has arrived for `timeout` seconds, then end the job, as `sub --wait` does.

        Returns early if the job ends for another reason.
        """
        self._last_received = time.monotonic()
        while not self.ended and (remaining := self._last_received + timeout - time.monotonic()) > 0:
            self._changed.clear()
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(remaining):
                    await self._changed.wait()
            await self._has_capacity.wait()
        await self.finish(f"no message arrived for {timeout:g} s")

    async def waited(self, wait: float | None, to_end: float | None = None) -> None:
        """Wait as --wait requests, or return at once if both arguments are None.

        A job with a limit gets `wait` seconds to end, or Timeout is raised. Any other is ended once it has
        been idle that long. `to_end` marks a job that ends by itself, and is the timeout if `wait` is None.
        In a terminal the wait runs in the background while messages are printed. If the wait fails or is
        interrupted, the job is ended.
        """
        timeout = to_end if wait is None else wait
        if timeout is None:
            return
        waiting = self._wait_for_end(timeout, to_end)
        if self._streaming:
            self._wait_task = loop().spawn(waiting)
        else:
            await waiting

    async def _wait_for_end(self, timeout: float, to_end: float | None) -> None:
        """Wait for the job to end by itself or, if it has no end, until it is idle for `timeout` seconds.

        If the wait fails or is interrupted, the job is ended and the error raised.
        """
        try:
            if to_end is not None or self.limit:
                await self.until(timeout)
            else:
                await self.until_quiet(timeout)
        except BaseException:
            # The command failed or was interrupted, so the caller never gets the handle.
            await asyncio.shield(self.finish("the wait timed out or was interrupted"))
            raise

    def stop(self) -> Handle:
        """End the job: unsubscribe, close its connection, and remove it from `%natslab jobs`.

        Returns the handle itself, whose messages stay readable. It blocks until the job has ended, unless it
        is called on natslab's own loop. Stopping an ended job does nothing.

        Examples
        --------
        >>> orders = lab.run("sub 'orders.>'")
        >>> orders.stop().ended
        True
        """
        if loop().inside():
            loop().spawn(self.finish("it was stopped"))
        elif not self.ended:
            run(self.finish("it was stopped"))
        return self

    async def finish(self, why: str) -> None:
        """End the job with `why` as the reason: unsubscribe, close its connection and unregister it.

        Call it on natslab's loop. A second call only waits for the first to complete. Sets `ended` and
        `dropped`, calls `_on_end`, and wakes all waiters. Errors on unsubscribing are ignored, and each step
        waits at most a second.
        """
        if self.why:
            await self._closed.wait()
            return
        self.why = why
        client, self._client = self._client, None
        self.dropped = getattr(client, "dropped", 0)
        try:
            # After this the server sends nothing more, and all that it sent has arrived.
            with contextlib.suppress(Exception):
                async with asyncio.timeout(1.0):
                    if client is not None and client.is_connected:
                        for subscription in self._subscriptions:
                            await subscription.unsubscribe()
                        await sync(client)
        finally:
            if client is not None:
                # Closing blocks while the server is frozen; it then completes in the background.
                await asyncio.wait({asyncio.ensure_future(client.close())}, timeout=1.0)
            self.ended = True
            self._registry.pop(self.id, None)
            self._on_end()
            self._changed.set()
            self._closed.set()

    def _on_end(self) -> None:
        """Do nothing; subclasses override this to clean up when the job has ended."""

    # Starting

    async def begin(self, subjects: list[str], queue_group: str = "", default: str = "") -> None:
        """Connect, subscribe to `subjects`, wait until the servers have the subscriptions, and register.

        Without subjects it subscribes to a new inbox. `default` names the connection unless --as does. On
        failure the connection is closed. Sets `name` and `subject`. Raises NatslabError if the server
        refuses.
        """
        context = self._context
        client = await self._connect(default)
        try:
            before = client.last_error
            self.subject = subjects[0] if subjects else client.new_inbox()
            await self._subscribe(client, subjects or [self.subject], queue_group)
            await self._subscribe_extra(client)
            async with asyncio.timeout(context.timeout):
                await sync(client, context.timeout)
            if (error := new_error_since(client, before)) is not None:
                raise client_errors.translate_error(error, action=self.what, server=context.target_name)
            if isinstance(client, LabClient) and not context.is_external:
                await wait_for_interest(
                    context.lab.fleet, client.server, (s.subject for s in self._subscriptions)
                )
        except BaseException:
            await self._abandon(client)
            raise
        self.register()

    async def _subscribe(self, client: Client, subjects: Sequence[str], queue_group: str) -> None:
        """Subscribe `client` to each subject, and have the server enforce `limit` if it can.

        The subscriptions are appended to `_subscriptions`.
        """
        for subject in subjects:
            limits = _PIPE_BUFFER_LIMITS if self._streaming else {}
            queue = queue_group or self._context.make_default_queue()
            sub = await client.subscribe(subject, queue=queue, cb=self._make_callback(subject), **limits)
            self._subscriptions.append(sub)
            if self.limit and self._can_auto_unsubscribe(subjects):
                await sub.unsubscribe(limit=self.limit)

    async def read(self, make: Callable[[Api], Awaitable[Reader]], default: str = "") -> None:
        """Connect, start the stream Reader that `make` creates, and register the job.

        The job ends with the reader. `default` names the connection unless --as does. On failure the
        connection is closed. Sets `name` and `subject`, and adds the reader's notes to the job's.
        """
        client = await self._connect(default)
        try:
            reader = await make(self._context.make_api(client))
            self.subject = reader.stream
            await reader.prepare(client)
            async with asyncio.timeout(self._context.timeout):
                await sync(client, self._context.timeout)
        except BaseException:
            await self._abandon(client)
            raise
        self.notes += reader.notes
        self._subscriptions.append(reader)
        self.register()

        def on_end(reason: str) -> None:
            """Record whether the reader failed, and schedule the job's end for this reason."""
            self.broken = reader.broken
            loop().spawn(self.finish(reason))

        reader.start_reading(self._accept, on_end)

    async def _connect(self, default: str) -> Client:
        """Open and return the job's connection, and set `name`: --as, else `default`, else "sub1" etc.

        Stores the connection in `_client`. If the server later closes it with a refusal, the job ends as
        broken.
        """

        async def on_closed() -> None:
            """End the job as broken if the server closed its connection with a refusal."""
            if refusal := getattr(self._client, "refusal", None):
                self.broken = True
                loop().spawn(self.finish(f"{refusal.what} {refusal.hint}".rstrip(".")))

        self.name = self._context.client_name(default or next_name(self._context.session, self.kind))
        client = self._client = await self._context.connect(
            self.name, closed_cb=on_closed, **self._reconnect_options()
        )
        self.name = getattr(client, "label", self.name)
        return client

    def _reconnect_options(self) -> dict[str, Any]:
        """Return the options that make an external client reconnect forever; {} for a lab's client.

        Their callbacks show a note when the connection is lost and when it is back.
        """
        if not self._context.is_external:
            return {}

        async def on_disconnected() -> None:
            """Notify the user that the connection was lost, unless the job is ending."""
            if not self.why:
                frontend.show_note(
                    "The connection was lost. Messages published before it is restored will be missed."
                )

        async def on_reconnected() -> None:
            """Notify the user that the connection is back."""
            frontend.show_note("Connected again.")

        return {
            "allow_reconnect": True,
            "max_reconnect_attempts": -1,
            "reconnect_time_wait": 0.25,
            "disconnected_cb": on_disconnected,
            "reconnected_cb": on_reconnected,
        }

    async def _abandon(self, client: Client) -> None:
        """Forget and close the connection of a job that failed to start, ignoring errors."""
        self._client = None
        with contextlib.suppress(Exception):
            await asyncio.shield(client.close())

    async def _accept(self, message: Message) -> None:
        """Wait for capacity, then process the message unless the job has ended or reached its limit."""
        if not self._has_capacity.is_set():
            await self._has_capacity.wait()
        if not (self.ended or (self.limit and self.count >= self.limit)):
            await self._on_message(message)

    def register(self) -> None:
        """Assign the job its `id`, and add it to the running jobs of the session's target."""
        session = self._context.session
        table = session.state(_Jobs)
        try:
            target = session.target()
        except LabError:
            target = None
        self._registry = table.without_target if target is None else target.jobs
        owner = table if target is None else target
        self.id = table.last_id[owner] = table.last_id.get(owner, 0) + 1
        self._registry[self.id] = self

    def _can_auto_unsubscribe(self, subjects: Sequence[str]) -> bool:
        """Return whether the server can end the subscription at `limit`, which needs a single subject."""
        return len(subjects) == 1

    async def _subscribe_extra(self, client: Client) -> None:
        """Do nothing; subclasses override this to add subscriptions when the job starts."""

    def _make_callback(self, subject: str) -> Callable[[Msg], Any]:
        """Return the nats-py callback that passes the messages of the subscription `subject` to this job."""

        async def on_message(msg: Msg) -> None:
            """Wait for capacity, then process the Msg unless the job has ended or reached its limit."""
            await self._has_capacity.wait()
            if self.ended or (self.limit and self.count >= self.limit):
                return
            await self._on_message(
                Message(msg.subject, msg.data, dict(msg.headers or {}), msg.reply, subject, time.time())
            )

        return on_message

    async def _on_message(self, message: Message) -> None:
        """Store a message, and schedule the job's end if that reaches its limit."""
        self._store(message)
        if self.limit and self.count >= self.limit:
            self._finish_soon()

    def _store(self, message: Message) -> None:
        """Append and count a message, and wake waiters; pause receiving if a terminal is too far behind.

        Also restarts the idle timer of --wait.
        """
        self._messages.append(message)
        self.count += 1
        self._last_received = time.monotonic()
        self._changed.set()
        if self._streaming and len(self._messages) > MAX_KEPT // 2:
            self._has_capacity.clear()

    def _finish_soon(self) -> None:
        """Schedule the job's end on natslab's loop, because it has reached its limit."""
        # In a task, because a connection cannot be closed inside its own callback.
        loop().spawn(self.finish(f"it received {self.limit} message{'s' if self.limit != 1 else ''}"))

    # Display

    def text(self) -> str:
        """Return the job's description and message count, followed by its newest 20 messages.

        A job that failed also gives the reason.
        """
        newest = self.messages[-MAX_SHOWN:]
        lines = [self._caption() + (f"; it ended: {one_line(self.why)}" if self.broken else "")]
        if self.count > len(newest):
            lines.append(f"… {self.count - len(newest)} before these")
        first = self.count - len(newest) + 1
        cells = [[f"#{first + i}", *self._format_row(m, first + i)] for i, m in enumerate(newest)]
        widths = [max((len(r[i]) for r in cells), default=0) for i in range(2)]
        lines += ["  ".join([r[0].ljust(widths[0]), r[1].ljust(widths[1]), *r[2:]]).rstrip() for r in cells]
        return "\n".join(map(escape_line, lines))

    def _caption(self) -> str:
        """Return the job's heading, such as "sub orders.> as sub1: 3 messages"."""
        client = f" as {self.name}" if self.name else ""
        return f"{self.what}{client}: {self.count} {inflect(self.count, *self.counted)}"

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> Any:
        add_card, self._add_card = self._add_card, None
        bundle = super()._repr_mimebundle_()
        return bundle if add_card is None else add_card(bundle)

    def _format_row(self, message: Message, _number: int) -> list[str]:
        """Return two table cells for a message: its subject, and its payload with headers."""
        return [one_line(message.subject), format_message(message)]

    def table(self) -> tuple[list[str], list[list[str]]]:
        """Return the column headings and a [number, subject, message] row for the newest 20 messages."""
        newest = self.messages[-MAX_SHOWN:]
        first = self.count - len(newest) + 1
        return ["#", "Subject", "Message"], [
            [str(first + i), *self._format_row(m, first + i)] for i, m in enumerate(newest)
        ]

    def json(self) -> Any:
        """Return a dict with the job's id, kind, name, count, end state and all kept messages."""
        return {
            "id": self.id,
            "verb": self.kind,
            "name": self.name,
            "count": self.count,
            "ended": self.ended,
            **({"why": self.why} if self.broken else {}),
            "messages": [m.facts() for m in self.messages],
        }


class Worker:
    """A daemon thread that runs the user's handlers, one call after the other."""

    def __init__(self, name: str) -> None:
        self._calls: queue.SimpleQueue[tuple[Callable[[], Any], asyncio.Future[Any]] | None] = (
            queue.SimpleQueue()
        )
        self._loop = loop().asyncio
        self._session = current_session()
        # A daemon thread, so that a handler that never returns does not keep the kernel alive.
        threading.Thread(target=self._run_calls, name=name, daemon=True).start()

    async def call(self, function: Callable[[], Any]) -> Any:
        """Run `function` on the worker thread, and return its result or raise its exception."""
        future: asyncio.Future[Any] = self._loop.create_future()
        self._calls.put((function, future))
        return await future

    def stop(self) -> None:
        """Let the thread exit once its queued calls are done; does not wait for that."""
        self._calls.put(None)

    def _run_calls(self) -> None:
        """Run queued calls until `stop`, passing each result or exception to its future on natslab's loop.

        They run in the session that created the worker.
        """
        while (call := self._calls.get()) is not None:
            try:
                with self._session.activate():
                    result, error = call[0](), None
            except BaseException as e:  # the thread must survive whatever the user's code raises
                result, error = None, e
            with contextlib.suppress(RuntimeError):  # the loop is closed, so the process is exiting
                self._loop.call_soon_threadsafe(_resolve_future, call[1], result, error)


def _resolve_future(future: asyncio.Future[Any], result: Any, error: BaseException | None) -> None:
    """Set the future's result, or its exception if `error` is given, unless it is already done.

    A BaseException such as SystemExit is replaced by a HandlerError.
    """
    if future.done():
        return
    if error is None:
        future.set_result(result)
    else:
        future.set_exception(
            error
            if isinstance(error, Exception)
            else HandlerError(f"The handler raised {type(error).__name__}.")
        )


Answer = tuple[bytes, dict[str, str]] | None


class Replies(Handle):
    """The job that `reply` returns. It replies to each request, and keeps the requests and the replies.

    Parameters
    ----------
    answer: an async function from a request and its number (from 0) to (payload, headers); None: no reply.
    pause: the maximum of a random delay before each reply, in seconds.
    """

    counted = "request", "requests"

    def __init__(
        self, context: Context, what: str, limit: int, answer: Callable[[Message, int], Any], pause: float
    ) -> None:
        super().__init__(context, "reply", what, limit)
        self.answers: list[bytes | None] = []  # the reply to each request; None if none was sent
        self.errors: list[HandlerError] = []
        self.output: list[str] = []  # what the handler printed, line by line
        self._responder = answer
        self._max_delay = pause
        self.worker: Worker | None = None

    async def _build_reply(self, message: Message) -> Answer:
        """Return the (payload, headers) or None that the responder gives for a request, after any delay.

        If the responder fails, the error is added to `errors` and a service error reply is returned.
        """
        if self._max_delay:
            await asyncio.sleep(random.random() * self._max_delay)
        try:
            reply: Answer = await self._responder(message, self.count)
            return reply
        except NatslabError as e:
            error = e if isinstance(e, HandlerError) else HandlerError(e.what, e.hint)
            return self._record_failure(error, e.what)
        except Exception as e:
            description = f"{type(e).__name__}: {client_errors.error_text(e)}" if str(e) else type(e).__name__
            error_reply = self._record_failure(
                HandlerError(
                    f"The handler raised {description}.",
                    "To see all errors, read the errors attribute of the returned handle (h.errors).",
                ),
                description,
            )
            self.errors[-1].__cause__ = e
            return error_reply

    async def _on_message(self, message: Message) -> None:
        """Publish the reply to a request, record both, and schedule the job's end at its limit.

        Nothing is sent if the request has no reply subject or the responder gives None. A failed publish is
        added to `errors`.
        """
        reply = await self._build_reply(message)
        if reply is not None and message.reply and self._client is not None:
            payload, headers = reply
            try:
                await self._client.publish(message.reply, payload, headers=headers or None)
            except (NatslabError, nats.errors.Error) as e:
                reason = e.what if isinstance(e, NatslabError) else client_errors.error_text(e)
                self.errors.append(
                    HandlerError(f"The reply could not be sent: {reason}", "Send a smaller reply.")
                )
                reply = None
        self._record(message, reply if message.reply else None)
        if self.limit and self.count >= self.limit:
            self._finish_soon()

    def _record(self, message: Message, reply: Answer) -> None:
        """Store a request, and append its reply's payload, or None, to `answers`."""
        self.answers.append(reply[0] if reply is not None else None)
        self._store(message)

    def _record_failure(self, error: HandlerError, description: str) -> Answer:
        """Append `error` to `errors`, and return an empty reply with service error headers (code 500)."""
        self.errors.append(error)
        # The error headers of the service API (ADR-32).
        return b"", {"Nats-Service-Error": one_line(description), "Nats-Service-Error-Code": "500"}

    def _on_end(self) -> None:
        """Stop the handler's worker thread, if there is one."""
        if self.worker is not None:
            self.worker.stop()

    def _caption(self) -> str:
        """Return the job's heading, with the number of requests and of any failures."""
        return super()._caption() + (f", {len(self.errors)} failed" if self.errors else "")

    def _format_row(self, message: Message, number: int) -> list[str]:
        """Return two table cells for request `number`: its subject, and "request → reply"."""
        reply = self.answers[number - 1]
        reply_text = one_line(reply) if reply is not None else "(no answer)"
        return [one_line(message.subject), f"{format_message(message)} → {reply_text}"]

    def json(self) -> Any:
        """Return the job's JSON with the requests, plus the "answers" sent and the "errors"."""
        fields = super().json()
        fields["answers"] = [one_line(a) if a is not None else None for a in self.answers]
        fields["errors"] = [e.what for e in self.errors]
        return fields


class Report(Handle):
    """The job behind `sub --report-subjects`, which shows counts per subject instead of messages.

    With `by_pattern` it counts per subscription. `top` is the number of rows shown.
    """

    def __init__(self, context: Context, what: str, limit: int, top: int, by_pattern: bool) -> None:
        super().__init__(context, "sub", what, limit)
        self.top = top
        self.by_pattern = by_pattern
        self._counts: dict[str, list[int]] = {}

    async def _on_message(self, message: Message) -> None:
        """Add a message to the count and bytes of its subject or subscription, then store it."""
        totals = self._counts.setdefault(message.pattern if self.by_pattern else message.subject, [0, 0])
        totals[0] += 1
        totals[1] += len(message.data)
        await super()._on_message(message)

    def table(self) -> tuple[list[str], list[list[str]]]:
        """Return the column headings and [subject, messages, bytes] rows for the `top` busiest subjects."""
        busiest = sorted(self._counts.items(), key=lambda kv: (-kv[1][0], kv[0]))[: self.top]
        heading = "Subscription" if self.by_pattern else "Subject"
        return [heading, "Messages", "Bytes"], [[one_line(s), str(n), str(b)] for s, (n, b) in busiest]

    def text(self) -> str:
        """Return the job's heading and the table of counts."""
        return f"{self._caption()}\n\n{format_table(*self.table())}".rstrip()
