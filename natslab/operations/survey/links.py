"""Collect the links between servers from ROUTEZ, GATEWAYZ and LEAFZ, where VARZ is not enough."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator

from natslab.clients.reports import Connections, decode
from natslab.operations.doctor.reports import PollResult, ServerLink
from natslab.operations.survey.observer import server_of
from natslab.operations.survey.protocols import ReportPager, ReportSource

_KINDS = {"ROUTEZ": "route", "GATEWAYZ": "gateway", "LEAFZ": "leafnode"}


async def collect(system: ReportSource, pager: ReportPager, poll: PollResult) -> None:
    """Request the needed link reports and fill `poll.links`; a fully routed single cluster needs none.

    Over HTTP, ROUTEZ is needed to name the other servers. Records each reply in `poll.link_reports`,
    and a missing permission in `poll.unchecked`.
    """
    reports = poll.varz.values()
    needed = {
        "ROUTEZ": any(_lacks_a_route(poll, name) for name in poll.varz)
        or bool(poll.monitoring_urls and any(varz.get("remotes") for varz in reports)),
        "GATEWAYZ": any((varz.get("gateway") or {}).get("name") for varz in reports),
        "LEAFZ": any(varz.get("leafnodes") for varz in reports),
    }

    async def read(report: str) -> None:
        """Request one kind of link report and add its links to `poll`, or note the missing permission.

        Each reply is also recorded in `poll.link_reports`; the note goes to `poll.unchecked`.
        """
        if not system.may(f"$SYS.REQ.SERVER.PING.{report}"):
            poll.unchecked.append(f"individual {_KINDS[report]} connections, which require {report}")
            return
        for reply in await pager.request(report):
            if "data" in reply:
                poll.link_reports.add((server_of(reply), _KINDS[report]))
                poll.links += _extract_links(poll, server_of(reply), decode(Connections, reply["data"]))

    await asyncio.gather(*(read(report) for report, wanted in needed.items() if wanted))


def _lacks_a_route(poll: PollResult, name: str) -> bool:
    """Return whether a server has fewer route peers than its cluster has other responding members."""
    cluster = poll.servers[name].get("cluster")
    members = sum(poll.servers[peer].get("cluster") == cluster for peer in poll.varz)
    return bool(cluster and poll.varz[name].get("remotes", 0) < members - 1)


def _extract_links(poll: PollResult, server: str, report: Connections) -> Iterator[ServerLink]:
    """Yield a ServerLink for each route peer, outbound gateway and leafnode in a server's report."""
    for peer in {route.remote_name for route in report.routes}:  # a pool for each peer
        yield ServerLink(server, "route", peer)
    names = {info.get("id"): name for name, info in poll.servers.items()}
    for cluster, gateway in report.outbound_gateways.items():
        yield ServerLink(server, "gateway", names.get(gateway.connection.name, ""), cluster=cluster)
    for leaf in report.leafs:
        yield ServerLink(server, "leafnode", leaf.name, account=leaf.account, dials=leaf.is_spoke)
