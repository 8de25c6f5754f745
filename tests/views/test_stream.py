"""The stream view, from hand-written events."""

from __future__ import annotations

import random
from collections.abc import Iterator
from typing import Any

import msgspec
import pytest

from natslab.drawing.scene import Group, Scene, Text
from natslab.tape.event import Ack, Deliver, Drop, Event, Server, Snap, Store
from natslab.views import stream
from natslab.views.stream import State, Stream
from natslab.views.stream.phrases import format_bytes, format_duration
from natslab.views.stream.plan import choose_columns
from natslab.views.stream.state import MAX_SLOTS
from tests.kit.wording import mentions
from tests.views.pictures import check, keyed
from tests.views.summaries import summary

NS = 1_000_000_000


class Story:
    """Feeds the stream view the events of a single-server lab."""

    def __init__(self, *of: str) -> None:
        self.state: State = stream.start(of)
        self.n = 0
        self.config: dict[str, dict[str, Any]] = {}
        self.tell(Server(name="n1", state="up"))

    def tell(self, event: Event, t: float | None = None) -> None:
        self.n += 1
        event.n, event.t = self.n, self.state.now + 0.001 if t is None else t
        stream.fold(self.state, event)

    def report(
        self, name: str, messages: int, first: int, last: int, *, kept: str = "file", **more: Any
    ) -> None:
        config = self.config.setdefault(name, {"name": name, "subjects": [f"{name.lower()}.>"]})
        config.update({k: v for k, v in more.items() if k not in ("bytes", "num_subjects", "t")})
        state = {
            "messages": messages,
            "bytes": more.get("bytes", 40 * messages),
            "first_seq": first,
            "last_seq": last,
            "num_subjects": more.get("num_subjects", 0),
        }
        data = {"name": name, "config": dict(config), "state": state, "kept": kept}
        self.tell(Snap(what="stream", data=data), more.get("t"))

    def add_stream(self, name: str = "ORDERS", **config: Any) -> Stream:
        self.report(name, 0, 0, 0, **config)
        return self.state.streams[name]

    def store(self, *seqs: int, name: str = "ORDERS", subject: str = "orders.new", **more: Any) -> None:
        t = more.pop("t", None)
        for seq in seqs:
            self.tell(Store(stream=name, seq=seq, subject=subject, size=2, **more), t)

    def consumer(
        self, name: str, stream_name: str = "ORDERS", delivered: int = 0, floor: int = 0, **more: Any
    ) -> None:
        at = {"consumer_seq": delivered, "stream_seq": delivered}
        data = {
            "stream": stream_name,
            "name": name,
            "config": {"ack_policy": "explicit", "ack_wait": 30 * NS, **more},
            "delivered": at,
            "ack_floor": {"consumer_seq": floor, "stream_seq": floor},
            "num_ack_pending": delivered - floor,
            "num_pending": 0,
            "num_waiting": 0,
        }
        self.tell(Snap(what="consumer", data=data))

    def deliver(
        self, seq: int, consumer: str, client: str = "w1", name: str = "ORDERS", ack: bool = False
    ) -> None:
        self.tell(Deliver(stream=name, consumer=consumer, seq=seq, client=client, held=not ack))
        if ack:
            self.tell(Ack(stream=name, consumer=consumer, seq=seq, verb="ack", client=client))

    def drop(self, why: str, *seqs: int, name: str = "ORDERS", **more: Any) -> None:
        for seq in seqs:
            self.tell(Drop(why=why, stream=name, seq=seq, **more))

    def words(self) -> str:
        return summary(stream, self.state, timed=True)

    def draw(self) -> Scene:
        return check(stream, self.state, timed=True)


# --- the state -------------------------------------------------------------------------------


def test_message_reported_twice_is_stored_once() -> None:
    story = Story()
    orders = story.add_stream()
    story.store(1, client="shop", headers=[("Nats-Msg-Id", "a")])
    story.store(1)
    assert orders.kept == [1] and orders.messages == 1
    assert (orders.slots[1].client, orders.slots[1].id) == ("shop", "a")


def test_store_file_timestamp_takes_precedence() -> None:
    story = Story()
    orders = story.add_stream()
    story.store(1, client="shop", t=1.5)
    story.store(1, t=1.2)
    assert orders.slots[1].t == 1.2


