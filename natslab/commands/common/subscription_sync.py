"""Wait until a subscription has reached a lab's other servers, so that the next publish finds it.

A server announces its clients' interest to its neighbours at once; they have it a millisecond or two later.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Iterable
from typing import TYPE_CHECKING

from natslab.errors import NatslabError

if TYPE_CHECKING:
    from natslab.servers.cluster.fleet import Fleet

PROPAGATION_TIMEOUT = 1.0  # seconds; a server that still lacks the interest is cut off somehow
_POLL_INTERVAL = 0.005  # seconds
_LINK_REPORTS = {"route": ("routez", "routes", "remote_name"), "leafnode": ("leafz", "leafs", "name")}


async def wait_for_interest(fleet: Fleet, origin: str, subjects: Iterable[str]) -> None:
    """Wait up to a second until the servers that `origin` reaches know of its interest in `subjects`.

    Polls their monitoring endpoints, and returns silently on timeout. Gateways are skipped, because they
    forward everything until told that there is no interest.
    """
    if not fleet.links or origin not in fleet.servers:
        return
    wanted, seen, pending = set(subjects), {origin}, deque([(origin, "")])
    try:
        async with asyncio.timeout(PROPAGATION_TIMEOUT):
            while pending:
                sender, via = pending.popleft()
                for link in fleet.links.values():
                    if sender not in link.names or not link.connected or link.type not in _LINK_REPORTS:
                        continue
                    receiver = link.b if sender == link.a else link.a
                    if receiver in seen or link.state not in ("open", "delayed"):
                        continue
                    if via == link.type == "route":
                        continue  # interest takes one route at most, as a message does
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
    endpoint, rows_key, name_key = _LINK_REPORTS[link_type]
    while True:
        try:
            report = await fleet.query(receiver, endpoint, subscriptions=True)
        except NatslabError:
            return False
        subjects = {
            s
            for row in report[rows_key] or []
            if row[name_key] == sender
            for s in row.get("subscriptions_list", ())
        }
        if wanted <= subjects:
            return True
        await asyncio.sleep(_POLL_INTERVAL)
