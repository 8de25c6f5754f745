"""The parts of a patient: services and pipelines. Each is generated healthy, and can be examined."""

from __future__ import annotations

import asyncio
import time
from abc import ABC, abstractmethod
from collections.abc import Sequence
from random import Random
from typing import TYPE_CHECKING, Any

from nats.js import JetStreamContext
from nats.js.errors import BadRequestError, ServiceUnavailableError

from natslab.clients.reports import Connection, ConsumerInfo, StreamInfo, StreamState
from natslab.course.practice_systems.clinic.programs import (
    PAUSE,
    Program,
    Publisher,
    Requester,
    Responder,
    Worker,
)
from natslab.errors import LabError
from natslab.servers.config.server import LEARNER, Export

if TYPE_CHECKING:
    from natslab.runtime.lab import Lab

_REQUESTS = 24  # enough that every member of a queue group gets one
_MESSAGES = 3
_MESSAGES_PER_HOUR = 3600 / PAUSE
_REGIONS = ("north", "south", "east", "west")

Json = dict[str, Any]


class Team(ABC):
    """Programs that work together, with a user named after the team."""

    programs: list[Program]

    def __init__(self, name: str, rng: Random) -> None:
        self.name = name
        self.subject = f"{name}.{rng.choice(_REGIONS)}"
        self.other_subject = rng.choice([s for r in _REGIONS if (s := f"{name}.{r}") != self.subject])
        self.account = LEARNER
        self.limits: dict[str, int] = {}
        self.exports: list[Export] = []
        #: None if the servers do not have the team's user.
        self.permissions: Json | None = {}

    def use_own_account(self, **limits: int) -> None:
        """Plan a separate account with these limits for the team, and make all its programs use its user.

        The user's permissions become unrestricted.
        """
        self.account, self.limits, self.permissions = self.name.upper(), limits, {}
        for program in self.programs:
            program.user = self.name

    async def install(self, lab: Lab) -> None:
        """Create the team's account, exports and user on the lab's servers.

        The learner's account is not created, and no user is if `permissions` is None.
        """
        accounts = lab.fleet.accounts
        if self.account != LEARNER:
            await accounts.add(self.account, jetstream=isinstance(self, Pipeline), **self.limits)
        for export in self.exports:
            await accounts.add_export(self.account, export)
        if self.permissions is not None:
            await accounts.add_user(self.name, self.account, **self.permissions)

    @abstractmethod
    async def symptom(self, lab: Lab, deadline: float) -> str:
        """Examine the team until the monotonic `deadline` at most; return a symptom, or "" if healthy."""


class Service(Team):
    """A requester, and a queue group of responders."""

    def __init__(self, name: str, rng: Random) -> None:
        super().__init__(name, rng)
        self.permissions = {"pub_allow": [f"{name}.>"], "sub_allow": ["_INBOX.>"]}
        self.requester = Requester(f"{name}-{rng.choice(('web', 'app'))}", name, {"subject": self.subject})
        self.responders = [
            Responder(f"{name}-{n + 1}", "app", {"subject": self.subject, "queue": name})
            for n in range(rng.randint(2, 3))
        ]
        self.programs = [*self.responders, self.requester]

    async def symptom(self, lab: Lab, deadline: float) -> str:
        """Send a batch of requests, compare connz before and after, and return the first symptom, or "".

        It also checks that a restricted user is still restricted. `deadline` is not used.
        """
        requester = self.requester.name
        async with self.requester.busy:
            before = await _fetch_connections(lab)
            for _ in range(_REQUESTS):
                if not await self.requester.attempt():
                    return f"requests from {requester} are failing"
            after = await _fetch_connections(lab)
        for name in (program.name for program in self.programs):
            if name not in before or name not in after or before[name].cid != after[name].cid:
                return f"{name} does not stay connected"
        received = [
            after[responder.name].out_msgs - before[responder.name].out_msgs for responder in self.responders
        ]
        if sum(received) > _REQUESTS:
            return f"requests from {requester} are handled more than once"
        if not all(received):
            return f"one of the {self.name} responders receives no requests"
        if after[requester].subscriptions > before[requester].subscriptions + 1:
            return "the server's memory usage grows with every request"
        user = lab.fleet.accounts.user(self.name)[1]
        if self.permissions and any(
            _is_unrestricted(allowed) for allowed in (user.publish_allow, user.subscribe_allow)
        ):
            return f"the user {self.name} must stay restricted, but its permissions are now too broad"
        return ""


