"""A server and a client registry for tests of the client, with the reports that the clients produce."""

import contextlib
from collections.abc import AsyncIterator, Callable, Coroutine
from typing import Any, TypeVar

from nats.aio.msg import Msg

from natslab.clients import records
from natslab.clients.client import Client
from natslab.clients.registry import ClientRegistry
from natslab.loop import run
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config.topology import single

R = TypeVar("R", bound=records.BaseReport)


class Lab:
    """A server and a client registry without sources; it collects the clients' reports."""

    def __init__(self, fleet: Fleet) -> None:
        self.fleet = fleet
        self.hub = ClientRegistry()
        self.hub.register_login(fleet.login(), "A")
        self.said: list[records.Report] = []

    async def connect(self, name: str, **options: Any) -> Client:
        return await self.hub.connect(name, self.fleet.login(), **options)

    def drain(self) -> list[records.Report]:
        self.said += self.hub.drain_reports()
        return self.said

    def all(self, kind: type[R], **fields: object) -> list[R]:
        def fits(r: records.Report) -> bool:
            return isinstance(r, kind) and all(getattr(r, k) == v for k, v in fields.items())

        return [r for r in self.drain() if fits(r)]  # type: ignore[misc]

    def passed(self, way: str, client: str, size: bool = False) -> int:
        """Return the number of messages (or bytes, with `size`) in a client's single and bulk reports."""
        single_ = self.all(records.Published if way == "pub" else records.Delivered, client=client)
        bulk = self.all(records.Bulk, way=way, client=client)
        if size:
            return sum(r.size for r in single_) + sum(b.bytes for b in bulk)
        return len(single_) + sum(b.count for b in bulk)


@contextlib.asynccontextmanager
async def lab(**options: Any) -> AsyncIterator[Lab]:
    fleet = await Fleet.start(single(**options))
    it = Lab(fleet)
    try:
        yield it
    finally:
        await it.hub.close()
        await fleet.stop()


def box() -> tuple[list[Msg], Callable[[Msg], Coroutine[Any, Any, None]]]:
    got: list[Msg] = []

    async def put(msg: Msg) -> None:
        got.append(msg)

    return got, put


def in_lab(test: Callable[[Lab], Coroutine[Any, Any, None]], **options: Any) -> None:
    async def go() -> None:
        async with lab(**options) as it:
            await test(it)

    run(go(), timeout=60)
