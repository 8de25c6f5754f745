"""The JetStream views of an attached NATS, drawn from polled counters."""

import pytest

from natslab.tape.counters import CONSUMER, SCRAPE, STREAM, Consumer, Group, Origin, Scrape, Stream
from natslab.tape.overview import Evidence, Finding, Overview
from natslab.views._counters import SHEETS, CounterView
from tests.kit.wording import mentions
from tests.views.replay import Replay

NOW = 1_800_000_000


def stream(name="A.ORDERS", **fields):
    defaults = {"leader": "n1", "retention": "limits", "subjects": ["orders.>"], "num_subjects": 2}
    defaults |= {"messages": 100, "bytes": 5000, "first_seq": 1, "last_seq": 100}
    return Stream(name=name, **{**defaults, "first_ts": NOW - 1800, "last_ts": NOW - 5, **fields})


def consumer(name, **fields):
    return Consumer(name=f"A.ORDERS.{name}", **{"leader": "n1", **fields})


def report(replay, *groups, **scrape):
    """Fold in the reports of one poll."""
    for group in groups:
        replay.snap(STREAM if isinstance(group, Stream) else CONSUMER, group)
    return replay.snap(SCRAPE, Scrape(**{"at": NOW, "home": "A", "complete": True, **scrape}))


def counters(view, *of):
    return Replay(CounterView(view), *of, is_attached=True)


@pytest.mark.parametrize("view", SHEETS)
def test_waiting_empty_and_missing_reports_differ(view):
    replay, texts = counters(view), set()
    for step in (
        lambda: None,
        lambda: report(replay),
        lambda: report(replay, complete=False, gaps=["Denied."]),
    ):
        step()
        assert replay.check() == {}
        texts.add(replay.view.describe(replay.state)[0])
    assert len(texts) == 3 and replay.view.describe(replay.state)[1] == "Denied."
    assert replay.view.stops(replay.state) == [(2, True), (3, True)]


def test_changes_apply_when_the_poll_completes():
    replay = report(counters("acks"), stream(), consumer("billing"))
    replay.snap(STREAM, {"name": "A.ORDERS", "gone": True})
    replay.snap(CONSUMER, {"name": "A.ORDERS.billing", "gone": True})
    assert list(replay.state.streams) == ["A.ORDERS"] and replay.state.consumers
    report(replay)
    assert not replay.state.streams and not replay.state.consumers


def test_one_stream_shows_its_limits_and_consumers():
    orders = stream(messages=90, max_msgs=200, max_bytes=20_000, max_age=3600 * 10**9, rate=25.2)
    replay = report(counters("stream", "ORDERS"), orders, consumer("billing"))
    replay.check("ORDERS", 90)
    assert [(row[0], row[3]) for row in replay.rows[2:5]] == [
        ("max_msgs", "45 %"),
        ("max_bytes", "25 %"),
        ("max_age", "50 %"),
    ]
    assert replay.rows[-1][0] == "billing" and mentions(replay.rows[0], 10)
    assert "stream/A.ORDERS/alarm" in report(replay, stream(max_msgs=100, discard="new")).check("ORDERS")
    assert (
        "stream/A.ORDERS/alarm"
        not in report(replay, stream(max_msgs=100, discard="new", sealed=True)).check()
    )
    report(replay, Stream(name="A.ORDERS", counted=False)).check("ORDERS")
    assert replay.column(0) == ["ORDERS"]


def test_streams_with_problems_come_first():
    streams = [
        stream("A.BIG", bytes=10**9, last_ts=NOW - 3 * 86400),
        stream("A.EMPTY", messages=0, bytes=0, last_seq=0, retention=""),
        stream("A.DRAINED", messages=0, bytes=0, retention="workqueue", last_ts=NOW - 600),
        stream("B.OTHER", stale=NOW - 40, subjects=[], origins=[Origin(stream="BIG")]),
    ]
    replay = report(counters("stream"), *streams)
    replay.check(4)
    assert replay.column(0)[1:] == ["BIG", "OTHER", "DRAINED", "EMPTY"]
    slow = Finding("stuck", "DRAINED", "stream", "Nobody reads it.", "", Evidence("", ""), path="A.DRAINED")
    replay.snap("overview", Overview(findings=[slow])).check("DRAINED", slow.sentence)
    report(replay, stream("A.FULL", max_bytes=5010, discard="new")).check("FULL")
    report(replay, stream("A.ORPHAN", leader="")).check("ORPHAN")
    assert replay.column(0)[1:4] == ["ORPHAN", "FULL", "DRAINED"]
    assert "gap/0" in report(replay, complete=False, gaps=["n2 timed out."]).check()


def test_rows_beyond_the_picture_and_the_table_are_counted():
    replay = report(counters("stream"), *(stream(f"A.S{n}", bytes=n) for n in range(103)))
    assert mentions(replay.check(103)["more"].runs[0][0], 93)
    assert len(replay.rows) == 101 and mentions(replay.rows[0][-1], 3)


