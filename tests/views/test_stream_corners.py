"""The stream view with late, repeated and unusual events."""

import pytest

from natslab.tape.event import Ack, Leader, Link, Server, Snap, Store
from natslab.views import stream
from natslab.views.stream.jobs import count_waits
from natslab.views.stream.phrases import describe_slot_status
from natslab.views.stream.plan import choose_columns
from natslab.views.stream.state import MAX_TEXTS
from tests.kit.wording import mentions
from tests.views.pictures import keyed
from tests.views.replay import Replay
from tests.views.test_stream import Story


def answer(story, verb, seq, **fields):
    story.tell(Ack(stream="ORDERS", consumer="w", seq=seq, verb=verb, **fields))


def states(orders):
    return {seq: hand.state for seq, hand in orders.readers["w"].hands.items()}


def test_a_memory_consumer_that_is_too_fast_has_no_state_file():
    story = Story()
    orders = story.add_stream(storage="memory", kept="events")
    story.store(1)
    story.deliver(1, "w")
    story.tell(Snap(what="pending", data={"stream": "ORDERS", "consumer": "w", "singly": False}))
    assert states(orders) == {1: "out"}


def test_acks_update_a_consumers_message_states():
    story = Story()
    orders = story.add_stream()
    story.consumer("w", ack_policy="all")
    for seq in range(1, 5):
        story.deliver(seq, "w")
    answer(story, "ack", 2)
    answer(story, "nak", 1)
    answer(story, "ack", 3, ignored=True)
    answer(story, "wpi", 4)
    assert states(orders) == {1: "acked", 2: "acked", 3: "out", 4: "out"}
    assert orders.readers["w"].hands[4].t == story.state.now
    story.consumer("w", delivered=4, floor=3)
    assert states(orders)[3] == "acked"
    story.tell(Snap(what="consumer", data={"stream": "ORDERS", "name": "w", "gone": True}))
    assert not orders.readers


def test_a_term_settles_earlier_messages_with_ack_all():
    story = Story()
    orders = story.add_stream()
    story.consumer("w", ack_policy="all")
    for seq in range(1, 4):
        story.deliver(seq, "w")
    answer(story, "term", 2)
    assert states(orders) == {1: "acked", 2: "term", 3: "out"}
    assert (orders.readers["w"].floor, orders.readers["w"].out) == (2, 1)


@pytest.mark.parametrize("config", [{"retention": "workqueue"}, {"max_msgs": 2}, {"max_bytes": 100}])
def test_a_report_alone_gives_no_reason(config):
    story = Story()
    orders = story.add_stream(**config)
    story.store(1, 2, 3)
    story.deliver(1, "w", ack=True)
    story.report("ORDERS", 2, 2, 3, **config)
    assert (orders.removed, orders.reasons) == ({1: ""}, {"": 1})
    story.drop("deleted", 1)
    assert (orders.removed, orders.reasons) == ({1: "deleted"}, {"deleted": 1})


@pytest.mark.parametrize("limit", ["max_msgs", "max_bytes"])
def test_a_lowered_limit_is_taken_from_the_next_report(limit):
    story = Story()
    orders = story.add_stream()
    story.store(1, 2)
    story.drop(f"new {limit}", 1)
    story.report("ORDERS", 1, 2, 2, **{limit: 77})
    assert orders.gone[0].limit == 77
    story.draw()


def test_only_the_newest_payloads_are_remembered():
    story = Story()
    orders = story.add_stream()
    story.store(*range(1, MAX_TEXTS + 2), payload=b"hi")
    assert [orders.slots[seq].text for seq in (1, 2)] == ["", "hi"]


@pytest.mark.parametrize(("count", "why"), [(1, "ttl"), (2, "purged"), (3, "max_age")])
def test_a_stream_that_was_emptied(count, why):
    story = Story()
    story.add_stream(sources=[{"name": "EU"}])
    story.store(*range(1, count + 1))
    story.drop(why, *range(1, count + 1))
    story.state.selection = "msg/ORDERS/1"
    assert mentions(story.words(), "ORDERS", "EU", count + 1)


def test_an_interest_stream_waits_for_every_consumer():
    story = Story()
    story.add_stream(retention="interest")
    story.consumer("a")
    story.store(1, 2, 3)
    assert mentions(story.words(), "ORDERS", 3)
    story.consumer("b")
    story.deliver(1, "a", ack=True)
    story.draw()
    story.deliver(1, "b", ack=True)
    story.drop("acked", 1)
    story.add_stream("OTHER")
    story.draw()


