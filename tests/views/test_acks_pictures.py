"""Pictures, sentences and tables of the acks view, from hand-written events. Snapshots hold the details."""

import pytest

from natslab.drawing.scene import NARROW, WIDTH
from natslab.tape.event import Drop, Server, Snap
from natslab.views import acks
from tests.kit.wording import mentions
from tests.views.acks_story import NS, Story
from tests.views.pictures import check, keyed, text_boxes
from tests.views.summaries import summary

CELL, WAITS = "msg/ORDERS/1@billing", "lane/ORDERS/billing/waits"
CARD = "card/ORDERS/{}@billing/{}"


def read(mark):
    return "".join(text for text, _ in getattr(mark, "runs", ()))


def test_nothing_to_draw_suggests_the_next_step():
    assert mentions(summary(acks, acks.start()), "%js stream add ORDERS")
    assert mentions(summary(acks, acks.start(("NOPE",))), "%js stream add NOPE")
    assert mentions(summary(acks, Story(of=("ORDERS", "audit")).state), "%js consumer add ORDERS audit")
    story = Story(0, consumer="")
    assert mentions(summary(acks, story.state), "%js consumer add ORDERS")
    story.add("billing")
    assert mentions(summary(acks, story.state), "ORDERS", "billing")
    story.advisory("consumer", "delete")
    assert mentions(summary(acks, story.state), "billing", "deleted")
    story.emit(Server(name="n1", state="down"))
    assert not story.draw().marks


def test_summary_before_first_delivery():
    story = Story(3)
    assert mentions(summary(acks, story.state), 3, "%js consumer next ORDERS billing")
    assert "%js" not in summary(acks, Story(3, deliver_subject="to.billing").state)
    story = Story(3, consumer="")
    for name in ("billing", "audit"):
        story.configs[name] = {"deliver_policy": "new"}
        story.report(3, 3, dseq=0, dfloor=0, name=name)
        assert "%js" not in summary(acks, story.state)
    story = Story(0, filter_subject="orders.us")
    story.store("orders.eu")
    story.report(num_pending=0)
    assert mentions(summary(acks, story.state), "orders.us")


def test_every_kind_of_cell_and_its_card():
    story = Story(12, max_deliver=3, max_ack_pending=8)
    story.store(*["orders.new"] * 12)
    story.report(1, 1)
    story.deliveries["billing"] = 1
    story.deliver(*range(2, 8))
    story.deliver(8, held=True)
    story.rest(3)
    story.answer("nak", 2, delay=20)
    story.answer("wpi", 3)
    story.answer("term", 4, reason="broken")
    story.answer("ack", 5)
    story.drop("deleted", 6)
    story.answer("nak", 7)
    story.deliver(7, client="w2")
    story.rest(1)
    story.file(1, 9, [2, 3, 7, 8, 9], {7: 1}, dseq=10)
    story.drop("deleted", 11)
    marks = keyed(story.draw(*range(1, 12), 8))
    assert [action.line for action in marks[CARD.format(8, "+ACK")].actions] == [
        "natslab ack ORDERS billing 8"
    ]
    assert not marks["msg/ORDERS/3@billing"].actions
    details = marks["msg/ORDERS/7@billing"].state
    assert mentions(details["attempt"], 2, 3) and details["client"] == "w2"


def test_message_expires_until_max_deliver():
    story = Story(4, max_deliver=2)
    story.deliver(1, 2, 3)
    story.answer("ack", 2, 3)
    story.rest(11)
    assert WAITS in keyed(story.draw(1))
    story.answer("expired", 1)
    story.deliver(1)
    story.draw(1)
    story.rest(10.1)
    story.answer("expired", 1)
    story.draw()
    story.answer("exhausted", 1)
    assert mentions(summary(acks, story.state), 1, 2, "billing", "ack floor", 0)
    marks = keyed(story.draw(1))
    assert marks["floor/ORDERS/billing/line"].x < marks[CELL].x and "dead" in marks[f"{CELL}/o"].classes
    story.deliver(4)
    story.answer("ack", 4)
    assert story.billing.floor == 4
    story.draw()


