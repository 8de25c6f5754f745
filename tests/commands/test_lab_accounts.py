"""Accounts and users added to a running lab, in every topology and auth mode."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from natslab import Lab
from natslab.errors import ClientError, NatslabError
from natslab.tape.event import Conn, Hop, Store
from tests.kit.external_nats import until
from tests.kit.refusals import all_refused, refused
from tests.kit.streams import go, refusal
from tests.kit.tenants import share, tenants

pytestmark = pytest.mark.slow

BOTH = pytest.mark.parametrize("up", ["up", "up --auth jwt"])


@pytest.fixture(autouse=True)
def down() -> Iterator[None]:
    yield
    go("%natslab down")


def connected(lab: Lab) -> set[str]:
    return {one.get("authorized_user") for one in lab.server("n1").report("connz", auth=True)["connections"]}


@pytest.mark.parametrize("up", ["up", "up --auth users", "up --auth nkeys", "up --auth jwt"])
def test_only_imported_subjects_cross_accounts(up: str) -> None:
    lab = tenants(up)
    heard = go("sub '>' --user bob --as books")
    go("pub orders.early x --user ann")
    share()
    go("pub orders.new x --user ann")
    lab.settle()
    assert [one.subject for one in heard.messages] == ["shop.orders.new"]
    go("reply tax.de 19 --user bob")
    assert "19" in repr(go("request vat x --user ann"))
    lab.settle()
    assert {("ann", "SHOP"), ("books", "BILLING")} <= {
        (e.client, e.account) for e in lab.tape.between(0, lab.tape.head) if isinstance(e, Conn)
    }
    steps = {(e.step, e.account) for e in lab.tape.between(0, lab.tape.head) if isinstance(e, Hop)}
    assert {("export", "BILLING"), ("import", "BILLING"), ("egress", "BILLING")} <= steps
    assert "bob" in connected(lab)
    go("bench pub x --msgs 10 --user ann")
    go("pub x y --context natslab")
    go(f"pub x y --server {lab.url}")
    lab.server("n1").restart()
    assert "19" in repr(go("request vat x --user ann"))


@BOTH
def test_permissions_are_replaced_and_users_removed(up: str) -> None:
    lab = tenants(up)
    lab.add_user("ann", pub_allow=["a"])
    go("pub a x --user ann")
    refusal("pub b x --user ann")
    go("%natslab user add ann --pub-allow b")
    go("pub b x --user ann")
    for user in ("ann", "bob"):
        lab.run_coroutine(lab.connect(user, user=user))
    assert {"ann", "bob"} <= connected(lab)
    go("%natslab user rm ann")
    go("%natslab account rm BILLING")
    until(lambda: not {"ann", "bob"} & connected(lab))
    go("%natslab account add BILLING")
    go("%natslab user add ann --account BILLING")
    assert "Account: BILLING" in repr(go("account info --user ann"))


@BOTH
def test_streams_and_quotas_are_per_account(up: str) -> None:
    lab = tenants(up)
    go("%natslab account add SHOP --js-streams 1")
    for user in ("ann", "bob", "app"):
        go(f"stream add ORDERS --subjects orders --defaults --user {user}")
    assert "10027" in str(refusal("stream add MORE --subjects more --defaults --user ann"))
    go("stream add MORE --subjects more --defaults --user bob")
    go("pub orders x -J --user ann")
    lab.settle()
    assert {e.stream for e in lab.tape.between(0, lab.tape.head) if isinstance(e, Store)} == {"ORDERS@SHOP"}
    refused("%natslab account rm SHOP", NatslabError, "SHOP", "ORDERS")
    go("%natslab account add SMALL --no-jetstream --payload 100")
    go("%natslab user add cem --account SMALL")
    go(f"pub a {'x' * 100} --user cem")
    assert "100" in refusal(f"pub a {'x' * 101} --user cem").what
    go("%natslab account rm SMALL")


@pytest.mark.parametrize("up", ["up", "up --servers 3 --auth jwt"])
def test_an_account_keeps_its_streams_on_a_server_that_is_down(up: str) -> None:
    lab = tenants(up)
    go("stream add ORDERS --subjects orders --defaults --user ann")
    (server,) = (name for name in lab.servers if lab.server(name).streams())
    go("pub orders x -J --user ann")
    refused("%natslab account add SHOP --no-jetstream", NatslabError, "SHOP", "ORDERS")
    go(f"%natslab kill {server}")
    refused("%natslab account rm SHOP", NatslabError, "SHOP", "ORDERS", server)
    go("%natslab account rm BILLING")
    go(f"%natslab restart {server}")
    until(lambda: [stream["state"]["messages"] for stream in lab.server(server).streams()] == [1])
    assert "SHOP" in lab.fleet.accounts.application_accounts


@pytest.mark.soak
def test_account_add_works_right_after_startup() -> None:
    for _ in range(50):
        go("%natslab up --tls")
        go("%natslab account add SHOP")
        go("%natslab down")


@pytest.mark.parametrize(
    "up",
    [
        "up --servers 2 --auth jwt",
        "leaf hub edge1 --auth nkeys",
        pytest.param("up --servers 3", marks=pytest.mark.soak),
        pytest.param("super EAST=2 WEST=1 --auth users", marks=pytest.mark.soak),
    ],
)
def test_accounts_reach_existing_and_new_servers(up: str) -> None:
    lab = tenants(up)
    share()
    heard = go("sub 'shop.>' --user bob")
    lab.add()
    for name in lab.servers:
        # Interest takes a moment to spread.
        until(
            lambda name=name: (
                go(f"pub orders.probe {name} --user ann --on {name}")
                and name.encode() in [one.data for one in heard.messages]
            )
        )
        go(f"pub orders.new {name} --user ann --on {name}")
    lab.settle()
    until(lambda: [one.subject for one in heard.messages].count("shop.orders.new") == len(lab.servers))
    go("stream add S --subjects s --defaults --user ann")


@BOTH
def test_invalid_commands_change_nothing(up: str, snapshot) -> None:
    tenants(up)
    share()
    for line in ("export SHOP ring", "export BILLING ring", "import SHOP ring --from BILLING"):
        go(f"%natslab account {line}")
    before = repr(go("%natslab account ls"))
    table = {
        "account add SYS": "SYS",
        "account rm A": "A",
        "account add ../x": "../x",
        "account add X --connections 0": "",
        "account add X --js-disk 1TB": "",
        "user add sys": "sys",
        "user add eve --account LAB": "LAB",
        "user add eve --account NONE": "NONE",
        "user add ann --account BILLING": "ann SHOP",
        "user add eve --pub-allow a..b": "a..b",
        "account import BILLING stock --from SHOP": "SHOP stock",
        "account import BILLING stock": "--from",
        "account import A orders.new --from SHOP": "BILLING",
        "account import BILLING ring --from SHOP": "ring",
        "account import BILLING 'orders.*' --from SHOP --local x": "orders.*",
        "account export SHOP 'orders.>' --rm": "BILLING",
        "account export SHOP orders.new": "orders.new orders.>",
        "account export SHOP stock --many-responses": "--service",
        "account rm SHOP": "BILLING",
    }
    assert all_refused(NatslabError, table, "%natslab {}") == snapshot
    assert repr(go("%natslab account ls")) == before


def test_subscription_limit_is_reported(snapshot) -> None:
    tenants("up")
    go("%natslab account add SHOP --subscriptions 1")
    for line in ("sub a b", "service serve price"):
        assert refused(f"{line} --user ann --timeout 2s", ClientError, "n1", "subscriptions") == snapshot


@BOTH
def test_exports_and_imports_can_be_removed(up: str, snapshot) -> None:
    lab = tenants(up)
    share()
    go("%natslab user add ann --allow-responses --sub-deny secret")
    go("%natslab account add SHOP --payload 1KB --no-jetstream")
    assert [repr(go(f"%natslab {kind} ls")) for kind in ("account", "user")] == snapshot
    go("%natslab account import BILLING 'orders.*' --from SHOP --rm")
    go("%natslab account export SHOP 'orders.>' --rm")
    accounts = lab.fleet.accounts.application_accounts
    assert not accounts["SHOP"].exports and not accounts["BILLING"].imports
    assert "orders.>" not in dict(go("server account info SHOP").sections["Exports"])
