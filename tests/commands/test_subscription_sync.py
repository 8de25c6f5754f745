"""A subscription waits only for servers that can learn of it, and that wait can be ended."""

import asyncio

import pytest

from natslab.commands.common import subscription_sync
from tests.kit.streams import go

pytestmark = pytest.mark.lab(servers=3, fresh=True)


@pytest.mark.timeout(40)
def test_interest_is_not_awaited_over_two_routes(lab, monkeypatch):
    monkeypatch.setattr(subscription_sync, "PROPAGATION_TIMEOUT", 3600)
    go("natslab cut n1 n3")
    heard = go("sub news --on n1")
    go("pub news x --on n2")
    assert heard.wait(count=1).count == 1


def test_cancellation_with_the_reply_is_not_lost(lab):
    async def cancelled():
        system = await lab.fleet.system_client("n1")
        await lab.fleet.query("n1", "varz")
        others = set(system._resp_map)
        asking = asyncio.create_task(lab.fleet.query("n1", "varz"))
        await asyncio.sleep(0)
        for token in system._resp_map.keys() - others:
            system._resp_map[token].add_done_callback(lambda _: asking.cancel())
        await asyncio.wait([asking])
        return asking.cancelled()

    assert lab.do(cancelled())
