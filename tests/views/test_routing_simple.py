"""The simple level of the routing view, and the steps of its replay."""

import string

import pytest

from natslab.playback.player import Player
from natslab.tape.event import Conn
from natslab.views import routing
from natslab.views.routing.receivers import MAX_CARDS
from natslab.views.routing.state import MAX_HOPS
from tests.kit.wording import mentions
from tests.views.pictures import PANE_HEIGHT, check_simple, keyed, keys, numbers
from tests.views.routings import Story, mismatches, shop


def draw(story):
    scene = check_simple(routing, story.state)
    assert scene.height <= PANE_HEIGHT and not scene.legend and keys(scene)
    return scene


def test_copies_fly_to_the_receivers_and_the_mismatched_token_is_marked():
    story = shop()
    story.pub("till", "orders.eu.new")
    scene = draw(story)
    assert len(scene.flights) == len(story.state.last.receivers) == 3
    assert mismatches(scene) == ["paid", "us"]


def test_message_is_dropped_only_if_no_stream_stores_it():
    story = Story()
    for stores, end in [((), "lost"), (("ORDERS",), "delivered")]:
        story.pub("till", "orders.new", stores=stores)
        assert [flight.end for flight in draw(story).flights] == [end]


def test_many_subscriptions_are_grouped_by_whether_they_got_the_message():
    story = Story()
    for i in range(40):
        story.sub(f"c{i}", "news" if i >= 30 else "other")
    story.pub("editor", "news")
    marks = keyed(draw(story))
    assert [numbers(marks[f"family/sub/c{i}/1"].title) - {"1"} for i in (0, 30)] == [{"30"}, {"10"}]


def test_steps_follow_visible_changes_and_merge_bursts():
    story = Story()
    assert routing.step(story.state) == ""
    subscribed = routing.step(story.sub("ann", "a.*").state)
    assert routing.step(story.sub("ben", "a.*").state) == subscribed != ""
    steps = []
    for i in range(20):
        story.t -= 0.49
        story.pub("till", f"a.{i}")
        steps.append(routing.step(story.state))
    assert len(set(steps)) == 5
    assert routing.step(story.sub("ann", "_INBOX.1").snap("connz").state) == steps[-1]
    assert routing.step(story.add(Conn(client="ann", state="closed")).state) == subscribed
    assert "ann" in draw(story).sentence[0][0]


def test_buttons_subscribe_and_publish(lab):
    player = Player(lab.tape, "routing", ("news.*",))
    publish, subscribe = player.scene(detail=False).controls
    lab.run(subscribe.line)
    lab.run(publish.line)
    lab.settle()
    (card,) = [mark for mark in player.scene(detail=False).marks if mark.actions]
    lab.run(card.actions[0].line)
    lab.settle()
    assert [message.receivers for message in player.at().messages] == [[card.state["client"]]] * 2


def test_last_card_counts_only_deliveries_to_its_own_subscriptions():
    story = Story()
    for i in range(MAX_HOPS + 50):
        story.sub(f"web{i}", "news")
    for letter in string.ascii_lowercase[: MAX_CARDS + 2]:
        story.sub(letter, letter)
    story.pub("editor", "news", dry=True)  # no client reports a receipt, and the trace is cut short
    rest = keyed(routing.draw(story.state))["sub/more"]
    assert numbers(rest.title) == {"5", "0"}


def test_unknown_delivery_has_its_own_sign():
    story = Story().sub("sensor", "news").sub("ann", "news").sub("ben", "sport")
    story.state.mqtt.append("sensor")
    story.pub("editor", "news", without="sensor")
    marks = keyed(draw(story))
    assert len({marks[f"sub/{name}/1/name"].runs[0][0][0] for name in ("sensor", "ann", "ben")}) == 3


def test_message_with_an_incomplete_trace_is_not_called_dropped():
    story = Story()
    story.pub("till", "orders.new")
    assert "fate" in keyed(draw(story))
    story.state.last.is_trace_incomplete = True
    assert "fate" not in keyed(draw(story))


def test_the_count_of_extra_tokens_fits_beside_a_short_pattern():
    story = Story().sub("ann", "orders.eu.*")
    story.state.width = 340
    story.pub("till", "orders.eu.new.eu")
    marks = keyed(routing.draw(story.state))
    first, extra = (marks[f"sub/ann/1/subject/{i}"] for i in (0, 3))
    assert extra.y == pytest.approx(first.y, abs=1) and "sub/ann/1/subject/3/text/2" not in marks


def test_a_full_wildcard_lies_below_all_the_tokens_that_it_matches():
    story = Story().sub("ann", "orders.>")
    story.pub("till", "orders.europe.france.new")
    marks = keyed(routing.draw(story.state))
    first, last = (marks[f"msg/{story.state.last.id}/subject/{i}"] for i in (1, 3))
    assert marks["sub/ann/1/subject/1"].w == pytest.approx(last.x + last.w - first.x, abs=1)


def test_subscriptions_that_differ_at_different_tokens_do_not_share_a_card():
    story = Story()
    for i in range(10):
        story.sub(f"c{i}", "orders.eu.paid" if i < 4 else "orders.us.new")
    story.pub("till", "orders.eu.new")
    marks = keyed(draw(story))
    assert mentions(marks["family/sub/c0/1"].title, 4, 3) and mentions(marks["family/sub/c4/1"].title, 6, 2)


def test_a_queue_groups_card_counts_the_members_that_it_does_not_list():
    story = Story()
    for i in range(20):
        story.sub(f"w{i}", "jobs", "q")
    story.pub("boss", "jobs")
    marks = keyed(draw(story))
    listed = sum(f"sub/w{i}/1" in marks for i in range(20))
    assert mentions(marks["queue/jobs/q/more/text"].runs[0][0], 20 - listed)


def test_only_the_cards_of_receivers_have_a_blue_outline():
    story = Story().sub("ann", "news").sub("ben", "sport")
    story.pub("editor", "news")
    marks = keyed(draw(story))
    assert ["flight" in marks[f"sub/{name}/1"].marks[0].classes for name in ("ann", "ben")] == [True, False]


def test_a_message_that_the_server_refused_is_rejected_and_not_dropped():
    story = Story()
    story.pub("till", "orders.new", refused="Permissions Violation for Publish")
    assert [flight.end for flight in draw(story).flights] == ["refused"]


def test_the_busiest_publishers_get_the_cards():
    story, names = Story(), string.ascii_lowercase[:10]
    for count, name in enumerate(names, 1):
        for _ in range(count):
            story.pub(name, "news")
    marks = keyed(routing.draw(story.state))
    assert [name for name in names if f"pub/{name}" in marks] == list(names[3:])
    assert marks["pub/more"].state["published"] == 1 + 2 + 3


@pytest.mark.parametrize(
    ("subscribers", "subjects", "figures"),
    [("abc", "xxxxxx", "63"), ("abc", "xxxxxy", "651"), ("ab", "xxxxxy", "6551"), ("abc", "yyyyyy", "6")],
)
def test_the_headline_of_a_series_has_only_the_numbers_that_it_needs(subscribers, subjects, figures):
    story = Story()
    for name in subscribers:
        story.sub(name, "x")
    for subject in subjects:
        story.t -= 0.4
        story.pub("till", subject)
    assert "".join(filter(str.isdigit, routing.draw(story.state).sentence[0][0])) == figures