def test_messages_that_pub_acks_have_overtaken_are_inserted_in_order() -> None:
    story = Story()
    orders = story.add_stream()
    slots = orders.slots
    story.store(4, 6, client="shop")
    story.store(1, 2, 3, 5)
    assert list(orders.slots) == [1, 2, 3, 4, 5, 6]
    assert orders.slots is slots, "copying all slots for each message takes quadratic time"


@pytest.mark.parametrize("order", [1, -1])
@pytest.mark.parametrize("read", [(101, 172), (1, 1000), (401, 700)])
def test_batch_that_is_both_acknowledged_and_read_is_counted_once(read, order) -> None:
    story = Story()
    orders = story.add_stream()
    for (first, last), subject in [((1, 500), "orders.new"), ((501, 1000), "orders.new"), (read, "")][
        ::order
    ]:
        story.store(last, subject=subject, count=last - first + 1)
    assert {subject: n for subject, n in orders.subjects.items() if n} == {"orders.new": 1000}
    story.tell(Drop(stream="ORDERS", seq=1, last=1000, count=1000, why="purged"))
    assert orders.reasons == {"purged": 1000}


def test_purge_inside_a_batch_allows_for_the_messages_that_were_read_singly() -> None:
    story = Story()
    orders = story.add_stream()
    story.store(*range(1, 101))
    story.store(1000, count=1000)
    story.tell(Drop(stream="ORDERS", seq=1, last=110, count=110, why="purged"))
    assert (orders.reasons, orders.subjects) == ({"purged": 110}, {"orders.new": 890})


def test_order_of_arrival_does_not_matter() -> None:
    story = Story()
    orders = story.add_stream()
    story.store(3, 1, 2)
    assert orders.kept == [1, 2, 3] and orders.first == 1 and orders.last == 3


def test_a_message_that_is_gone_does_not_come_back() -> None:
    story = Story()
    orders = story.add_stream()
    story.drop("no interest", 1)
    story.store(1, client="shop")
    assert not orders.kept and orders.messages == 0 and orders.came == 1
    assert orders.removed == {1: "no interest"} and orders.gone[0].subject == "orders.new"


def test_removal_before_the_first_report_keeps_its_reason() -> None:
    story = Story("ORDERS")
    # The files are read after the report was made, and before the publisher has its ack.
    story.drop("no interest", 1)
    story.drop("no interest", 1, name="OTHER")
    orders = story.add_stream(retention="interest")
    story.store(1, 2, 3, client="shop")
    story.drop("no interest", 2, last=3, count=2)
    story.report("ORDERS", 0, 4, 3)
    assert orders.removed == dict.fromkeys((1, 2, 3), "no interest")
    assert orders.reasons == {"no interest": 3} and orders.messages == 0
    assert list(story.state.streams) == ["ORDERS"]


def test_reports_and_messages_in_any_order_agree_in_the_end() -> None:
    story = Story()
    orders = story.add_stream()
    story.report("ORDERS", 3, 1, 3)
    assert orders.messages == 3 and orders.per_subject == {"": 3}
    story.store(1, 2, 3)
    assert orders.messages == 3 and orders.per_subject == {"orders.new": 3}
    story.report("ORDERS", 2, 2, 3)
    assert orders.messages == 2 and orders.kept == [2, 3]
    story.drop("deleted", 1)
    assert orders.messages == 2 and orders.removed == {1: "deleted"} and orders.reasons == {"deleted": 1}


def test_removal_in_early_report_is_not_counted_twice() -> None:
    story = Story()
    orders = story.add_stream()
    story.store(1, 2, 3)
    story.report("ORDERS", 2, 1, 3)
    assert orders.messages == 2 and orders.differs == -1
    story.drop("deleted", 2)
    assert orders.messages == 2 and orders.differs == 0


def test_a_disagreement_is_shown_once_it_lasts() -> None:
    story = Story()
    story.add_stream()
    story.store(1, 2, 3)
    story.report("ORDERS", 2, 1, 3)
    assert "differs/ORDERS" not in keyed(story.draw())
    story.tell(Server(name="n1", state="up"), story.state.now + 2)
    scene = story.draw()
    assert "differs/ORDERS" in keyed(scene)


