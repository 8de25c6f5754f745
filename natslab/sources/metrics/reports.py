"""Asking servers for what metrics are made of: VARZ, JSZ and STATSZ, over the system account."""

from __future__ import annotations

import asyncio
from collections.abc import Collection
from typing import Any, NamedTuple

from natslab.errors import NatslabError
from natslab.servers.cluster.fleet import Fleet
from natslab.sources.survey.observer import PATIENCE, Json, Observer, server_of

_ASKED: dict[str, Json] = {
    "VARZ": {},
    "JSZ": dict.fromkeys(("accounts", "streams", "consumer", "config", "raft"), True),
    "STATSZ": {},
}


class Report(NamedTuple):
    """What one server said; empty where it may not be asked."""

    varz: Json
    jsz: Json
    statsz: Json


class Poll(NamedTuple):
    """The reports of those that answered, and how many should have."""

    reports: list[Report]
    expected: int


def at(said: Any, path: str, default: Any = 0) -> Any:
    """The value at a dotted path; servers leave out what is zero or empty."""
    for key in path.split("."):
        said = (said or {}).get(key)
    return default if said is None else said


async def of_lab(fleet: Fleet) -> Poll:
    """Each server over its own connection, so that both sides of a partition are heard."""

    async def ask(name: str) -> Report | None:
        try:
            return Report(*[await fleet.ask(name, what, **body) for what, body in _ASKED.items()])
        except NatslabError:
            return None

    reports = await asyncio.gather(*map(ask, fleet.servers))
    return Poll([report for report in reports if report], len(reports))


async def of_attached(system: Observer) -> Poll:
    """Expected are the servers that were heard lately, and no fewer than the meta group has."""

    async def ask(what: str, expect: Collection[str], timeout: float = PATIENCE) -> dict[str, Json]:
        answers = await system.gather(
            f"$SYS.REQ.SERVER.PING.{what}", _ASKED[what], expect=expect, timeout=timeout
        )
        return {server_of(one): one.get("data") or one.get("statsz") or {} for one in answers}

    varz = await ask("VARZ", system.servers)
    jsz, statsz = await asyncio.gather(ask("JSZ", varz, 3 * PATIENCE), ask("STATSZ", varz))
    reports = [Report(v, jsz.get(name, {}), statsz.get(name, {})) for name, v in sorted(varz.items()) if v]
    sizes = [at(report.varz, "jetstream.meta.cluster_size") for report in reports]
    return Poll(reports, max(1, len(system.servers), *sizes))
