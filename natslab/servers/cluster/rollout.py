"""Rollout: how changed accounts reach the servers. By a reload, or in operator mode by a push."""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
import json
from collections.abc import Sequence
from typing import TYPE_CHECKING

from natslab._util.text import size
from natslab.errors import ServerError
from natslab.servers.config.server import Account

if TYPE_CHECKING:
    from natslab.servers.cluster.operator import LabOperator
    from natslab.servers.cluster.server_group import ServerGroup
    from natslab.servers.process.server import Server

_JOINED = 3.0  # seconds in which a leafnode has connected a new account


def running(fleet: ServerGroup) -> list[Server]:
    """The servers that can be told now."""
    return [server for server in fleet.servers.values() if server.state == "up"]


def check(fleet: ServerGroup, operator: LabOperator | None) -> None:
    """Raise ServerError when a server would miss a change. One that is down gets it when it starts."""
    for server in fleet.servers.values():
        if server.state not in ("up", "down") or (operator and not running(fleet)):
            verb = "thaw" if server.state == "frozen" else "restart"
            raise ServerError(
                f"Server {server.name} is {server.state} and would miss the change.",
                f"First: %natslab {verb} {server.name}",
            )
        if server.own_text and not operator:
            raise ServerError(
                f"Server {server.name} runs a configuration that you wrote, which this would replace.",
                "Make the change there, with %%natslab reload.",
            )


async def check_quotas(fleet: ServerGroup, accounts: Sequence[Account]) -> None:
    """Raise ServerError for more than a server outside a cluster has.

    It would take the reload without an error, and leave accounts without JetStream (measured).
    """
    for server in (one for one in fleet.servers.values() if not one.config.cluster):
        said = (await fleet.ask(server.name, "jsz")).get("config", {}) if server.state == "up" else {}
        for what, has in (
            ("disk", said.get("max_storage", server.config.max_file)),
            ("memory", said.get("max_memory", server.config.max_mem)),
        ):
            wanted = sum(max(0, getattr(one.limits, f"js_{what}")) for one in accounts if one.jetstream)
            if wanted > has:
                raise ServerError(
                    f"The quotas add up to {size(wanted)} of {what}, and {server.name} has {size(has)}.",
                    f"Give a smaller --js-{what}.",
                )


async def push(
    fleet: ServerGroup, operator: LabOperator, before: Sequence[Account], now: Sequence[Account]
) -> None:
    """Sign the changed accounts, push them, and disconnect changed users. Raises ServerError."""
    for subject, token in operator.update(before, now):
        for server in running(fleet):
            await _request(fleet, server, subject, token)
    # Permissions are in the user's JWT, which a client shows when it connects.
    had = {user.name: user for account in before for user in account.users}
    for user in (user for account in now for user in account.users if had.get(user.name, user) != user):
        for server in running(fleet):
            await _kick(fleet, server, user.name)


async def reload(fleet: ServerGroup, account_count: int) -> None:
    """Reload each server whose accounts differ, and wait until leafnodes have a connection per account."""
    for name, wanted in fleet.configs().items():
        server = fleet.servers[name]
        config = dataclasses.replace(server.config, accounts=wanted.accounts, remote=wanted.remote)
        if server.state != "up":
            server.config = config
        elif config != server.config:
            joined = config.remote != server.config.remote and await _leafs(fleet, name)
            await server.reload(config)
            with contextlib.suppress(TimeoutError):  # it goes on trying
                async with asyncio.timeout(_JOINED):
                    while joined and await _leafs(fleet, name) < account_count:
                        await asyncio.sleep(0.01)


async def _leafs(fleet: ServerGroup, name: str) -> int:
    return len((await fleet.ask(name, "leafz")).get("leafs") or [])


async def _kick(fleet: ServerGroup, server: Server, user: str) -> None:
    for one in (await fleet.ask(server.name, "connz", auth=True)).get("connections") or []:
        if one.get("authorized_user") == user:
            with contextlib.suppress(ServerError):  # it has gone by itself
                body = json.dumps({"cid": one["cid"]})
                await _request(fleet, server, f"$SYS.REQ.SERVER.{server.id}.KICK", body)


async def _request(fleet: ServerGroup, server: Server, subject: str, body: str) -> None:
    answer = await fleet.own.request(await fleet.system(server.name), subject, body.encode(), server.name)
    if error := answer.get("error"):
        said = error.get("description", error)
        raise ServerError(f"Server {server.name} refused the change: {said}.", "Nothing has changed.")
