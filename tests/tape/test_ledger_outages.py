"""An observed ack, nak or term counts only if it can have reached its consumer's leader."""

import pytest
from msgspec.structs import replace

from natslab.tape.event import Ack, Conn, Deliver, Leader, Link, Server, Snap
from natslab.tape.ledger.fold import apply_event
from natslab.tape.ledger.records import Ledger
from natslab.views import deadletters

NAMES = {"stream": "S", "consumer": "c"}
GROUP = Snap(what="group", data={**NAMES, "group": "C"})
SETUP = Link(a="n1", b="n2"), Leader(group="C", leader="n2"), GROUP, Conn(client="w", place="n1")
DELIVERY = Deliver(**NAMES, seq=1, cseq=1, client="w")
ACK = Ack(**NAMES, seq=1, cseq=1, verb="ack", client="w", place="n2")
DOWN, UP, FROZEN = (Server(name="n2", state=state) for state in ("down", "up", "frozen"))
CUT, ELECTED = Link(a="n1", b="n2", state="cut"), Leader(group="C", leader="n3")
SETTLED = Snap(what="pending", data={**NAMES, "floor": [1, 1], "delivered": [1, 1]})
REPORT = Snap(
    what="consumer",
    data={
        "stream": "S",
        "name": "c",
        "num_ack_pending": 1,
        "delivered": {"consumer_seq": 1, "stream_seq": 1},
    },
)
CASES = {
    "leader down": ([DOWN, ACK], "flight"),
    "leader back, but not elected": ([DOWN, UP, ACK], "flight"),
    "leader back and reporting": ([DOWN, UP, REPORT, ACK], "acked"),
    "election": ([Leader(group="C"), ACK], "flight"),
    "new leader": ([DOWN, ELECTED, ACK], "acked"),
    "follower down": ([replace(DOWN, name="n3"), ACK], "acked"),
    "sent before the crash": ([DOWN, replace(ACK, t=0.5)], "acked"),
    "cut": ([CUT, ACK], "flight"),
    "healed": ([CUT, replace(CUT, state="open"), ACK], "acked"),
    "another link cut": ([replace(CUT, a="n3"), ACK], "acked"),
    "frozen": ([FROZEN, ACK], "flight"),
    "arrived after a thaw": ([FROZEN, ACK, UP, SETTLED], "acked"),
    "lost with the leader": ([ACK, DOWN, ELECTED, replace(DELIVERY, cseq=2, attempt=2)], "flight"),
}


@pytest.mark.parametrize(("events", "state"), CASES.values(), ids=CASES)
def test_ack_from_n1_to_a_leader_on_n2(events, state):
    ledger = Ledger()
    for event in SETUP:
        apply_event(ledger, event)
    for t, event in enumerate([DELIVERY, *events]):
        apply_event(ledger, replace(event, t=event.t or t))
    assert ledger.status(ledger.find("S", "c"), 1) == state


@pytest.mark.parametrize(("verb", "wire", "state"), [("nak", "-NAK", "nak"), ("term", "+TERM", "terminated")])
@pytest.mark.parametrize("faults", [[], [CUT], [FROZEN]])
def test_a_nak_or_term_counts_only_if_it_can_have_arrived(verb, wire, state, faults):
    view = deadletters.start(())
    for t, event in enumerate([*SETUP, DELIVERY, *faults, replace(ACK, verb=verb, wire=wire)]):
        deadletters.fold(view, replace(event, t=t))
    assert view.ledger.find("S", "c").cells[1].state == ("flight" if faults else state)
    assert view.total == (verb == "term" and not faults)
    deadletters.fold(view, replace(SETTLED, t=20))
    assert view.total == (verb == "term")
