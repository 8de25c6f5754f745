"""The queue view in rarer situations: repeated reports, external members, and several losses."""

import pytest

from natslab.tape.event import Conn, Hop, Many, Pub, Recv, Server, Snap, Sub
from natslab.views import queue
from tests.kit.wording import mentions
from tests.views.pictures import check, keyed, snapshotted
from tests.views.queues import Story, bulk, members


def test_a_message_reported_twice_is_one_copy():
    story = members("w1")
    story.sub("audit")
    message = story.pub()
    story.tell(Recv(id=message, client="audit", sid=1, subject="orders.new"))
    assert [lane.count for lane in story.state.copies.values()] == [1]


def test_a_message_whose_publish_was_not_seen_is_numbered_on_arrival():
    story = members("w1", "w2")
    story.tell(Recv(id="c/9/1", client="w1", sid=1, subject="orders.new", queue="workers"))
    group = story.group()
    assert (group.issued, [brick.n for brick in group.lanes["w1"].bricks]) == (1, [1])


def test_external_member_is_counted_and_may_rejoin():
    story = members("w1")
    story.sub("theirs", "workers", no=0)
    subscriptions = [{"sid": "1", "subject": "orders.new", "qgroup": "workers", "msgs": 40}]
    story.tell(
        Snap(what="connz", data={"connections": [{"client": "theirs", "subscriptions": subscriptions}]})
    )
    assert story.group().members["theirs"] == 40
    story.tell(Conn(client="theirs", state="closed"))
    assert story.group().alive == ["w1"]
    story.tell(Pub(id="c/1/1", client="web", subject="orders.new", traced=True))
    story.tell(Hop(id="c/1/1", step="egress", client="theirs", sub="orders.new", queue="workers"))
    assert sorted(story.group().alive) == ["theirs", "w1"]


def test_bulk_for_an_empty_group_is_missed_and_inboxes_are_ignored():
    story = members("w1", subject=">")
    story.tell(Many(client="web", way="pub", subject="_INBOX.x", count=5))
    assert story.group().issued == 0
    story.tell(Sub(client="w1", sid=1, subject=">", queue="workers", state="closed"))
    story.tell(Many(client="web", way="pub", subject="orders.new", count=70))
    assert story.group().missed == 70 and mentions(snapshotted(story.words()), 70)


def test_instant_bulk_is_shared_among_current_members():
    story = members("w1", "w2")
    bulk(story, {"w1": 60, "w2": 40}, 2.0, 2.0)
    assert [mean for mean, _ in story.group().expected.values()] == [50, 50]


def test_losses_of_several_members_are_summed_and_drawn():
    story = members("w1", "w2", "w3")
    for name in ("w1", "w2"):
        story.pub(2, to=name, arrives=False)
        story.close(name, "lost")
    assert mentions(snapshotted(story.words()), 4, "w1", "w2")
    bulk(story, {"w3": 5000}, 1.0, 2.0)
    marks = keyed(check(queue, story.state)).values()
    assert sorted(
        mark.state["message"] for mark in marks if mark.message and mark.state["state"] == "lost"
    ) == [
        1,
        2,
        3,
        4,
    ]


def test_members_that_left_are_named_until_none_is_left():
    story = members("w1", "w2", "w3")
    story.pub(6)
    story.close("w1")
    story.close("w2")
    assert mentions(snapshotted(queue.describe(story.state)[1]), "w1", "w2")
    story.close("w3")
    assert not mentions(snapshotted(queue.describe(story.state)[1]), "w1")


@pytest.mark.parametrize(("a", "b", "is_typo"), [("workers", "WORKERS", True), ("q", "r", False)])
def test_which_group_names_look_like_a_typo(a, b, is_typo):
    story = Story()
    story.sub("w1", a)
    story.sub("w2", b)
    story.pub()
    assert mentions(snapshotted(queue.describe(story.state)[1]), a, b) == is_typo


def test_unsubscribe_leaves_and_resubscribe_rejoins():
    story = members("w1", "w2")
    story.unsub("w1", 1)
    lane = story.group().lanes["w1"]
    assert (lane.gone, story.group().alive) == ("left", ["w2"])
    story.sub("w1", "workers")
    assert lane.opened == story.t < lane.closed
    story.close("w1")
    assert not lane.subs


def test_inboxes_and_route_hops_are_ignored():
    story = members("w1", subject=">")
    story.tell(Pub(id="c/1/1", client="web", subject="_INBOX.a", traced=True))
    assert story.group().issued == 0
    story.tell(Pub(id="c/1/2", client="web", subject="jobs", traced=True))
    story.tell(Hop(id="c/1/2", step="egress", via="route", client="n2", sub=">", queue="workers"))
    assert list(story.group().lanes) == ["w1"]


def test_external_member_suppresses_missing_messages():
    story = members("w1")
    story.sub("theirs", "workers", no=0)
    story.pub(3, to="theirs", arrives=False)
    assert story.group().had_external_member and story.group().lanes["theirs"].traced_count == 3
    story.tell(Many(client="web", way="pub", subject="orders.new", count=1000))
    bulk(story, {"w1": 400}, 0.0, 1.0)
    story.state.now = 9.0
    assert not mentions(snapshotted(story.words()), 600)
    story.close("theirs")
    assert not story.state.external_clients


def test_member_in_another_cluster_resets_expected_shares():
    story = Story()
    story.tell(Server(name="hub", state="up"))
    story.tell(Server(name="edge", state="up"))
    for name, place in (("w1", "hub"), ("w2", "hub"), ("w3", "edge")):
        story.pub(10)
        story.tell(Conn(client=name, no=1, place=place))
        story.sub(name, "workers")
    assert story.group().spans_leafnodes and not any(lane.mean for lane in story.group().lanes.values())


def test_headline_names_the_member_that_got_everything_without_a_rival():
    story = members("w1")
    for _ in range(5):
        story.pub()
    story.sub("w2", "workers")
    assert mentions(story.words().partition(". ")[0], 5, "w1")


@pytest.mark.parametrize("names", [("w1", "w2"), ("w1", "w2", "w3")])
def test_note_names_the_successor_only_if_there_is_just_one(names):
    story = members(*names)
    story.pub(3, to="w1")
    story.close("w1")
    story.pub(3)
    assert ("w2" in queue.describe(story.state)[1]) == (len(names) == 2)


def test_table_counts_present_and_past_members_apart():
    story = members("w1", "w2")
    story.pub(to="w2")
    assert queue.table(story.state).rows[0][1] == "2 members"
    story.close("w2")
    assert mentions(queue.table(story.state).rows[0][1], "1 member", 2)
