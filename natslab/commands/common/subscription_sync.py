"""Wait until a subscription has reached a lab's other servers, so that the next publish finds it.

A server announces its clients' interest to its neighbours at once; they have it a millisecond or two later.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any

from natslab.errors import NatslabError

if TYPE_CHECKING:
    from natslab.servers.cluster.fleet import Fleet

PROPAGATION_TIMEOUT = 1.0  # seconds; a server that still lacks the interest is cut off somehow
_POLL_INTERVAL = 0.005  # seconds
_LINK_REPORTS = {"route": ("routez", "routes", "remote_name"), "leafnode": ("leafz", "leafs", "name")}
#: Interest that arrived over the first type of link is not sent on over the second.
_NOT_FORWARDED = {("route", "route"), ("gateway", "route"), ("gateway", "gateway")}


async def wait_for_interest(fleet: Fleet, origin: str, subjects: Iterable[str]) -> None:
    """Wait up to a second until the servers that `origin` reaches know of its interest in `subjects`.

    Polls their monitoring endpoints, and returns silently on timeout. Gateways count too, except during a
    fault: since nats-server 2.9 they forward only what the other cluster has subscribed to.
    """
    if not fleet.links or origin not in fleet.servers:
        return
    wanted, seen, pending = set(subjects), {origin}, deque([(origin, "")])
    # Interest reaches a server only over the one gateway connection that it has dialled itself. With a
    # fault, an open link therefore does not mean that the interest will arrive.
    skip_gateways = fleet.has_fault(ignore_delays=True)
    links = [link for link in fleet.links.values() if not (skip_gateways and link.type == "gateway")]
    try:
        async with asyncio.timeout(PROPAGATION_TIMEOUT):
            while pending:
                sender, via = pending.popleft()
                for link in links:
                    if sender not in link.names or not link.connected:
                        continue
                    receiver = link.b if sender == link.a else link.a
                    if receiver in seen or link.state not in ("open", "delayed"):
                        continue
                    if (via, link.type) in _NOT_FORWARDED:
                        continue
                    seen.add(receiver)
                    if fleet.servers[receiver].state == "up" and await _wait_on_link(
                        fleet, link.type, sender, receiver, wanted
                    ):
                        pending.append((receiver, link.type))
    except TimeoutError:
        return


async def _wait_on_link(fleet: Fleet, link_type: str, sender: str, receiver: str, wanted: set[str]) -> bool:
    """Poll `receiver` until it lists all `wanted` subjects on its link to `sender`, and return True.

    Returns False if its monitoring request fails. It has no timeout of its own.
    """
    while True:
        try:
            rows = await _query_link(fleet, link_type, sender, receiver)
        except NatslabError:
            return False
        if wanted <= {subject for row in rows for subject in row.get("subscriptions_list", ())}:
            return True
        await asyncio.sleep(_POLL_INTERVAL)


async def _query_link(fleet: Fleet, link_type: str, sender: str, receiver: str) -> list[dict[str, Any]]:
    """Return the rows of `receiver`'s monitoring report that list the interest of `sender` or its cluster."""
    if link_type == "gateway":
        report = await fleet.query(receiver, "gatewayz", accounts=True, subscriptions=True)
        gateway = (report.get("outbound_gateways") or {}).get(fleet.topology.cluster_of(sender), {})
        return list(gateway.get("accounts", ()))
    endpoint, rows_key, name_key = _LINK_REPORTS[link_type]
    report = await fleet.query(receiver, endpoint, subscriptions=True)
    return [row for row in report[rows_key] or [] if row[name_key] == sender]