def test_bulk_is_counted_and_its_newest_are_slots() -> None:
    story = Story()
    orders = story.add_stream(max_msgs=60_000)
    for last in range(1000, 100_001, 1000):
        story.store(last, count=1000)
    assert orders.messages == 100_000 and orders.per_subject == {"orders.new": 100_000}
    story.drop("max_msgs", 1, last=40_000, count=40_000)
    assert orders.messages == 60_000 and orders.first == 40_001 and orders.reasons == {"max_msgs": 40_000}
    assert len(orders.slots) <= MAX_SLOTS and orders.kept[-1] == 100_000
    scene = story.draw()
    assert any(key.startswith("rest/ORDERS/4000") for key in keyed(scene))
    assert mentions(story.words(), "60 000", "100 000")


def test_many_single_messages_are_bounded() -> None:
    story = Story()
    orders = story.add_stream()
    story.store(*range(1, 3 * MAX_SLOTS))
    assert len(orders.slots) <= MAX_SLOTS and orders.messages == 3 * MAX_SLOTS - 1
    assert orders.per_subject == {"orders.new": orders.messages}
    assert len(msgspec.msgpack.encode(story.state)) < 1_000_000
    story.drop("max_msgs", *range(1, 2001))
    assert orders.messages == 3 * MAX_SLOTS - 2001 and orders.first == 2001
    story.draw()


def test_drop_without_a_sequence_is_counted() -> None:
    story = Story()
    orders = story.add_stream(max_msgs=100)
    story.store(1000, count=1000, subject="")
    story.drop("max_msgs", 0, count=900)
    assert orders.messages == 100 and orders.reasons == {"max_msgs": 900}


def test_recreated_stream_starts_empty() -> None:
    story = Story("ORDERS")
    story.add_stream()
    story.store(1, 2)
    story.tell(Snap(what="stream", data={"name": "ORDERS", "gone": True}))
    assert mentions(story.words(), "ORDERS")
    orders = story.add_stream(max_msgs=5)
    assert orders.exists and orders.messages == 0 and orders.came == 0
    story.store(1)
    assert mentions(story.words(), "ORDERS")


def test_late_events_of_a_deleted_stream_are_ignored() -> None:
    story = Story()
    story.add_stream()
    story.store(1, 2, 3)
    story.tell(Snap(what="advisory", data={"type": "stream_action", "stream": "ORDERS", "action": "delete"}))
    assert not story.state.streams["ORDERS"].exists
    story.tell(Snap(what="stream", data={"name": "ORDERS", "gone": True}))
    story.store(1, client="shop")
    story.store(4, client="shop", t=0.0)
    orders = story.add_stream(max_msgs=1)
    assert orders.kept == [1] and orders.answers["orders.new"].seq == 1
    story.tell(Snap(what="advisory", data={"type": "stream_action", "stream": "ORDERS", "action": "delete"}))
    story.store(2, t=0.0)
    story.tell(Snap(what="stream", data={"name": "ORDERS", "gone": True}))
    assert not story.state.streams["ORDERS"].exists


def test_unfiltered_view_hides_a_deleted_stream() -> None:
    story = Story()
    story.add_stream()
    story.tell(Snap(what="stream", data={"name": "ORDERS", "gone": True}))
    assert not story.state.shown
    story.draw()


def test_memory_is_lost_with_the_server() -> None:
    story = Story()
    orders = story.add_stream(storage="memory", kept="events")
    story.store(1, 2, client="shop")
    story.tell(Server(name="n1", state="down", cluster="C1"))  # only a cluster creates the stream again
    story.draw()
    story.tell(Server(name="n1", state="up"))
    story.drop("lost", 1, last=2, count=2)
    story.report("ORDERS", 0, 0, 0, kept="events", t=story.state.now + 1)
    assert (orders.messages, orders.came, orders.removed) == (0, 2, {1: "lost", 2: "lost"})
    story.draw()
    story.store(1)
    assert (orders.kept, orders.came, orders.removed, orders.reasons) == ([1], 3, {2: "lost"}, {"lost": 2})
    story.draw()


