"""Each pull, failed read and copy has one outcome, and a cause only if the tape shows it."""

import json
import shlex
import sys
from collections import Counter

import pytest

import natslab
from natslab.clients.pulls import MAX_OPEN, PullCounter
from natslab.tape.event import Ack, Deliver, Drop, Snap, Store
from natslab.tape.tape import Tape
from natslab.why import copies, pulls, reads
from natslab.why.hindsight import find_in_hindsight
from natslab.why.history import History
from natslab.why.streams import StreamFates
from tests.kit.waiting import wait_until

NS = 10**9
TIMEOUT = "408 Request Timeout\r\nNats-Pending-Messages: "


@pytest.mark.parametrize(
    ("steps", "ends"),
    [
        ([{"batch": 2}, 1, 2, {}, "409 Batch Completed"], [("filled", 1, 2), ("abandoned", 1, 0)]),
        ([{"batch": 3}, 1, 1, "100 Idle Heartbeat", TIMEOUT + "2"], [("expired", 1, 1)]),
        ([{"batch": 3}, 1, TIMEOUT + "1"], [("overlapped", 1, 1)]),
        ([{}, {}, TIMEOUT + "1", 1], [("expired", 1, 0), ("filled", 1, 1)]),
        ([{}, {}, 1, 2], [("overlapped", 2, 2)]),
        ([{}, {"batch": 9}, "409 Exceeded MaxWaiting", 1], [("refused", 1, 0), ("filled", 1, 1)]),
        ([{"batch": "x"}, "400 Bad Request"], [("refused", 1, 0)]),
        ([{}, "409 Consumer Deleted"], [("interrupted", 1, 0)]),
        ([{}] * (MAX_OPEN + 1), [("untracked", 1, 0), ("abandoned", MAX_OPEN, 0)]),
    ],
)
def test_each_pull_ends_once(steps, ends):
    notes = []
    counter = PullCounter("app", notes.append)
    for step in steps:  # a request, a delivery or a status
        if isinstance(step, dict):
            counter.add_request("$JS.API.CONSUMER.MSG.NEXT.S.c", b"inbox", json.dumps(step).encode())
        elif isinstance(step, int):
            counter.add_delivery(b"$JS.ACK._.account.S.c.1.%d.%d.0.0" % (step, step))
        else:
            counter.add_status(b"inbox", f"NATS/1.0 {step}\r\n".encode())
    counter.abandon()
    counter.report()
    counter.report()
    assert [(n.data["end"], n.data["count"], n.data["received"]) for n in notes] == ends


def stream(name, report=None, **config):
    data = {"name": name, "config": config, "state": {"last_seq": 0, "messages": 0}, "kept": "file"}
    return Snap(what="stream", data=data | (report or {}))


def consumer(**config):
    start = {"consumer_seq": 0, "stream_seq": 0}
    counts = {"delivered": start, "ack_floor": start, "num_pending": 0, "num_ack_pending": 0}
    return Snap(what="consumer", data={"stream": "S", "name": "c", "config": config, **counts})


def store(name, seq, subject="s", headers=None):
    return Store(stream=name, seq=seq, subject=subject, headers=[*(headers or {}).items()])


def record(*events):
    """Return the history of events that are a second apart."""
    tape = Tape()
    for t, event in enumerate(events):
        event.t = t
        tape.append(event)
    history = History(tape)
    tape.close()
    return history


def read(revision=0, **fields):
    data = {"stream": "KV_B", "client": "app", "subject": "$KV.B.k", "revision": revision, "waited": 0}
    return Snap(what="kv read", data=data | fields)


@pytest.mark.parametrize(
    ("events", "outcomes"),
    [
        ([read()], ["never"]),
        ([read(error="no responders")], ["error"]),
        ([read(), store("KV_B", 1, "$KV.B.k"), read(1), read()], ["not yet", "unexplained"]),
        ([store("KV_B", 1, "$KV.B.k", {"KV-Operation": "DEL"}), read(1)], ["marker"]),
        (
            [store("KV_B", 1, "$KV.B.k"), read(), Drop(stream="KV_B", seq=1, why="max_age"), read()],
            ["unexplained", "removed"],
        ),
        ([store("KV_B", 1, "$KV.A.k"), read()], ["other subject"]),
        ([Store(stream="KV_B", seq=900, count=900), read()], ["unexplained"]),
    ],
)
def test_failed_read(events, outcomes):
    bucket = StreamFates(record(stream("KV_B"), *events), "KV_B", 0)
    assert [each.outcome for each in reads.list_outcomes(bucket)] == outcomes


