"""A verdict is about the finished run, and only a loss, a repeat, a refusal or a stall gets a remedy."""

import re

import msgspec
import pytest

import natslab
from natslab import Lab
from natslab.tape.event import Ack, Conn, Deliver, Drop, End, Pub, Recv, Snap, Store, Sub
from natslab.tape.observations.texts.kinds import SURPRISE
from natslab.tape.tape import Tape
from natslab.why.answers import ask
from natslab.why.output import REPORT, read_errors
from tests.why.test_outcomes import MESSAGE, consumer, pull, store, stream

DURABLE = {"durable_name": "c"}


def explain(*events):
    """Return the answers about events that are half a second apart."""
    tape = Tape()
    for index, event in enumerate(events):
        event.t = index / 2
        tape.append(event)
    answers = ask(tape).items
    tape.close()
    return answers


def list_problems(*events):
    """Return the topics of the problems, after checking that nothing else has advice."""
    answers = explain(*events)
    assert not [a for a in answers if a.rank < SURPRISE and a.remedy and a.remedy.advice]
    return [answer.topic for answer in answers if answer.rank >= SURPRISE]


def deliver(seq=1, **fields):
    return Deliver(**MESSAGE | {"seq": seq, "cseq": seq, "sid": 1} | fields)


def ack(seq=1):
    return Ack(**MESSAGE | {"seq": seq}, cseq=seq, verb="ack", source="acks")


def deletion(client="app"):
    advisory = {"type": "consumer_action", "stream": "S", "consumer": "c", "action": "delete"}
    audit = {"type": "api_audit", "subject": "$JS.API.CONSUMER.DELETE.S.c", "client": client}
    return Snap(what="advisory", data=advisory), Snap(what="advisory", data=audit)


def report(output, code):
    errors = msgspec.to_builtins(read_errors(output))
    return Snap(what=REPORT, data={"client": "app", "code": code, "errors": errors})


@pytest.mark.parametrize(
    ("retention", "is_in_time", "topic"),
    [("limits", True, "new consumer"), ("limits", False, "void ack"), ("workqueue", True, "void ack")],
)
def test_an_ack_counts_only_if_its_consumer_took_it(retention, is_in_time, topic):
    start = stream("S", retention=retention), consumer(**DURABLE), store("S", 1), deliver()
    ending = (ack(), *deletion()) if is_in_time else (*deletion(), ack())
    assert list_problems(*start, *ending, consumer(**DURABLE), deliver()) == [topic]


def test_a_void_ack_does_no_harm_without_a_repeat():
    events = stream("S"), consumer(), store("S", 1), deliver(), *deletion(), ack()
    assert [(a.topic, a.remedy.advice) for a in explain(*events)] == [("void ack", "")]


@pytest.mark.parametrize("later", [[], ["created"], ["created", "delivered", "deleted"]])
def test_a_later_consumer_withdraws_unwanted(later):
    steps = {"created": [consumer()], "delivered": [deliver()], "deleted": deletion()}
    events = stream("S"), consumer("d", durable_name="d", filter_subject="t"), store("S", 1)
    topics = [a.topic for a in explain(*events, *(event for step in later for event in steps[step]))]
    assert ("unwanted" in topics) == (not later)


@pytest.mark.parametrize(("is_read", "problems"), [(True, []), (False, ["removed"])])
def test_a_limit_loses_only_what_nobody_has_read(is_read, problems):
    reading = (consumer(), deliver(), ack()) if is_read else ()
    assert (
        list_problems(stream("S"), store("S", 1), *reading, Drop(stream="S", seq=1, why="max_age"))
        == problems
    )