def test_a_memory_stream_that_the_server_forgot_was_not_deleted() -> None:
    story = Story("ORDERS")
    story.add_stream(storage="memory", kept="events")
    story.tell(Server(name="n1", state="up"))
    story.tell(Snap(what="stream", data={"name": "ORDERS", "gone": True}))
    assert mentions(story.words(), "ORDERS")
    story.add_stream(storage="memory", kept="events")
    story.tell(Snap(what="stream", data={"name": "ORDERS", "gone": True}))
    assert mentions(story.words(), "ORDERS")


def test_unseen_memory_messages_are_not_a_mismatch() -> None:
    story = Story()
    orders = story.add_stream(storage="memory", kept="events")
    story.store(1, client="shop")
    story.report("ORDERS", 4, 1, 4, kept="events")
    assert orders.messages == 4 and orders.differs == 0
    story.draw()


@pytest.mark.parametrize(
    ("config", "shelf", "total", "lets"),
    [
        ({"discard": "new", "max_msgs": 4}, 1, 3, True),
        ({"discard": "new", "max_msgs": 3}, 1, 3, False),
        ({"discard": "new", "max_msgs": 3, "max_msgs_per_subject": 1}, 1, 3, True),
        (
            {"discard": "new", "max_msgs": 3, "max_msgs_per_subject": 1, "discard_new_per_subject": True},
            1,
            3,
            False,
        ),
        ({"discard": "old", "max_msgs": 3}, 1, 3, True),
        ({"discard": "new", "max_bytes": 120}, 1, 3, False),
    ],
)
def test_a_shelf_shows_whether_its_subject_is_accepted(
    config: dict[str, Any], shelf: int, total: int, lets: bool
) -> None:
    story = Story()
    orders = story.add_stream(**config)
    story.store(1)
    story.store(2, 3, subject="orders.paid")
    story.report("ORDERS", total, 1, 3, bytes=120)
    assert orders.per_subject["orders.new"] == shelf
    assert orders.lets_in("orders.new") is lets
    marks = keyed(story.draw())
    for subject in ("orders.new", "orders.paid"):
        assert marks[f"shelf/ORDERS/{subject}"].state["accepts"] is orders.lets_in(subject)


# --- summary and picture ---------------------------------------------------------------------


def test_summary_of_missing_or_empty_stream() -> None:
    story = Story()
    assert mentions(story.words(), "%js stream add ORDERS --subjects 'orders.>' --defaults")
    story.add_stream()
    assert mentions(story.words(), "ORDERS", "orders.>")
    story = Story()
    story.add_stream("COPY", subjects=[], mirror={"name": "ORDERS"})
    assert mentions(story.words(), "COPY", "ORDERS")


def test_full_stream_shows_rejected_publish() -> None:
    story = Story()
    story.add_stream(discard="new", max_msgs=3, max_age=60 * NS)
    story.store(1, 2, 3, t=1.0)
    story.tell(
        Store(
            stream="ORDERS", subject="orders.eu", client="shop", code=10077, error="maximum messages exceeded"
        )
    )
    story.report("ORDERS", 3, 1, 3, t=59.6)
    assert mentions(story.words(), "ORDERS", 3, "orders.eu", 1)
    scene = story.draw()
    assert mentions(scene.sentence[0][0], "1.4 s")
    assert keyed(scene)["answer/ORDERS/orders.eu"].state["answer"] == "refused"
    assert story.state.streams["ORDERS"].refused == 1


def test_summary_names_the_evicted_message() -> None:
    story = Story()
    orders = story.add_stream(max_msgs_per_subject=2)
    story.store(1, 2, 3)
    story.drop("max_msgs_per_subject", 1, by=3)
    assert mentions(story.words(), 3, "orders.new", 1)
    assert orders.removed == {1: "max_msgs_per_subject"}


def test_duplicate_is_counted_and_marked() -> None:
    story = Story()
    orders = story.add_stream()
    story.store(1, headers=[("Nats-Msg-Id", "a")], client="shop")
    story.store(1, duplicate=True, client="shop")
    assert orders.duplicates == 1 and orders.slots[1].twice == 1 and orders.messages == 1
    found = keyed(story.draw())
    assert "captions/ORDERS/1" in found and "window/ORDERS" in found
    assert mentions(story.words(), 1)


