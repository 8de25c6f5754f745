"""The mirrors view with late, repeated and unusual events."""

import pytest

from natslab.drawing.scene import NARROW
from natslab.tape import event as events
from natslab.tape.event import Drop, Server, Snap
from natslab.views import mirrors
from natslab.views.mirrors import behind, reached
from natslab.views.mirrors.state import MAX_RECENT, count_spared
from tests.kit.wording import mentions
from tests.views.pictures import check, text_boxes
from tests.views.summaries import summary
from tests.views.test_mirrors import EDGE1, Story, cut_off_source, mirrored, two_sources


def delete(story, name):
    story.tell(Snap(what="stream", data={"name": name, "gone": True}))


def test_remembered_subjects_are_bounded():
    story = Story()
    for seq in range(1, MAX_RECENT + 2):
        story.store("S0", seq, "a")
    assert list(story.state.streams["S0"].recent) == list(range(2, MAX_RECENT + 2))


@pytest.mark.parametrize("header", ["EU", "EU x", "ASIA 6 > >"])
def test_a_source_header_that_names_no_link_is_ignored(header):
    story = two_sources()
    story.store("ALL", 11, "eu.a", source=header)
    story.store("ALL", 9, "eu.a", source="EU 5 > > eu.a x")  # reported twice
    assert [link.carried for link in story.state.links] == [5, 5]


def test_deleted_and_recreated_origin():
    story = mirrored(last=3000, copied=3000)
    story.snap("UNRELATED")
    delete(story, "UNRELATED")
    delete(story, "ORDERS")
    assert (list(story.state.streams), story.state.streams["ORDERS"].last) == (["ORDERS", "COPY"], 3000)
    check(mirrors, story.state)
    story.snap("ORDERS", last=0)
    assert story.state.streams["ORDERS"].last == 0
    assert mentions(summary(mirrors, story.state), "COPY", "ORDERS", "recreated", 3000)
    story.snap("ORDERS", last=3000)
    assert not mentions(summary(mirrors, story.state), "recreated")


def test_stale_report_keeps_newer_messages():
    story = mirrored()
    story.store("ORDERS", 7)
    story.store("COPY", 7)
    assert (story.link("COPY").moved, story.state.streams["COPY"].published_directly) == (story.t, 0)
    story.snap("ORDERS", last=6)
    assert (story.state.streams["ORDERS"].messages, story.state.streams["ORDERS"].last) == (7, 7)


def test_promoted_mirror_has_no_lag_or_error():
    story = mirrored(last=9, copied=6)
    story.snap("COPY", last=6)
    assert behind(story.state, story.link("COPY")) == 0
    check(mirrors, story.state)
    delete(story, "ORDERS")
    check(mirrors, story.state)


def test_an_origin_that_is_never_reported():
    story = Story()
    story.snap("ALL", last=3, sources=[{"name": "NOPE"}])
    story.store("ALL", 4, "a", source="NOPE 7 > >")
    assert reached(story.state, story.link("ALL")) == 7
    check(mirrors, story.state)
    story.state.now += 2
    assert mentions(summary(mirrors, story.state), "ALL", "NOPE")


def test_unknown_api_prefix_does_not_match_local_stream():
    story = Story()
    story.snap("EDGE", last=9)
    story.snap("ALL", last=0, sources=[{"name": "EDGE", "external": {"api": "other.API"}}], lag=2)
    assert behind(story.state, story.link("ALL")) == 2


def test_removed_and_indirect_links_to_the_origin():
    story = cut_off_source()
    story.tell(events.Link(a="edge1", b="edge2", type="leafnode", state="cut"))
    story.tell(events.Link(a="edge1", b="hub", type="leafnode", state="removed"))
    story.tell(events.Link(a="edge1", b="hub2", type="leafnode", state="cut"))
    story.tell(events.Link(a="hub", b="hub2"))
    assert "edge1>hub" not in story.state.wires
    assert mentions(summary(mirrors, story.state), 2, "hub", "edge1")


def test_a_frozen_server_does_not_cut_a_copy_off_from_itself():
    story = Story()
    story.tell(Server(name="n2", state="up"))
    story.snap("ORDERS", last=2, place="n1")
    story.snap("COPY", last=2, mirror={"name": "ORDERS"}, place="n1")
    story.tell(Server(name="n1", state="frozen"))
    assert not mentions(summary(mirrors, story.state).partition(".")[0], "frozen")


