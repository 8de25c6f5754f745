"""The permission matrix shows the server's responses, and probing it has no side effects."""

from __future__ import annotations

from typing import Any

import msgspec
import pytest

from natslab.errors import ClientError
from natslab.runtime.lab import Lab
from natslab.views import permissions
from natslab.views.permissions.state import build_cells
from tests.views.pictures import check, keyed, snapshotted

pytestmark = pytest.mark.lab(fresh=True)


def test_denied_inbox_is_detected_and_fixed(lab: Lab, go: Any) -> None:
    view = lab.view("permissions")
    check(permissions, view.state)
    lab.add_user("shop", pub_allow=["orders.>", "prices"], sub_allow="orders.>", sub_deny="orders.paid")
    lab.add_user("pricer", sub_allow="prices", allow_responses=True)
    with pytest.raises(ClientError):
        go("request prices tea --user shop")
    assert "card" in keyed(check(permissions, view.state))

    go("natslab permissions try")
    state = view.state
    assert [row[:2] for row in snapshotted(permissions.table(state).rows)] == [
        ["orders.>", "allowed"],
        ["orders.paid", "allowed"],
        ["prices", "allowed"],
        ["_INBOX.>", "denied"],
    ]
    scene = check(permissions, state)
    assert scene.servers == [("n1", "up")]
    assert "request" in keyed(scene)
    snapshotted(permissions.describe(state)[0])
    for cell in build_cells(state):
        state.selection = cell.key
        assert "card" in keyed(check(permissions, state))

    go(scene.controls[-1].line)
    assert not view.state.violations
    assert view.state.matrix.outcomes["shop"]["_INBOX_shop.>"] == ("refused", "allowed")
    assert view.state.matrix.outcomes["shop"]["_INBOX.>"] == ("refused", "refused")


def test_probing_delivers_no_messages(lab: Lab, go: Any) -> None:
    go("stream add ORDERS --subjects orders --defaults")
    heard = go("sub orders")
    tried = lab.permissions.matrix(["orders", "$JS.API.STREAM.DELETE.ORDERS"])
    assert set(tried.outcomes["app"].values()) == {("allowed", "allowed")}
    assert (go("stream info ORDERS").state.messages, heard.count) == (0, 0)


def test_the_largest_matrix_fits_a_scene(lab: Lab) -> None:
    for n in range(8):
        lab.add_user(f"a-user-with-a-long-name-{n}")
    lab.permissions.matrix([f"<b.{'long.' * 12}{n}" for n in range(25)])
    assert len(msgspec.json.encode(check(permissions, lab.view("permissions").state))) < 256_000
