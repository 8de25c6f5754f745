"""Routing, queue and requests of an attached NATS, drawn from the counters of its connections."""

import pytest

from natslab.tape.event import INBOXES, SENT, Conn, Sub
from natslab.views import queue, requests, routing
from tests.views.replay import Replay


def attached(view, *of):
    return Replay(view, *of, is_attached=True)


def connect(replay, cid, client, subject="", group="", account="A"):
    replay.add(Conn(client=client, cid=cid, place="n1", account=account))
    return replay.add(Sub(client=client, sid=1, subject=subject, queue=group)) if subject else replay


def report(replay, seconds, *counts, left_out=0):
    """Report (cid, sid, new messages) for a window of `seconds`."""
    grown = [number for count in counts for number in count]
    return replay.snap("traffic", {"seconds": seconds, "grown": grown, "left_out": left_out}, after=seconds)


@pytest.mark.parametrize("view", [routing, queue, requests], ids=lambda view: view.TITLE)
def test_before_the_first_report_and_after_an_empty_one(view):
    replay = attached(view, "x")
    replay.check("%natslab view overview")
    report(replay, 0).check()
    assert replay.rows == []


def test_routing_shows_totals_then_rates_and_drops_closed():
    replay = attached(routing)
    for cid, client in enumerate(["billing", "billing#2", "audit", "cid 9", "desk"], 1):
        connect(replay, cid, client, "orders.>")
    connect(connect(replay, 6, "shop"), 7, "mail", "mail.*", "senders", account="B")
    report(replay, 0, (1, 1, 600), (2, 1, 400), (6, SENT, 2 * 10**9), (6, 77, 5)).check(6, "orders.>")
    assert [row[2:] for row in replay.rows[:3]] == [["-", "1000"], ["-", "1000"], ["-", "0"]]
    report(replay, 2, (7, 1, 50), (1, 1, 1), left_out=3).check("mail.*")
    assert [row[2:] for row in replay.rows[1:3]] == [["25", "50"], ["0.5", "1001"]]
    report(replay, 2).check()
    assert {row[2] for row in replay.rows} == {"0"}
    replay.add(
        Conn(client="billing", state="closed"), Sub(client="mail", sid=1, subject="mail.*", state="closed")
    )
    replay.check(4)
    assert not replay.server("n1", "down").state.traffic.seconds


def test_routing_sums_up_the_quietest_subjects():
    replay = attached(routing, "s.>")
    for cid in range(15):
        connect(replay, cid, f"c{cid}", f"s.{cid}")
    report(replay, 1, *((cid, 1, cid) for cid in range(15))).check(15, "s.14")
    assert len(replay.rows) == 14 and replay.rows[-1][3] == "3"


def test_queue_shows_members_of_few_groups_and_totals_of_many():
    replay = connect(connect(attached(queue), 1, "w1", "jobs", "crew"), 2, "w2", "jobs", "crew")
    report(replay, 1, (1, 1, 30), (2, 1, 10)).check("crew", 2)
    assert [(row[0], row[3]) for row in replay.rows[1:]] == [("w1", "30"), ("w2", "10")]
    for cid in (3, 4, 5):
        connect(replay, cid, f"s{cid}", f"svc.{cid}", "q")
    replay.check(4, 5, "%natslab view queue jobs")


def test_requests_separates_clients_without_replies():
    replay = connect(connect(attached(requests), 1, "web"), 2, "lonely")
    report(replay, 1, (1, INBOXES, 8), (1, SENT, 8), (2, INBOXES, 0), (2, SENT, 5)).check(1)
    assert [(row[0], row[3]) for row in replay.rows[1::2]] == [("web", "8"), ("lonely", "5")]


def test_a_bar_of_many_members_is_one_piece():
    replay = attached(routing)
    for cid in range(9):
        connect(replay, cid, f"w{cid}", "jobs")
    marks = report(replay, 1, *((cid, 1, 10) for cid in range(9))).check("jobs")
    assert "counted/0/0/0" in marks and "counted/0/0/1" not in marks
