"""The slow view, from hand-written reports."""

import importlib

from natslab.tape.event import Snap
from natslab.views import slow
from tests.kit.wording import mentions
from tests.views.pictures import check
from tests.views.summaries import summary

MB = 1 << 20


def report(state, t, what, **data):
    slow.fold(state, Snap(t=t, place="n1", what=what, data=data))


def backlog(state, t, waiting, dropped=0, **fields):
    limits = {"pending_msgs_limit": 10, "pending_bytes_limit": MB, "pending_bytes": waiting, "gone": False}
    names = {"name": "dash/1", "client": "dash", "subject": "ticks"}
    report(state, t, "backlog", pending_msgs=waiting, dropped=dropped, received=50, **names | limits | fields)


def connection(state, t, pending, what="connz", **fields):
    report(state, t, what, connections=[{"cid": 7, "client": "dash", "pending_bytes": pending, **fields}])


def consumer(state, t, pending, name="billing", **fields):
    report(state, t, "consumer", stream="ORDERS", name=name, num_pending=pending, **fields)


def levels(lane):
    return [(sample.t, sample.waiting) for sample in lane.samples]


def test_no_reader_is_behind():
    state = slow.start(())
    assert not check(slow, state).marks
    state.is_attached = True
    assert not check(slow, state).marks


def test_client_buffer_fills_drops_and_catches_up():
    state = slow.start(())
    backlog(state, 1.0, 4)
    check(slow, state)
    backlog(state, 1.05, 10, dropped=6)
    backlog(state, 1.1, 0, dropped=9)
    assert mentions(summary(slow, state), "dash", 9, "error_cb")


def test_client_buffer_is_lost_when_subscription_ends():
    state = slow.start(())
    backlog(state, 1.0, 3, pending_bytes=MB - 1, gone=True)
    assert mentions(summary(slow, state), "dash", 3)
    assert mentions(slow.table(state).text(), "pending_bytes_limit")


def test_a_connection_backs_up_and_is_cut_off():
    state = slow.start(())
    report(state, 0, "varz", max_pending=64 * MB)
    connection(state, 1, 0)
    connection(state, 5, MB)
    lane = state.lane("dash")
    assert levels(lane) == [(4, 0), (5, MB)], "it was still empty one poll earlier"
    connection(state, 6, MB)
    assert len(lane.samples) == 2
    check(slow, state)
    connection(state, 7, 64 * MB, "slow", reason="Slow Consumer (Pending Bytes)")
    connection(state, 8, 0)  # the server lists it until its last write ends
    assert (lane.cut, lane.waiting) == ("Slow Consumer (Pending Bytes)", 64 * MB)
    check(slow, state)


def test_a_connection_that_is_no_longer_listed_has_ended():
    state = slow.start(())
    connection(state, 1, MB)
    report(state, 2, "connz", connections=[])
    assert state.lane("dash").ended


def test_a_consumer_falls_behind_catches_up_and_is_deleted():
    state = slow.start(())
    report(state, 0, "stream", name="ORDERS", config={"max_msgs": 20})
    consumer(state, 1, 0)
    consumer(state, 2, 7, num_ack_pending=2)
    assert levels(state.lane("billing")) == [(1, 0), (2, 7)]
    assert mentions(summary(slow, state), "billing", 7)
    consumer(state, 3, 0)
    check(slow, state)
    consumer(state, 4, 0, gone=True)
    assert not state.lanes


def test_least_urgent_lane_is_evicted(monkeypatch):
    monkeypatch.setattr(importlib.import_module("natslab.views.slow.fold"), "MAX_LANES", 2)
    state = slow.start(())
    for name, pending in (("a", 5), ("b", 5), ("b", 0), ("c", 5)):
        consumer(state, 1, pending, name)
    assert [lane.reader for lane in state.lanes.values()] == ["a", "c"]
    monkeypatch.setattr("natslab.views.slow.state.MAX_SHOWN", 1)
    assert "at least 1" in slow.table(state).rows[-1][0]