@pytest.mark.parametrize(("first", "count"), [(2, 3), (1, 5), (10_001, 5)])
def test_several_exhausted_messages(first, count):
    story = Story(first + count, max_deliver=2)
    if first > 2:
        story.report(first - 1, first - 1)
        story.deliveries["billing"] = first - 1
    seqs = range(first, first + count)
    story.deliver(*seqs, first)
    story.answer("exhausted", first, attempt=2)
    story.answer("exhausted", *seqs[1:])
    assert story.totals.exhausted == count
    story.draw()


@pytest.mark.parametrize("config", [{}, {"deliver_subject": "to.billing"}], ids=["pull", "push"])
def test_only_a_pull_consumer_waits_for_a_pull(config):
    story = Story(3, **config)
    story.deliver(1, 2)
    story.answer("nak", 1, 2)
    story.rest(0.2)
    assert (WAITS in keyed(story.draw())) == (not config)
    story.report(0, 2, 2, num_waiting=1, paused=True)
    assert WAITS not in keyed(story.draw())


def test_a_delayed_nak_counts_down():
    story = Story(2, ack_wait=600 * NS)
    story.deliver(1)
    story.answer("nak", 1, delay=300)
    story.rest(30)
    story.draw(1)
    story.deliver(2)
    story.rest(200)
    story.draw()


def test_max_ack_pending_is_reached_and_exceeded():
    story = Story(5, max_ack_pending=3)
    story.deliver(1, 2, 3)
    assert mentions(summary(acks, story.state), "billing", 3, 2)
    story.configs["billing"]["max_ack_pending"] = 1
    story.report(0, 3, 3)
    assert mentions(summary(acks, story.state), "billing", 3, 1)
    story.emit(Server(name="n1", state="frozen"))
    assert mentions(summary(acks, story.state), 3, 1, "n1", "frozen")


def test_counter_mismatch_is_shown_only_if_it_persists():
    story = Story(5, ack_wait=600 * NS)
    story.deliver(1, 2)
    story.report(0, 2, 7, num_redelivered=4, num_pending=12_456_789)
    delta = "says/ORDERS/billing/ack pending/delta/text"
    assert delta not in keyed(story.draw())
    story.wait(2)
    assert delta in keyed(story.draw())
    story.add("audit")
    story.deliver(1, name="audit")
    story.answer("exhausted", 1, name="audit")
    story.report(0, 1, name="audit")
    story.wait(2)
    story.draw()
    story.emit(Server(name="n2", state="down"))
    assert delta in keyed(story.draw())
    # With replicas, it may have no quorum, and so send no reports.
    story.emit(Snap(what="group", data={"stream": "ORDERS", "consumer": "billing", "group": "C-1"}))
    assert delta not in keyed(story.draw())
    story.emit(Server(name="n1", state="down"))
    assert delta not in keyed(story.draw())


def test_message_that_may_have_left_is_not_drawn_as_pending():
    story = Story(3)
    assert story.statuses(2) == ["stored"]
    story.emit(Drop(stream="ORDERS", why="", count=1))
    assert story.statuses(2) == [""]


@pytest.mark.parametrize(
    "config",
    [{"ack_policy": "none"}, {"ack_policy": "all"}, {"backoff": [n * NS for n in range(1, 20)]}],
    ids=["none", "all", "backoff"],
)
def test_settings_and_a_late_ack(config):
    story = Story(2, **config)
    story.deliver(1)
    story.rest(10)
    story.answer("expired", 1)
    story.rest(5)
    story.answer("ack", 1)
    assert story.cells == {1: "acked"}
    story.draw(1)


def test_a_message_with_many_attempts():
    story = Story(3)
    story.deliveries["billing"] = story.billing.accounted = 1
    story.deliver(1, attempt=2)
    for attempt in range(3, 9):
        story.rest(0.01 if attempt < 6 else 4)
        story.answer("nak", 1, attempt=attempt - 1)
        story.rest(attempt - 3)
        story.deliver(1, attempt=attempt)
    marks = keyed(story.draw(1))
    assert CARD.format(1, 8) in marks and mentions(read(marks["try/ORDERS/1@billing/times"]), 8)
    story.answer("ack", 1, attempt=8)
    story.draw()


