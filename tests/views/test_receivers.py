"""Who got a message, according to the routing and queue views: in flight, through a stream, or unobserved."""

import asyncio

import nats
import pytest

from natslab import Lab
from natslab.tape.event import Conn, Deliver, End, Hop, Many, Pub, Recv, Snap, Store, Sub
from natslab.views import journey, queue, requests, routing, sequence
from natslab.views.routing.verdicts import select_shown
from tests.kit.waiting import wait_until
from tests.kit.wording import mentions
from tests.views.pictures import check_simple
from tests.views.replay import Replay
from tests.views.routings import texts


def publish():
    return Pub(id="m", client="shop", subject="jobs", traced=True)


def trace(*receivers):
    yield Hop(id="m", step="in", client="shop", subject="jobs", place="n1")
    for client in receivers:
        yield Hop(id="m", step="egress", client=client, subject="jobs", sub="jobs", queue="q", place="n1")
    yield End(id="m", of="trace", outcome="delivered" if receivers else "nobody")


def twins(view):
    return Replay(view).add(*(Sub(client="w", sid=sid, subject="jobs", queue="q") for sid in (1, 2, 3)))


def counts(run):
    if run.view is routing:
        assert run.state.received["w"] == sum(sub.received for sub in run.state.subs.values())
        return [sub.received for sub in run.state.subs.values()]
    group = run.state.groups["q"]
    assert group.total == sum(group.members.values())
    return [lane.count - lane.lost for lane in group.lanes.values()]


@pytest.mark.parametrize("view", [routing, queue])
@pytest.mark.parametrize(
    "order",
    ["trace recv close", "recv trace close", "recv close trace", "trace unsub recv", "trace batch close"],
)
def test_message_counts_once_for_the_member_that_got_it(view, order):
    events = {
        "trace": trace("w"),
        "recv": [Recv(id="m", client="w", sid=2, subject="jobs", pattern="jobs", queue="q")],
        "batch": [Many(client="w", way="recv", sid=2, subject="jobs", queue="q", count=1)],
        "unsub": [Sub(client="w", sid=sid, subject="jobs", state="closed") for sid in (1, 2, 3)],
        "close": [Conn(client="w", no=1, state="closed")],
    }
    run = twins(view).add(publish())
    for name in order.split():
        is_unknown = view is queue and name == "trace" == order.split()[0]  # which twin has it
        assert sum(counts(run.add(*events[name]))) == (name != "unsub" and not is_unknown)
    assert counts(run) == [0, 1, 0]


@pytest.mark.parametrize("view", [routing, queue])
def test_message_in_flight_to_a_dead_client_was_not_received(view):
    run = twins(view).add(publish(), *trace("w"), Conn(client="w", no=1, state="lost"))
    assert counts(run) == [0, 0, 0]


def stored(view, **consumers):
    run = Replay(view).snap("stream", {"name": "JOBS", "config": {"subjects": ["jobs.*"]}})
    for name, config in consumers.items():
        run.snap("consumer", {"stream": "JOBS", "name": name, "config": config})
    for seq in (1, 2, 3):
        run.add(Pub(id=f"m{seq}", client="shop", subject="jobs.a"))
        run.add(Store(stream="JOBS", subject="jobs.a", seq=seq))
    return run


def deliver(run, consumer, client, *seqs, attempt=1, group=""):
    for seq in seqs:
        fields = {"client": client, "sid": 1, "subject": "jobs.a", "reply": f"$JS.ACK.JOBS.{seq}.0"}
        run.add(Recv(id="", queue=group, pattern="_INBOX.1", **fields))
        run.add(Deliver(stream="JOBS", consumer=consumer, seq=seq, cseq=seq, attempt=attempt, **fields))


@pytest.mark.parametrize("view", [routing, queue])
@pytest.mark.parametrize("target", ["", "_INBOX.1", "push.jobs"])
def test_workers_share_a_consumer(view, target):
    group = target and "crew"
    run = stored(view, crew={"deliver_subject": target, "deliver_group": group})
    run.add(*(Sub(client=name, sid=1, subject=target or "_INBOX.1", queue=group) for name in ("w1", "w2")))
    deliver(run, "crew", "w1", 1, 3, group=group)
    deliver(run, "crew", "w2", 2, group=group)
    assert (run.state.received if view is routing else run.state.shares["crew"]) == {"w1": 2, "w2": 1}
    assert len(run.rows) == 3
    run.check("JOBS", "crew", "w1", "w2")
    assert mentions(" ".join(texts(check_simple(view, run.state))), "JOBS", "w1", "w2")


