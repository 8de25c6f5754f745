"""The queue view, from hand-written events."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Callable
from typing import Any

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from natslab.drawing.svg import to_svg
from natslab.tape.event import Conn, Drop, Event, Hop, Many, Pub, Recv, Server, Sub
from natslab.views import queue
from natslab.views.queue import Group, Lane, State
from natslab.views.queue.state import MAX_BRICKS, MAX_CLIENTS, MAX_LANES, MAX_MESSAGES
from tests.kit.seeded import seeded
from tests.kit.wording import mentions
from tests.views.pictures import (
    assert_legible,
    check,
    check_simple,
    find_covered_texts,
    keyed,
    simple_marks,
    snapshotted,
)
from tests.views.queues import Story, bulk, died, members, texts

# --- deliveries and losses -------------------------------------------------------------------


def test_a_member_that_dies_keeps_its_lane_and_its_lost_message() -> None:
    story = died()
    group = story.group()
    assert group.members == {"w1": 17, "w2": 12, "w3": 6, "w4": 13}
    assert story.state.shares == {"workers": group.members}
    assert group.total == 48 and group.lost == [23] and story.state.plain == {"audit": 48}
    mean, sigma = group.expected["w1"]
    assert mean == pytest.approx(24 / 4 + 24 / 3)
    assert sigma == pytest.approx(math.sqrt(24 * 3 / 16 + 24 * 2 / 9))
    third = group.expected["w3"]
    assert third[0] == pytest.approx(6) and third[1] == pytest.approx(math.sqrt(24 * 3 / 16))
    assert group.alive == ["w1", "w2", "w4"] and group.fair is True
    assert mentions(snapshotted(queue.describe(story.state)), "workers", 48, 17, 12, 6)
    rows = {row[1]: row for row in queue.table(story.state).rows}
    assert rows["w1"][2:5] == ["17", "", "14 ± 6"]
    assert snapshotted(rows["w3"][2:])[:3] == ["6", "1 (#23)", "6 ± 4"]

    scene = check(queue, story.state)
    marks = keyed(scene)
    lost = marks["msg/c/1/23@w3/workers"]
    assert "dead" in lost.marks[0].classes and lost.light == ["msg/c/1/23@audit/"]
    assert "strike" in marks["lane/workers/w3/name"].runs[0][1]
    assert "strike" not in marks["lane/workers/w1/name"].runs[0][1]
    assert marks["way/workers/w3"].dash and not marks["way/workers/w1"].dash
    band, unit = marks["band/workers/w1/bar/band"], marks["band/workers/w1/bar"].w / 17
    assert band.x / unit == pytest.approx(mean - 2 * sigma, abs=0.01)
    assert band.w / unit == pytest.approx(4 * sigma, abs=0.01)
    assert [item.count for item in scene.legend] == [47, 1]


def test_long_member_names_are_whole() -> None:
    names = "billing-of-the-northern-region#1", "billing-of-the-northern-region#2"
    story = members(*names)
    story.pub(4)
    assert set(names) <= set(texts(check_simple(queue, story.state)))


def test_a_lost_message_is_drawn_long_after_it_has_left_the_lane() -> None:
    story = members("w1", "w2")
    story.pub(8)
    story.pub(to="w2")
    story.tell(Drop(client="w2", why="slow consumer"))
    story.pub(600)
    marks = simple_marks(queue, story.state).values()
    assert [mark.state["message"] for mark in marks if mark.state.get("state") == "lost"] == [9]


def test_bricks_are_numbered_in_order_of_publishing() -> None:
    story = died()
    scene = queue.draw(story.state)
    lane: list[Any] = [m for m in scene.marks if m.key.endswith("@w1/workers")]
    numbers = [m.state["message"] for m in lane]
    assert numbers == sorted(numbers) == [b.n for b in story.group().lanes["w1"].bricks]
    places = [(m.y, m.x) for m in lane]
    assert places == sorted(places) and len(set(places)) == 17
    assert [m.marks[1].runs[0][0] for m in lane] == [str(n) for n in numbers]


def test_bricks_that_arrive_out_of_order_are_sorted() -> None:
    story = members("w1")
    for name in ("c/1/1", "c/2/1", "c/1/2"):
        story.tell(Pub(id=name, client="web", subject="orders.new"))
    for name in ("c/1/2", "c/1/1", "c/2/1"):
        story.tell(Recv(id=name, client="w1", sid=1, subject="orders.new", queue="workers"))
    assert [b.n for b in story.group().lanes["w1"].bricks] == [1, 2, 3]


def test_late_receipt_clears_and_late_trace_adds_a_loss() -> None:
    story = members("w1", "w2")
    a = story.pub(to="w1", arrives=False)
    assert story.group().lost == [], "on its way is not lost"
    assert [b.state for b in story.group().lanes["w1"].bricks] == ["way"]
    story.close("w1")
    assert story.group().lost == [1] and story.group().losses == 1
    story.tell(Recv(id=a, client="w1", sid=1, subject="orders.new", pattern="orders.new", queue="workers"))
    assert story.group().lost == [] and story.group().members == {"w1": 1, "w2": 0}
    # The trace may arrive after the report that the connection closed.
    story.messages += 1
    story.tell(Pub(id="c/1/2", client="web", subject="orders.new"))
    story.tell(Hop(id="c/1/2", step="egress", client="w1", sub="orders.new", queue="workers"))
    assert story.group().lost == [2]
    check(queue, story.state)


def test_external_members_are_discovered_from_traces() -> None:
    story = members("w1")
    story.tell(Pub(id="c/1/1", client="web", subject="orders.new", traced=True))
    story.tell(Hop(id="c/1/1", step="egress", client="terminal", sub="orders.*", queue="workers"))
    lane = story.group().lanes["terminal"]
    assert lane.is_external and lane.bricks[0].state == "here", "nobody else would tell of its arrival"
    story.tell(Conn(client="other", no=0))
    story.tell(Sub(client="other", sid=3, subject="orders.new", queue="workers"))
    story.tell(Pub(id="c/1/2", client="web", subject="orders.new", traced=True))
    story.tell(Hop(id="c/1/2", step="egress", client="other", sub="orders.new", queue="workers"))
    assert story.group().lanes["other"].bricks[0].state == "here"
    story.tell(Conn(client="other", no=0, state="closed"))
    assert story.group().losses == 0 and story.group().alive == ["w1", "terminal"]
    check(queue, story.state)


def test_misspelled_queue_name_is_a_second_group() -> None:
    story = members("w1", "w2")
    story.sub("w3", "worker")
    story.pub(24)
    assert story.group().total == 24 and story.group("worker").members == {"w3": 24}
    assert story.state.twice == 24
    assert mentions(snapshotted(story.words()), "workers")
    scene = check(queue, story.state)
    assert {"hull/workers", "hull/worker"} <= keyed(scene).keys()
    story.close("w3")
    story.pub(6)
    snapshotted(story.words())


def test_numbered_group_names_are_not_typos() -> None:
    story = Story()
    story.sub("a", "group1")
    story.sub("b", "group2")
    story.pub(5)
    snapshotted(story.words())


def test_groups_of_different_subjects_share_different_messages() -> None:
    story = members("e1", "e2", group="email", subject="emails.*")
    story.sub("b1", "billing", "bills.*")
    story.pub(12, subject="emails.welcome")
    story.pub(9, client="shop", subject="bills.new")
    assert (story.group("email").total, story.group("billing").total, story.state.twice) == (12, 9, 0)
    assert mentions(snapshotted(queue.describe(story.state)[0]), "email", "billing", 12, 9)
    marks = keyed(check(queue, story.state))
    assert "way/web>email" in marks and "way/shop>billing" in marks
    assert "way/web>billing" not in marks, "web never published for billing"


def test_members_of_one_group_with_different_patterns() -> None:
    """Only matching members are expected to get a share: w2 cannot receive orders.us.*."""
    story = members("w1", subject="orders.>")
    story.sub("w2", "workers", "orders.eu.*")
    story.pub(10, subject="orders.us.new")
    story.pub(10, subject="orders.eu.new")
    expected = story.group().expected
    assert expected["w1"][0] == pytest.approx(15) and expected["w2"][0] == pytest.approx(5)


def test_three_subscriptions_of_one_client_are_three_members() -> None:
    story = members("w1", "w1", "w1")
    story.pub(30)
    group = story.group()
    assert list(group.members) == ["w1", "w1·2", "w1·3"] and group.total == 30
    assert all(group.members.values())
    story.unsub("w1", 2)
    assert group.alive == ["w1", "w1·3"]
    story.sub("w1", "workers")
    assert group.alive == ["w1", "w1·2", "w1·3"], "back in its own lane"


def test_a_subscription_that_gets_a_limit_is_still_the_same_member() -> None:
    story = members("w1")
    story.tell(Sub(client="w1", sid=1, subject="orders.new", queue="workers", limit=5))
    assert list(story.group().lanes) == ["w1"]


def test_reconnected_member_keeps_its_lane() -> None:
    story = members("w1", "w2")
    story.pub(4)
    subs = list(story.subs)
    story.close("w1", "lost")
    assert story.group().alive == ["w2"]
    story.pub(3)
    story.tell(Conn(client="w1", no=1))
    story.subs = subs
    assert story.group().alive == ["w1", "w2"] and story.group().members["w2"] >= 3
    story.pub(2)
    assert story.group().total == 9


def test_messages_to_an_empty_group_are_missed() -> None:
    story = members("w1")
    story.pub(5)
    story.close("w1")
    story.pub(3)
    story.sub("w2", "workers")
    story.pub(4)
    group = story.group()
    assert group.missed == 3 and group.members == {"w1": 5, "w2": 4}
    assert mentions(snapshotted(story.words()), "workers", 9, 5, 4, 3)
    check(queue, story.state)


def test_slow_consumer_drop_is_a_loss() -> None:
    story = members("w1", "w2")
    story.pub(4)
    story.pub(to="w2")
    story.tell(Drop(client="w2", why="slow consumer"))
    assert story.group().lost == [5] and story.group().lanes["w2"].slow
    assert mentions(snapshotted(story.words()), "w2", 5)
    check(queue, story.state)


def test_dry_runs_inboxes_and_unknown_hops_are_ignored() -> None:
    story = members("w1", "w2")
    story.tell(Pub(id="c/1/1", client="web", subject="orders.new", dry=True))
    story.tell(Hop(id="c/1/1", step="egress", client="w1", sub="orders.new", queue="workers"))
    story.tell(Pub(id="c/1/2", client="web", subject="_INBOX.x"))
    story.tell(Pub(id="c/1/3", client="web", subject="other"))
    story.tell(Hop(id="c/9/9", step="egress", client="w1", sub="orders.new", queue="workers"))
    assert story.group().total == 0 and story.group().issued == 0 and not story.state.publishers
    # A message without an ID is counted, but has no position.
    story.tell(Recv(id="", client="w1", sid=1, subject="orders.new", pattern="orders.new", queue="workers"))
    assert story.group().total == 1 and story.group().lanes["w1"].bricks[0].n == 0
    check(queue, story.state)


def test_filter_by_group_or_subject() -> None:
    for of, names in [
        (("email",), ["email"]),
        (("bills.new",), ["billing"]),
        (("bills.*",), ["billing"]),
        ((), ["email", "billing"]),
    ]:
        story = Story(of=of)
        story.sub("e1", "email", "emails.*")
        story.sub("b1", "billing", "bills.*")
        assert list(story.state.groups) == names, of
    story = Story(of=("nothing",))
    story.sub("e1", "email", "emails.*")
    snapshotted(queue.describe(story.state)[0])
    check(queue, story.state)


def test_summary_before_first_message() -> None:
    story = Story()
    snapshotted(queue.describe(story.state)[0])
    check(queue, story.state)
    story.tell(Server(name="n1", state="down"))
    snapshotted(queue.describe(story.state)[0])
    story.tell(Server(name="n1", state="up"))
    story.sub("w1", "workers")
    assert mentions(snapshotted(queue.describe(story.state)[0]), "workers", 1)
    story.sub("w2", "workers")
    assert mentions(snapshotted(queue.describe(story.state)[0]), "workers", 2)
    story.pub(to="w2")
    assert mentions(snapshotted(queue.describe(story.state)[0]), "workers", 1, "w2")
    check(queue, story.state)


# --- bulk ------------------------------------------------------------------------------------


def test_bulk_counts_are_exact_and_checked_for_fairness() -> None:
    story = members("w1", "w2", "w3")
    story.sub("audit")
    story.tell(Many(client="bench", way="pub", subject="orders.new", count=30_000, since=0.0), 3.0)
    bulk(story, {"w1": 9_903, "w2": 10_170, "w3": 9_927}, 0.0, 3.0)
    story.tell(Many(client="audit", way="recv", subject="orders.new", sid=1, count=30_000, since=0.0), 3.0)
    group = story.group()
    assert group.members == {"w1": 9_903, "w2": 10_170, "w3": 9_927} and group.total == 30_000
    assert story.state.plain == {"audit": 30_000} and group.issued == 30_000
    assert sum(mean for mean, _ in group.expected.values()) == pytest.approx(30_000)
    mean, sigma = group.expected["w1"]
    assert mean == pytest.approx(10_000) and sigma == pytest.approx(math.sqrt(30_000 * 2 / 9))
    assert group.fair is True
    assert mentions(snapshotted(story.words()), "workers", "30 000", 9903, "10 170", 9927)
    marks = keyed(check(queue, story.state))
    bars = [marks[f"bar/lane/workers/{name}"] for name in ("w1", "w2", "w3")]
    assert [bar.state["messages"] for bar in bars] == [9_903, 10_170, 9_927]
    assert bars[1].marks[0].w > bars[2].marks[0].w > bars[0].marks[0].w
    bulk(story, {"w1": 6_000}, 3.0, 4.0)
    assert group.fair is False
    snapshotted(story.words())


def test_bulk_while_a_member_dies_is_shared_by_time() -> None:
    story = members("w1", "w2", "w3")
    story.close("w3")
    story.group().lanes["w3"].closed = 10.5
    bulk(story, {"w1": 900, "w2": 900, "w3": 600}, 10.0, 11.0)
    expected = {name: mean for name, (mean, _) in story.group().expected.items()}
    assert sum(expected.values()) == pytest.approx(2_400)
    assert expected["w1"] == pytest.approx(expected["w2"])
    # Three members shared half of the messages of w1 and w2, and all those of w3.
    assert expected["w3"] == pytest.approx((450 + 450 + 600) / 3)


def test_missing_bulk_messages_are_reported_when_overdue() -> None:
    story = members("w1", "w2")
    story.tell(Many(client="bench", way="pub", subject="orders.new", count=1_000, since=0.0), 1.0)
    bulk(story, {"w1": 500, "w2": 480}, 0.0, 1.0)
    snapshotted(story.words())
    story.state.now = 5.0
    assert mentions(snapshotted(story.words()), 20, 1000)
    check(queue, story.state)


# --- fairness --------------------------------------------------------------------------------


def test_p_value_matches_chi_square_table() -> None:
    """Check against the tabulated 5 % and 0.1 % critical values."""
    points = {2: (3.841, 10.828), 3: (5.991, 13.816), 4: (7.815, 16.266), 8: (14.067, 24.322)}
    for k, (five, thousandth) in points.items():
        for chi2, p in ((five, 0.05), (thousandth, 0.001)):
            n = 400.0
            off = math.sqrt(chi2 * n / 2)
            counts = [n + off, n - off] + [n] * (k - 2)
            lanes = {str(i): Lane(label=str(i), client=str(i), mean=n, var=n * (1 - 1 / k)) for i in range(k)}
            for lane, count in zip(lanes.values(), counts, strict=True):
                lane.count = count  # type: ignore[assignment]  # not whole, to hit the point
            group = Group(name="g", lanes=lanes)
            assert group.chi2 == pytest.approx(chi2)
            assert group.p == pytest.approx(p, rel=0.2), (k, p)


@pytest.mark.slow
def test_two_sigma_band_covers_95_percent() -> None:
    """About 95 % of fair shares are within two sigma, even as members join and leave; few count as unfair."""
    inside = total = uneven = unfair = 0
    runs = 250
    for seed in range(runs):
        story = members("w1", "w2", "w3", "w4", seed=seed)
        story.pub(60)
        story.close("w3")
        story.pub(40)
        story.sub("w5", "workers")
        story.pub(60)
        group = story.group()
        for name, (mean, sigma) in group.expected.items():
            total += 1
            inside += abs(group.members[name] - mean) <= 2 * sigma
        assert sum(mean for mean, _ in group.expected.values()) == pytest.approx(group.total) == 160
        assert group.p is not None
        uneven += group.p < 0.05
        unfair += group.fair is False
    assert 0.93 < inside / total < 0.98, inside / total
    assert 0.01 < uneven / runs < 0.10, uneven / runs
    assert unfair <= 2


def test_biased_distribution_is_reported_as_unfair() -> None:
    story = members("w1", "w2", "w3")
    story.pub(200, weights={"w1": 3.0})
    assert story.group().fair is False
    sentence, note = queue.describe(story.state)
    snapshotted(sentence)
    snapshotted(note)
    check(queue, story.state)


def test_round_robin_is_fair_given_enough_messages() -> None:
    story = members("w1", "w2", "w3")
    for i in range(6):
        story.pub(to=f"w{i % 3 + 1}")
    assert story.group().fair is None
    assert mentions(snapshotted(story.words()), "workers", 6, 2)
    for i in range(54):
        story.pub(to=f"w{i % 3 + 1}")
    assert story.group().fair is True


def test_unlikely_split_is_reported_with_its_odds() -> None:
    story = members("w1", "w2")
    for i in range(100):
        story.pub(to="w1" if i < 62 else "w2")
    sentence, note = queue.describe(story.state)
    snapshotted(sentence)
    assert mentions(snapshotted(note), 64), note
    check(queue, story.state)


# --- the picture -----------------------------------------------------------------------------


def crowd(k: int, n: int) -> Story:
    story = members(*(f"w{i + 1}" for i in range(k)))
    story.pub(n)
    return story


def long_names() -> Story:
    story = members("w1", "w2")
    for i in range(5):
        story.pub(client=f"shop-{i}-of-the-eastern-region", subject="orders.new")
    story.sub("a-very-long-member-name-indeed", "workers")
    for i in range(8):
        story.sub(f"a-plain-subscriber-called-{i}", subject="orders.>")
    story.pub(20)
    return story


def hostile() -> Story:
    story = Story()
    group = "wor\x00kers<b>&\"'"
    story.sub("<script>alert(1)</script>\n\u202eevil", group, "orders.>")
    story.sub("日本語の名前はとても長いです", group, "orders.>")
    story.sub("", "משלוחים", "orders.>")
    story.sub("]]>", subject="orders.*")
    story.pub(30, client="]]>&\"'\\", subject="orders.<b>")
    return story


STORIES: dict[str, Callable[[], Story]] = {
    "died": died,
    "idle": lambda: members("w1", "w2", "w3"),
    "few": lambda: crowd(3, 6),
    "slim": lambda: crowd(4, 160),
    "bars": lambda: crowd(4, 1_500),
    "twelve": lambda: crowd(12, 100),
    "tight": lambda: crowd(18, 600),
    "crowd": lambda: crowd(70, 900),
    "long": long_names,
    "hostile": hostile,
}


@pytest.mark.parametrize("name", STORIES)
def test_picture_is_valid(name: str) -> None:
    story = STORIES[name]()
    scene = check(queue, story.state)
    size = len(msgspec.json.encode(scene))
    assert size < 256_000, f"{size} bytes"
    again = queue.start(story.state.of)
    for event in story.log:
        queue.fold(again, event)
    assert to_svg(queue.draw(again)) == to_svg(scene), "equal events, equal bytes"
    assert "<script" not in to_svg(scene)


def test_replay_from_a_keyframe_gives_the_same_state() -> None:
    story = died()
    for cut in (1, 40, 100, len(story.log) // 2):
        state: State = queue.start()
        for event in story.log[:cut]:
            queue.fold(state, event)
        state = msgspec.msgpack.decode(msgspec.msgpack.encode(state), type=State)
        for event in story.log[cut:]:
            queue.fold(state, event)
        assert state == story.state


def test_layout_compacts_as_messages_and_members_grow() -> None:
    def brick(story: Story) -> Any:
        return keyed(queue.draw(story.state)).get("msg/c/1/1@w1/workers")

    one = members("w1", "w2")
    one.pub(to="w1")
    assert brick(one) is not None
    one.pub(200)
    assert brick(one) is None and "bar/lane/workers/w1" in keyed(queue.draw(one.state))
    table = queue.table(crowd(70, 900).state)
    shown = [int(row[2]) for row in table.rows[1:-1]]
    assert shown == sorted(shown, reverse=True) and len(shown) == 30
    assert sum(shown) + int(table.rows[-1][2]) == 900


def test_many_members_are_grouped_with_exact_totals_and_open_on_a_click() -> None:
    story = crowd(70, 900)
    story.pub(to="w33", arrives=False)
    story.close("w33", "lost")
    marks = simple_marks(queue, story.state)
    rows = {key: mark.state["messages"] for key, mark in marks.items() if "lost" in mark.state}
    assert rows.pop("hull/workers") == sum(rows.values()) == 901
    assert "lane/workers/w33" in rows and len(rows) < 12 and marks["more/workers"].classes == "card"
    opened = keyed(check_simple(queue, story.state, selection="more/workers"))
    assert sum(key.startswith("part/") and key.endswith("/box") for key in opened) == 60


def test_a_rate_replaces_the_dots_while_a_group_is_busy() -> None:
    story = members("w1", "w2", "w3", "w4")
    for second in range(4):
        story.t = second + 0.5
        for i in range(8):
            story.pub(to=f"w{i % 4 + 1}")
    busy, calm = (check_simple(queue, story.state, now=now) for now in (4.1, 9.0))
    assert "hull/workers/rate" in keyed(busy) and not busy.flights and not any(m.message for m in busy.marks)
    assert "hull/workers/rate" not in keyed(calm) and sum(bool(m.message) for m in calm.marks) == 32


def test_hovering_one_copy_highlights_the_others() -> None:
    story = members("w1", "w2")
    story.sub("audit")
    story.pub(6)
    marks = keyed(queue.draw(story.state))
    lit = {key: mark.light for key, mark in marks.items() if mark.light}
    assert len(lit) == 12
    for key, others in lit.items():
        assert all(key in marks[other].light for other in others)


def test_legend_counts_the_members_dots() -> None:
    scene = queue.draw(died().state)
    paint = Counter(m.marks[0].classes for m in scene.marks if m.message and m.key.endswith("/workers"))
    assert {item.classes: item.count for item in scene.legend} == paint


def test_only_new_messages_are_animated() -> None:
    story = died()
    scene = queue.draw(story.state)
    resting = {f.key for f in scene.flights if f.end == "delivered" and not f.seconds}
    assert resting == {"fly/c/1/48@audit/", "fly/c/1/48@w4/workers"}
    assert all(f.t1 is not None and f.t0 <= f.t1 for f in scene.flights) and not find_covered_texts(scene)
    story.pub(to="w2", arrives=False)
    under_way = [f for f in queue.draw(story.state).flights if f.end == "open"]
    assert [(f.key, f.t1) for f in under_way] == [("fly/c/1/49@w2/workers", None)]
    story.state.now += 10
    assert queue.draw(story.state).flights == []
    assert "taken/workers/w2" in keyed(queue.draw(story.state)), "the newest way stays"


def test_buttons_run_quoted_commands() -> None:
    lines = [a.line for a in queue.draw(died().state).controls]
    assert lines == [
        "nats pub orders.new --count 10",
        "nats pub orders.new --count 100",
        "nats pub orders.new --count 1000",
        "nats sub orders.new --queue workers",
    ]
    story = members("w1", group="a b; rm", subject="orders.*")
    assert [a.line for a in queue.draw(story.state).controls] == ["nats sub 'orders.*' --queue 'a b; rm'"]


def test_dot_has_counts_and_escapes_names() -> None:
    source = queue.dot(died().state)
    assert '"group/workers" -> "lane/workers/w1" [label=17];' in source
    assert "style=dashed" in source and '"pub/web" -> "plain/audit" [label=48];' in source
    quoted = queue.dot(hostile().state)
    assert '\\"' in quoted and quoted.count("\n") == len(quoted.splitlines()) - 1


def test_state_stays_small() -> None:
    story = members("w1", "w2", "w3")
    story.sub("audit")
    story.pub(4_000)
    for i in range(300):
        story.sub(f"short-lived-{i}", "workers")
        story.pub(2, client=f"publisher-{i}")
        story.close(f"short-lived-{i}")
    bricks = sum(len(lane.bricks) for lane in story.group().lanes.values())
    assert bricks <= MAX_BRICKS * 3 and len(story.state.messages) <= MAX_MESSAGES
    assert len(story.group().lanes) <= MAX_LANES and len(story.state.publishers) <= MAX_CLIENTS
    assert len(msgspec.msgpack.encode(story.state)) < 400_000
    assert sum(story.group().members.values()) + story.group().evicted_count == story.group().total
    check(queue, story.state)


NAMES = st.sampled_from(["w1", "w2", "w3", "a-rather-long-name-12", "日本語", "\u202e<b>", "w" * 40, "משלוח"])
SUBJECTS = st.sampled_from(["orders.new", "orders.*", "orders.>", "a", ">", "very.long.subject." + "x" * 60])
GROUPS = st.sampled_from(["", "", "workers", "worker", "Q" * 50])
TIMES = st.floats(0, 50)
EVENTS = st.one_of(
    st.builds(
        Conn, client=NAMES, no=st.sampled_from([0, 1]), state=st.sampled_from(["open", "lost", "closed"])
    ),
    st.builds(
        Sub,
        client=NAMES,
        sid=st.integers(1, 4),
        subject=SUBJECTS,
        queue=GROUPS,
        state=st.sampled_from(["open", "open", "closed"]),
    ),
    st.builds(Pub, id=st.integers(1, 40).map(lambda n: f"c/1/{n}"), client=NAMES, subject=SUBJECTS),
    st.builds(
        Recv,
        id=st.integers(0, 40).map(lambda n: f"c/1/{n}" if n else ""),
        client=NAMES,
        sid=st.integers(1, 4),
        subject=SUBJECTS,
        queue=GROUPS,
    ),
    st.builds(
        Hop,
        id=st.integers(1, 40).map(lambda n: f"c/1/{n}"),
        step=st.just("egress"),
        client=NAMES,
        sub=SUBJECTS,
        queue=GROUPS,
        error=st.sampled_from(["", "", "", "closed"]),
    ),
    st.builds(
        Many,
        client=NAMES,
        way=st.sampled_from(["pub", "recv"]),
        subject=SUBJECTS,
        sid=st.integers(1, 4),
        queue=GROUPS,
        count=st.integers(0, 10**7),
        since=TIMES,
    ),
    st.builds(Drop, client=NAMES, why=st.just("slow consumer")),
)


@seeded(60)
@given(st.lists(EVENTS, max_size=120), TIMES)
def test_random_events_give_a_valid_picture(events: list[Event], step: float) -> None:
    state = queue.start()
    for queue_name in ("workers", "worker"):
        for name in ("w1", "w2"):
            queue.fold(state, Sub(client=name, sid=9, subject="orders.new", queue=queue_name))
    for i, event in enumerate(events):
        event.n, event.t = i + 1, i * step / 10
        queue.fold(state, event)
    scene = check(queue, state)
    assert_legible(scene)
    for group in state.groups.values():
        assert group.total == sum(group.members.values()) >= group.losses >= 0
        judged = 0 if group.had_external_member else group.total
        assert sum(lane.mean for lane in group.lanes.values()) == pytest.approx(judged, abs=1e-3)
        assert all(lane.var >= 0 and lane.lost <= lane.count for lane in group.lanes.values())