def test_cards_of_partly_observed_deliveries():
    story = Story(3, mem_storage=True)
    story.deliver(1, 2, how="inferred", client="")
    story.rest(1)
    story.draw(1)
    story.file(0, 2, [1], {1: 1}, dseq=3)
    story.answer("exhausted", 2)
    assert CARD.format(1, "unseen") in keyed(story.draw(2, 1))


def test_shared_consumer_has_a_card_and_a_lane_for_each_worker():
    story = Story(9)
    for client, seqs in (("ann", (1, 2, 3)), ("bob", (4,)), ("a-long-name", (5,)), ("ann", (6, 7))):
        story.deliver(*seqs, client=client)
    story.answer("ack", *range(1, 8))
    marks = keyed(story.draw(7))
    assert marks["worker/ORDERS/billing/ann"].state["deliveries"] == 5
    assert marks["deliveries/ORDERS/billing/ann/done"].d.count("M") == 5


def test_fetching_with_and_without_hold_is_one_worker():
    story = Story(3)
    story.deliver(1, client="you")
    story.deliver(2, client="hold")
    assert story.state.consumer("ORDERS", "billing").workers == ["you"]
    assert keyed(story.draw(1))["deliveries/ORDERS/billing/you/flight"].d.count("M") == 2


def test_several_lanes_and_streams():
    story = Story(6, filter_subjects=["a", "b"], max_deliver=5)
    story.store(*"abcabc")
    story.stream(3, name="OTHER")
    story.add("elsewhere", stream="OTHER")
    story.add("memory", mem_storage=True)
    story.deliver(1, 1, 2)
    story.deliver(1, 2, name="memory")
    story.answer("nak", 1, name="memory", delay=5)
    story.deliver(1, name="not-reported")
    assert "stream/OTHER" in keyed(story.draw(2))
    story.state.selection = "msg/OTHER/2"
    assert "stream/ORDERS" in keyed(check(acks, story.state))
    for selection in ("msg/ORDERS/x@billing", "msg/NOPE/1@billing", "lane/ORDERS/billing"):
        story.state.selection = selection
        assert not [mark for mark in acks.draw(story.state).marks if mark.key.startswith("card/ORDERS/")]


def test_all_acked_summary_omits_long_consumer_names():
    story = Story(1, consumer="")
    for name in ("first-long-consumer", "second-long-consumer", "third-long-consumer"):
        story.add(name)
        story.deliver(1, name=name)
        story.answer("ack", 1, name=name)
    assert "first" not in summary(acks, story.state)


def test_the_consumer_with_the_worst_problem_has_the_focus():
    names = ["pending", "refused", "full", "unpulled", "differs", "blocked"]
    story = Story(2, consumer="")
    for name in names:
        story.add(name, ack_wait=600 * NS, max_ack_pending=1 if name == "full" else 10)
        story.deliver(1, name=name)
        if name in ("refused", "unpulled"):
            story.answer("nak", 1, name=name, delay=500 if name == "refused" else 0)
        if name == "blocked":
            story.answer("exhausted", 1, name=name)
        story.report(0, 1, {"differs": 2, "blocked": 0}.get(name, 1), name=name)
        story.wait(2)
        marks = keyed(acks.draw(story.state))
        assert next(key for key in marks if key.endswith("/max_deliver")) == f"says/ORDERS/{name}/max_deliver"


def test_many_consumers_share_a_bar_except_the_one_that_lags():
    story = Story(9, consumer="")
    for n in range(13):
        story.add(f"c{n}")
        if n != 7:
            story.report(8, 8, name=f"c{n}")
    marks = keyed(story.draw())
    assert marks["consumers/ORDERS/c*"].state == {"consumers": 12}
    assert mentions(read(marks["consumers/ORDERS/c*/count/0"]), 12)
    assert marks["backlog/ORDERS/c7/stored"].w > 8 * marks["consumers/ORDERS/c*/stored"].w
    assert "lane/ORDERS/c7" in marks and "backlog/ORDERS/c3" not in marks
    story.state.selection = "consumers/ORDERS/c*"
    assert "backlog/ORDERS/c3" in keyed(acks.draw(story.state))
    story.state.selection = "backlog/ORDERS/c3"
    assert {"lane/ORDERS/c3", "backlog/ORDERS/c3"} <= keyed(acks.draw(story.state)).keys()


