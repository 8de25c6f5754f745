"""Read large reports from monitoring ports in a limited number of pages, and name what was left out."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from typing import Any, NamedTuple

from natslab._util.text import format_size
from natslab.clients.http_get import ResponseTooLarge
from natslab.errors import ClientError
from natslab.operations.doctor.reports import Json
from natslab.operations.survey import monitoring_ports
from natslab.operations.survey.monitoring_ports import MonitoringPorts

PAGE_SIZE = 512  # connections or accounts
MAX_REQUESTS = 16  # for one report of one server
_SHRINK = 32  # the factor by which a page that was too large is reduced


class _Paging(NamedTuple):
    """How a report is paged, and what is dropped from a single item that is too large."""

    field: str
    key: str  # identifies an item
    items: str  # for messages
    detail_option: str
    details: str  # for messages


_PAGED = {
    "CONNZ": _Paging("connections", "cid", "connections", "subscriptions_detail", "subscriptions"),
    "JSZ": _Paging("account_details", "id", "streams and consumers", "consumer", "consumers"),
}


class HttpPager:
    """Requests reports from the servers that have sent their VARZ in this poll. A `ReportPager`."""

    def __init__(self, ports: MonitoringPorts) -> None:
        self._ports = ports
        self._omitted: dict[tuple[str, str], str] = {}  # (server, description) -> reason

    @property
    def omitted(self) -> list[str]:
        """One sentence for each kind of data that a limit cut off, or that did not arrive."""
        return [
            f"Some data was not read from {name}: {description}. {reason}"
            for (name, description), reason in sorted(self._omitted.items())
        ]

    def is_partial(self, server_name: str, report: str) -> bool:
        """Return whether some of that server's "streams", "consumers" or "connections" were left out."""
        return any(name == server_name and report in description for name, description in self._omitted)

    async def request(self, report: str, body: Mapping[str, Any] | None = None) -> list[Json]:
        """Return one reply for each server that answers, with the pages of its report merged.

        `body` has the options of a system request, and may select a `server_name`. Failures and the effects
        of limits are recorded in `omitted`.
        """
        options = dict(body or {})
        wanted = options.pop("server_name", None)

        async def read(name: str, server: Json) -> list[Json]:
            """Return one server's reply in a list; [] if there is none."""
            try:
                data = await (self._read_pages if report in _PAGED else self._read)(name, report, options)
            except ClientError as e:
                self._omitted[name, f"its {report}"] = e.what
                return []
            return [self._ports.make_reply(server, data)]

        servers = self._ports.servers.items()
        replies = await asyncio.gather(
            *(read(name, server) for name, server in servers if wanted in (None, name, server["server_name"]))
        )
        return [reply for group in replies for reply in group]

    async def _read(self, name: str, report: str, options: Json) -> Json:
        """Return one response of a server. Raises ClientError, also if another server has sent it."""
        address, expected = self._ports.addresses[name], self._ports.servers[name]["id"]
        data = await self._ports.fetch(address, report, options)
        if data.get("server_id", expected) != expected:
            raise ClientError(
                f"Another server answered at {address.url}, so it has restarted or is behind a load balancer."
            )
        return data

    async def _read_pages(self, name: str, report: str, options: Json) -> Json:
        """Return a server's CONNZ or JSZ with its pages merged, up to the `limit` in `options`, if any.

        After a page that is too large, smaller ones are requested, and finally one item without its details.
        Raises ClientError if no page could be read.
        """
        paging, wanted = _PAGED[report], options.get("limit") or float("inf")
        too_large = f"A response is limited to {format_size(monitoring_ports.MAX_BYTES)}."
        reason = f"A report is limited to {MAX_REQUESTS} requests."
        merged: Json = {}
        items: dict[object, Json] = {}  # by key, because a change between two pages moves the others
        offset, size, is_brief = 0, PAGE_SIZE, False
        for _ in range(MAX_REQUESTS):
            limit = min(size, wanted - offset)
            changes = {"offset": offset, "limit": limit} | ({paging.detail_option: False} if is_brief else {})
            try:
                merged = await self._read(name, report, options | changes)
            except ResponseTooLarge:
                if limit == 1 and (is_brief or not options.get(paging.detail_option)):
                    reason = too_large
                    break
                size, is_brief = max(1, size // _SHRINK), limit == 1
                continue
            if is_brief:
                self._omitted[name, f"some {paging.details}"], is_brief = too_large, False
            page = merged.get(paging.field) or []
            items |= {item.get(paging.key): item for item in page}
            offset += len(page)
            if len(page) < limit or offset >= min(wanted, merged.get("total") or wanted):
                # Before 2.11, the first page of JSZ is in another order than the later ones.
                reason = "Its pages overlapped." if report == "JSZ" and len(items) < offset else ""
                break
        if not merged:
            raise ClientError(reason)
        if reason:
            self._omitted[name, f"some {paging.items}"] = reason
        return merged | {paging.field: list(items.values())}
