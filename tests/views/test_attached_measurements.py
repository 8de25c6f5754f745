"""The servers and latency views of an attached NATS."""

import pytest

from natslab.views import latency, servers
from tests.kit.external import shop  # noqa: F401
from tests.kit.external_nats import go
from tests.views.pictures import check

# ruff: noqa: F811  (the fixture)

pytestmark = pytest.mark.slow


def test_benchmark_appears_in_the_latency_and_servers_views(shop):
    attached = shop.attach("app")
    attached.refresh()
    go("bench pub a --msgs 500 -f")
    state = attached.view("servers").state
    first, *_, last = state.series["e1"]
    assert last.mem > 0 and last.in_msgs >= first.in_msgs + 500
    check(servers, state)
    runs = attached.view("latency").state
    assert runs.last.count == 500
    check(latency, runs)


def test_servers_view_needs_the_system_account(shop):
    assert "--system CONTEXT" in shop.attach(system=None).view("servers").describe()
