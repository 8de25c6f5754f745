"""The accounts view checked against what subscribers received, and other views with several accounts."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from natslab.sources import trace
from natslab.views import _contract, accounts
from tests.kit.external_nats import until
from tests.kit.streams import go
from tests.kit.tenants import share, tenants
from tests.kit.wording import mentions
from tests.views.pictures import check, snapshotted

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def down() -> Iterator[None]:
    yield
    go("%natslab down")


@pytest.mark.parametrize("up", ["up", "up --auth users", "up --auth nkeys", "up --auth jwt"])
@pytest.mark.live_pictures
def test_counts_exported_and_unexported_messages(up: str) -> None:
    lab = tenants(up)
    go("pub orders.new x --user ann")
    share()
    go("pub orders.unheard x --user ann")
    heard = [go("sub 'shop.orders.new' --user bob") for _ in range(2)]
    go("reply tax.de 19 --user bob")
    go("request vat x --user ann")
    go("pub shop.orders.fix x --user bob")
    go("pub orders.new.eu x --user ann")
    go("pub orders.new x --count 3 --user ann")
    state = lab.view("accounts").state
    assert state.crossed("BILLING", "shop.orders.*") == len(heard[0].messages) == 3
    assert state.crossed("SHOP", "vat") == 1
    assert mentions(
        snapshotted({stop.subject: stop.why for stop in state.stops.values()}),
        "orders.new",
        "orders.unheard",
        "shop.orders.fix",
        "orders.new.eu",
    )
    check(accounts, state)
    routing = lab.view("routing").state
    assert {one.subject for one in routing.subs.values() if "orders" in one.subject} == {"shop.orders.new"}
    go("stream add JOBS --subjects jobs --defaults")
    go("pub jobs x -J")
    assert lab.view("stream").state.streams["JOBS"].kept
    for name in _contract.list_views():
        assert lab.view(name).svg()


def test_reason_uses_exports_at_publish_time(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(trace, "BATCH_DELAY", 0.5)  # as on a machine where a reload takes less than this
    lab = tenants("up")
    go("pub orders.new x --user ann")
    share()
    (stop,) = lab.view("accounts").state.stops.values()
    snapshotted(stop.why)


@pytest.mark.live_pictures
def test_many_long_subjects_fit() -> None:
    lab = tenants("up")
    share()
    for n in range(15):
        go(f"pub '<b>{'W' * 90}.{n}' x --user {('ann', 'bob', 'app')[n % 3]}")
    state = lab.view("accounts").state
    check(accounts, state)
    assert mentions(accounts.table(state).rows[-1], 5)


def test_queue_groups_and_services_are_per_account() -> None:
    lab = tenants("up")
    for user in ("ann", "app"):
        go(f"sub jobs --queue crew --user {user} --as {user}-worker")
        go(f"service serve price --user {user}")
    go("pub jobs x --count 2 --user ann")
    groups = lab.view("queue", "crew").state.groups
    assert {name: (one.issued, one.total) for name, one in groups.items()} == {
        "crew@SHOP": (2, 2),
        "crew": (0, 0),
    }
    assert {one.service for one in lab.view("services").state.instances.values()} == {"price", "price@SHOP"}


def test_imported_message_is_stored_without_trace_headers() -> None:
    tenants("up")
    share()
    go("stream add BOOKS --subjects 'shop.>' --defaults --user bob")
    go("pub orders.new x --user ann")
    until(lambda: go("stream info BOOKS --user bob").state.messages)
    assert not go("stream get BOOKS 1 --user bob")[0].headers