@pytest.mark.parametrize(
    ("has_reader", "is_served", "code", "is_stall"),
    [(False, False, 0, False), (True, False, 0, True), (True, True, 0, False), (True, True, 1, True)],
)
def test_a_deliver_policy_is_a_stall_only_if_someone_waits_in_vain(has_reader, is_served, code, is_stall):
    created = consumer(deliver_policy="new")
    created.source, created.data["delivered"] = "advisories", {"consumer_seq": 0, "stream_seq": 1}
    events = [stream("S"), store("S", 1), created]
    events += [store("S", 2), deliver(2, cseq=1), ack(2)] * is_served + [pull(end="expired")] * has_reader
    assert ("deliver policy" in list_problems(*events, report("nats: timeout", code))) == is_stall


@pytest.mark.parametrize(("code", "problems"), [(0, []), (1, ["error", "filter"])])
def test_a_filter_that_lets_some_messages_through_explains_a_fatal_timeout(code, problems):
    events = stream("S"), consumer(filter_subject="s"), store("S", 1), store("S", 2, "t"), deliver(), ack()
    assert list_problems(*events, report("nats: timeout", code)) == problems


@pytest.mark.parametrize(("end", "is_problem"), [("filled", False), ("refused", True)])
def test_an_expired_consumer_matters_only_to_a_later_fetch(end, is_problem):
    events = stream("S"), consumer(inactive_threshold=10**8), deletion()[0], pull(end=end, status="503")
    assert ("inactive" in list_problems(*events)) == is_problem


@pytest.mark.parametrize(("is_acked", "problems"), [(False, ["at limit"]), (True, [])])
def test_max_ack_pending_is_a_stall_only_if_it_lasts(is_acked, problems):
    events = stream("S"), consumer(max_ack_pending=1), store("S", 1), store("S", 2), deliver(pending=1)
    assert list_problems(*events, *[ack()] * is_acked, pull(end="filled")) == problems


@pytest.mark.parametrize(("groups", "problems"), [("gg", ["consumers"]), ("gh", [])])
def test_two_consumers_repeat_work_only_within_one_deliver_group(groups, problems):
    consumers = (consumer(name, deliver_group=group) for name, group in zip("cd", groups, strict=True))
    events = stream("S"), *consumers, store("S", 1), deliver(), deliver(consumer="d", client="other")
    assert list_problems(*events) == problems


@pytest.mark.parametrize(("deleter", "problems"), [("app", []), ("other", ["fetch failed"])])
def test_a_program_may_delete_the_consumer_of_its_own_fetch(deleter, problems):
    advisory, audit = deletion(deleter)
    tape = [stream("S"), consumer(), advisory, audit, pull(end="interrupted", status="409 Consumer Deleted")]
    assert list_problems(*tape) == problems


@pytest.mark.parametrize(("has_left", "problems"), [(False, []), (True, ["unacked"])])
def test_an_ack_is_missing_once_its_client_has_left(has_left, problems):
    leaving = [Conn(client="app", state="closed")] * has_left
    assert list_problems(stream("S"), consumer(), store("S", 1), deliver(), *leaving) == problems


@pytest.mark.parametrize(("state", "is_late"), [("closed", False), ("closed", True), ("open", False)])
def test_an_abandoned_message_is_no_long_job(state, is_late):
    events = [stream("S"), consumer(ack_wait=10**9), store("S", 1), deliver()]
    events += Sub(client="app", sid=1, subject="_INBOX.a", state=state), deliver(attempt=2, cseq=2, sid=2)
    (answer,) = (a for a in explain(*events, *[ack()] * is_late) if a.topic == "redelivered")
    assert ("in-progress" not in answer.remedy.advice) == (state == "closed" and not is_late)


@pytest.mark.parametrize(("config", "problems"), [({}, ["core reader"]), ({"republish": {"dest": "t"}}, [])])
def test_a_copy_reaches_no_core_subscriber(config, problems):
    copy = store("S", 1, headers={"Nats-Stream-Source": "RAW 1"})
    assert list_problems(stream("S", **config), Sub(client="app", sid=1, subject="s"), copy) == problems


