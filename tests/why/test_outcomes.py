"""Each operation has one outcome, and a cause only if the tape shows it."""

import json
import shlex
import sys
from collections import Counter

import pytest

import natslab
from natslab.clients.pulls import MAX_OPEN, PullCounter
from natslab.tape.event import Ack, Conn, Deliver, Drop, End, Hop, Many, Pub, Recv, Snap, Store, Sub
from natslab.tape.observations.texts.kinds import NOTABLE, ROUTINE, SURPRISE
from natslab.tape.tape import Tape
from natslab.why import pulls
from natslab.why.accounting import Accounting
from natslab.why.answers import ask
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
        ([{}, TIMEOUT + "0"], [("expired", 1, 0)]),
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
    assert [(n.data["end"], n.data["count"], n.data["received"]) for n in notes[1:]] == ends
    assert (notes[0].kind, notes[0].data) == ("first pull", {"stream": "S", "consumer": "c"})


def stream(name, report=None, **config):
    data = {"name": name, "config": config, "state": {"last_seq": 0, "messages": 0}, "kept": "file"}
    return Snap(what="stream", data=data | (report or {}))


def consumer(name="c", **config):
    start = {"consumer_seq": 0, "stream_seq": 0}
    counts = {"delivered": start, "ack_floor": start, "num_pending": 0, "num_ack_pending": 0}
    return Snap(what="consumer", data={"stream": "S", "name": name, "config": config, **counts})


def store(name, seq, subject="s", headers=None):
    return Store(stream=name, seq=seq, subject=subject, headers=[*(headers or {}).items()])


def record(*events, reader=History):
    """Return what `reader` makes of a tape with events that are a second apart."""
    tape = Tape()
    for t, event in enumerate(events):
        event.t = t
        tape.append(event)
    result = reader(tape)
    tape.close()
    return result


def list_outcomes(history, operation):
    return [each.name for each in Accounting(history).outcomes if each.operation == operation]


def find_answers(topic, *events, name=""):
    return [a for a in record(*events, reader=lambda tape: ask(tape, name)).items if a.topic == topic]


def read(revision=0, **fields):
    data = {"stream": "KV_B", "client": "app", "subject": "$KV.B.k", "revision": revision, "waited": 0}
    return Snap(what="kv read", data=data | fields)


@pytest.mark.parametrize(
    ("events", "outcomes"),
    [
        ([read()], ["never"]),
        ([read(error="no responders")], ["error"]),
        ([read(), store("KV_B", 1, "$KV.B.k"), read(1), read()], ["not yet", "found", "missing"]),
        ([store("KV_B", 1, "$KV.B.k", {"KV-Operation": "DEL"}), read(1)], ["marker"]),
        (
            [store("KV_B", 1, "$KV.B.k"), read(), Drop(stream="KV_B", seq=1, why="max_age"), read()],
            ["missing", "removed"],
        ),
        ([store("KV_B", 1, "$KV.A.k"), read()], ["other subject"]),
        ([Store(stream="KV_B", seq=900, count=900), read()], ["missing"]),
    ],
)
def test_failed_read(events, outcomes):
    assert list_outcomes(record(stream("KV_B"), *events), "read") == outcomes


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
    assert list_outcomes(history, "copy") == ["copied", outcome]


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


