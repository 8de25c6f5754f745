"""Changing a running lab's accounts, exports and imports, and the changes that are refused."""

import pytest

from natslab import Grant, Lab, LabError, ServerError
from tests.kit.external_nats import until
from tests.kit.streams import go, refusal
from tests.kit.wording import mentions, stable

pytestmark = pytest.mark.slow


def imported_subjects(lab, account):
    detail = lab.server("n1").report("accountz", account=account)["account_detail"]
    return {entry["subject"] for entry in detail.get("imports", [])}


def test_invalid_changes_are_refused_and_an_import_can_be_removed(snapshot):
    with Lab.up() as lab:
        accounts = lab.fleet.accounts
        for name in ("SHOP", "BANK"):
            lab.add_account(name)
        go("natslab account export SHOP 'orders.*'")
        lab.run_coroutine(accounts.add_import("BANK", "orders.*", "SHOP"))
        for change, fact in [
            (accounts.add("SHOP", colour=1), "colour"),
            (accounts.remove_export("SHOP", "news"), "orders.*"),
            (accounts.add_import("BANK", "orders.*", "SHOP", prefix="a", local="b.*"), "prefix"),
            (accounts.add_import("SHOP", "orders.*", "SHOP"), "import"),
            (accounts.remove_import("BANK", "news", "SHOP"), "orders.*"),
        ]:
            with pytest.raises(LabError) as caught:
                lab.run_coroutine(change)
            assert mentions(caught.value, fact)
            assert stable(caught.value) == snapshot
        assert "orders.*" in imported_subjects(lab, "BANK")
        lab.run_coroutine(accounts.remove_import("BANK", "orders.*", "SHOP"))
        assert "orders.*" not in imported_subjects(lab, "BANK")


def test_stopped_server_gets_a_change_later_but_a_frozen_one_blocks_it():
    with Lab.up(2) as lab:
        lab.server("n2").freeze()
        with pytest.raises(ServerError, match="%natslab thaw n2"):
            lab.add_account("SHOP")
        lab.server("n2").kill()
        lab.add_account("SHOP")
        lab.server("n2").start()
        assert "SHOP" in lab.server("n2").report("accountz")["accounts"]


def test_handwritten_configuration_is_not_replaced_by_an_account_change():
    with Lab.up() as lab:
        server = lab.server("n1")
        go("natslab reload", f"{server.conf()}\nmax_control_line: 2048\n")
        with pytest.raises(ServerError, match="%%natslab reload"):
            lab.add_account("SHOP")
        assert server.report("varz")["max_control_line"] == 2048


def test_changed_jwt_permissions_close_the_users_connection():
    with Lab.up(auth="jwt") as lab:
        lab.add_user("ann")
        client = lab.run_coroutine(lab.connect("phone", user="ann"))
        first = client.client_id
        lab.add_user("ann", pub_deny=["secret"])
        until(
            lambda: first not in {entry["cid"] for entry in lab.server("n1").report("connz")["connections"]}
        )


def test_callout_grant_can_expire_and_allow_responses():
    with Lab.up(auth="callout") as lab:
        with pytest.raises(LabError, match=r"lab\.callout\.use"):
            lab.callout.use(Grant("ann"))
        lab.callout.use(lambda request: Grant(""))
        refusal("pub a hi --token t")
        lab.callout.use(lambda request: Grant("ann", pub_allow="a", allow_responses=True))
        go("reply help ok --token t --as helper")
        assert go("request help ''").data == b"ok"
        lab.callout.use(lambda request: Grant("ben", expires=1))
        first = lab.run_coroutine(lab.connect("short", token="t2")).client_id

        def close_reasons():
            closed = lab.server("n1").report("connz", state=1)["connections"]
            return [entry["reason"] for entry in closed if entry["cid"] == first]

        until(lambda: close_reasons() == ["Authentication Expired"])
