"""The replays of core NATS: messages, mappings, outages, queue groups and services."""

import asyncio

import pytest

from natslab.playback.player import Player
from natslab.tape.event import Conn, End, Mark, Pub, Server, Snap
from natslab.tape.tape import Tape
from tests.kit.waiting import TIMEOUT
from tests.kit.wording import mentions
from tests.replays.lessons import transcribe
from tests.views import routings


class Run(routings.Story):
    """Puts routed messages on a tape. `content` has the fields of the next publishes."""

    def __init__(self):
        self.tape, self.content = Tape(), {}
        super().__init__()

    def add(self, event):
        for name, value in self.content.items() if isinstance(event, Pub) else ():
            setattr(event, name, value)
        super().add(event)
        self.tape.append(event)
        return self

    def captions(self, view="routing"):
        return [line.partition("] ")[2] for line in transcribe(Player(self.tape, view), self.tape.head)][1:]


def observed(tape, kind, view="routing"):
    return [each for each in Player(tape, view).story(tape.head).observations if each.kind == kind]


@pytest.fixture
def run():
    run = Run()
    yield run
    run.tape.close()


def test_all_subscribers_and_each_of_a_few_messages_are_named(run):
    run.sub("ann", "news").sub("ben", "news")
    for payload in (b"one", b"two"):
        run.content = {"payload": payload, "size": 3, "headers": [("Password", "hunter22")]}
        run.pub("editor", "news")
    subscribed, first, second, _ = run.captions()
    assert mentions(subscribed, "ann", "ben") and mentions(first, "editor", "one") and "two" in second
    assert "Password" in first and "hunter22" not in first


def test_a_later_delivery_does_not_hide_a_message_that_nobody_got(run):
    run.sub("ann", "alarm.*")
    run.pub("till", "alarm.hall.3")
    run.pub("till", "alarm.roof")
    _, missed, _, result = run.captions()
    assert "alarm.*" in missed and "alarm.hall.3" in result


def test_a_mapping_is_one_step_with_its_weights_and_remainder(run):
    mappings = {"a": [{"subject": "b", "weight": 20}, {"subject": "c", "weight": 70}]}
    for server in ("n1", "n2"):
        run.add(Snap(what="accountz", place=server, data={"mappings": mappings}))
    (mapped,) = observed(run.tape, "mapped")
    assert mentions(mapped.sentence, 20, 50) and mentions(mapped.cause, 30)


@pytest.mark.parametrize("thaws", [False, True])
def test_messages_are_lost_only_with_a_server_that_never_read_them(run, thaws):
    run.sub("desk", "orders").add(Server(name="n1", state="frozen"))
    run.content = {"source": "clients", "place": "n1"}
    run.add(Pub(id="1", client="till", subject="orders", traced=True))
    if thaws:
        run.add(Server(name="n1", state="up"))
    run.add(Server(name="n1", state="down", why="killed")).add(Conn(client="till", state="lost"))
    run.pub("till", "orders")
    assert [each.reason for each in observed(run.tape, "published")] == ["to frozen", "buffered"]
    losses = observed(run.tape, "never read")
    assert [each.actors for each in losses] == ([] if thaws else [{"till": 1}])
    assert all(each.sentence in run.captions()[-1] for each in losses)
    run.t += 5
    run.add(Conn(client="till")).sub("ann", "orders")
    assert not any(each.sentence in run.captions()[-1] for each in losses)


def test_queue_shows_the_shares_and_servers_of_the_latest_round(run):
    for client, server in (("w1", "n1"), ("w2", "n2"), ("shop", "n1"), ("desk", "n3")):
        run.add(Conn(client=client, no=1, place=server))
    run.sub("w1", "jobs", "crew").sub("w2", "jobs", "crew")
    for client, count in (("shop", 20), ("desk", 13)):
        run.add(Mark(what="run", text=f"nats pub jobs --count {count}"))
        for _ in range(count):
            run.pub(client, "jobs")
    assert mentions(run.captions("queue")[-2], 13, "desk", "n3", "n2")


@pytest.mark.parametrize(("took", "timeouts"), [(0.3, 0), (5.0, 1)])
def test_collecting_replies_until_they_pause_is_no_timeout(run, took, timeouts):
    run.add(Pub(id="1", client="web", subject="quote", reply="_INBOX.1", timeout=5))
    run.add(End(of="request", id="1", outcome="timeout", count=2, took=took))
    assert len(observed(run.tape, "timeout", "requests")) == timeouts


def test_services_name_instances_and_the_newest_versions_share(run):
    for client, version, count in (("ann", "1.0.0", 30), ("ben", "2.0.0", 10)):
        endpoints = [{"sid": 1, "subject": "brew", "queue_group": "q", "num_requests": count}]
        instance = {"name": "tea", "id": client, "version": version, "endpoints": endpoints}
        run.snap("services", name=client, client=client, instances=[instance])
    _, second, result = run.captions("services")
    assert mentions(second, "ben", "2.0.0") and mentions(result, "2.0.0", "one", "two")


@pytest.mark.parametrize(("method", "kind"), [("close", "unhandled"), ("drain", "draining")])
def test_pending_messages_are_reported_when_a_client_ends(lab, method, kind):
    started, proceed = asyncio.Event(), asyncio.Event()

    async def handle(_):
        started.set()
        await proceed.wait()

    async def work():
        worker = await lab.connect(method)
        await worker.subscribe("jobs", cb=handle)
        for _ in range(5):
            await worker.publish("jobs")
        await worker.sync()
        await asyncio.wait_for(started.wait(), TIMEOUT)
        if method == "drain":
            proceed.set()
        await getattr(worker, method)()

    asyncio.run(work())
    lab.settle(TIMEOUT)
    story = Player(lab.tape, "routing").story(lab.tape.head)
    assert [(each.kind, each.count) for each in story.observations if method in each.actors] == [(kind, 4)]
