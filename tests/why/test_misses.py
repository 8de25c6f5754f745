"""`why` and the routing and journey views give one cause for a message that reached nobody."""

import copy

import pytest

from natslab.tape.event import Conn, End, Hop, Pub, Recv, Sub
from natslab.tape.tape import Tape
from natslab.views import journey, routing
from natslab.why.answers import ask
from natslab.why.remedies import REMEDIES
from tests.kit.wording import mentions
from tests.views.replay import Replay


def subscribe(pattern, client="audit", account="A", **fields):
    return [Conn(client=client, no=2, account=account), Sub(client=client, sid=1, subject=pattern, **fields)]


def come_and_go(pattern):
    return [*subscribe(pattern, "visitor"), *subscribe(pattern, "visitor", state="closed")]


def miss(subject):
    return [
        Conn(client="shop", no=1, account="A"),
        Pub(id="m", client="shop", subject=subject, traced=True),
        Hop(id="m", step="in", client="shop", subject=subject, place="n1", account="A"),
        End(of="trace", id="m", outcome="nobody"),
    ]


def explain(events):
    tape = Tape()
    try:
        for index, event in enumerate(map(copy.copy, events)):
            event.t = 1 + index / 4
            tape.append(event)
        return ask(tape).items
    finally:
        tape.close()


def replay(view, events):
    return Replay(view).add(*map(copy.copy, events), after=0.25).state


@pytest.mark.parametrize(
    ("topic", "events"),
    [
        ("mismatch", [*subscribe("orders.*"), *miss("orders.eu.new")]),
        ("mismatch", [*subscribe("orders.>"), *miss("orders")]),
        ("mismatch", [*subscribe("Orders"), *miss("orders")]),
        ("ended", [*subscribe("orders"), *subscribe("orders", state="closed"), *miss("orders")]),
        ("mismatch", [*subscribe("orders.>"), *come_and_go(">"), *miss("orders")]),
        ("mismatch", [*come_and_go("orders"), *subscribe("order"), *miss("orders")]),
        ("other account", [*come_and_go("orders"), *subscribe("orders", account="B"), *miss("orders")]),
        ("late subscriber", [*miss("orders"), *subscribe("orders")]),
        ("other account", [*subscribe("orders", account="B"), *miss("orders")]),
    ],
)
def test_all_name_the_same_cause(topic, events):
    (answer,) = explain(events)
    assert answer.topic == topic and mentions(answer.cause, "audit")
    assert journey.case_of(replay(journey, events)).loss.evidence == answer.cause
    assert answer.cause.rpartition(": ")[2] in routing.describe(replay(routing, events))[1]


def test_limit_that_a_later_message_reaches_is_no_cause():
    later = [
        Pub(id="next", client="shop", subject="orders"),
        Recv(id="next", client="audit", sid=1, subject="orders"),
    ]
    earlier_miss = [*subscribe("orders", limit=1), *miss("orders"), *later]
    assert "limit" not in {answer.topic for answer in explain(earlier_miss)}
    late_receipt = [*subscribe("orders", limit=1), later[0], *miss("orders"), later[1]]
    assert "limit" in {answer.topic for answer in explain(late_receipt)}


def test_unrelated_subscriber_is_no_cause():
    events = [*subscribe("prices"), *miss("orders")]
    (answer,) = explain(events)
    loss = journey.case_of(replay(journey, events)).loss
    assert not mentions(
        f"{answer.cause} {loss.evidence} {routing.describe(replay(routing, events))}", "audit"
    )
    assert answer.remedy != REMEDIES["late subscriber"] and "before" not in loss.advice


def test_shares_include_what_the_last_member_got_alone():
    def receive(client):
        return Recv(id="", client=client, sid=1, subject="rides", pattern="rides", queue="cabs")

    members = [*subscribe("rides", "red", queue="cabs"), *subscribe("rides", "blue", queue="cabs")]
    shared = [receive("red"), receive("blue"), Conn(client="red", state="closed")]
    answers = explain([*members, *shared, *[receive("blue")] * 6])
    assert mentions(next(each for each in answers if each.topic == "queue").sentence, 7, 1)


def test_ended_subscription_of_another_account_is_no_cause():
    events = [
        *subscribe("orders", account="B"),
        *subscribe("orders", account="B", state="closed"),
        *miss("orders"),
    ]
    (answer,) = explain(events)
    assert answer.topic != "other account" and not mentions(answer.cause, "audit")
