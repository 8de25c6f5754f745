"""The topology view in rarer situations: attached systems, odd links, and more than fits."""

import pytest

from natslab.drawing.shapes import path_points
from natslab.tape.event import MAX_LEAF_SUBJECTS, Leader, Quorum, Server, Snap, Store
from natslab.tape.overview import Evidence, Finding, Overview
from natslab.views import topology
from natslab.views.topology.state import MAX_ACCOUNTS
from natslab.views.topology.visible import count_subjects, subjects_to_hub
from tests.kit.wording import mentions
from tests.views.pictures import check, keyed, snapshotted
from tests.views.replay import Replay
from tests.views.topologies import Story, cluster, leafs, supercluster, texts, traced


def described(story):
    return snapshotted(topology.describe(story.state))


def links(story, place, what, *targets, **fields):
    return story.tell(Snap(what=what, place=place, data={"links": [{"to": to, **fields} for to in targets]}))


def gateways(story, state, **fields):
    for wire in list(story.state.wires.values()):
        if wire.type == "gateway":
            story.link(wire.a, wire.b, state, "gateway", **fields)
    return story


def test_meta_quorum_and_stale_leaders():
    story = cluster().leader("n3", 5).leader("n1", 4)
    assert topology.leader_of(story.state, "") == "n3"
    before = described(story)
    assert described(story.tell(Quorum(group="S-R3F-x", lost=True, place="n1"))) == before
    assert described(story.tell(Quorum(group="_meta_", lost=True, place="n1"))) != before


def test_a_server_that_left_the_meta_group_no_longer_names_a_leader():
    story = Story().server("n1", "n2", cluster="C1")
    story.tell(Snap(what="raft", place="n1", data={"group": "_meta_", "term": 1, "state": "LEADER"}))
    assert topology.leader_of(story.state, "") == "n1"
    story.tell(Snap(what="raft", place="n1", data={"group": "_meta_", "gone": True, "state": "LEADER"}))
    assert not topology.leader_of(story.state, "")


def test_link_keeps_subjects_and_direction_of_rates():
    story = links(Story().server("hub", "leaf"), "leaf", "leafz", "hub", subjects=["a.>"])
    (wire,) = story.link("leaf", "hub", kind="leafnode").state.wires.values()
    assert (wire.a, wire.subjects) == ("leaf", {"leaf": ["a.>"]})
    assert story.wire("hub", "leaf", 7, 2).state.wires["leaf>hub"].rates(story.t) == pytest.approx((2, 7))
    story = Story().server("n1", "n2").link("n1", "n2")
    for _ in range(2):
        story.tell(Snap(what="wire", data={"a": "n1", "b": "n2"}), after=0)
    assert story.state.wires["n1>n2"].rates(story.t) is None


@pytest.mark.parametrize("count", [60, MAX_LEAF_SUBJECTS])
def test_a_leafnodes_subjects_are_counted_as_far_as_they_are_reported(count):
    story = Story().server("hub", "leaf").link("leaf", "hub", kind="leafnode")
    links(story, "leaf", "leafz", "hub", type="leafnode", subjects=[f"s.{n}" for n in range(count)])
    assert count_subjects(subjects_to_hub(story.state.wires["leaf>hub"])) == (count, count == 60)
    assert mentions(topology.table(story.state).text(), count)


def test_the_labs_own_accounts_are_hidden_and_state_is_bounded():
    story = Story().server("n1").conn("watcher", "n1", account="SYS")
    for name in ("SYS", *map(str, range(MAX_ACCOUNTS + 1))):
        story.tell(Snap(what="accountz", data={"account_name": name}))
    state = story.state
    assert "watcher" not in state.clients and "SYS" not in state.accounts
    assert len(state.accounts) == MAX_ACCOUNTS


def test_gateways_that_are_delayed_partly_cut_held_or_not_connected():
    story = supercluster(n=2)
    story.t += 60
    for state, fields in (("delayed", {"delay": 0.2}), ("open", {"connected": False}), ("held", {})):
        check(topology, gateways(story, state, **fields).state)
    gateways(story, "open").link("EAST-n1", "WEST-n1", "cut", "gateway")
    assert any(mentions(text, 1, 4, "cut") for text in texts(check(topology, story.state)))
    gateways(story, "cut").state.of = ("EAST", "WEST")
    assert described(story)[1] == ""


def test_the_gateway_that_passes_under_a_third_cluster_shows_its_rates():
    story = supercluster(clusters=("A", "B", "C"), n=2)
    story.rates(A0n1_C0n1=(77, 55), A0n1_B0n1=(11, 12), B0n1_C0n1=(13, 14))
    assert any(mentions(text, 77, 55) for text in texts(check(topology, story.state)))


def test_a_rolling_upgrade_shows_versions_and_a_lame_duck():
    story = Story().server("n1", "n2", cluster="C1", domain="hub").mesh(("n1", "n2"))
    story.tell(Server(name="n2", state="up", version="2.11.0", cluster="C1", domain="hub"))
    assert {"2.11.0", "2.15.1"} <= set(snapshotted(texts(topology.draw(story.state))))
    assert mentions(topology.describe(story.state), "2.11.0", "2.15.1")
    assert mentions(described(story.server("n1", state="lame duck", cluster="C1")), "n1")
    story.server("n1", "n2", state="frozen", cluster="C1")
    assert mentions(described(story), "%natslab thaw n1")


def test_unlinked_servers_and_faults_without_partition():
    assert mentions(described(Story().server("a", "b")), 2)
    assert mentions(described(Story().server("a", "b", cluster="C1")), 2, "C1")
    story = cluster(4).link("n1", "n2", "cut").link("n3", "n4", "held")
    assert mentions(described(story)[0], 2, "cut", "held")
    story = cluster().link("n1", "n2", "delayed", delay=0.1).link("n1", "n3", "delayed", delay=0.1)
    snapshotted(topology.table(story.state).text())


