"""The interfaces through which collectors read reports: over NATS, over HTTP, or from an audit archive."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any, Protocol

from natslab.operations.doctor.reports import Json


class ReportSource(Protocol):
    """A way to reach the servers, with the rights of one account. `Observer` documents the members."""

    account: str
    system: bool
    servers: dict[str, Json]
    lame_ducks: dict[str, float]

    @property
    def info(self) -> Json:
        """The INFO of the server that it is connected to; empty without a client connection."""

    def may(self, subject: str) -> bool:
        """Return whether the report on `subject` may be requested."""

    async def gather(self, subject: str, *, expect: Collection[str] = ()) -> list[Json]:
        """Return each server's reply to a request for a small report, as {"server": …, "data": …}."""


class ReportPager(Protocol):
    """A reader of the reports that can be large, for one poll."""

    async def request(self, report: str, body: Mapping[str, Any] | None = None) -> list[Json]:
        """Return each server's reply, with its pages merged. `body` has the options of a system request."""

    def is_partial(self, server_name: str, report: str) -> bool:
        """Return whether some of that server's "streams" or "consumers" were left out."""