@pytest.mark.parametrize(("expires", "rank"), [(5 * NS, SURPRISE), (NS // 2, ROUTINE)])
def test_short_fetch_matters_only_if_waiting_would_have_got_more(expires, rank):
    data = {"client": "app", "stream": "S", "consumer": "c", "end": "no_wait", "received": 1, "batch": 5}
    history = record(
        stream("S"), consumer(), Snap(what="pulls", data=data | {"expires": expires}), store("S", 1)
    )
    assert [each.rank for each in pulls.find_all(StreamFates(history, "S", 0))] == [rank]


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


def publish(number=1):
    return Pub(id=f"c/1/{number}", client="app", subject="s")


def pull(what="pulls", **fields):
    return Snap(what=what, data={"client": "app", "stream": "S", "consumer": "c", "waited": 0} | fields)


@pytest.mark.parametrize(
    ("events", "ranks"),
    [
        ([publish()], [NOTABLE]),
        ([publish(), store("S", 1)], []),
        ([store("S", 1), publish()], [NOTABLE]),
        ([publish(), store("T", 1, headers={"Nats-Stream-Source": "S 9"})], [NOTABLE]),
        ([publish(), Store(stream="S", seq=5, count=5)], [ROUTINE]),
        ([publish(), Drop(stream="S", seq=1, by=1, why="no interest")], [ROUTINE]),
        ([publish(), Recv(id="", client="b", sid=1, subject="s")], []),
        ([publish(), publish(2), *(Recv(id="", client=c, sid=1, subject="s") for c in "ab")], [NOTABLE]),
        ([Pub(id="m", client="app", subject="a", timeout=-1)], [NOTABLE]),
        ([pull(end="unanswered")], [NOTABLE]),
        ([pull(end="overlapped", stream="NEVER")], [ROUTINE]),
        ([Snap(what="kv get", data={"client": "app", "subject": "$KV.B.k"})], [NOTABLE]),
        ([stream("M", mirror={"name": "S"}), store("S", 1)], [NOTABLE]),
    ],
)
def test_why_names_an_operation_without_an_outcome(events, ranks):
    answers = find_answers("unexplained", stream("S", subjects=["s"]), *events)
    assert [(each.rank, each.remedy) for each in answers] == [(rank, None) for rank in ranks]


def test_a_standby_learns_which_client_is_pinned():
    pin = Snap(what="advisory", data={"type": "consumer_group_pinned", "stream": "S", "consumer": "c"})
    events = stream("S"), consumer(), store("S", 1), pin, Deliver(**MESSAGE, cseq=1)
    (answer,) = find_answers("pinned", *events, pull(client="standby", end="expired"), name="standby")
    assert "app" in answer.sentence and answer.cause


@pytest.mark.parametrize(("limit", "count"), [(1, 1), (2, 0)])
def test_a_backlog_is_put_down_to_max_ack_pending_only_at_that_limit(limit, count):
    events = stream("S"), consumer(max_ack_pending=limit), store("S", 1), Deliver(**MESSAGE, cseq=1)
    assert len(find_answers("max_ack_pending", *events, store("S", 2))) == count


@pytest.mark.parametrize(("readers", "numbers"), [("abc", ["3"]), ("ab", ["2", "3"])])
def test_consumers_are_counted_for_each_message(readers, numbers):
    events = [stream("S"), *map(consumer, "abc"), store("S", 7), store("S", 8)]
    for seq, names in (7, "abc"), (8, readers):
        events += (Deliver(stream="S", consumer=name, seq=seq, cseq=seq - 6) for name in names)
    (answer,) = find_answers("consumers", *events)
    assert [word for word in answer.sentence.split() if word.isdecimal()] == ["7", "8", *numbers]


@pytest.mark.parametrize("is_counted", [False, True])
def test_a_failed_fetch_is_reported_once(is_counted):
    events = [stream("S"), consumer(), pull("empty fetch", code=409, error="Exceeded MaxWaiting")]
    if is_counted:
        events.append(pull(end="refused", status="409 Exceeded MaxWaiting", count=70))
    (answer,) = find_answers("fetch failed", *events)
    assert ("70" in answer.sentence) == is_counted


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
        counts[each.actor, each.name] += each.total
    assert counts == {
        ("you", "filled"): 1,
        ("app", "filled"): 1,
        ("app", "refused"): 1,
        ("app", "max_bytes"): 100,
    }
    assert [f.seqs for f in find_in_hindsight(history) if f.topic == "pull too small"] == [((3, 3),)]
    assert list_outcomes(history, "read") == ["never"]
    assert any(each.is_sampled for each in history.observations)


def route(id, **fields):
    message = Pub(id=id, client="shop", subject="s", **fields)
    return message, Hop(id=id, step="egress", client="app"), End(id=id, of="trace", outcome="delivered")


@pytest.mark.parametrize(
    ("between", "end", "topics"),
    [
        ([], {"state": "lost"}, ["cut off"]),
        ([], {"state": "closed"}, []),
        ([], {"state": "lost", "source": "monitor"}, []),
        ([*route("2"), Recv(id="2", client="app", sid=1, subject="s")], {"state": "lost"}, []),
        ([Many(way="recv", client="app", subject="s", count=9)], {"state": "lost"}, []),
        (
            [Snap(what="slow", data={"connections": [{"client": "app", "reason": "Slow Consumer"}]})],
            {"state": "lost"},
            ["dropped"],
        ),
    ],
)
def test_a_routed_message_is_lost_only_with_an_observed_connection(between, end, topics):
    accounting = Accounting(record(*route("1"), *between, Conn(client="app", **end)))
    assert [finding.topic for finding in accounting.findings] == topics


@pytest.mark.parametrize(("inbox", "outcome"), [("_INBOX.a.*", "unanswered"), ("other", "delivered")])
def test_a_reply_is_missing_only_if_someone_listens_for_it(inbox, outcome):
    sub = Sub(client="shop", sid=1, subject=inbox, state="open")
    assert Accounting(record(sub, *route("1", reply="_INBOX.a.1", timeout=-1))).outcomes[0].name == outcome


def test_an_unexplained_crash_is_named():
    crash = Snap(what="program", data={"client": "app", "state": "exited", "code": 1, "error": "OddError"})
    assert "OddError" in record(crash, reader=ask).failure