@pytest.mark.parametrize(
    ("outcome", "listens", "problems"),
    [("nobody", "r", ["no responders"]), ("delivered", "x", ["unawaited"]), ("delivered", "r", ["timeout"])],
)
def test_a_remark_on_a_request_names_its_subject(outcome, listens, problems):
    events = (
        Sub(client="other", sid=1, subject=listens),
        Pub(id="m", client="app", subject="city.New", reply="r", timeout=-1),
        End(of="trace", id="m", outcome=outcome),
        Conn(client="app", state="closed"),
    )
    assert list_problems(*events) == problems and "city.New" in explain(*events)[0].sentence


@pytest.mark.parametrize(("taken", "problems"), [(1, ["several responders"]), (2, [])])
def test_collected_replies_are_no_repeat(taken, problems):
    events = [Pub(id="m", client="app", subject="q", reply="_INBOX.a", timeout=1)]
    for name in "ab":
        events += Recv(id="m", client=name, sid=1, subject="q"), Pub(id=name, client=name, subject="_INBOX.a")
    assert list_problems(*events, End(of="request", id="m", outcome="answered", count=taken)) == problems


@pytest.mark.parametrize(("is_created", "code", "count"), [(True, 0, 0), (False, 0, 1), (True, 1, 1)])
def test_a_program_may_look_for_a_stream_before_it_creates_it(is_created, code, count):
    error = report("nats: NotFoundError: code=404 err_code=10059 description='stream not found'", code)
    assert len(list_problems(*[stream("S")] * is_created, error)) == count


@pytest.mark.parametrize(
    ("asked", "code", "client", "count"),
    [
        ("STREAM.INFO.S", 10059, "app", 0),
        ("STREAM.INFO.T", 10059, "app", 1),
        ("CONSUMER.INFO.T.c", 10059, "app+2", 1),
        ("STREAM.INFO.T", 10059, "other", 0),
        ("STREAM.DELETE.T", 10059, "app", 0),
        ("CONSUMER.INFO.S.c", 10014, "app", 0),
        ("CONSUMER.INFO.S.d", 10014, "app", 1),
    ],
)
def test_a_creation_excuses_only_the_lookup_of_the_same_name(asked, code, client, count):
    texts = f"PUB $JS.API.{asked} _INBOX.a 0\r\n", f'MSG _INBOX.a 1 9\r\n{{"error":{{"err_code":{code}}}}}'
    frames = [Snap(what="frame", data={"client": client, "text": text}) for text in texts]
    error = report(f"nats: NotFoundError: code=404 err_code={code}", 0)
    assert len(list_problems(*frames, stream("S"), consumer(**DURABLE), error)) == count


@pytest.mark.parametrize(("sid", "problems"), [(1, []), (2, ["no deliver group"])])
def test_a_subscription_that_gets_a_limit_is_still_one_subscriber(sid, problems):
    subs = Sub(client="app", sid=1, subject="out"), Sub(client="app", sid=sid, subject="out", limit=5)
    events = stream("S"), consumer(deliver_subject="out", **DURABLE), *subs, store("S", 1), deliver(), ack()
    assert list_problems(*events) == problems


def test_a_consumer_that_reads_again_counts_among_the_readers():
    events = [stream("S"), store("S", 1)]
    for name, config in ("a", {"durable_name": "a"}), ("b", {}), ("c", {}):
        fields = MESSAGE | {"consumer": name, "seq": 1, "cseq": 1}
        events += consumer(name, **config), Deliver(**fields), Ack(**fields, verb="ack", source="acks")
    answers = {answer.topic: answer for answer in explain(*events)}
    assert len(list_problems(*events)) == 1 and "3 consumers" in answers["consumers"].sentence


@pytest.mark.parametrize("is_removed", [False, True])
def test_a_count_of_filtered_messages_says_if_it_leaves_removed_ones_out(is_removed):
    events = [stream("S"), consumer(filter_subject="t", **DURABLE), store("S", 1), store("S", 2)]
    events += [Drop(stream="S", seq=1, why="max_msgs")] * is_removed
    (answer,) = (each for each in explain(*events) if each.topic == "filter")
    assert ("still holds" in answer.sentence) == is_removed


