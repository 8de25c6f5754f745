"""Collecting the links between servers, from ROUTEZ, GATEWAYZ and LEAFZ where VARZ leaves them open."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator

from natslab.sources.diagnosis.reports import Json, Round, ServerLink
from natslab.sources.survey.observer import Observer, server_of
from natslab.sources.survey.paging import Pager

_KINDS = {"ROUTEZ": "route", "GATEWAYZ": "gateway", "LEAFZ": "leafnode"}


async def collect(system: Observer, pager: Pager, now: Round) -> None:
    """Fill `now.links`. A single cluster with all its routes costs no request."""
    reports = now.varz.values()
    needed = {
        "ROUTEZ": any(_lacks_a_route(now, name) for name in now.varz),
        "GATEWAYZ": any((varz.get("gateway") or {}).get("name") for varz in reports),
        "LEAFZ": any(varz.get("leafnodes") for varz in reports),
    }

    async def read(report: str) -> None:
        if not system.may(f"$SYS.REQ.SERVER.PING.{report}"):
            now.unchecked.append(f"single {_KINDS[report]} connections, which need {report}")
            return
        for reply in await pager.request(report):
            if "data" in reply:
                now.link_reports.add((server_of(reply), _KINDS[report]))
                now.links += _links(now, server_of(reply), reply["data"])

    await asyncio.gather(*(read(report) for report, wanted in needed.items() if wanted))


def _lacks_a_route(now: Round, name: str) -> bool:
    cluster = now.servers[name].get("cluster")
    members = sum(now.servers[other].get("cluster") == cluster for other in now.varz)
    return bool(cluster and now.varz[name].get("remotes", 0) < members - 1)


def _links(now: Round, server: str, data: Json) -> Iterator[ServerLink]:
    for peer in {route.get("remote_name", "") for route in data.get("routes") or []}:  # a pool for each peer
        yield ServerLink(server, "route", peer)
    names = {info.get("id"): name for name, info in now.servers.items()}
    for cluster, gateway in (data.get("outbound_gateways") or {}).items():
        peer_id = (gateway.get("connection") or {}).get("name")
        yield ServerLink(server, "gateway", names.get(peer_id, ""), cluster=cluster)
    for leaf in data.get("leafs") or []:
        account, dials = leaf.get("account", ""), bool(leaf.get("is_spoke"))
        yield ServerLink(server, "leafnode", leaf.get("name", ""), account=account, dials=dials)