def test_a_cluster_in_many_parts_with_long_names_is_only_counted():
    names = [f"frankfurt-rack-{n:03}" for n in range(8)]
    story = Story().server(*names, cluster="C1").mesh(names)
    for n in range(0, 8, 2):
        story.split(names[n : n + 2], names[:n] + names[n + 2 :])
    assert mentions(described(story)[0], "C1", 4) and not mentions(described(story)[0], names[0])


def test_a_leafnode_that_lost_many_subjects_or_never_connected():
    story = links(leafs(1), "edge1", "leafz", "hub", subjects=["a", "b", "c"])
    story.link("edge1", "hub", "cut", "leafnode")
    story.tell(
        Snap(what="jsz", place="edge1", data={"streams": [{"name": "S", "last_seq": 10**12}]}), after=5
    )
    check(topology, story.state)
    assert mentions(topology.describe(story.state)[0], 3, "hub")
    waiting = Story().server("hub", "edge").link("edge", "hub", kind="leafnode", connected=False)
    assert mentions(described(waiting)[0], "edge", "hub")


def test_chained_leafnodes_and_hidden_servers():
    story = (
        leafs(9).server("far").link("far", "edge1", kind="leafnode").link("edge2", "hub", "cut", "leafnode")
    )
    check(topology, story.state)
    story = Story().server(*(f"server-{n}" for n in range(12)))
    assert "foot/rest" in keyed(check(topology, story.state))


def test_a_name_that_matches_nothing_is_shown():
    story = cluster()
    story.state.of = ("nowhere",)
    assert "nothing/" in keyed(check(topology, story.state))
    assert topology.table(story.state).rows[0][0] == "nowhere"


def test_an_attached_system_shows_what_its_servers_report():
    replay = Replay(topology, servers=(), is_attached=True)
    replay.add(
        *(Server(name=name, state="up", version="2.15.1", cluster="C1") for name in ("n1", "n2", "n3"))
    )
    replay.snap("varz", {"leafnodes": 2, "cluster": {"name": "C1"}}, place="n2").add(
        Server(name="edge", state="up")
    )
    replay.snap("leafz", {"links": [{"to": "edge"}]}).add(Leader(group="_meta_", leader="n1", term=1))
    broken = Finding("route down", "n1", "server", "", "", Evidence("", ""), server="n1")
    replay.snap("overview", Overview(findings=[broken])).server("n3", "down").check("n1", "n2", "n3")
    assert replay.state.broken_links == ["n1"]


def test_a_removed_server_takes_its_clients_and_reported_links_along():
    story = links(Story().server("n1", "n2").conn("shop", "n2"), "n1", "routez", "n2")
    story.server("n2", state="removed")
    assert (story.state.clients, story.state.wires, story.state.nodes["n2"].since) == ({}, {}, story.t)


def test_connz_updates_external_client_server_and_account():
    story = Story().server("n1", "n2")
    for place in ("n1", "n2"):
        rows = [{"client": "theirs", "account": "SHOP"}]
        story.tell(Snap(what="connz", place=place, data={"connections": rows}))
    client = story.state.clients["theirs"]
    assert (client.place, client.account) == ("n2", "SHOP")


def test_a_report_of_the_leader_ends_a_lost_quorum():
    story = cluster().tell(Quorum(group="_meta_", lost=True, place="n1"))
    story.tell(Snap(what="raft", place="n2", data={"group": "_meta_", "term": 2, "state": "LEADER"}))
    assert not story.state.meta[""].lost


def test_the_inspector_of_a_leafnode_link_has_its_rates_and_account():
    story = leafs(1).wire("edge1", "hub", 30, 4).tell(Store(stream="S", seq=120, place="edge1"))
    assert story.state.kept["edge1"] == {"S": 120}
    facts = keyed(topology.draw(story.state))["wire/edge1>hub"].state
    assert mentions(snapshotted(facts), 30, 4, "A")
    assert mentions(described(story.link("edge1", "hub", "held", "leafnode"))[0], "edge1", "held")


@pytest.mark.parametrize("hubs", [("EAST-n1", "EAST-n2"), ("WEST-n2",)], ids="+".join)
def test_supercluster_leafnodes_are_beside_their_hubs(hubs):
    story = supercluster(n=2)
    for n, hub in enumerate(hubs):
        story.server(f"edge{n}").link(f"edge{n}", hub, kind="leafnode").wire(f"edge{n}", hub, 9, 1)
    marks = keyed(check(topology, story.state))
    for n, hub in enumerate(hubs):
        assert (marks[f"srv/edge{n}"].x < marks[f"srv/{hub}"].x) == hub.startswith("EAST")


def test_server_inspector_has_version_and_client_count():
    marks = keyed(topology.draw(supercluster(leaf=True, n=2).state))
    assert mentions(snapshotted(marks["srv/edge1"].state), "2.15.1", 8)
    snapshotted(marks["srv/EAST-n1"].state)


def test_label_of_a_cut_outer_route_is_below_the_route():
    marks = keyed(check(topology, cluster().link("n1", "n3", "cut").state))
    (_, top), (_, bottom) = path_points(marks["wall/n1|n3/line"].d)
    assert marks["wall/n1|n3/age"].y - 11 > (top + bottom) / 2


def test_legend_explains_the_dots_of_a_traced_message():
    scene = check(topology, traced().state)
    assert scene.flights and any("flight" in entry.classes for entry in scene.legend)
    assert not any("flight" in entry.classes for entry in topology.draw(cluster().state).legend)
