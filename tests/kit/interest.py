"""Waiting until a server knows of the subscriptions on other servers."""

import asyncio
import time

from tests.kit.waiting import TIMEOUT


async def until_interest(fleet, server, subject, links=1):
    """Wait until exactly `links` of the server's routes and leafnodes have a subscription to `subject`.

    A client's flush only shows that its own server has the subscription.
    """
    deadline = time.monotonic() + TIMEOUT
    while True:
        routes = (await fleet.query(server, "routez", subscriptions=True)).get("routes") or []
        leafnodes = (await fleet.query(server, "leafz", subscriptions=True)).get("leafs") or []
        interested = [link for link in routes + leafnodes if subject in link.get("subscriptions_list", ())]
        if len(interested) == links:
            return
        assert time.monotonic() < deadline, f"{len(interested)} links of {server} have {subject}"
        await asyncio.sleep(0.005)
