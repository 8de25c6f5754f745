"""Asking servers for what metrics are made of: VARZ, JSZ and STATSZ, over the system account."""

from __future__ import annotations

import asyncio
from typing import Any, NamedTuple

from natslab.errors import NatslabError
from natslab.servers.cluster.fleet import Fleet
from natslab.sources.survey.observer import PATIENCE, Json, Observer, server_of

_ASKED: dict[str, Json] = {
    "VARZ": {},
    "JSZ": dict.fromkeys(("accounts", "streams", "consumer", "config", "raft"), True),
    "STATSZ": {},
}
# A lab's servers answer over client connections, on which a reply may have any size: one page is enough.
_ASKED_IN_LAB = _ASKED | {"JSZ": _ASKED["JSZ"] | {"limit": 1_000_000}}


class Report(NamedTuple):
    """What one server said; empty where it may not be asked."""

    varz: Json
    jsz: Json
    statsz: Json


class Poll(NamedTuple):
    """The reports of those that answered, and how many should have.

    `partial` names the servers whose streams or consumers were not all read, to stay within `max_payload`.
    """

    reports: list[Report]
    expected: int
    partial: tuple[str, ...] = ()


def at(said: Any, path: str, default: Any = 0) -> Any:
    """The value at a dotted path; servers leave out what is zero or empty."""
    for key in path.split("."):
        said = (said or {}).get(key)
    return default if said is None else said


async def of_lab(fleet: Fleet) -> Poll:
    """Each server over its own connection, so that both sides of a partition are heard."""

    async def ask(name: str) -> Report | None:
        try:
            return Report(*[await fleet.ask(name, what, **body) for what, body in _ASKED_IN_LAB.items()])
        except NatslabError:
            return None

    reports = await asyncio.gather(*map(ask, fleet.servers))
    return Poll([report for report in reports if report], len(reports))


async def of_attached(system: Observer) -> Poll:
    """Expected are the servers that were heard lately, and no fewer than the meta group has."""

    def by_server(replies: list[Json]) -> dict[str, Json]:
        return {server_of(reply): reply.get("data") or reply.get("statsz") or {} for reply in replies}

    varz = by_server(await system.gather("$SYS.REQ.SERVER.PING.VARZ", expect=system.servers))
    pager = await system.pager("JSZ", varz, 3 * PATIENCE)
    replies = await asyncio.gather(
        pager.request("JSZ", _ASKED["JSZ"]), system.gather("$SYS.REQ.SERVER.PING.STATSZ", expect=varz)
    )
    jsz, statsz = map(by_server, replies)
    reports = [Report(v, jsz.get(name, {}), statsz.get(name, {})) for name, v in sorted(varz.items()) if v]
    sizes = [at(report.varz, "jetstream.meta.cluster_size") for report in reports]
    partial = tuple(
        name for name in varz if any(pager.is_partial(name, part) for part in ("consumers", "JSZ"))
    )
    return Poll(reports, max(1, len(system.servers), *sizes), partial)