def test_separate_consumers_duplicate_messages_but_a_redelivery_does_not():
    run = stored(queue, a={}, b={})
    deliver(run, "a", "w1", 1, 2, 3)
    deliver(run, "a", "w1", 3, attempt=2)
    assert (run.state.twice, run.state.groups["a"].redelivered) == (0, 1)
    deliver(run, "b", "w2", 1, 2, 3)
    assert run.state.twice == 3 and run.state.shares == {"a": {"w1": 4}, "b": {"w2": 3}}
    run.check()


def test_delivery_of_an_older_message_is_not_one_of_the_newest():
    run = stored(routing, a={}, b={"filter_subject": "jobs.b"}, c={})
    run.add(Pub(id="m4", client="shop", subject="jobs.a"), after=5)
    assert mentions(routing.describe(run.state)[0], "JOBS")
    run.add(Store(stream="JOBS", subject="jobs.a", seq=4))
    run.add(Deliver(stream="JOBS", consumer="c", seq=4, cseq=4, how="inferred"))
    deliver(run, "a", "w1", 1, 2, 3)
    verdicts = select_shown(run.state).verdicts
    assert [(v.has_received, v.fail, v.unknown) for v in verdicts] == [(0, -1, 0), (0, 1, 0), (0, -1, 1)]
    run.check("JOBS")


@pytest.mark.parametrize("is_known", [True, False])
@pytest.mark.parametrize("group", ["", "q"])
def test_only_a_subscription_that_the_server_knew_can_contradict_its_trace(is_known, group):
    run = Replay(routing).add(Conn(client="w", no=1, place="n1"))
    run.add(Sub(client="w", sid=1, subject="jobs", queue=group, source="clients"))
    report = {"connections": [{"client": "w", "subscriptions": [{"sid": "1"}]}]}
    run.snap("connz", report if is_known else {}).add(publish(), after=2).add(*trace()).snap("connz", report)
    (verdict,) = select_shown(run.state).verdicts
    assert (verdict.differs, verdict.unflushed) == (is_known, not is_known)
    assert "…" not in "".join(texts(routing.draw(run.state)))


@pytest.mark.parametrize("view", [routing, queue, requests, journey, sequence])
def test_empty_view_says_how_to_observe_a_client_that_has_left(view):
    run = Replay(view)
    assert not mentions(view.describe(run.state)[1], "instrument")
    run.snap("disconnect", {"name": "cid 9", "in_msgs": 1}).check("instrument")


@pytest.mark.slow
def test_monitor_reports_only_the_external_clients_that_have_left():
    async def run_script(lab):
        for client in (await lab.connect("observed"), await nats.connect(lab.url, name="plain")):
            await client.publish("jobs", b"x")
            await client.drain()

    def find_reports(lab):
        lab.refresh()
        events = lab.tape.between(0, lab.tape.head)
        return [event.data for event in events if isinstance(event, Snap) and event.what == "disconnect"]

    with Lab.start() as lab:
        assert not find_reports(lab)
        asyncio.run(run_script(lab))
        reports = wait_until(lambda: find_reports(lab))
        assert {(each["name"], each["in_msgs"], each["out_msgs"]) for each in reports} == {("plain", 1, 0)}
        asyncio.run(run_script(lab))  # the first run may have ended before the monitor subscribed
        assert wait_until(lambda: find_reports(lab)[len(reports) :])[0]["in_msgs"] == 1


def test_a_subscription_at_its_limit_is_not_counted_for_another_subject():
    run = twins(routing).add(Sub(client="once", sid=1, subject="first", limit=1))
    hop = Hop(id="f", step="egress", client="once", subject="first", sub="first")
    run.add(Pub(id="f", client="p", subject="first", traced=True), hop)
    run.add(End(of="trace", id="f", outcome="delivered", count=1), publish(), *trace("w"))
    assert "once" not in [verdict.sub.client for verdict in select_shown(run.state).verdicts]


@pytest.mark.slow
def test_cancelled_request_is_abandoned():
    async def cancel_request(lab):
        client = await lab.connect("impatient")
        inbox = await client.subscribe("mute")
        request = asyncio.create_task(client.request("mute", timeout=600))
        await inbox.next_msg(timeout=60)
        request.cancel()
        await asyncio.wait([request])

    with Lab.start() as lab:
        lab.run_coroutine(cancel_request(lab))
        wait_until(lambda: lab.view("requests").state.outcomes == {"abandoned": 1})
