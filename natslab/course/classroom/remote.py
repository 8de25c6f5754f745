"""Connect to a class on a NATS server or cluster that the teacher provides."""

from __future__ import annotations

import contextlib
import ipaddress
import random
import ssl
from pathlib import Path
from typing import Any

import msgspec
import nats.errors

from natslab.clients import external, nats_py
from natslab.clients.address import Address, parse_addresses
from natslab.clients.connection import format_error
from natslab.clients.tls import client_context
from natslab.clients.tls_errors import handshake_error
from natslab.course.classroom.credentials import learner_seed
from natslab.course.classroom.protocol import FROM_LEARNERS, FROM_TEACHER, Heartbeat
from natslab.course.classroom.ticket import Ticket
from natslab.errors import ClientError, CommandError, LabError, NatslabError

MAX_SERVERS = 9
_CONNECT_TIMEOUT = 5.0  # seconds for each server
# A server that vanishes without closing its connections is given up after three intervals.
_PINGS = {"ping_interval": 2, "max_outstanding_pings": 2}
_CONFIG_HINT = "To write a configuration for the server, run: %natslab class config FOLDER --server URL"


def is_loopback(host: str) -> bool:
    """Return whether `host` is "localhost" or a loopback address. No name is resolved."""
    with contextlib.suppress(ValueError):
        return ipaddress.ip_address(host).is_loopback
    return host.lower() == "localhost"


def parse_servers(urls: str) -> list[Address]:
    """Return the addresses of a class's servers. Raises NatslabError unless they all use TLS."""
    addresses = parse_addresses(urls)
    if any(address.userinfo for address in addresses):
        raise CommandError(
            "The URL of a class's server cannot contain credentials, because all learners see it.",
            f"Remove them: a class logs in with nkeys. {_CONFIG_HINT}",
        )
    if not addresses[0].secure:
        raise CommandError(
            f"{addresses[0].url} does not use TLS, so others could read the class's names and votes.",
            "Use a URL that begins with wss:// or tls://.",
        )
    if len(addresses) > MAX_SERVERS:
        raise CommandError(f"A class can use at most {MAX_SERVERS} servers.", "List fewer URLs.")
    return addresses


class RemoteServers:
    """The servers that a ticket names."""

    def __init__(self, ticket: Ticket) -> None:
        self._ticket = ticket
        self._tls: ssl.SSLContext | None = None
        self._previous: Address | None = None  # the server of the last connection

    async def connect(self, *, as_teacher: bool) -> external.ExternalClient:
        """Connect to one of the servers, chosen at random, and return a client that does not reconnect.

        If none accepts the connection, raises the NatslabError of one that was at least reachable.
        """
        ticket = self._ticket
        seed = ticket.seed if as_teacher else learner_seed(ticket.code)
        self._tls = self._tls or client_context(Path(ticket.ca) if ticket.ca else None)
        options: dict[str, Any] = {"tls": self._tls, "no_echo": True, **_PINGS}
        addresses = parse_servers(ticket.servers)
        random.shuffle(addresses)
        errors = []
        # The server that was just lost comes last: if it has vanished, trying it takes the whole timeout.
        for address in sorted(addresses, key=lambda address: address == self._previous):
            try:
                client = await external.connect(
                    [address],
                    external.Credentials(seed=seed),
                    timeout=_CONNECT_TIMEOUT,
                    name=f"natslab {'teacher' if as_teacher else 'learner'}",
                    **options,
                )
            except Exception as error:
                errors.append(self._explain(error, address))
            else:
                self._previous = address
                return client
        raise min(errors, key=lambda error: isinstance(error, LabError))

    def _explain(self, error: Exception, address: Address) -> NatslabError:
        """Return the error to show for a failed connection: a LabError if the server was not reached."""
        if isinstance(error, nats_py.Unsupported):
            return error
        if isinstance(error, ImportError):
            return ClientError(
                f"{address.url} is a WebSocket address, which requires the aiohttp package.",
                "Run `%pip install aiohttp`, and then restart the kernel.",
            )
        # aiohttp wraps the error of a failed TLS handshake.
        cause = error.__cause__ if isinstance(error.__cause__, ssl.SSLError) else error
        if tls_error := handshake_error(getattr(error, "certificate_error", cause), address.url):
            return tls_error
        if "authorization violation" in str(error).lower():
            if self._ticket.is_teacher:
                return ClientError(
                    f"{address.url} was not configured for this teacher's key.",
                    f"If you have another key, pass it with --nkey FILE. {_CONFIG_HINT}",
                )
            return ClientError(
                f"The class at {address.url} rejected your join code.",
                "Check that your code matches the one in the join command shown in the teacher's notebook.",
            )
        error = getattr(error, "os_error", error)  # aiohttp's own text includes the repr of the TLS context
        reason = "no response" if isinstance(error, TimeoutError) else format_error(error)[:200].rstrip(".")
        return LabError(
            f"Cannot connect to the class server at {address.url}: {reason}.",
            "Check the URL, and that the server is running. From Binder, use wss:// on port 443.",
        )

    async def check_permissions(self) -> None:
        """Log in as a learner, and raise LabError unless the server keeps learners apart.

        The only message that it tries to publish is a heartbeat, which has no effect on a class.
        """
        client = await self.connect(as_teacher=False)
        violations: list[str] = []
        client.refused.add(lambda _, message: violations.append(message))
        try:
            await client.subscribe(FROM_LEARNERS)
            await client.publish(FROM_TEACHER, msgspec.json.encode(Heartbeat()))
            # flush() sends its PING ahead of the commands that are still buffered.
            for _ in range(2):
                await client.flush(int(_CONNECT_TIMEOUT))
        except (OSError, nats.errors.Error) as error:
            raise LabError(
                f"The class server stopped responding: {format_error(error)}.", "Run the command again."
            ) from None
        finally:
            await client.close()
        for subject, ability in ((FROM_LEARNERS, "read each other's votes"), (FROM_TEACHER, "push faults")):
            if not any(subject in violation for violation in violations):
                raise LabError(f"This server would allow learners to {ability}.", _CONFIG_HINT)
