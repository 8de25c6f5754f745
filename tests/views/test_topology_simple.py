"""The simple level of the topology view, and the steps of its replay."""

import pytest
from msgspec.structs import replace

from natslab.views import topology
from tests.views.pictures import PANE_WIDTH, check_simple, find_covered_texts, keyed, simple_marks
from tests.views.topologies import (
    Story,
    accounts,
    bridge_cut,
    busy,
    cluster,
    killed,
    leafs,
    long_names,
    partition,
    supercluster,
    texts,
    traced,
)


@pytest.mark.parametrize("story", [busy, killed, partition, bridge_cut, leafs, accounts])
def test_every_server_fits_the_pane_and_can_be_clicked(story):
    state = story().state
    marks = simple_marks(topology, state)
    assert all(marks[f"srv/{name}"].actions for name in state.nodes)


def test_working_links_are_named_instead_of_measured():
    scene = check_simple(topology, busy().link("n1", "n3", "cut").state)
    assert texts(scene).count("route") == 2 and not scene.legend
    assert not any(text.isdigit() for text in texts(scene))


def test_a_cut_off_leafnode_shows_what_it_has_stored():
    assert "31 stored" in texts(check_simple(topology, leafs(cut="edge1").state))


def test_a_failover_has_one_step_for_the_fault_and_one_for_the_clients():
    story = cluster()
    before = topology.step(story.state)
    fault = topology.step(story.server("n1", state="down").state)
    story.link("n1", "n2", connected=False).conn("shop", "n1", "lost").conn("w1", "n1", "lost").leader("n2")
    assert topology.step(story.state) == fault
    first, second = (topology.step(story.conn(client, "n2").state) for client in ("shop", "w1"))
    assert first == second and len({before, fault, first}) == 3


def test_servers_that_are_numbered_after_their_cluster_keep_their_names():
    names = ["nats-0", "nats-1", "nats-2"]
    state = Story().server(*names, cluster="nats").mesh(names).leader("nats-1").state
    for scene in (check_simple(topology, state), topology.draw(state)):
        assert set(names) <= set(texts(scene))


@pytest.mark.parametrize("width", [340, 540, 900])
def test_long_names_are_drawn_whole(width):
    state = replace(long_names().state, width=width, detail=False)
    drawn = "".join(texts(topology.draw(state)))
    assert all(name in drawn for name in (*state.nodes, *state.clients)) and "…" not in drawn


def test_clusters_that_do_not_fit_side_by_side_are_stacked_and_can_be_cut():
    state = supercluster(clusters=("EAST", "NORTH", "WEST")).state
    scene = check_simple(topology, state)
    marks = keyed(scene)
    assert scene.width == PANE_WIDTH and all(marks[f"srv/{name}"].actions for name in state.nodes)
    assert marks["srv/EAST-n1"].y < marks["srv/NORTH-n1"].y < marks["srv/WEST-n1"].y
    assert marks["gw/EAST>WEST"].actions[0].line == "natslab cut EAST WEST"


def test_dots_of_a_traced_message_cross_no_text():
    scene = check_simple(topology, traced().state)
    assert len(scene.flights) == 3 and not find_covered_texts(scene)


@pytest.mark.parametrize(("servers", "is_labelled"), [(3, True), (5, False)])
def test_curved_route_is_labelled_only_where_no_other_passes_under_it(servers, is_labelled):
    marks = simple_marks(topology, busy(servers).state)
    assert ("wire/n1>n3/rate" in marks) == is_labelled and "wire/n1>n2/rate" in marks


@pytest.mark.parametrize("fault", ["cut", "held"])
def test_link_between_stacked_panels_has_a_cross_only_if_it_is_cut(fault):
    state = supercluster(leaf=True).link("edge1", "EAST-n1", fault, "leafnode").state
    marks = keyed(check_simple(topology, state))
    assert marks["srv/EAST-n1"].y < marks["srv/WEST-n1"].y < marks["srv/edge1"].y
    assert any(key.endswith("/cross") for key in marks) == (fault == "cut")