def test_sources_of_one_name_in_two_domains():
    story = Story()
    edge2 = {"name": "EDGE", "external": {"api": "$JS.edge2.API"}}
    for name in ("hub", "edge1", "edge2"):
        story.tell(Server(name=name, state="up", domain=name))
    story.snap("ALL", last=0, sources=[EDGE1, edge2], place="hub")
    story.snap("EDGE", last=1, place="edge1")
    story.snap("EDGE@edge2", last=1, place="edge2")
    assert [link.origin for link in story.state.links] == ["EDGE", "EDGE@edge2"]


def test_holes_in_a_long_origin_and_in_a_source():
    story = mirrored(last=3000, copied=3000)
    story.tell(Drop(stream="ORDERS", seq=1500, why="deleted"))
    check(mirrors, story.state)
    story = two_sources()
    story.tell(Drop(stream="ALL", seq=3, why="deleted"))
    story.snap("EU", first=4, last=5)
    check(mirrors, story.state)
    story.snap("ALL", last=0, sources=[{"name": "EU"}, {"name": "US"}])
    story.snap("NEW", last=9, sources=[{"name": "EU"}, {"name": "US"}])
    check(mirrors, story.state)


def test_long_stream_name_gets_a_smaller_font_before_it_is_clipped():
    story = Story()
    story.snap("ORDERS")
    story.snap("SOURCED", mirror={"name": "ORDERS"})
    story.state.width = NARROW
    assert "SOURCED" in [box.text for box in text_boxes(mirrors.draw(story.state))]


def in_two_domains(**origin):
    story = Story()
    story.tell(Server(name="n1", state="up", domain="hub"))
    story.tell(Server(name="oslo", state="up", domain="oslo"))
    story.snap("SITE", last=5, place="oslo")
    story.snap("ARCHIVE", sources=[{"name": "SITE", **origin}], place="n1")
    return story


def test_an_origin_in_another_domain_needs_an_api_prefix():
    story = in_two_domains()
    assert mirrors.behind(story.state, story.link("ARCHIVE")) == 0
    assert mentions(summary(mirrors, story.state), "oslo", "external")
    story = in_two_domains(external={"api": "$JS.oslo.API"})
    assert mirrors.behind(story.state, story.link("ARCHIVE")) == 5


def test_an_origin_in_the_copys_own_domain_is_found_beside_its_namesake():
    story = in_two_domains()
    story.snap("SITE@hub", last=2, place="n1")
    assert (story.link("ARCHIVE").origin, mirrors.behind(story.state, story.link("ARCHIVE"))) == (
        "SITE@hub",
        2,
    )


def test_a_lag_that_lasts_is_not_called_ordinary():
    story = mirrored(last=9, copied=6)
    ordinary = mirrors.describe(story.state)[1]
    story.t += 10
    story.snap("ORDERS", last=10)
    assert mentions(mirrors.describe(story.state)[1], "COPY") and not mentions(ordinary, "COPY")


def test_spared_messages_are_counted_beyond_the_remembered_ones():
    story = mirrored(last=3000, copied=3000)
    for seq in range(2, 1402, 2):
        story.tell(Drop(stream="ORDERS", seq=seq, why="deleted"))
    story.tell(Drop(stream="COPY", seq=1, last=10, count=10, why="max_msgs"))
    assert count_spared(story.state, story.link("COPY")) == (695, True)
    story = Story()
    story.snap("EU", last=100)
    story.snap("ALL", sources=[{"name": "EU"}])
    for seq in range(1, 101):
        story.store("ALL", seq, "eu.a", source=f"EU {seq} > >")
    story.tell(Drop(stream="EU", seq=1, last=100, count=100, why="purged"))
    assert count_spared(story.state, story.link("ALL")) == (MAX_RECENT, False)
    story.store("ALL", 5000, count=4900)
    assert story.state.streams["ALL"].count_carried(story.link("ALL")) == (100, False)
    check(mirrors, story.state)


def test_a_copy_that_is_reported_before_its_origin_is_not_spared():
    story = two_sources()
    story.store("ALL", 11, "eu.a", source="EU 6 > > eu.a")
    assert (6, 11) in story.link("ALL").pairs
    assert count_spared(story.state, story.link("ALL")).n == 0