def test_duplicate_of_a_message_that_was_not_seen_yet() -> None:
    story = Story()
    orders = story.add_stream()
    story.store(1, duplicate=True, client="shop")  # the first publish did not wait for a PubAck
    story.store(1, headers=[("Nats-Msg-Id", "a")])
    assert orders.duplicates == 1 and orders.slots[1].twice == 1 and orders.messages == 1
    assert "captions/ORDERS/1" in keyed(story.draw())


def test_three_retentions_side_by_side() -> None:
    story = Story("LIMITS", "WORK", "INTEREST")
    for name, retention in (("LIMITS", "limits"), ("WORK", "workqueue"), ("INTEREST", "interest")):
        story.add_stream(name, retention=retention)
    story.consumer("w", "WORK")
    story.consumer("a", "INTEREST")
    story.consumer("b", "INTEREST")
    for seq in range(1, 21):
        for name in ("LIMITS", "WORK", "INTEREST"):
            story.store(seq, name=name, subject="x")
    for seq in range(1, 11):
        story.deliver(seq, "w", name="WORK", ack=True)
        story.drop("acked", seq, name="WORK")
        story.deliver(seq, "a", name="INTEREST", ack=True)
    assert mentions(story.words(), "LIMITS", 20, "WORK", 10, "INTEREST")
    scene = story.draw()
    found = keyed(scene)
    assert len({found[f"msg/{name}/20"].x for name in ("LIMITS", "WORK", "INTEREST")}) == 1
    captions = {
        key.split("/")[1]: m.runs[0][0]
        for key, m in found.items()
        if key.startswith("captions/") and isinstance(m, Text)
    }
    assert mentions(captions["INTEREST"], 2) and "backlog/INTEREST/b" in found


def test_work_queue_with_exhausted_and_unmatched_jobs() -> None:
    story = Story()
    story.add_stream(retention="workqueue", subjects=["orders.>"])
    story.consumer("w", filter_subject="orders.eu")
    story.store(1, 2, subject="orders.eu")
    story.store(3, subject="orders.asia")
    story.deliver(1, "w")
    story.tell(Ack(stream="ORDERS", consumer="w", seq=1, verb="exhausted"))
    story.deliver(2, "w", ack=True)
    story.drop("acked", 2)
    # the floor passed the exhausted job
    story.consumer("w", delivered=2, floor=2, filter_subject="orders.eu")
    assert mentions(story.words(), 1)
    assert story.state.streams["ORDERS"].readers["w"].hands[1].state == "exhausted"


def test_held_job_has_ack_buttons() -> None:
    story = Story()
    story.add_stream(retention="workqueue")
    story.consumer("w")
    story.store(1, 2)
    story.deliver(1, "w")
    cell = keyed(story.draw())["msg/ORDERS/1"]
    assert [a.line for a in cell.actions][:2] == ["natslab ack ORDERS w 1", "natslab nak ORDERS w 1"]
    assert cell.light == ["at/ORDERS/w/1"]
    assert mentions(story.words(), 1)


def test_marks_offer_quoted_commands() -> None:
    story = Story()
    story.add_stream("O")
    story.store(7, name="O", subject="a b;'x")
    found = keyed(story.draw())
    assert found["msg/O/7"].actions[0].line == "js stream rmm O 7 -f"
    shelf = next(
        m for k, m in found.items() if k.startswith("shelf/O/") and isinstance(m, Group) and m.actions
    )
    assert shelf.actions[0].line == "js stream purge O --subject 'a b;'\"'\"'x' -f"


def test_a_message_that_is_selected_in_any_view_is_drawn() -> None:
    story = Story()
    story.add_stream()
    story.store(*range(1, 100))
    for chosen in ("", "msg/ORDERS/42", "msg/ORDERS/42@billing"):
        story.state.selection = chosen
        assert ("msg/ORDERS/42" in keyed(story.draw())) == bool(chosen)


def test_consumer_row_follows_last_delivery() -> None:
    story = Story()
    orders = story.add_stream()
    story.store(*range(1, 11))
    story.consumer("billing", delivered=6, floor=4)
    story.consumer("audit")
    found = keyed(story.draw())
    assert found["reader/ORDERS/billing"].state == {"delivered": 6, "floor": 4, "unacked": 2}
    assert ["stored" in found[f"at/ORDERS/billing/{seq}/o"].classes for seq in (6, 7)] == [False, True]
    assert orders.readers["audit"].due == 0
    story.draw()


