"""Supply each run with a new lab, which was started during the previous run."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator

from natslab.lab import Lab

_Opening = asyncio.Task[tuple[Lab, contextlib.AsyncExitStack]]


class LabSupply:
    """Labs of `servers` servers, each with its client proxy running. Use it on natslab's loop."""

    def __init__(self, servers: int) -> None:
        self._servers = servers
        self._next: _Opening | None = None

    async def _open(self) -> tuple[Lab, contextlib.AsyncExitStack]:
        """Start a lab and its proxy, and return the lab with the stack that stops it."""
        async with contextlib.AsyncExitStack() as stack:
            lab = await stack.enter_async_context(Lab.temporary(self._servers, "explore"))
            await lab.program_manager.proxy.start()
            return lab, stack.pop_all()

    @contextlib.asynccontextmanager
    async def take(self) -> AsyncIterator[Lab]:
        """Yield an unused lab and stop it afterwards; start the next one meanwhile."""
        opening, self._next = self._next or asyncio.ensure_future(self._open()), None
        try:
            lab, _ = await opening
            self._next = self._next or asyncio.ensure_future(self._open())
            yield lab
        finally:
            await _discard(opening)

    async def close(self) -> None:
        """Stop the lab that no run has taken."""
        if self._next is not None:
            await _discard(self._next)


async def _discard(opening: _Opening) -> None:
    """Stop a lab, whether it has started or is still starting."""
    opening.cancel()
    await asyncio.wait([opening])
    if not opening.cancelled() and opening.exception() is None:
        await opening.result()[1].aclose()