def test_ranges_without_pending_messages_are_collapsed():
    story = Story(900)
    story.report(99, 99)
    story.deliveries["billing"] = 99
    story.deliver(100, 104, 400, 500)
    story.file(99, 500, [100, 104, 400, 500])
    marks = keyed(story.draw(300))
    assert "msg/ORDERS/300@billing" in marks and "msg/ORDERS/200@billing" not in marks


@pytest.mark.parametrize("pending", [1, 2, 4, 24, 36, 55])
def test_long_sequences_fit(pending):
    story = Story(10_020 + pending, max_ack_pending=16)
    story.report(10_020, 10_020)
    story.deliveries["billing"] = 10_020
    story.deliver(*range(10_021, 10_021 + pending))
    assert story.billing.pending == pending
    story.draw()


def test_thousands_of_messages_become_ranges(monkeypatch):
    monkeypatch.setattr("natslab.views.acks.state.MAX_TRACKED", 100)
    story = Story(9_000, max_deliver=1)
    story.file(3_000, 3_000)
    story.deliveries["billing"] = 3_000
    story.deliver(*range(3_001, 3_301))
    story.answer("exhausted", 3_001)
    story.answer("nak", 3_002)
    story.answer("term", 3_003)
    story.wait(0.2)
    marks = keyed(story.draw(3_050))
    assert mentions(" ".join(read(mark) for key, mark in marks.items() if key.startswith("lane/")), "5700")
    assert len(marks) < 250
    story.file(3_000, 6_000, range(3_001, 3_101), left_out=2_000)
    assert story.totals.ack_pending >= 2_098
    assert "msg/ORDERS/5000@billing" not in keyed(story.draw(5_000)), "it may be acked or pending"


def test_a_range_has_one_colour_only_if_all_its_messages_have_that_state():
    story = Story(0, filter_subject="a")
    story.store(*"ab" * 300)
    story.file(100, 400, range(101, 400, 2), dseq=200)
    story.add("all")
    marks = keyed(story.draw())
    filtered, whole = (marks[f"at/ORDERS/{name}/401/range/o"].classes for name in ("billing", "all"))
    assert "stored" in whole and "stored" not in filtered


def test_deleted_stream_leaves_an_empty_picture():
    story = Story()
    story.emit(Snap(what="stream", data={"name": "ORDERS", "gone": True}))
    assert not story.draw().marks


