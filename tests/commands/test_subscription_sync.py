"""A subscription waits only for servers that can learn of it, and that wait can be ended."""

import asyncio

import pytest

from natslab import Lab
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


@pytest.mark.timeout(60)
@pytest.mark.lab(start=Lab.supercluster, sizes={"EAST": 2, "WEST": 1}, fresh=True)
def test_interest_is_awaited_across_a_slow_gateway_but_not_during_a_fault(lab, monkeypatch):
    monkeypatch.setattr(subscription_sync, "PROPAGATION_TIMEOUT", 3600)
    go("natslab delay EAST WEST 300ms")
    news = go("sub news --on WEST-n1")
    for server in ("EAST-n1", "EAST-n2"):
        assert "news" in str(
            lab.run_coroutine(lab.fleet.query(server, "gatewayz", accounts=True, subscriptions=True))
        )
        go(f"pub news x --on {server}")
    assert news.wait(count=2).count == 2

    go("natslab cut EAST-n1 EAST-n2")
    for server in ("EAST-n1", "EAST-n2"):  # both have dialled WEST-n1, which has dialled only one of them
        go(f"sub only.{server} --on {server}")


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

    assert lab.run_coroutine(cancelled())
