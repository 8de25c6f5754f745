"""The headline above a running shop."""

import re

import pytest

from natslab.course.playground.headline import describe
from natslab.course.playground.view import ShopView
from natslab.tape.event import Conn, End, Many, Pub, Server, Sub
from natslab.views import flow
from natslab.views.flow.state import DEAD, NOTABLE, News
from tests.kit.wording import mentions
from tests.views.flows import EMBEDDED, System
from tests.views.pictures import text_boxes
from tests.views.test_flow_live import LIVE, start_shop

RUNNING = [EMBEDDED, flow.Options(noun="order", is_live_system=True)]


class Shop(System):
    VIEW = ShopView(EMBEDDED)


def test_headline_of_a_running_system_returns_to_its_wiring_after_a_command():
    system = Shop().connect("billing", "orders.*").connect("audit", "orders.*").connect("spy", "notes")
    system.connect("shop").connect("you").publish("orders.eu", "billing", "audit")
    system.kill("audit").publish("orders.eu", "billing", by="you", after=20)
    system.publish("notes", "spy", by="you", after=3)
    assert mentions(describe(system.state, EMBEDDED)[0], "You", "spy")
    system.publish("orders.eu", "billing", after=10)
    headline = describe(system.state, EMBEDDED)[0]
    assert mentions(headline, "shop", "billing")
    assert not any(name in headline for name in ("you", "audit", "spy"))


def summarise(system, options):
    return " ".join(describe(system.state, options))


@pytest.mark.parametrize("options", RUNNING)
@pytest.mark.parametrize("kind", [kind for kind in NOTABLE if kind not in DEAD])
def test_a_failed_command_has_the_headline_of_a_running_system_while_it_is_read(options, kind):
    def send_order(after):
        system.publish("orders.eu", "billing", after=after)
        system.state.report(News(kind, system.state.now, "billing"))

    system = Shop().connect("billing", "orders.eu").connect("shop").connect("you")
    send_order(1)
    system.publish("typo", by="you")
    for _ in range(4):
        send_order(1)
        assert mentions(summarise(system, options), "typo")
    send_order(1.5)
    assert "typo" not in summarise(system, options)


@pytest.mark.parametrize("options", RUNNING)
def test_a_failed_command_yields_to_the_next_command_and_to_a_later_crash(options):
    system = Shop().connect("billing", "orders.eu", "q").connect("audit", "orders.eu", works=True)
    system.publish("orders.eu", "billing", "audit")
    assert system.state.notice.kind == "outsider"
    for subject in ("typo", "another"):
        system.publish(subject, by="you")
        assert mentions(summarise(system, options), subject)
    system.publish("orders.eu", "billing", "audit", by="you")
    assert "another" not in summarise(system, options)
    system.publish("typo", by="you")
    assert mentions(summarise(system.kill("billing"), options), "billing", "killed")
    assert "typo" not in summarise(system.connect("billing"), options)
    system.kill("billing").publish("later", by="you")
    assert mentions(summarise(system, options), "later")


@pytest.mark.parametrize(
    "event", [Server(name="n2", state="down"), Many(way="pub", client="you", subject="orders.eu", count=99)]
)
def test_a_failed_command_yields_to_a_change_of_a_server_and_to_a_fast_command(event):
    system = Shop().server("n1", "up").server("n2", "up")
    system.publish("orders.eu", "billing")
    system.publish("typo", by="you")
    system.add(Many(way="pub", client="shop", subject="orders.eu", count=99))
    assert mentions(summarise(system, EMBEDDED), "typo")
    assert "typo" not in summarise(system.add(event), EMBEDDED)


@pytest.mark.parametrize("outcome", ["refused", "timeout", "no responders"])
def test_a_typed_request_that_fails_is_not_called_an_order(outcome):
    system = Shop()
    system.publish("orders.eu", "billing")
    system.add(Pub(id="c/2/1", client="you", subject="price", reply="_INBOX.x"))
    text = summarise(system.add(End(of="request", id="c/2/1", outcome=outcome)), EMBEDDED)
    assert mentions(text, "price") and not re.search(r"order|\d", text)


@pytest.mark.parametrize("options", RUNNING)
def test_a_failed_command_stays_in_a_paused_system_until_it_is_corrected(options):
    system = Shop().connect("billing", "orders.eu").connect("you", "price")
    system.publish("orders.eu", "billing")
    system.publish("typo", by="you")
    assert mentions(summarise(system.add(Conn(client="late", no=1), after=6), options), "typo")
    system.publish("typo", by="you")
    system.publish("price", "you", reply="_INBOX.x")
    system.add(Pub(id="c/2/1", client="you", subject="_INBOX.x"))  # a reply is no new command
    assert mentions(summarise(system, options), "typo")
    system.publish("orders.eu", "billing", by="you")
    assert "typo" not in summarise(system, options)