def test_a_create_over_a_marker_that_was_only_counted_is_no_refusal():
    key = {"stream": "KV_B", "subject": "$KV.B.k", "client": "app"}
    expected = [("Nats-Expected-Last-Subject-Sequence", "0")]
    assert not list_problems(
        stream("KV_B"),
        Store(stream="KV_B", seq=2, count=2),
        Store(**key, seq=2, headers=[("KV-Operation", "DEL")]),
        Store(**key, headers=expected, code=10071, error="wrong last sequence: 2"),
    )


@pytest.mark.parametrize(("output", "problems"), [("nats: timeout", ["timeout"]), ("", [])])
def test_a_running_program_that_prints_a_timeout_has_waited_in_vain(output, problems):
    events = (
        Sub(client="app", sid=1, subject="r"),
        Pub(id="m", client="app", subject="q", reply="r", timeout=-1),
        Recv(id="m", client="other", sid=1, subject="q", pattern="q"),
    )
    assert list_problems(*events, report(output, None)) == problems


@pytest.mark.parametrize("code", [None, 0, 1])
def test_a_timeout_is_explained_only_if_it_ended_the_program(code):
    (answer,) = explain(report("nats: timeout", code))
    assert bool(answer.cause) == (code == 1)


@pytest.mark.parametrize(("of", "outcome"), [("request", "no responders"), ("trace", "nobody")])
def test_a_stream_is_the_remedy_for_a_publish_but_not_for_a_request(of, outcome):
    subscription = (Sub(client="other", sid=1, subject="q", state=state) for state in ("open", "closed"))
    message = Pub(id="m", client="app", subject="q", timeout=int(of == "request"))
    (answer,) = explain(*subscription, message, End(of=of, id="m", outcome=outcome))
    assert answer.topic == "ended" and ("stream" in answer.remedy.advice) == (of == "trace")


def test_a_remark_on_a_consumer_names_the_stream_and_the_subject():
    events = stream("S"), consumer(), store("S", 1, "jobs.new"), deliver(), Conn(client="app", state="closed")
    (answer,) = explain(*events)
    assert "stream S" in answer.sentence and "jobs.new" in answer.sentence


@pytest.mark.parametrize("why", ["skipped", "absent"])
def test_sequences_that_a_purge_jumps_over_are_neither_stored_nor_removed(why):
    drops = (
        Drop(stream="S", seq=1, last=2, count=2, why="purged"),
        Drop(stream="S", seq=3, last=9, count=7, why=why),
    )
    state = {"first_seq": 10, "last_seq": 9}
    report = Snap(what="stream", data=stream("S").data | {"kept": "events", "state": state})
    (answer,) = explain(stream("S"), store("S", 1), store("S", 2), drops[0], report, drops[1])
    assert re.findall(r"\d+", answer.sentence) == ["1", "2"]


DROPPING = """async def report(error): print(error); seen.set()
seen = asyncio.Event()
client = await nats.connect(error_cb=report)
await client.subscribe("ticks", pending_msgs_limit=1)
for _ in range(5): await client.publish("ticks", b"tick")
await seen.wait()
await client.close()"""


@pytest.mark.slow
def test_why_and_a_recording_have_the_errors_in_a_snippets_output(tmp_path):
    with Lab.start() as lab:
        (remark,) = lab.run("natslab snippet --wait 60s", DROPPING)
        assert "ticks" in remark.sentence and remark.remedy.advice
        assert list(lab.run("natslab why")) == list(lab.run("natslab why ticks"))[:1] == [remark]
        assert ask(natslab.open(lab.save(tmp_path / "run.tape")).tape).items == [remark]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("ending", "topics"), [("os._exit(0)", ["silent"]), ("await nc.drain()", ["not delivered"])]
)
def test_a_program_that_ends_before_its_publish_is_sent(ending, topics):
    with Lab.start() as lab:
        result = lab.run("natslab snippet --wait 60s", f'await nc.publish("a")\n{ending}')
    assert [answer.topic for answer in result] == topics
