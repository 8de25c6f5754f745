"""The flow view's lanes: who sent what to whom, and what its counts cover."""

import re

import pytest

from natslab.drawing.scene import MIN_WIDTH, NARROW, WIDTH
from natslab.drawing.shapes import path_points
from natslab.playback.player import Player
from natslab.tape.event import Conn, End, Many, Pub, Recv
from natslab.tape.tape import Tape
from natslab.views import flow
from tests.kit.wording import mentions
from tests.views.flows import EMBEDDED, System, assert_apart
from tests.views.pictures import keyed, text_boxes


def read_counts(scene):
    """Return the counts in all clients' boxes, those of the senders first."""
    return [m.runs[0][0] for key, m in keyed(scene).items() if re.match(r"(sender|client)/.*/count/", key)]


def test_each_client_has_one_box_on_each_side_and_no_lines_cross():
    system = System()
    for subject, sender, receiver in ("uab", "vba", "wab", "xba", "yab", "zba"):
        system.publish(subject, receiver, by=sender)
    assert_apart(scene := system.draw())
    marks = keyed(scene)
    boxes = {key.removesuffix("/box") for key in marks if key.endswith("/box")}
    assert boxes == {"servers", "sender/a", "sender/b", "client/a", "client/b"}
    for side in ("line/sender", "line/client"):
        ways = [path_points(m.d) for key, m in marks.items() if key.startswith(side) and key.endswith("/way")]
        ends = [way[-1][1] for way in sorted(ways, key=lambda way: way[0][1])]
        assert len(ways) == 6 and ends == sorted(ends)


def test_crowded_system_names_at_most_twelve_clients_on_a_side():
    system = System()
    for i in range(120):
        system.publish(f"s{i % 8}", "w", by=f"c{chr(97 + i // 26)}{chr(97 + i % 26)}")
    assert_apart(scene := system.draw(detail=False))
    assert 0 < sum(bool(re.fullmatch(r"sender/\w+/box", key)) for key in keyed(scene)) <= 12
    assert (
        sum(map(int, (m.runs[0][0] for k, m in keyed(scene).items() if re.match("sender.*/count/", k))))
        == 120
    )


def test_client_with_one_row_is_level_with_it():
    system = System()
    for subject in "xyz":
        system.publish(subject, f"to-{subject}", by=f"from-{subject}")
    ways = [path_points(m.d) for key, m in keyed(system.draw()).items() if key.endswith("/way")]
    assert len(ways) == 6 and all(abs(way[0][1] - way[-1][1]) <= 1 for way in ways)


def test_subscription_that_serves_several_rows_is_named_once():
    system = System().connect("w", "a.*")
    for subject in ("a.x", "a.y"):
        system.add(Recv(id="", client="w", sid=1, subject=subject, pattern="a.*"))
    texts = [m.runs[0][0] for key, m in system.check().items() if key.startswith("client/w/line")]
    assert texts[:2] == ["a.x", "a.y"] and mentions(texts[2], "a.*") and len(texts) == 3


def list_sent_lines(system):
    return [m.runs[0][0] for key, m in system.check().items() if key.startswith("sender/shop/line")]


def test_a_published_wildcard_is_a_subject_of_its_own():
    system = System().connect("w", "a.x")
    system.publish("a.*")
    system.publish("a.x", "w")
    assert list_sent_lines(system) == ["a.'*'", "a.x"]
    assert keyed(system.draw())["subject/a.'*'"].opens == ["routing", "a.*"]


def test_a_subject_is_listed_once_if_its_stream_came_later():
    system = System()
    system.publish("S.new")
    texts = list_sent_lines(system.create().store())
    assert len(texts) == 2 and texts.count("S.new") == 1


def test_headline_names_only_the_latest_exchange():
    system = System()
    system.publish("news", "reader", by="editor")
    system.publish("do.pay", "payment", by="customer")
    system.publish("do.pay", "payment", by="orders")
    system.publish("do.ship", "shipping", by="orders")
    system.add(Recv(id="", client="audit", sid=1, subject="do.ship"))
    headline = flow.describe(system.state)[0]
    assert mentions(headline, "orders", "payment", "shipping")
    assert not any(name in headline for name in ("reader", "customer", "audit"))


