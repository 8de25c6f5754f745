"""What a patient is made of: services and pipelines. Each is drawn healthy, and can be examined."""

from __future__ import annotations

import asyncio
import time
from abc import ABC, abstractmethod
from random import Random
from typing import TYPE_CHECKING, Any

from nats.js import JetStreamContext
from nats.js.errors import BadRequestError, ServiceUnavailableError

from natslab.errors import LabError
from natslab.exercises.clinic.programs import PAUSE, Program, Publisher, Requester, Responder, Worker
from natslab.servers.config.server import LEARNER, Export

if TYPE_CHECKING:
    from natslab.lab import Lab

_REQUESTS = 24  # so many that chance does not spare one member of a queue group
_MESSAGES = 3
_HOUR = 3600 / PAUSE  # messages
_REGIONS = ("north", "south", "east", "west")

Json = dict[str, Any]


class Team(ABC):
    """Programs that work together, with a user of the team's name."""

    programs: list[Program]

    def __init__(self, name: str, chance: Random) -> None:
        self.name = name
        self.subject = f"{name}.{chance.choice(_REGIONS)}"
        self.other_subject = chance.choice([s for r in _REGIONS if (s := f"{name}.{r}") != self.subject])
        self.account = LEARNER
        self.limits: dict[str, int] = {}
        self.exports: list[Export] = []
        #: None: the servers do not know its user.
        self.permissions: Json | None = {}

    def move_out(self, **limits: int) -> None:
        """Give it an account of its own."""
        self.account, self.limits, self.permissions = self.name.upper(), limits, {}
        for program in self.programs:
            program.user = self.name

    async def install(self, lab: Lab) -> None:
        """Make on the servers what its programs need."""
        accounts = lab.fleet.accounts
        if self.account != LEARNER:
            await accounts.add(self.account, jetstream=isinstance(self, Pipeline), **self.limits)
        for export in self.exports:
            await accounts.add_export(self.account, export)
        if self.permissions is not None:
            await accounts.add_user(self.name, self.account, **self.permissions)

    @abstractmethod
    async def symptom(self, lab: Lab, end: float) -> str:
        """What is wrong, without its cause, or "". It may watch until `end` on the monotonic clock."""


class Service(Team):
    """One program asks, and a queue group answers."""

    def __init__(self, name: str, chance: Random) -> None:
        super().__init__(name, chance)
        self.permissions = {"pub_allow": [f"{name}.>"], "sub_allow": ["_INBOX.>"]}
        self.requester = Requester(f"{name}-{chance.choice(('web', 'app'))}", name, {"subject": self.subject})
        self.responders = [
            Responder(f"{name}-{n + 1}", "app", {"subject": self.subject, "queue": name})
            for n in range(chance.randint(2, 3))
        ]
        self.programs = [*self.responders, self.requester]

    async def symptom(self, lab: Lab, end: float) -> str:
        """Lets the requester ask, and compares the servers' connection reports before and after."""
        asker = self.requester.name
        async with self.requester.busy:
            before = await _connections(lab)
            for _ in range(_REQUESTS):
                if not await self.requester.attempt():
                    return f"requests of {asker} fail"
            after = await _connections(lab)
        for name in (program.name for program in self.programs):
            if name not in before or before[name]["cid"] != after.get(name, {}).get("cid"):
                return f"{name} does not stay connected"
        got = [after[one.name]["out_msgs"] - before[one.name]["out_msgs"] for one in self.responders]
        if sum(got) > _REQUESTS:
            return f"requests of {asker} are carried out more than once"
        if not all(got):
            return f"a program of {self.name} gets no work"
        if after[asker]["subscriptions"] > before[asker]["subscriptions"] + 1:
            return "the server needs more memory with each request"
        user = lab.fleet.accounts.user(self.name)[1]
        if self.permissions and any(
            not may or ">" in may for may in (user.publish_allow, user.subscribe_allow)
        ):
            return f"the user {self.name} was restricted, and may now publish or subscribe to everything"
        return ""