@pytest.mark.parametrize("width", [WIDTH, NARROW])
def test_backoff_steps_and_worker_name_are_not_clipped(width):
    story = Story(backoff=[NS // 5, 2 * NS // 5, 4 * NS // 5])
    story.deliver(1, client="book-first-worker")
    story.draw()
    story.state.width = width
    text = " ".join(box.text for box in text_boxes(acks.draw(story.state)))
    assert "book-first-worker" in text and "0.2, 0.4, 0.8" in text


def test_the_slow_worker_has_the_longest_bar():
    story = Story(6)
    for seq, (client, seconds) in enumerate([("ann", 0.02), ("bob", 0.4)] * 3, 1):
        story.deliver(seq, client=client)
        story.wait(seconds)
        story.answer("ack", seq, client=client)
    marks = keyed(story.draw())
    assert marks["worker/ORDERS/billing/bob/bar"].w > 15 * marks["worker/ORDERS/billing/ann/bar"].w
    assert [f"worker/ORDERS/billing/{name}/remark" in marks for name in ("ann", "bob")] == [False, True]


def test_a_backoff_is_seen_between_the_deliveries():
    story = Story(1, backoff=[NS, 2 * NS, 4 * NS])
    for seconds in (1, 2, 4, 0):
        story.deliver(1)
        story.wait(seconds)
    marks = keyed(story.draw())
    assert [read(marks[f"retries/ORDERS/billing/1/gap/{n}"]) for n in (1, 2, 3)] == ["1 s", "2 s", "4 s"]


def test_undelivered_messages_have_one_name():
    story = Story(8)
    story.deliver(1, client="hold")
    scene = acks.draw(story.state)
    marks, name = keyed(scene), next(entry.word for entry in scene.legend if "stored" in entry.classes)
    labels = [box.text for box in text_boxes(scene)]
    assert labels.count(name) == 1 and f"7 {name}" in labels
    assert f"7 {name}" in marks["lane/ORDERS/billing"].title
    assert name in marks["msg/ORDERS/8@billing"].title
    assert not any(text.endswith("hold") for text in labels)


@pytest.mark.parametrize(("count", "is_exact"), [(6, True), (25, False)])
def test_in_progress_acks_are_counted_and_marked_even_after_the_ack(count, is_exact):
    story, key = Story(2), "lane/ORDERS/billing/wpi"
    story.deliver(1, 2)
    assert key not in keyed(story.draw())
    for _ in range(count):
        story.wait(0.5)
        story.answer("wpi", 2)
    story.answer("ack", 1, 2)
    marks, kept = keyed(story.draw()), min(count, 20)
    assert mentions(read(marks[key]), 2, kept) and ("at least" not in read(marks[key])) == is_exact
    assert marks["deliveries/ORDERS/billing/w1/wpi"].d.count("M") == kept


def test_a_worker_that_answered_a_later_attempt_is_not_overdue():
    story = Story(1)
    story.deliver(1)
    story.rest(11)
    story.answer("expired", 1)
    story.deliver(1)
    assert keyed(story.draw())["worker/ORDERS/billing/w1"].state["unacked"] == 1
    story.answer("nak", 1, delay=5)
    assert keyed(story.draw())["worker/ORDERS/billing/w1"].state["unacked"] == 0


@pytest.mark.parametrize(("pending", "is_certain"), [(300, True), (2, False)])
def test_a_filtered_backlog_is_in_the_last_range_if_it_fits_nowhere_else(pending, is_certain):
    story = Story(1000, filter_subject="orders.eu")
    story.report(22, 22, num_pending=pending)
    ranges = [mark for key, mark in keyed(story.draw()).items() if key.endswith("/range/stored")]
    assert bool(ranges) == is_certain


def test_a_table_row_points_to_the_mark_that_stands_for_it():
    story = Story(40, ack_wait=600 * NS)
    story.deliver(*range(1, 31))
    for n in range(8):
        story.add(f"c{n}")
    story.state.width = NARROW
    table, marks = acks.table(story.state), keyed(acks.draw(story.state))
    keys = {(row[0], row[1]): key for row, key in zip(table.rows, table.keys, strict=True)}
    first, last = read(marks[keys["billing", "20"] + "/n"]).split(" to ")
    assert int(first) <= 20 <= int(last) and keys["billing", "1"] == CELL
    assert marks[keys["c3", ""]].state == {"consumers": 8}


@pytest.mark.parametrize(("rival", "is_singled_out"), [(0, False), (5, True)])
def test_no_consumer_is_furthest_behind_in_a_tie(rival, is_singled_out):
    story = Story(9)
    for n in range(4):
        story.add(f"c{n}")
        story.report(rival, rival, name=f"c{n}")
    assert ("backlog/ORDERS/billing/remark" in keyed(acks.draw(story.state))) == is_singled_out


@pytest.mark.parametrize("unseen", [0, 50])
def test_a_busy_workers_total_is_a_lower_bound_if_deliveries_were_missed(unseen):
    story = Story(200, ack_wait=600 * NS)
    story.deliver(*range(1, 121))
    story.report(0, 120 + unseen, 120 + unseen)
    total = read(keyed(acks.draw(story.state))["worker/ORDERS/billing/w1/count"])
    assert mentions(total, 120) and ("at least" in total) == bool(unseen)
