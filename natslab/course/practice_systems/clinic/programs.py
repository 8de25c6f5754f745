"""A patient's applications: real clients, with settings to deploy and possibly a bug to roll back."""

from __future__ import annotations

import asyncio
import contextlib
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, ClassVar, Literal

import nats.errors
from nats.aio.client import Client
from nats.aio.msg import Msg

from natslab.clients.workload import Workload, ignore
from natslab.errors import NatslabError

if TYPE_CHECKING:
    from natslab.runtime.lab import Lab

PAUSE = 0.1  # seconds between two messages
_TIMEOUT = 0.5  # seconds
_MAX_LEAKED = 500  # subscriptions at which a leaking program reconnects, so a forgotten patient stays small


@dataclass(repr=False)
class Program:
    """A client that repeats one unit of work, and reconnects when needed. It runs on natslab's loop."""

    role: ClassVar[str]
    pause: ClassVar[float] = PAUSE

    name: str
    user: str
    settings: dict[str, str]
    server: str | None = None
    bug: Literal["", "hangs", "reconnects", "leaks", "no ack", "same id"] = ""
    done: int = 0  # completed units of work
    log: str = ""  # its last error
    busy: asyncio.Lock = field(default_factory=asyncio.Lock)
    _client: Client | None = None
    _workload: Workload = field(default_factory=lambda: Workload(PAUSE))

    async def start(self, lab: Lab) -> None:
        """Connect to `lab`, and start repeating the work in the background until `stop`.

        It clears `log`. A failed connection does not raise; the next attempt tries again.
        """
        self._lab, self.log = lab, ""
        with contextlib.suppress(NatslabError, nats.errors.Error):  # `attempt` will log it
            await self._ensure_client()
        self._workload.repeat(self._run_once, self.pause)

    async def stop(self) -> None:
        """Stop the work and close the connection."""
        await self._workload.stop()
        if self._client is not None:
            with contextlib.suppress(OSError):
                await self._client.close()

    async def attempt(self) -> bool:
        """Do one unit of work, connecting first if needed, and return whether it succeeded.

        An error's text is stored in `log`.
        """
        try:
            await self._work(await self._ensure_client())
        except (NatslabError, nats.errors.Error, OSError, ValueError) as e:
            self.log = e.what if isinstance(e, NatslabError) else str(e) or type(e).__name__
            return False
        return True

    async def _run_once(self) -> None:
        """Attempt one unit of work while holding `busy`, and pause after a failure."""
        async with self.busy:
            succeeded = await self.attempt()
        if not succeeded:
            await asyncio.sleep(PAUSE)

    async def _ensure_client(self) -> Client:
        """Return the program's client, connecting and subscribing first if it is not connected.

        If the lab lacks the program's user, it logs in with a made-up password, which the server refuses.
        """
        if self._client is None or self._client.is_closed:
            fleet = self._lab.fleet
            user_exists = self.user in fleet.accounts.users
            login = fleet.login(self.user if user_exists else "app", self.server)
            if not user_exists:
                login |= {"user": self.user, "password": "unknown"}
            inbox_prefix = self.settings.get("inbox_prefix") or "_INBOX"
            self._client = await self._lab.hub.connect(
                self.name, login, allow_reconnect=False, error_cb=ignore, inbox_prefix=inbox_prefix
            )
            await self._subscribe(self._client)
            await self._client.flush()
        return self._client

    async def _subscribe(self, client: Client) -> None:
        """Set up the subscriptions of a new connection; by default none."""

    async def _work(self, client: Client) -> None:
        """Do one unit of work, and raise if it fails; by default nothing."""


class Requester(Program):
    """Sends requests to `subject`."""

    role = "asks"

    async def _work(self, client: Client) -> None:
        """Send one request and count the reply in `done`; with a bug, then leak a subscription or disconnect.

        A leaking program also disconnects after every _MAX_LEAKED requests.
        """
        await client.request(self.settings["subject"], b"1", timeout=_TIMEOUT)
        self.done += 1
        if self.bug == "leaks":
            await client.subscribe(client.new_inbox(), cb=ignore)
        if self.bug == "reconnects" or (self.bug == "leaks" and not self.done % _MAX_LEAKED):
            await client.close()


class Responder(Program):
    """Replies to requests on `subject`, in the queue group `queue`."""

    role = "answers"

    async def _subscribe(self, client: Client) -> None:
        """Subscribe with a handler that replies "ok", unless the program's bug is that it hangs."""

        async def reply(request: Msg) -> None:
            """Reply "ok", unless the message has no reply subject or the program hangs."""
            if request.reply and self.bug != "hangs":
                await client.publish(request.reply, b"ok")

        await client.subscribe(self.settings["subject"], self.settings["queue"], reply)


class Publisher(Program):
    """Publishes numbers to a stream on `subject`, each with a message id."""

    role = "writes"

    async def _work(self, client: Client) -> None:
        """Publish the next number and count its ack; with the bug "same id" the message id never changes."""
        headers = {"Nats-Msg-Id": f"{self.name}-{0 if self.bug == 'same id' else self.done}"}
        await client.jetstream().publish(
            self.settings["subject"], b"%d" % self.done, _TIMEOUT, headers=headers
        )
        self.done += 1


class Worker(Program):
    """Pulls from `consumer` of `stream` in `domain`, and naks messages that are not numbers."""

    role = "works"
    pause = 0.0
    seconds = 0.0  # processing time per message; several are processed at once

    async def _subscribe(self, client: Client) -> None:
        """Bind a pull subscription to the consumer and store it; start an empty set of processing tasks."""
        js = client.jetstream(domain=self.settings["domain"] or None)
        self._subscription = await js.pull_subscribe_bind(self.settings["consumer"], self.settings["stream"])
        self._tasks: set[asyncio.Task[None]] = set()

    async def _work(self, client: Client) -> None:
        """Fetch one message and start processing it, unless the bug is "no ack".

        Naks a message that is not a number, and raises ValueError. Returns silently if none arrives within a
        second.
        """
        with contextlib.suppress(TimeoutError):  # no message arrived
            for msg in await self._subscription.fetch(1, timeout=1):
                if not msg.data.isdigit():
                    await msg.nak()
                    raise ValueError("the payload is not a number")
                if self.bug != "no ack":
                    task = asyncio.create_task(self._process(msg))
                    self._tasks.add(task)
                    task.add_done_callback(self._tasks.discard)

    async def _process(self, msg: Msg) -> None:
        """Wait for the processing time, then ack the message and count it in `done`; ignore a failed ack."""
        await asyncio.sleep(self.seconds)
        with contextlib.suppress(nats.errors.Error):
            await msg.ack()
            self.done += 1
