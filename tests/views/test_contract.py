"""Behaviour that all views share: notes about silent servers, and the accounts of clients."""

from natslab.tape.event import Conn, Leader, Server, Snap
from natslab.views._contract import Table, ViewState, describe_staleness, fold_common, qualify_name
from tests.kit.wording import mentions
from tests.views.pictures import snapshotted


def folded(*events):
    state = ViewState()
    for event in events:
        fold_common(state, event)
    return state


def test_note_names_down_servers_and_leaderless_streams():
    up, down = ([Server(name=name, state=state) for name in ("n1", "n2")] for state in ("up", "down"))
    group = Snap(what="group", data={"group": "S-x", "stream": "ORDERS"})
    assert describe_staleness(folded(*up, group, Leader(group="S-x", leader="n1")), ["n1"], ["ORDERS"]) == ""
    assert mentions(
        snapshotted(describe_staleness(folded(*up, group, Leader(group="S-x")), [], ["ORDERS"])), "ORDERS"
    )
    assert mentions(snapshotted(describe_staleness(folded(*up, down[1]), ["n2"])), "n2")
    assert not mentions(snapshotted(describe_staleness(folded(*down))), "n1")


def test_only_the_newest_clients_keep_their_account():
    state = folded(*(Conn(client=f"c{n}", account="SHOP") for n in range(2_001)))
    assert (qualify_name(state, "q", "c0"), qualify_name(state, "q", "c1")) == ("q", "q@SHOP")


def test_the_leader_of_a_replaced_group_is_forgotten():
    old, new = (Snap(what="group", data={"group": name, "stream": "ORDERS"}) for name in ("S-old", "S-new"))
    assert folded(old, Leader(group="S-old", leader="n1"), new).led_by == {}


def test_a_table_without_rows_has_no_text():
    assert Table(["name"], [], []).text() == ""
