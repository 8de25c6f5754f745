"""Trying permissions on a real server of their own, where a publish that is allowed reaches nobody."""

from __future__ import annotations

import contextlib
import secrets
from collections.abc import AsyncIterator, Mapping, Sequence

from natslab._util.subjects import example
from natslab.clients.connection import Plain
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config import syntax
from natslab.servers.config.topology import single
from natslab.tape.permissions import INBOX, Matrix, Outcome, Permissions, Right


class Trial:
    """A connection with the permissions that are tried, and one without any limits that can ask it."""

    def __init__(self, permissions: Permissions, client: Plain, asker: Plain) -> None:
        self._permissions = permissions
        self._client = client
        self._asker = asker
        self._refusals: list[str] = []
        client.refused.add(lambda _, said: self._refusals.append(said))

    async def refusal(self, *rights: Right) -> str:
        """Do all this; the server's words for something that it refused, or ""."""
        client = self._client
        self._refusals.clear()
        for right in rights:
            if right.operation == "publish":
                await client.publish(right.subject)
            else:
                await (await client.subscribe(right.subject, right.queue)).unsubscribe()
        await _processed(client)
        return next(iter(self._refusals), "")

    async def answers(self, reply: str, count: int = 1) -> bool:
        """Whether it may publish there so often after it was asked to."""
        for entry in self._permissions.subscribe.allow or ("request",):
            heard = Right.of("subscribe", entry)
            subject = example(heard.subject)
            sub = await self._client.subscribe(subject, example(heard.queue))
            await _processed(self._client)
            await self._asker.publish(subject, reply=reply)
            await _processed(self._asker)
            await sub.unsubscribe()
            if not await self.refusal(*[Right("publish", reply)] * count):
                return True
        return False

    async def outcomes(self, entry: str) -> tuple[Outcome, Outcome]:
        """Of a publish and of a subscription."""
        right = Right.of("subscribe", entry)
        publish: Outcome = "allowed"
        if await self.refusal(Right("publish", right.subject)):
            answers = entry.startswith(INBOX) and await self.answers(example(right.subject))
            publish = "answer" if answers and self._permissions.responses else "refused"
        return publish, "refused" if await self.refusal(right) else "allowed"


async def _processed(client: Plain) -> None:
    for _ in range(2):  # the first PING overtakes what is still buffered
        await client.flush()


async def _expected(error: Exception) -> None:
    """In place of nats-py's log."""


@contextlib.asynccontextmanager
async def trials(candidates: Sequence[Permissions]) -> AsyncIterator[list[Trial]]:
    """One for each. Raises ServerError when no server starts."""
    async with contextlib.AsyncExitStack() as stack:
        fleet = await Fleet.start(single())
        stack.push_async_callback(fleet.stop)
        (server,) = fleet.servers.values()
        password = secrets.token_hex(16)
        users = [
            {"user": f"u{n}", "password": password, "permissions": one.settings()}
            for n, one in enumerate([Permissions(), *candidates])
        ]
        settings = server.settings
        settings["accounts"]["TRIAL"] = {"users": users}
        await server.reload(syntax.dumps(settings))
        asker, *clients = (Plain() for _ in users)
        for n, client in enumerate([asker, *clients]):
            login = {**fleet.login(), "user": f"u{n}", "password": password}
            await client.connect(**login, error_cb=_expected, allow_reconnect=False)
            stack.push_async_callback(client.close)
        yield [Trial(one, client, asker) for one, client in zip(candidates, clients, strict=True)]


async def matrix(users: Mapping[str, Permissions], subjects: Sequence[str]) -> Matrix:
    """Let each user publish and subscribe to each subject."""
    outcomes = {}
    async with trials(list(users.values())) as made:
        for name, trial in zip(users, made, strict=True):
            outcomes[name] = {subject: await trial.outcomes(subject) for subject in subjects}
    return Matrix(dict(users), list(subjects), outcomes)
