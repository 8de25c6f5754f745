"""Request the reports that metrics are derived from: VARZ, JSZ and STATSZ, over the system account."""

from __future__ import annotations

import asyncio
from typing import Any, NamedTuple

from natslab.errors import NatslabError
from natslab.operations.survey.observer import TIMEOUT, Json, Observer, server_of
from natslab.servers.cluster.fleet import Fleet

_REQUESTS: dict[str, Json] = {
    "VARZ": {},
    "JSZ": dict.fromkeys(("accounts", "streams", "consumer", "config", "raft"), True),
    "STATSZ": {},
}
# Lab servers reply over client connections, where a reply may have any size, so one page is enough.
_LAB_REQUESTS = _REQUESTS | {"JSZ": _REQUESTS["JSZ"] | {"limit": 1_000_000}}


class Report(NamedTuple):
    """One server's VARZ, JSZ and STATSZ; a report is empty if the credentials may not request it."""

    varz: Json
    jsz: Json
    statsz: Json


class Poll(NamedTuple):
    """The reports of the servers that responded, and how many servers were expected.

    `partial` names the servers whose streams or consumers were not all read, to stay within `max_payload`.
    """

    reports: list[Report]
    expected: int
    partial: tuple[str, ...] = ()


def get_path(data: Any, path: str, default: Any = 0) -> Any:
    """Return the value at a dotted path, or `default` if missing; servers omit zero and empty values."""
    for key in path.split("."):
        data = (data or {}).get(key)
    return default if data is None else data


async def poll_lab(fleet: Fleet) -> Poll:
    """Request every lab server's reports, each over its own connection to cover both sides of a partition.

    A server that does not respond is left out of `reports`, but counts in `expected`.
    """

    async def request(name: str) -> Report | None:
        """Return one server's reports, or None if it does not respond."""
        try:
            return Report(*[await fleet.query(name, kind, **body) for kind, body in _LAB_REQUESTS.items()])
        except NatslabError:
            return None

    reports = await asyncio.gather(*map(request, fleet.servers))
    return Poll([report for report in reports if report], len(reports))


async def poll_attached(system: Observer) -> Poll:
    """Request the reports of an attached system's servers.

    `expected` counts the servers that responded recently, and is at least the size of the meta group.
    """

    def by_server(replies: list[Json]) -> dict[str, Json]:
        """Return {server name: report data} for monitoring replies."""
        return {server_of(reply): reply.get("data") or reply.get("statsz") or {} for reply in replies}

    varz = by_server(await system.gather("$SYS.REQ.SERVER.PING.VARZ", expect=system.servers))
    pager = await system.pager("JSZ", varz, 3 * TIMEOUT)
    replies = await asyncio.gather(
        pager.request("JSZ", _REQUESTS["JSZ"]), system.gather("$SYS.REQ.SERVER.PING.STATSZ", expect=varz)
    )
    jsz, statsz = map(by_server, replies)
    reports = [Report(v, jsz.get(name, {}), statsz.get(name, {})) for name, v in sorted(varz.items()) if v]
    sizes = [get_path(report.varz, "jetstream.meta.cluster_size") for report in reports]
    partial = tuple(
        name for name in varz if any(pager.is_partial(name, part) for part in ("consumers", "JSZ"))
    )
    return Poll(reports, max(1, len(system.servers), *sizes), partial)