@pytest.mark.parametrize(("argument", "counts"), [("b", [1, 1]), ("since=50", [2, 2]), ("since=500", [])])
def test_arguments_limit_the_counts(argument, counts):
    system = System(argument).create().store()
    for subject, pause in (("a", 1), ("b", 1), ("a", 100), ("a", 1)):
        system.publish(subject, "w", after=pause)
    assert read_counts(system.draw()) == [str(count) for count in counts]
    assert "S" not in system.column(0)


def test_only_a_late_ack_is_a_step_of_its_own():
    system = System().create().store().store().deliver("w", 1).deliver("w", 2)
    delivery = flow.step(system.state)
    assert flow.step(system.ack("w", 1).state) == delivery
    assert flow.step(system.ack("w", 2).state) != delivery


def test_recreated_stream_has_only_its_own_clients():
    system = System().create().store(by="old").snap("stream", {"name": "S", "gone": True})
    assert system.column(0)[:-1] == ["old", "S"]
    assert system.create().store(by="new").column(0)[:-1] == ["new", "S", "c"]


def test_publish_that_no_stream_confirmed_is_marked():
    system = System().create().add(Pub(id="c/1/1", client="shop", subject="S.new", reply="_INBOX.x"))
    assert "sender/shop/count/1" not in keyed(system.draw())
    system.add(End(of="request", id="c/1/1", outcome="no responders"))
    assert system.check()["sender/shop/count/1"].runs[0][0] == "1"


@pytest.mark.parametrize("is_imported", [True, False])
def test_request_crosses_accounts_only_through_an_import(is_imported):
    system = System().add(Conn(client="rates", no=2, account="B"))
    system.snap("accounts", {"A": {"imports": [["service", "B", "tax", "vat"]] * is_imported}})
    system.add(Pub(id="c/1/1", client="shop", subject="vat", reply="_INBOX.x", traced=True))
    marks = system.add(Recv(id="", client="rates", sid=1, subject="tax", reply="_R_.x")).check()
    assert ("line/client/rates/subject/vat" in marks) == is_imported
    assert ("subject/tax B" in marks) != is_imported


def test_drops_of_a_fast_sender_are_a_lower_bound():
    system = System()
    system.publish("a")
    system.add(Many(way="pub", client="shop", subject="a", count=99))
    assert read_counts(scene := system.draw()) == ["100"]
    assert keyed(scene)["dropped/subject/a"].runs[0][0].startswith("1+")


def test_only_a_player_that_missed_discarded_events_shows_lower_bounds():
    tape = Tape()
    tape._limit(20, 4_000)
    early = Player(tape, "flow")
    for i in range(300):
        tape.append(Recv(id="", client="w", sid=1, subject="a", t=i))
        early.describe()
    late = Player(tape, "flow")
    assert read_counts(early.scene()) == ["300"]
    assert read_counts(late.scene()) == [f"{300 - tape.cut}+"]
    assert keyed(flow.draw(late.at(), EMBEDDED))["client/w/received"].runs[0][0].endswith("+")
    tape.close()


@pytest.mark.parametrize("width", [MIN_WIDTH, NARROW, WIDTH])
def test_long_names_and_subjects_are_drawn_whole_and_once(width):
    system, names = System(), []
    for team in ("inventory", "notification"):
        worker, sender = f"{team}-department-order-worker", f"{team}-department-order-publisher"
        subject = f"warehouse.{team}.europe.germany.stock_level_has_changed_again"
        system.connect(worker, subject).publish(subject, worker, by=sender)
        names += [worker, sender, subject]
    assert_apart(scene := system.draw(width=width))
    text = "".join(box.text for box in text_boxes(scene))
    assert [text.count(name) for name in names] == [1] * len(names)


def test_a_failed_command_in_a_notebook_yields_to_a_program_that_succeeds():
    system = System().connect("billing", "orders.eu").connect("shop").connect("you")
    system.publish("typo", by="you")
    assert mentions(flow.describe(system.state)[0], "typo", "nobody")
    system.publish("orders.eu", "billing", after=1)
    assert mentions(flow.describe(system.state)[0], "shop", "billing")