def test_external_deliveries_come_from_the_state_file() -> None:
    story = Story()
    orders = story.add_stream(retention="workqueue")
    story.consumer("w")
    story.store(1, 2, 3)
    data = {
        "stream": "ORDERS",
        "consumer": "w",
        "floor": [0, 0],
        "delivered": [3, 3],
        "pending": [[2, 2, 0], [3, 3, 0]],
    }
    story.tell(Snap(what="pending", data=data))
    hands = orders.readers["w"].hands
    assert {s: h.state for s, h in hands.items()} == {2: "out", 3: "out"}
    data = {**data, "floor": [2, 2], "pending": [[3, 3, 0]]}
    story.tell(Snap(what="pending", data=data))
    assert orders.readers["w"].hands[2].state == "acked"
    story.draw()


def test_long_stream_collapses_its_middle_columns() -> None:
    story = Story()
    orders = story.add_stream()
    story.store(*range(1, 1001))
    columns = choose_columns(orders, 20)
    assert [c.first for c in columns[:3]] == [1, 2, 3]
    rest = columns[3]
    assert rest.kind == "rest" and rest.first == 4 and columns[4].first == rest.last + 1
    assert columns[-1].first == 1000
    story.draw()


def test_a_card_shows_what_is_in_the_message() -> None:
    story = Story()
    story.add_stream()
    story.store(1, payload=b"<b", client="shop")
    story.store(2, payload=b"\0\1")
    cards = keyed(story.draw())
    assert mentions(cards["msg/ORDERS/1"].title, 1, "orders.new", "shop", 2, "<b")
    assert "\0" not in cards["msg/ORDERS/2"].title


def test_card_counts_messages_that_are_not_drawn() -> None:
    story = Story()
    story.add_stream(max_msgs=3)
    story.report("ORDERS", 3, 38, 40)
    assert mentions(keyed(story.draw())["stream/ORDERS/total"].runs[0][0], 3, 37)


def test_a_long_gap_is_one_column() -> None:
    story = Story()
    orders = story.add_stream()
    story.store(1, 500)
    assert [c.kind for c in choose_columns(orders, 20)] == ["slot", "rest", "slot"]
    story.drop("deleted", 2, last=499, count=498)
    columns = choose_columns(orders, 20)
    assert [(c.kind, c.first, c.last) for c in columns] == [
        ("slot", 1, 1),
        ("gap", 2, 499),
        ("slot", 500, 500),
    ]
    story.draw()


def test_a_ring_shows_a_messages_lifetime() -> None:
    story = Story()
    story.add_stream(max_age=10 * NS)
    story.store(1, t=1.0)
    assert keyed(story.draw())["msg/ORDERS/1/timer"].span == (1, 11)


def test_a_range_with_removed_messages_is_not_drawn_as_stored() -> None:
    story = Story()
    story.add_stream()
    story.store(*range(1, 101))
    assert "stored" in keyed(story.draw())["rest/ORDERS/2/o"].classes
    story.drop("deleted", 0, count=30)
    marks = keyed(story.draw())
    ranges = [key for key, mark in marks.items() if key.startswith("rest/") and mark.state]
    assert ranges and not any("stored" in marks[f"{key}/o"].classes for key in ranges)
    assert not any(mark.state.get("state") == "kept" for mark in marks.values())


def test_a_rate_replaces_the_dots_while_a_stream_is_busy() -> None:
    story = Story()
    story.add_stream()
    for seq in range(1, 101):
        story.store(seq, t=seq / 20)
    marks = keyed(story.draw())
    assert mentions(marks["rate/ORDERS"].runs[0][0], 20) and "msg/ORDERS/100" not in marks
    story.state.now += 3
    marks = keyed(story.draw())
    assert "rate/ORDERS" not in marks and "msg/ORDERS/100" in marks


def test_a_gap_of_several_subjects_is_on_neither_shelf() -> None:
    story = Story()
    story.add_stream()
    story.store(*range(1, 60, 2))
    story.store(*range(2, 60, 2), subject="orders.paid")
    story.drop("deleted", *range(40, 58))
    marks = keyed(story.draw())
    assert marks["gap/ORDERS/40"].y < marks["shelf/ORDERS/orders.new"].y