@pytest.mark.parametrize("argument", ["orders.eu", "since=2"])
def test_a_failed_command_has_no_headline_in_a_view_of_another_subject_or_period(argument):
    system = Shop(argument)
    system.publish("typo", by="you")
    system.publish("orders.eu", "billing", after=2)
    assert "typo" not in summarise(system, EMBEDDED)


@pytest.mark.parametrize("options", RUNNING)
@pytest.mark.parametrize("repeats", [1, 2])
def test_a_typed_message_is_named_by_its_subject_and_not_as_an_order(options, repeats):
    system = Shop().connect("billing", "orders.eu").connect("shop").connect("you")
    system.publish("orders.eu", "billing")
    system.publish("orders.us")
    assert mentions(describe(system.state, options)[0].lower(), "order 2")
    for _ in range(repeats):
        system.publish("typo", by="you")
    headline = describe(system.state, options)[0].lower()
    assert mentions(headline, "your", "typo") and not re.search(r"order|\d", headline)


@pytest.mark.parametrize("options", RUNNING)
@pytest.mark.parametrize(("sender", "noun"), [("you", "message"), ("till", "order")])
def test_only_a_program_sends_orders_while_the_shop_is_quiet(options, sender, noun):
    system = Shop().server("n1", "up").server("n2", "up")
    system.publish("shop.eu", "billing")
    system.publish("typo", by=sender, after=6)
    assert mentions(describe(system.server("n2", "down").state, options)[0], "typo", noun)


@pytest.mark.parametrize("options", RUNNING)
@pytest.mark.parametrize("receivers", [[], ["spy"]])
def test_a_message_typed_on_the_subject_of_the_shop_is_not_an_order(options, receivers):
    system = Shop().connect("shop").connect("you")
    system.publish("notes", *receivers)
    system.connect("spy", "notes").publish("notes", "spy", by="you", after=1)
    headline = describe(system.state, options)[0].lower()
    assert mentions(headline, "you", "spy") and "order" not in headline


@pytest.mark.parametrize("options", RUNNING)
def test_the_user_does_not_take_the_place_of_a_disconnected_shop_in_the_wiring(options):
    system = Shop().connect("billing", "shop.eu").connect("spy", "notes").connect("shop")
    system.publish("shop.eu", "billing")
    system.add(Conn(client="shop", no=1, state="lost")).publish("notes", "spy", by="you", after=6)
    headline = describe(system.state, options)[0].lower()
    assert mentions(headline, "you", "spy") and not re.search("order|billing", headline)


def test_plain_subscriber_of_a_live_system_does_not_hide_a_queue():
    system = start_shop(Shop())
    assert "outside" not in describe(system.state, LIVE)[0]
    system.add(Sub(client="packer-2", sid=1, subject="S.new", queue="packers"))
    system.work("packer-2", "started", id=system.publish("S.new", "packer-2"), seconds=9)
    for _ in range(3):
        system.publish("S.new", "packer-2")
    assert mentions(describe(system.state, LIVE)[0], "queued", "packer-2")


def test_a_level_with_a_dropped_order_has_few_words():
    system = Shop().connect("billing", "orders.eu").connect("returns", "returns.*")
    system.publish("orders.us")
    system.publish("other")
    for _ in range(60):
        system.publish("orders.eu", "billing")
        texts = [
            box.text for box in text_boxes(Shop.VIEW.draw(system.state)) if not box.key.startswith("head/")
        ]
        assert len(" ".join(texts).split()) <= 30


def test_a_subscriber_that_has_left_is_not_part_of_the_wiring():
    system = Shop().connect("billing", "a").connect("audit", ">")
    system.publish("a", "billing", "audit")
    system.add(Conn(client="billing", state="closed")).publish("a", "audit")
    headline, note = describe(system.state, EMBEDDED)
    assert mentions(headline, "audit") and "billing" not in headline and mentions(note, "billing")


def test_a_typed_message_has_no_number_and_is_no_order_when_its_packer_is_killed():
    system = Shop().connect("packer", "orders", works=True).connect("shop")
    system.work("shop", "sending", id=f"c/1/{system.n + 1}", number=1)
    order = system.publish("orders", "packer")
    typed = system.publish("orders", "packer", by="you")
    assert [system.state.messages[id].number for id in (order, typed)] == [1, 0]
    headline = describe(system.work("packer", "started", id=order).kill("packer").state, EMBEDDED)[0]
    assert mentions(headline, "packer", 2) and "order" not in headline