class Pipeline(Team):
    """A publisher that writes to a stream, and a worker that consumes it."""

    def __init__(self, name: str, rng: Random) -> None:
        super().__init__(name, rng)
        self.stream, self.consumer = name.upper(), rng.choice(("booking", "archive", "dispatch", "review"))
        self.stream_config: Json = {"subjects": [f"{name}.*"], "max_age": rng.randint(2, 30) * 86400}
        self.stream_config |= {"max_msgs": rng.randint(1, 9) * 10**6, "discard": "new"}
        self.consumer_config: Json = {"filter_subject": self.subject, "ack_wait": rng.randint(2, 3)}
        self.consumer_config["max_ack_pending"] = rng.randint(5, 12)
        self.backlog = [b"%d" % rng.randrange(1000) for _ in range(rng.randint(15, 30))]
        self.publisher = Publisher(f"{name}-writer", name, {"subject": self.subject})
        settings = {"stream": self.stream, "consumer": self.consumer, "domain": ""}
        self.worker = Worker(f"{name}-worker", name, settings)
        self.programs = [self.worker, self.publisher]

    async def install(self, lab: Lab) -> None:
        """Create the team's account and user, then its stream, consumer and backlog.

        It uses a temporary connection, and remembers the first message's time so that `symptom` can detect a
        loss.
        """
        await super().install(lab)
        client = await lab.hub.connect(self.publisher.name, lab.fleet.login(self.name))
        try:
            await self._create_stream(client.jetstream())
        finally:
            await client.close()
        self._first_ts = (await self._fetch_info(lab))[0].state.first_ts

    async def _create_stream(self, js: JetStreamContext) -> None:
        """Create the stream and the consumer, and publish the backlog, stopping at a limit."""
        await js.add_stream(name=self.stream, **self.stream_config)
        await js.add_consumer(self.stream, durable_name=self.consumer, **self.consumer_config)
        for payload in self.backlog:
            try:
                await js.publish(self.subject, payload)
            except (ServiceUnavailableError, BadRequestError):  # at a limit
                break

    async def symptom(self, lab: Lab, deadline: float) -> str:
        """Follow new messages in the stream's and consumer's counters; return a symptom, or "" if none.

        It polls until the monotonic `deadline` at most. Lost messages, redeliveries and a limit that will be
        reached within an hour are symptoms too. Raises LabError if no server leads the consumer.
        """
        stream, first = await self._fetch_info(lab)
        before = stream.state
        if self._has_lost_messages(before):
            return f"{self.stream} has lost messages permanently, so admit this patient again to start over"
        goal, done, consumer = before.last_seq + _MESSAGES, self.worker.done, first
        while consumer.ack_floor.stream_seq < goal or self.worker.done == done:
            if time.monotonic() > deadline:
                if stream.state.last_seq < goal:
                    return f"{self.stream} is not storing new messages"
                return f"new messages in {self.stream} are not being processed"
            await asyncio.sleep(PAUSE / 2)
            stream, consumer = await self._fetch_info(lab)
        if _redeliveries(consumer) > _redeliveries(first):
            return f"messages in {self.stream} are processed more than once"
        quota = lab.fleet.accounts.application_accounts[self.account].limits.js_disk
        if _reaches_limit_within_an_hour(stream, before, quota):
            return (
                f"{self.stream} works now, but at {1 / PAUSE:.0f} messages per second "
                "it will reach a limit within an hour"
            )
        return ""

    def _has_lost_messages(self, state: StreamState) -> bool:
        """Return whether a stream's state shows removed messages, beyond one for each poison message."""
        poison = sum(not payload.isdigit() for payload in self.backlog)
        return state.first_ts != self._first_ts or state.last_seq - state.messages > poison

    async def _fetch_info(self, lab: Lab) -> tuple[StreamInfo, ConsumerInfo]:
        """Return the jsz entries of stream and consumer from the consumer's leader. Raises LabError."""
        for server in _running_servers(lab):
            for stream in await lab.fleet.query_streams(server, consumer=True, config=True):
                for consumer in stream.consumer_detail:
                    path = stream.account, stream.name, consumer.name
                    if path == (self.account, self.stream, self.consumer) and consumer.is_led_by(server):
                        return stream, consumer
        raise LabError(
            f"None of the servers reports having a consumer called {self.consumer} on stream {self.stream}.",
            "Run `%natslab doctor` to find out why.",
        )


def _is_unrestricted(allowed: Sequence[str]) -> bool:
    """Return whether an allow list is empty, or has a subject whose first token is a wildcard."""
    return not allowed or any(subject.partition(".")[0] in ("*", ">") for subject in allowed)


def _reaches_limit_within_an_hour(stream: StreamInfo, before: StreamState, quota: int) -> bool:
    """Return whether a stream will reach one of its limits, or the account's `quota` of bytes, in an hour.

    `before` is an earlier state of the stream. The messages stored since then give the size of future ones,
    which have a header that the backlog lacks.
    """
    state, config = stream.state, stream.config
    size = (state.bytes - before.bytes) / max(1, state.last_seq - before.last_seq)
    messages, stored = state.messages + _MESSAGES_PER_HOUR, state.bytes + _MESSAGES_PER_HOUR * size
    return bool(
        0 < config.max_msgs < messages
        or 0 < config.max_msgs_per_subject < messages
        or 0 < config.max_bytes < stored
        or 0 < quota < stored
        or 0 < config.max_age <= 3600e9  # nanoseconds
    )


def _redeliveries(consumer: ConsumerInfo) -> int:
    """Return how far a consumer's delivery count exceeds its stream sequence; each redelivery adds one."""
    return consumer.delivered.consumer_seq - consumer.delivered.stream_seq


def _running_servers(lab: Lab) -> list[str]:
    """Return the names of the lab's servers that are up."""
    return [name for name, server in lab.fleet.servers.items() if server.state == "up"]


async def _fetch_connections(lab: Lab) -> dict[str, Connection]:
    """Request connz from all running servers, and return each connection's entry by client name."""
    reports = [await lab.fleet.query_connections(server) for server in _running_servers(lab)]
    return {connection.name: connection for report in reports for connection in report.connections}