@pytest.mark.parametrize(
    ("source", "config", "state", "outcome"),
    [
        ({}, {}, {}, "unexplained"),
        ({"subject_transforms": [{"src": "s", "dest": "t"}]}, {}, {}, "filtered"),
        ({}, {"duplicate_window": 60 * NS}, {}, "duplicate"),
        ({}, {"duplicate_window": 60 * NS}, {"lag": 1}, "unexplained"),
        ({}, {"duplicate_window": NS // 2}, {}, "unexplained"),
        ({}, {"discard": "new", "max_msgs": 1}, {}, "full"),
        ({}, {}, {"error": {"description": "offline"}}, "error"),
    ],
)
def test_copy(source, config, state, outcome):
    same = {"Nats-Msg-Id": "7"}
    history = record(
        stream("S"),
        stream("T", {"sources": [{"name": "S", **state}]}, sources=[{"name": "S", **source}], **config),
        store("S", 1, "s", same),
        store("T", 1, "s", same | {"Nats-Stream-Source": "S 1 > > s"}),
        store("S", 2, "other", same),
    )
    fates = copies.CopyFates(StreamFates(history, "T", 0), StreamFates(history, "S", 0))
    assert [each.outcome for each in fates.list_outcomes()] == ["copied", outcome]


@pytest.mark.parametrize(
    ("mirror", "reason"),
    [
        ({}, "not in origin"),
        ({"opt_start_seq": 2}, "before start"),
        ({"filter_subject": "s"}, "filtered or gone"),
    ],
)
def test_gap_of_a_mirror(mirror, reason):
    gap = Drop(stream="M", seq=1, why="deleted")
    history = record(stream("M", mirror={"name": "S", **mirror}), store("M", 2), gap)
    assert history.observations[-1].reason == reason


@pytest.mark.parametrize(("expires", "topic"), [(5 * NS, "short fetch"), (NS // 2, "partial batch")])
def test_short_fetch_matters_only_if_waiting_would_have_got_more(expires, topic):
    data = {"client": "app", "stream": "S", "consumer": "c", "end": "no_wait", "received": 1, "batch": 5}
    history = record(
        stream("S"), consumer(), Snap(what="pulls", data=data | {"expires": expires}), store("S", 1)
    )
    assert [each.topic for each in pulls.find_all(StreamFates(history, "S", 0))] == [topic]


MESSAGE = {"stream": "S", "consumer": "c", "seq": 1, "client": "app"}


def test_backoff_extends_the_delay_of_a_later_nak():
    events = [stream("S"), consumer(backoff=[NS // 2, NS]), store("S", 1)]
    for n in (1, 2, 3):
        events += Deliver(**MESSAGE, attempt=n, cseq=n), Ack(**MESSAGE, attempt=n, verb="nak", delay=0.5)
    reasons = [each.reason for each in record(*events).observations if each.kind == "redelivered"]
    assert reasons == ["nak", "nak with backoff"]


@pytest.mark.parametrize("order", [1, -1])
def test_ack_after_a_purge(order):
    ends = [Drop(stream="S", seq=1, why="purged"), Ack(**MESSAGE, verb="ack")][::order]
    history = record(stream("S"), consumer(), store("S", 1), Deliver(**MESSAGE, cseq=1), *ends)
    assert any(each.topic == "already delivered" for each in find_in_hindsight(history)) == (order == 1)


PROGRAM = """
import asyncio, contextlib, json, os, nats
async def main():
    nc = await nats.connect(os.environ["NATS_URL"])
    inbox = await nc.subscribe(nc.new_inbox())
    async def pull(responses, **options):
        await nc.publish("$JS.API.CONSUMER.MSG.NEXT.S.c", json.dumps(options).encode(), inbox.subject)
        for _ in range(responses):
            await inbox.next_msg(30)
    await pull(1, batch=1)
    await pull(1, batch=99)
    for _ in range(100):
        await pull(1, batch=5, max_bytes=200)
    with contextlib.suppress(nats.js.errors.KeyNotFoundError):
        await (await nc.jetstream(timeout=30).key_value("B")).get("k")
    await nc.close()
asyncio.run(main())
"""


@pytest.mark.slow
def test_outcomes_on_a_real_server(tmp_path):
    (path := tmp_path / "app.py").write_text(PROGRAM, encoding="utf-8")
    with natslab.Lab.start() as lab:
        for line in (
            "stream add S --subjects s --defaults",
            "consumer add S c --pull --max-pull-batch 10 --wait 1h --defaults",
            "kv add B",
            "pub s small -J --count 2",
            f"pub s {'x' * 300} -J",
            "consumer next S c",
            f"natslab program add app -- {shlex.join([sys.executable, str(path)])}",
        ):
            lab.run(line)
        wait_until(lambda: History(lab.tape).list_snaps("kv value"))
        lab.settle()
        history, counts = History(lab.tape), Counter()
    for each in pulls.list_outcomes(StreamFates(history, "S", 0)):
        counts[each.client, each.end] += each.count
    assert counts == {
        ("you", "filled"): 1,
        ("app", "filled"): 1,
        ("app", "refused"): 1,
        ("app", "max_bytes"): 100,
    }
    assert [f.seqs for f in find_in_hindsight(history) if f.topic == "pull too small"] == [((3, 3),)]
    assert [each.outcome for each in reads.list_outcomes(StreamFates(history, "KV_B", 0))] == ["never"]
    assert any(each.is_sampled for each in history.observations)