def test_dot_has_mirror_edge_and_balanced_braces() -> None:
    story = Story()
    story.add_stream('O"R', mirror={"name": "SRC"})
    story.consumer("c", 'O"R')
    text = stream.dot(story.state)
    assert text.count("{") == text.count("}") and '"stream/SRC" -> ' in text and "-> " in text


@pytest.mark.parametrize(
    ("seconds", "words"),
    [(0.25, "250 ms"), (1.4, "1.4 s"), (60, "60 s"), (300, "5 min"), (3600, "1 h"), (86400 * 7, "7 d")],
)
def test_duration_formatting(seconds: float, words: str) -> None:
    assert format_duration(seconds) == words


def test_byte_size_formatting() -> None:
    assert [format_bytes(n) for n in (300, 10_035, 32768, 4 << 20)] == ["300 B", "9.8 KiB", "32 KiB", "4 MiB"]


SUBJECTS = ["a", "b.c", "x" * 90, "עברית.א", "漢字.テスト", "tab\t.x", "<b>.&", "e\u0301" * 4]


def random_events(seed: int) -> Iterator[Event]:
    """Yield random events for up to four streams, including implausible ones."""
    dice = random.Random(seed)
    pick = dice.choice
    names = ["S", "T" * 40, "漢字", "U"][: dice.randint(1, 4)]
    readers = ["w", "a-rather-long-consumer-name", *"cdefgh"][: dice.randint(1, 8)]
    for name in names:
        config = {
            "name": name,
            "subjects": [pick(SUBJECTS)],
            "retention": pick(["limits", "workqueue", "interest"]),
            "discard": pick(["old", "new"]),
            "max_msgs": pick([-1, 5, 16]),
            "max_bytes": pick([-1, 400]),
            "max_age": pick([0, 3 * NS]),
            "max_msgs_per_subject": pick([-1, 3, 100]),
            "discard_new_per_subject": pick([False, True]),
            "max_consumers": pick([-1, 4]),
            "storage": pick(["file", "memory"]),
        }
        yield Snap(what="stream", data={"name": name, "config": config, "state": {}, "kept": "file"})
    for _ in range(dice.randint(0, 80)):
        name, seq, who = pick(names), dice.randint(1, 30), pick(readers)
        kind = pick(
            "store store store store bulk drop range deliver ack refuse twice report consumer".split()
        )
        if kind == "store":
            headers = [("Nats-Msg-Id", "id")] if dice.random() < 0.2 else [("Nats-TTL", "2s")]
            yield Store(
                stream=name,
                seq=seq,
                subject=pick(SUBJECTS),
                size=3,
                client=pick(["", "shop"]),
                headers=headers,
            )
        elif kind == "bulk":
            yield Store(stream=name, seq=seq * 100, count=100, subject=pick(SUBJECTS), size=300)
        elif kind == "drop":
            yield Drop(stream=name, seq=seq, why=pick(["max_age", "deleted", "acked", "max_msgs", "", "odd"]))
        elif kind == "range":
            yield Drop(stream=name, seq=seq, last=seq + 9, count=10, why="purged")
        elif kind == "deliver":
            yield Deliver(stream=name, consumer=who, seq=seq, client=pick(["w1", "worker-two"]), held=True)
        elif kind == "ack":
            verb: Any = pick(["ack", "nak", "term", "wpi", "expired", "exhausted"])
            yield Ack(stream=name, consumer=who, seq=seq, verb=verb)
        elif kind == "refuse":
            error = pick(["maximum bytes exceeded", "maximum messages exceeded", "wrong last sequence: 4"])
            yield Store(stream=name, client="shop", subject=pick(SUBJECTS), code=10077, error=error)
        elif kind == "twice":
            yield Store(stream=name, client="shop", subject=pick(SUBJECTS), seq=seq, duplicate=True)
        elif kind == "report":
            state = {"messages": seq, "first_seq": seq, "last_seq": 2 * seq, "bytes": 50 * seq}
            yield Snap(what="stream", data={"name": name, "config": {"name": name}, "state": state})
        else:
            at = {"delivered": {"stream_seq": seq}, "ack_floor": {"stream_seq": seq // 2}}
            yield Snap(what="consumer", data={"stream": name, "name": who, "config": {}, **at})


@pytest.mark.parametrize("seed", range(60))
def test_random_events_give_a_valid_picture(seed: int) -> None:
    story = Story(*(["S"] if seed % 3 == 0 else []))
    for event in random_events(seed):
        story.tell(event, story.state.now + 0.1)
    story.draw()


def test_inferred_deliveries_are_not_counted_twice() -> None:
    story = Story("ORDERS")
    story.add_stream()
    story.store(*range(1, 9))
    story.consumer("billing", delivered=4, floor=2)
    for seq in (3, 4):  # the report came first, and the state file has no num_pending
        story.tell(Deliver(stream="ORDERS", consumer="billing", seq=seq, how="inferred"))
    billing = story.state.streams["ORDERS"].readers["billing"]
    assert (billing.out, billing.due) == (2, 4)
    story.tell(Deliver(stream="ORDERS", consumer="billing", seq=5, how="inferred"))
    billing = story.state.streams["ORDERS"].readers["billing"]
    assert (billing.out, billing.due, billing.delivered) == (3, 3, 5)


def test_duplicate_window_names_its_oldest_message() -> None:
    story = Story("ORDERS")
    story.add_stream(duplicate_window=5 * NS)
    story.store(1, 2, t=1.0)
    story.store(3, 4, t=7.0)
    assert mentions(keyed(story.draw())["window/ORDERS"].runs[0][0], "5 s", 3)


def test_long_rejection_reason_is_not_clipped() -> None:
    story = Story()
    story.add_stream()
    story.store(1)
    story.store(0, client="shop", error="wrong last sequence: 1", code=10071)
    marks = keyed(story.draw())
    assert "wrong last sequence" in marks["incident/ORDERS/refused"].runs[0][0]
    assert "10071" in marks["answer/ORDERS/orders.new"].title


@pytest.mark.parametrize("reports_before", [0, 1, 2])
def test_removal_names_the_lowered_limit_even_if_that_was_raised_again(reports_before):
    story = Story()
    orders = story.add_stream(max_msgs=5)
    story.store(1, 2, 3, 4, 5)
    for limit in (2, 5)[:reports_before]:
        story.report("ORDERS", 2, 4, 5, max_msgs=limit)
    story.tell(Drop(stream="ORDERS", why="new max_msgs", seq=1, last=3, count=3))
    for limit in (2, 5, 5)[reports_before:]:
        story.report("ORDERS", 2, 4, 5, max_msgs=limit)
    assert {gone.limit for gone in orders.gone} == {2}


def test_a_steady_trickle_is_drawn_as_dots() -> None:
    story = Story()
    story.add_stream()
    for seq in range(1, 21):
        story.store(seq, t=seq / 2)
    marks = keyed(stream.draw(story.state))
    assert "rate/ORDERS" not in marks and "msg/ORDERS/20" in marks


@pytest.mark.parametrize(("discard", "fate"), [("old", "removed"), ("new", "rejected")])
def test_the_rule_on_a_card_follows_the_discard_policy(discard: str, fate: str) -> None:
    story = Story()
    story.add_stream(max_msgs=5, discard=discard)
    rule = keyed(stream.draw(story.state))["stream/ORDERS/how"]
    assert isinstance(rule, Text) and mentions(rule.runs[0][0], "max_msgs", 5, fate)


@pytest.mark.parametrize("reasons", [["max_msgs"], ["max_msgs", "max_bytes"], ["max_msgs_per_subject"]])
def test_the_picture_has_one_word_for_removed_messages(reasons: list[str]) -> None:
    story = Story()
    story.add_stream(max_msgs=5)
    story.store(*range(1, 6 + len(reasons)))
    for seq, why in enumerate(reasons, 1):
        story.drop(why, seq)
    scene = stream.draw(story.state)
    texts = [mark.runs for mark in keyed(scene).values() if isinstance(mark, Text)]
    words = {
        word for runs in (scene.sentence, scene.note, *texts) for text, _ in runs for word in text.split()
    }
    assert "removed" in words and words.isdisjoint(("discarded", "discards"))
