"""Test whether the addresses in a server list lead to one system.

Names prove nothing: two unconnected clusters can share one, and a supercluster has several. So natslab
subscribes to an inbox at each other address, and has its own server reply there. That needs no permission
beyond those of a read-only user.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Awaitable, Callable, Mapping

import nats.errors
from nats.aio.client import Client

from natslab.clients import nats_py
from natslab.errors import NatslabError
from natslab.operations.doctor.reports import Endpoint, PollResult
from natslab.operations.survey.observer import Observer
from natslab.operations.survey.user_info import USER_INFO

RETEST_AFTER = 300.0  # seconds; an address that was found to be separate is tested in every poll
_ATTEMPTS, _ATTEMPT_TIMEOUT = 4, 0.25  # the subscription needs time to reach the other servers

#: URL without credentials -> a function that opens a connection to that address alone.
Connectors = Mapping[str, Callable[[], Awaitable[Client]]]


class AddressProbe:
    """Compares each address of a server list with the server that `observer` is connected to."""

    def __init__(self, observer: Observer, connectors: Connectors) -> None:
        self._observer, self._connectors = observer, connectors
        self._results: dict[str, Endpoint | None] = {}  # None: it could not be tested
        self._tested_from, self._tested_at = "", float("-inf")

    async def collect(self, poll: PollResult) -> None:
        """Fill `poll.endpoints`, and note the addresses that could not be tested in `poll.unchecked`.

        Opens a short-lived connection to each address that is due. Does nothing for a single address.
        """
        client = self._observer.client
        if len(self._connectors) < 2 or not client.is_connected:
            return
        own = describe_endpoint(client, linked=True)
        if own.id != self._tested_from or time.monotonic() - self._tested_at > RETEST_AFTER:
            self._results, self._tested_from, self._tested_at = {own.url: own}, own.id, time.monotonic()
        settled = {url for url, result in self._results.items() if result is None or result.linked}
        due = [url for url in self._connectors if url not in settled]
        self._results |= zip(due, await asyncio.gather(*map(self._test, due)), strict=True)
        poll.endpoints = [result for result in self._results.values() if result]
        poll.unchecked += [
            f"the address {url}, which could not be reached with these credentials"
            for url, result in self._results.items()
            if result is None
        ]

    async def _test(self, url: str) -> Endpoint | None:
        """Connect to an address and return its Endpoint; None if the test is impossible or fails."""
        observer = self._observer
        if not (observer.account and observer.may(USER_INFO)):  # its own server would not reply
            return None
        try:
            client = await self._connectors[url]()
            try:
                same = nats_py.server_info(client).get("server_id") == observer.info.get("server_id")
                return describe_endpoint(client, linked=same or await self._receives_replies(client))
            finally:
                await client.close()
        except (OSError, EOFError, nats.errors.Error, NatslabError):
            return None

    async def _receives_replies(self, client: Client) -> bool:
        """Return whether `client` receives the reply to a request that the observer sends.

        Raises the client's error if the server refused its subscription.
        """
        inbox = await client.subscribe(client.new_inbox())
        for _ in range(_ATTEMPTS):
            await client.flush()
            await self._observer.client.publish(USER_INFO, reply=inbox.subject)
            with contextlib.suppress(nats.errors.TimeoutError):
                await inbox.next_msg(_ATTEMPT_TIMEOUT)
                return True
        if client.last_error:
            raise client.last_error
        return False


def describe_endpoint(client: Client, *, linked: bool) -> Endpoint:
    """Return the Endpoint of the server that a client is connected to."""
    info, url = nats_py.server_info(client), client.connected_url
    address = f"{url.scheme}://{url.netloc.rpartition('@')[2]}{url.path}" if url else ""
    id_, name, cluster = (str(info.get(field, "")) for field in ("server_id", "server_name", "cluster"))
    return Endpoint(address, id_, name, cluster, linked)


def compare_logins(system: Observer, account: Observer, poll: PollResult) -> None:
    """Add both observers' servers to `poll.endpoints` if the system account cannot see the account's.

    Does nothing if there are leafnodes, which may have a system account of their own.
    """
    if not (poll.varz and account.client.is_connected) or account.info.get("ldm"):
        return
    ids = {server.get("id") for server in (*poll.servers.values(), *poll.silent.values())}
    if account.info.get("server_id") not in ids and not any(v.get("leafnodes") for v in poll.varz.values()):
        poll.endpoints = [
            describe_endpoint(system.client, linked=True),
            describe_endpoint(account.client, linked=False),
        ]
