"""The end of a program is blamed for the messages that any of its connections held."""

import itertools

import pytest

from natslab.tape.event import Conn, Deliver, Snap
from natslab.tape.tape import Tape
from natslab.why.history import History

START = Snap(t=0, what="program", data={"client": "shop", "state": "started"})
HOLDING = [
    START,
    Conn(t=0, client="shop", no=1, state="open"),
    Conn(t=0, client="worker", no=2, state="open", program="shop"),
    Deliver(t=0, stream="S", consumer="c", seq=1, cseq=1, attempt=1, client="worker"),
]
KILL = Snap(t=0, what="program", data={"client": "shop", "state": "exited", "code": -9})
ENDS = [
    KILL,
    Conn(t=0, client="shop", no=1, state="closed"),
    Conn(t=0, client="worker", no=2, state="closed", program="shop"),
]


def list_blamed_consumers(*events):
    tape = Tape()
    for event in events:
        tape.append(event)
    return [each.consumer for each in History(tape, 0).observations if each.kind == "killed"]


@pytest.mark.parametrize("ends", list(itertools.permutations(ENDS)))
def test_in_whichever_order_the_ends_are_noticed(ends):
    assert list_blamed_consumers(*HOLDING, *ends) == ["c"]


def test_but_not_the_end_of_its_next_process():
    assert list_blamed_consumers(*HOLDING, *ENDS, START, KILL) == ["c", ""]
