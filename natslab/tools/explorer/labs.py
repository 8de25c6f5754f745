"""Supply each run with a new lab, which was started during the previous run."""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
from collections.abc import AsyncIterator
from typing import TYPE_CHECKING

from natslab.runtime.lab import Lab
from natslab.servers.config.server import TRACES, User
from natslab.servers.config.topology import Topology, single
from natslab.servers.programs.proxy import IdleProxy

if TYPE_CHECKING:
    from natslab.operations.deployment.importing.importer import Files

_Opening = asyncio.Task[tuple[Lab, contextlib.AsyncExitStack]]
_USER_PREFIX = "natslab-explore-"


def import_topology(files: Files, *, ignore_external: bool) -> Topology:
    """Return the servers that a user's files define, with an unrestricted user in each of their accounts.

    Raises LabError if the files cannot make a lab.
    """
    from natslab.operations.deployment.importing.importer import (
        import_files,  # other explorations do not need it
    )

    topology = import_files(files, single(), ignore_external=ignore_external)
    accounts = tuple(
        account
        if account.name in topology.internal_accounts
        else dataclasses.replace(
            account, users=(*account.users, User(f"{_USER_PREFIX}{n}", "", subscribe_deny=(TRACES,)))
        )
        for n, account in enumerate(topology.accounts, 1)
    )
    return dataclasses.replace(topology, accounts=accounts)


def find_unrestricted_users(lab: Lab, user: str) -> list[str]:
    """Return an unrestricted user of each account, beginning with that of `user`. Raises LabError."""
    own, users = lab.fleet.accounts.user(user)[0], lab.fleet.accounts.users
    added = [name for name in users if name.startswith(_USER_PREFIX)]
    return sorted(added, key=lambda name: users[name][0] != own) or ["app"]


class LabSupply:
    """Labs of `servers`, each with its client proxy running. Use it on natslab's loop.

    A proxy's process passes from one lab to the next, because its start costs more than a server's.
    """

    def __init__(self, servers: int | Topology) -> None:
        self._servers = servers
        self._next: _Opening | None = None
        self._proxies: list[IdleProxy] = []

    async def _open(self) -> tuple[Lab, contextlib.AsyncExitStack]:
        """Start a lab, and return it with the stack that stops it."""
        async with contextlib.AsyncExitStack() as stack:
            lab = await stack.enter_async_context(Lab.temporary(self._servers, "explore"))
            return lab, stack.pop_all()

    @contextlib.asynccontextmanager
    async def take(self) -> AsyncIterator[Lab]:
        """Yield an unused lab and stop it afterwards; start the next one meanwhile."""
        opening, self._next = self._next or asyncio.ensure_future(self._open()), None
        try:
            lab, _ = await opening
            self._next = self._next or asyncio.ensure_future(self._open())
            programs = lab.program_manager
            await programs.proxy.start_from(self._proxies)
            yield lab
            await programs.remove_all()
            await programs.proxy.return_to(self._proxies)
        finally:
            await _discard(opening)

    async def close(self) -> None:
        """Stop the lab that no run has taken, and the idle proxies."""
        for proxy in self._proxies:
            proxy.connection.close()
        if self._next is not None:
            await _discard(self._next)
        await asyncio.gather(*(proxy.exited.wait() for proxy in self._proxies))


async def _discard(opening: _Opening) -> None:
    """Stop a lab, whether it has started or is still starting."""
    opening.cancel()
    await asyncio.wait([opening])
    if not opening.cancelled() and opening.exception() is None:
        await opening.result()[1].aclose()
