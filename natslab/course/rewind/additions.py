"""The streams and programs that were added to a lab between its lesson's cells, as from a terminal."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Iterator

from natslab._util.times import unix_time
from natslab.clients.reports import StreamInfo
from natslab.errors import NatslabError
from natslab.loop import run
from natslab.runtime.lab import Lab
from natslab.runtime.session import Session

QUERY_TIMEOUT = 1.0  # seconds
_KINDS = {"KV_": "bucket", "OBJ_": "object store", "": "stream"}  # by the prefix of the stream's name


class Additions:
    """Finds what a rewind removes, and running the lesson's cells does not bring back."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._pauses: list[tuple[float, float]] = []  # between two cells, in unix time
        self._idle_since = time.time()
        self._programs: set[str] = set()  # of the lesson

    @contextlib.contextmanager
    def track(self) -> Iterator[None]:
        """Take what appears during a block for the lesson's."""
        others = self._list_programs() - self._programs
        self._pauses.append((self._idle_since, time.time()))
        try:
            yield
        finally:
            self._idle_since, self._programs = time.time(), self._list_programs() - others

    def _list_programs(self) -> set[str]:
        return set(self._session.lab.programs) if self._session.lab else set()

    def describe(self) -> list[str]:
        """Return phrases such as "the stream `A`". A server that does not reply is left out."""
        if (lab := self._session.lab) is None:
            return []
        pauses = [*self._pauses, (self._idle_since, time.time())]
        phrases = {f"your program `{name}`" for name in self._list_programs() - self._programs}
        for stream in run(_list_streams(lab)):
            created = unix_time(stream.created)
            if any(start < created < end for start, end in pauses):
                prefix = next(filter(stream.name.startswith, _KINDS))
                phrases.add(f"the {_KINDS[prefix]} `{stream.name.removeprefix(prefix)}`")
        return sorted(phrases)


async def _list_streams(lab: Lab) -> list[StreamInfo]:
    streams: list[StreamInfo] = []

    async def query(server: str) -> None:
        with contextlib.suppress(NatslabError, TimeoutError):
            streams.extend(await asyncio.wait_for(lab.fleet.query_streams(server), QUERY_TIMEOUT))

    await asyncio.gather(*map(query, lab.fleet.servers))
    return streams