def test_a_work_queue_shows_who_holds_which_jobs():
    story = Story()
    story.add_stream(retention="workqueue")
    story.store(*range(1, 7))
    story.draw()
    for seq, client in ((1, "ann"), (2, "ann"), (3, "bob"), (5, "bob")):
        story.deliver(seq, "w", client)
    story.draw()
    for n in range(9):
        story.consumer(f"c{n}", filter_subject=f"orders.{n}")
    story.draw()


def test_per_subject_eviction_frees_space_in_full_stream():
    story = Story()
    story.add_stream(discard="new", max_msgs=2, max_msgs_per_subject=2)
    story.store(1, 2, client="shop")
    story.drop("max_msgs_per_subject", 1, by=3)
    story.draw()
    story.store(3, client="shop", headers=[("Nats-Marker-Reason", "MaxAge")])
    assert mentions(story.words(), "orders.new", 3, 1)


def test_the_table_names_the_message_that_pushed_one_out():
    story = Story()
    story.add_stream(max_msgs=2)
    story.store(1, 2, 3)
    story.drop("max_msgs", 1, by=3)
    story.draw()
    assert [row for row in stream.table(story.state).rows if row[1] == "1" and mentions(row[4], 3)]


def test_more_subjects_than_shelves():
    story = Story()
    story.add_stream(discard="new", max_msgs=50)
    for seq in range(1, 13):
        story.store(seq, subject=f"orders.s{seq}")
    shelves = [key for key in keyed(story.draw()) if key.startswith("shelf/") and key.count("/") == 2]
    assert 1 < len(shelves) < 12


def test_more_streams_than_cards():
    story = Story()
    story.tell(Server(name="n1", state="down"))
    story.draw()
    story.tell(Server(name="n1", state="up"))
    for n in range(9):
        story.add_stream(f"S{n}")
    story.report("S0", 3, 1, 3, storage="memory", kept="events")
    assert mentions(keyed(story.draw())["more/streams"].runs[0][0], "S8")
    note = stream.describe(story.state)[1]
    assert mentions(note, 1, "%natslab view stream") and not mentions(note, "table")


def test_a_new_message_flies_in_but_leaves_no_dot_in_a_static_picture():
    story = Story()
    story.add_stream()
    story.store(1, client="shop")
    (flight,) = stream.draw(story.state).flights
    assert flight.seconds


def test_messages_before_a_counted_batch_are_not_drawn_as_removed():
    story = Story()
    orders = story.add_stream()
    story.store(1)
    story.tell(Store(stream="ORDERS", subject="orders.new", seq=1000, count=999))
    assert [(c.kind, c.first) for c in choose_columns(orders, 14)[:2]] == [("slot", 1), ("rest", 2)]


@pytest.mark.parametrize("loss", [Server(name="n1", state="down"), Leader(group="C-1", leader="")])
def test_message_waits_for_no_pull_while_its_consumer_has_no_leader(loss):
    replay = Replay(stream, servers=("n1", "n2")).add(Link(a="n1", b="n2", state="open"))
    config, state = {"retention": "workqueue"}, {"messages": 1, "first_seq": 1, "last_seq": 1}
    replay.snap("stream", {"name": "S", "config": config, "state": state})
    replay.snap("consumer", {"stream": "S", "name": "c", "config": {"durable_name": "c"}, "num_pending": 1})
    replay.snap("group", {"stream": "S", "consumer": "c", "group": "C-1"})
    assert count_waits(replay.state.streams["S"]) == {"pull": 1}
    assert count_waits(replay.add(loss).state.streams["S"]) == {"delivery": 1}


def test_message_whose_delivery_was_only_counted_does_not_wait_for_its_consumer():
    story = Story()
    orders = story.add_stream(retention="interest", storage="memory", kept="events")
    story.store(*range(1, 5))
    data = {"stream": "ORDERS", "name": "w", "config": {"durable_name": "w"}, "num_ack_pending": 2}
    story.tell(Snap(what="consumer", data=data | {"delivered": {"consumer_seq": 3, "stream_seq": 3}}))
    delivered, undelivered = (describe_slot_status(orders, orders.slots[seq]) for seq in (3, 4))
    assert "waiting" in undelivered and "waiting" not in delivered