class Pipeline(Team):
    """One program writes to a stream, and one works through it."""

    def __init__(self, name: str, chance: Random) -> None:
        super().__init__(name, chance)
        self.stream, self.consumer = name.upper(), chance.choice(("booking", "archive", "dispatch", "review"))
        self.stream_config: Json = {"subjects": [f"{name}.*"], "max_age": chance.randint(2, 30) * 86400}
        self.stream_config |= {"max_msgs": chance.randint(1, 9) * 10**6, "discard": "new"}
        self.consumer_config: Json = {"filter_subject": self.subject, "ack_wait": chance.randint(2, 3)}
        self.consumer_config["max_ack_pending"] = chance.randint(5, 12)
        self.backlog = [b"%d" % chance.randrange(1000) for _ in range(chance.randint(15, 30))]
        self.publisher = Publisher(f"{name}-writer", name, {"subject": self.subject})
        reads = {"stream": self.stream, "consumer": self.consumer, "domain": ""}
        self.worker = Worker(f"{name}-worker", name, reads)
        self.programs = [self.worker, self.publisher]

    async def install(self, lab: Lab) -> None:
        """Also stream, consumer and backlog."""
        await super().install(lab)
        client = await lab.hub.connect(self.publisher.name, lab.fleet.login(self.name))
        try:
            await self._fill(client.jetstream())
        finally:
            await client.close()
        self._since = (await self._report(lab))[0]["state"]["first_ts"]

    async def _fill(self, js: JetStreamContext) -> None:
        await js.add_stream(name=self.stream, **self.stream_config)
        await js.add_consumer(self.stream, durable_name=self.consumer, **self.consumer_config)
        for payload in self.backlog:
            try:
                await js.publish(self.subject, payload)
            except (ServiceUnavailableError, BadRequestError):  # at a limit
                break

    async def symptom(self, lab: Lab, end: float) -> str:
        """Follows new messages through the counters of stream and consumer."""
        stream, first = await self._report(lab)
        if stream["state"]["first_ts"] != self._since:
            return f"{self.stream} has lost messages for good, so admit this patient again"
        goal, done, now = stream["state"]["last_seq"] + _MESSAGES, self.worker.done, first
        while now["ack_floor"]["stream_seq"] < goal or self.worker.done == done:
            if time.monotonic() > end:
                if stream["state"]["last_seq"] < goal:
                    return f"{self.stream} gets no new messages"
                return f"new messages of {self.stream} are not done"
            await asyncio.sleep(PAUSE / 2)
            stream, now = await self._report(lab)
        if _redeliveries(now) > _redeliveries(first):
            return f"messages of {self.stream} are done more than once"
        state, quota = stream["state"], lab.fleet.accounts.tenants[self.account].limits.js_disk
        soon = state["messages"] + _HOUR
        if 0 < stream["config"]["max_msgs"] < soon or 0 < quota < soon * state["bytes"] / state["messages"]:
            return f"{self.stream} works, but at {1 / PAUSE:.0f} messages a second not for another hour"
        return ""

    async def _report(self, lab: Lab) -> tuple[Json, Json]:
        """Stream and consumer, as the consumer's leader has them. Raises LabError."""
        for server in _up(lab):
            said = await lab.fleet.ask(server, "jsz", accounts=True, streams=True, consumer=True, config=True)
            own = (one for one in said.get("account_details") or [] if one["name"] == self.account)
            for stream in (stream for one in own for stream in one.get("stream_detail") or []):
                for one in stream.get("consumer_detail") or []:
                    leads = one.get("cluster", {"leader": server}).get("leader") == server
                    if leads and (stream["name"], one["name"]) == (self.stream, self.consumer):
                        return stream, one
        raise LabError(f"No server answers for {self.consumer} of {self.stream}.", "See: %natslab doctor")


def _redeliveries(consumer: Json) -> int:
    return int(consumer["delivered"]["consumer_seq"] - consumer["delivered"]["stream_seq"])


def _up(lab: Lab) -> list[str]:
    return [name for name, server in lab.fleet.servers.items() if server.state == "up"]


async def _connections(lab: Lab) -> dict[str, Json]:
    reports = [await lab.fleet.ask(server, "connz") for server in _up(lab)]
    return {one.get("name", ""): one for report in reports for one in report.get("connections") or []}
