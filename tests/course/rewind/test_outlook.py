"""Progress and faults that a tape shows during a wait."""

import itertools

import pytest

from natslab.course.rewind.outlook import Outlook
from natslab.tape.event import Ack, Deliver, End, Leader, Link, Pub, Recv, Server, Snap, Store
from natslab.tape.tape import Tape
from tests.kit.wording import mentions

NOW, HORIZON = 20, 100
NAMES = ["n1", "n2", "n3"]
CLUSTER = [
    *(Server(name=name, state="up") for name in NAMES),
    Snap(what="group", data={"group": "S", "type": "stream", "stream": "ORDERS", "peers": NAMES}),
    Leader(group="S", leader="n1"),
]
CUTS = [Link(a=a, b=b, state="cut") for a, b in itertools.combinations(NAMES, 2)]


def read(*events):
    tape = Tape()
    for event in events:
        tape.append(event)
    outlook = Outlook(tape)
    outlook.update()
    tape.close()
    return outlook


def down(name):
    return Server(name=name, state="down")


def publish(t):
    return Pub(t=t, id=str(t), client="shop", subject="orders")


@pytest.mark.parametrize(
    ("faults", "is_electing", "is_lost"),
    [
        ([down("n3")], False, False),
        ([down("n1")], True, False),
        ([down("n1"), Leader(group="S", leader="n2")], False, False),
        ([down("n1"), down("n3")], False, True),
        ([Link(a="n1", b="n2", state="open"), down("n1"), Server(name="n1", state="up")], True, False),
        (CUTS[:2], True, False),
        (CUTS, False, True),
    ],
)
def test_an_election_is_awaited_only_if_it_can_be_won(faults, is_electing, is_lost):
    outlook = read(*CLUSTER, *faults)
    assert outlook.expects_change(NOW, HORIZON) == is_electing
    assert bool(mentions(outlook.describe(NOW, ""), "ORDERS", "quorum")) == is_lost


def test_an_ack_wait_is_awaited_until_it_ends():
    message = {"stream": "ORDERS", "consumer": "billing", "seq": 1, "cseq": 1}
    outlook = read(Deliver(**message))  # the default is 30 s
    assert outlook.expects_change(NOW, HORIZON)
    assert not outlook.expects_change(40, HORIZON) and not outlook.expects_change(NOW, 25)
    assert not read(Deliver(**message), Ack(t=1, verb="ack", **message)).expects_change(NOW, HORIZON)


@pytest.mark.parametrize(
    "failure",
    [
        End(of="request", id="1", client="shop", outcome="timeout"),
        End(of="request", id="1", client="shop", outcome="no responders"),
        Store(stream="ORDERS", id="1", client="shop", code=10077, error="full"),
    ],
)
def test_a_retry_is_no_progress_until_one_succeeds(failure):
    status = Recv(t=NOW, id="", client="shop", sid=1, subject="_INBOX.1", status="503")
    outlook = read(publish(1), failure, publish(NOW), status)
    assert outlook.is_retrying(NOW) and not outlook.is_moving(NOW)
    assert mentions(outlook.describe(NOW, ""), "shop", "orders")
    stored = Store(t=2, stream="ORDERS", client="shop", seq=1)
    assert read(publish(1), failure, publish(2), stored, publish(NOW)).is_moving(NOW)