@pytest.mark.parametrize(("view", "name"), [("kv", "CFG"), ("objects", "FILES")])
def test_buckets_are_chosen_by_their_prefix(view, name):
    streams = stream(), stream("A.KV_CFG", max_msgs_per_subject=5), stream("A.OBJ_FILES")
    replay = report(counters(view), *streams)
    replay.check(name)
    assert replay.column(0)[1:] == [name]


def test_consumers_show_positions_redeliveries_and_what_blocks_them():
    replay = report(
        counters("acks"),
        stream(consumer_count=5),
        consumer("idle"),
        consumer("again", position=(10, 30), num_pending=70, num_ack_pending=7, num_redelivered=4),
        consumer("dead", position=(40, 40), num_pending=60, num_redelivered=3, max_deliver=2, paused=True),
        consumer(
            "slow", position=(90, 95), num_pending=5, num_ack_pending=5, max_ack_pending=0, last_ack=NOW - 90
        ),
    )
    replay.check(4, 12, 135)
    rows = {row[0]: row for row in replay.rows[1:]}
    assert list(rows) == ["again", "dead", "slow", "idle"]
    assert mentions(rows["again"][2], 10, 30, "4 redelivered") and mentions(rows["dead"][2], 3)
    blocked = consumer("full", position=(0, 2), num_pending=9, num_ack_pending=2, max_ack_pending=2)
    assert "consumer/A.ORDERS.full/alarm" in report(replay, blocked).check("full", "max_ack_pending")
    report(replay, consumer("orphan", leader="")).check("orphan")


def test_consumers_are_filtered_by_stream_and_pattern():
    others = stream("A.JOBS"), Consumer(name="A.JOBS.bill", leader="n1"), consumer("audit")
    replay = report(counters("acks", "ORDERS", "bill*"), stream(), consumer("billing"), *others)
    replay.check("billing")
    assert replay.column(0)[1:] == ["billing"]


def test_dead_letters_are_a_lower_bound():
    replay = report(counters("deadletters"), stream(), consumer("fine"), consumer("retry", num_redelivered=2))
    replay.check()
    assert replay.column(0)[1:] == ["retry"]
    limited = consumer("limited", max_deliver=3, num_redelivered=9, num_ack_pending=2)
    report(replay, limited, consumer("new", num_redelivered=1, configured=False)).check(7)
    assert replay.column(0)[1:] == ["limited", "retry", "new"] and replay.rows[1][-1] == "max_deliver 3"


def test_mirror_lag_is_computed_from_origin_last_seq():
    def mirror(last_seq, leader="n1", **origin):
        origins = [Origin(stream="ORDERS", name="A.ORDERS", mirror=True, **origin)]
        return stream("A.COPY", leader=leader, messages=last_seq, last_seq=last_seq, origins=origins)

    replay = counters("mirrors")
    report(replay, stream(), mirror(100)).check()
    report(replay, mirror(60)).check("COPY", 40, "ORDERS")
    imported = stream("A.ALL", origins=[Origin(stream="FAR", lag=55, filters=["eu.>"])])
    report(replay, imported).check("ALL", 55, "FAR")
    assert "link/A.COPY/0/alarm" in report(replay, mirror(60, error="stream not found")).check("COPY")
    report(replay, mirror(60, leader="")).check("COPY")


def test_raft_groups_show_leaders_and_replicas():
    followers = {"followers": ["n2", "n3"]}
    replay = report(counters("raft"), stream("A.SINGLE"), stream(**followers))
    replay.check("n1", "ORDERS")
    meta = [Group(name="", leader="n2", followers=["n1", "n3"])]
    report(replay, consumer("billing", **followers), meta=meta).check(3)
    assert replay.column(0)[1:] == ["meta", "ORDERS", "billing"]
    assert mentions(replay.rows[2][1], "stream") and mentions(replay.rows[3][1], "consumer", "ORDERS")
    report(replay, stream(lagging={"n2": 12}, unheard=["n3"], **followers), meta=meta).check(1, 3)
    assert mentions(replay.rows[1], "ORDERS", "n2", 12, "n3")
    report(replay, consumer("billing", leader="", **followers), meta=meta).check(1, 3)
    assert replay.rows[1][0] == "billing"


def test_a_large_group_shows_its_unhealthy_members():
    meta = Group(name="hub", leader="n1", followers=[f"n{n}" for n in range(2, 11)], unheard=["n10"])
    marks = report(counters("raft", "meta"), meta=[meta]).check()
    names = [mark.runs[0][0] for key, mark in marks.items() if "/server" in key]
    assert names[:2] == ["n1", "n10"] and names[-1] == "+4"


def test_legend_explains_the_stripe_beside_a_row_with_a_problem():
    healthy, broken = (report(counters("stream"), stream(leader=leader)) for leader in ("n1", ""))
    healthy.check()
    (stripe,) = (mark for key, mark in broken.check().items() if key.endswith("/alarm"))
    assert stripe.classes in [entry.classes for entry in broken.scene.legend]
    assert stripe.classes not in [entry.classes for entry in healthy.scene.legend]
