"""Test permissions on a temporary server, where an allowed publish reaches no real subscriber."""

from __future__ import annotations

import contextlib
import secrets
from collections.abc import AsyncIterator, Mapping, Sequence

from natslab._util.subjects import example
from natslab.clients.connection import BaseClient
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config import syntax
from natslab.servers.config.topology import single
from natslab.tape.permissions import INBOX, Matrix, Outcome, Permissions, Right


class Trial:
    """A connection with the permissions under test, and an unrestricted one that can send it requests."""

    def __init__(self, permissions: Permissions, client: BaseClient, requester: BaseClient) -> None:
        """Store both connections, and start collecting the permissions violations that `client` receives."""
        self._permissions = permissions
        self._client = client
        self._requester = requester
        self._refusals: list[str] = []
        client.refused.add(lambda _, error: self._refusals.append(error))

    async def first_refusal(self, *rights: Right) -> str:
        """Publish or subscribe for each right, and return the server's first error text; "" if all pass.

        Earlier refusals are cleared, and each subscription is ended at once.
        """
        client = self._client
        self._refusals.clear()
        for right in rights:
            if right.operation == "publish":
                await client.publish(right.subject)
            else:
                await (await client.subscribe(right.subject, right.queue)).unsubscribe()
        await _sync(client)
        return next(iter(self._refusals), "")

    async def can_reply(self, reply: str, count: int = 1) -> bool:
        """Send the client a request, and return whether it may then publish `count` times to `reply`.

        Each subject in its subscribe allow list is tried, with a temporary subscription, until one works.
        """
        for entry in self._permissions.subscribe.allow or ("request",):
            right = Right.of("subscribe", entry)
            subject = example(right.subject)
            sub = await self._client.subscribe(subject, example(right.queue))
            await _sync(self._client)
            await self._requester.publish(subject, reply=reply)
            await _sync(self._requester)
            await sub.unsubscribe()
            if not await self.first_refusal(*[Right("publish", reply)] * count):
                return True
        return False

    async def outcomes(self, entry: str) -> tuple[Outcome, Outcome]:
        """Try a subject entry, and return (publish outcome, subscribe outcome).

        Each is "allowed" or "refused"; a publish is "answer" if it is allowed only as a reply.
        """
        right = Right.of("subscribe", entry)
        publish: Outcome = "allowed"
        if await self.first_refusal(Right("publish", right.subject)):
            as_reply = entry.startswith(INBOX) and await self.can_reply(example(right.subject))
            publish = "answer" if as_reply and self._permissions.responses else "refused"
        return publish, "refused" if await self.first_refusal(right) else "allowed"


async def _sync(client: BaseClient) -> None:
    """Wait until the server has processed everything that the client has sent."""
    for _ in range(2):  # the first PING overtakes what is still buffered
        await client.flush()


async def _ignore_error(error: Exception) -> None:
    """Ignore a client error, so that nats-py does not log the expected violations."""


@contextlib.asynccontextmanager
async def open_trials(candidates: Sequence[Permissions]) -> AsyncIterator[list[Trial]]:
    """Start a temporary server, yield one Trial for each set of permissions, and stop it on exit.

    Raises ServerError if the server does not start.
    """
    async with contextlib.AsyncExitStack() as stack:
        fleet = await Fleet.start(single())
        stack.push_async_callback(fleet.stop)
        (server,) = fleet.servers.values()
        password = secrets.token_hex(16)
        users = [
            {"user": f"u{n}", "password": password, "permissions": permissions.settings()}
            for n, permissions in enumerate([Permissions(), *candidates])
        ]
        settings = server.settings
        settings["accounts"]["TRIAL"] = {"users": users}
        await server.reload(syntax.dumps(settings))
        requester, *clients = (BaseClient() for _ in users)
        for n, client in enumerate([requester, *clients]):
            login = {**fleet.login(), "user": f"u{n}", "password": password}
            await client.connect(**login, error_cb=_ignore_error, allow_reconnect=False)
            stack.push_async_callback(client.close)
        yield [
            Trial(permissions, client, requester)
            for permissions, client in zip(candidates, clients, strict=True)
        ]


async def run_matrix(users: Mapping[str, Permissions], subjects: Sequence[str]) -> Matrix:
    """Let each user publish and subscribe to each subject on a temporary server; return the outcomes."""
    outcomes = {}
    async with open_trials(list(users.values())) as sessions:
        for name, trial in zip(users, sessions, strict=True):
            outcomes[name] = {subject: await trial.outcomes(subject) for subject in subjects}
    return Matrix(dict(users), list(subjects), outcomes)
