"""Move the lab's built-in users to aliases when a user's configuration reuses their names."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterable
from typing import TYPE_CHECKING

from nats.aio.client import Client

from natslab.servers.cluster import rollout
from natslab.servers.config import overlay

if TYPE_CHECKING:
    from natslab.servers.cluster.fleet import Fleet

_RECONNECT_TIMEOUT = 5.0  # seconds


def find_needed(fleet: Fleet) -> set[str]:
    """Return the names of the built-in users that any server's overlay redefines."""
    return set().union(*(overlay.taken_names(server.overlay) for server in fleet.servers.values()))


async def switch(fleet: Fleet, roles: set[str], clients: Iterable[Client]) -> None:
    """Make exactly these built-in users log in under an alias, on every server. Raises ServerError.

    A server permanently closes the connections of a user that it no longer has. So the new name is added
    first, then natslab's connections and `clients` reconnect with it, and the old name is removed last. The
    stored logins and the clients' options are changed in place. Waits up to 5 s for the reconnects, then
    continues. Users with nkeys or JWTs are skipped.
    """
    accounts = fleet.accounts
    roles = {role for role in roles if "user" in accounts.login(role)}  # nkeys have no names
    before = accounts.aliases
    if roles == before or fleet.topology.imported:  # there the lab's users always have their aliases
        return
    rollout.check_servers(fleet, fleet.operator)
    await accounts.set_aliases(before | roles)
    connections = [*fleet.connections.clients, *clients]
    moved = []
    for role in roles ^ before:
        login = accounts.login(role)
        old = login["user"], login["password"]
        login["user"] = overlay.ALIAS_PREFIX + role if role in roles else role
        for client in connections:
            if (client.options.get("user"), client.options.get("password")) == old:
                client.options |= {key: value for key, value in fleet.login(role).items() if key != "servers"}
                if client.is_connected:
                    moved.append(client)
                    await client.force_reconnect()
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(_RECONNECT_TIMEOUT):
            while not all(client.is_connected or client.is_closed for client in moved):
                await asyncio.sleep(0.01)
    await accounts.set_aliases(roles)
