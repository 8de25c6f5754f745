"""On three real servers, the tape and the views match the leaders' reports across leader changes."""

from __future__ import annotations

import asyncio
import threading
import time
from collections.abc import Callable
from typing import Any

import msgspec
import nats
import pytest

from natslab.loop import run
from natslab.runtime.lab import Lab
from natslab.tape.event import Ack, Deliver, Drop, End, Event, Hop, Leader, Pub, Server, Snap, Store
from natslab.views._contract import load_view
from tests.kit.agreeing import agree
from tests.kit.clusters import Group, agrees, ask, attach, events, led, other, remove, soon, told_once
from tests.kit.interest import until_interest
from tests.kit.waiting import TIMEOUT, until, wait_until
from tests.kit.wording import mentions

pytestmark = [pytest.mark.lab(servers=3), pytest.mark.slow]

WaitFor = Callable[..., float]


@pytest.fixture
def go(lab: Lab) -> Group:
    """Run commands with a three-replica stream unique to the test."""
    return Group(lab)


def answer_some(go: Group, consumer: str = "c") -> None:
    """Ack two messages, nak one, terminate one, and hold one."""
    go(f"con next {{S}} {consumer} --count 2 --ack")
    go(f"con next {{S}} {consumer} --nak")
    got = go(f"con next {{S}} {consumer} --count 2 --hold")
    go(f"natslab term {{S}} {consumer} {got.seqs[0]}")


def test_views_match_the_leaders_after_step_downs(go: Group) -> None:
    go.make("c", "d")
    go.fill_with(6)
    answer_some(go)
    agrees(go.lab, go.stream, "c", "d")
    moved = go.step_down()
    go.fill_with(6)
    go("con next {S} d --count 3 --ack")
    agrees(go.lab, go.stream, "c", "d")
    led_by = go.step_down("c")
    answer_some(go)
    agrees(go.lab, go.stream, "c", "d")
    told_once(go.lab, go.stream)
    told = [e for e in events(go.lab) if isinstance(e, Snap) and e.place]
    assert [e.place for e in told if e.what == "stream" and e.data["name"] == go.stream][-1] == moved
    names = [e.place for e in told if e.what == "consumer" and e.data.get("name") == "c"]
    assert names[-1] == led_by
    # Every server reports its replica, but the routing view counts the stream once.
    assert {e.place for e in told if e.what == "jsz" and e.data["streams"]} == {"n1", "n2", "n3"}
    state = go.lab.view("routing").state
    assert state.ledger.streams[go.stream].messages == 12
    assert sorted(state.streams[go.stream].servers) == ["n1", "n2", "n3"]


def test_ack_lost_in_a_partition_stays_pending(go: Group) -> None:
    """The ack is observed at the client's server but never reaches the leader, which keeps waiting."""
    lab, stream = go.lab, go.stream
    go.make("c", replicas=1)
    go.fill_with(3)
    leader = led(lab, stream, "c")
    here = other(lab, leader)

    async def fetch() -> tuple[nats.NATS, list[Any]]:
        client = await nats.connect(**lab.fleet.login(name=here))
        return client, await (await client.jetstream().pull_subscribe_bind("c", stream=stream)).fetch(2)

    client, got = run(fetch())
    agrees(lab, stream, "c")
    lab.cut(leader, here)
    run(got[0].ack())
    run(client.flush())
    soon(lab, lambda: acked(lab, stream, 1))
    lab.heal()
    agrees(lab, stream, "c")
    assert agree(lab, stream, "c")["num_ack_pending"] == 2
    run(client.close())


def acked(lab: Lab, stream: str, seq: int) -> None:
    assert [e for e in events(lab) if isinstance(e, Ack) and (e.stream, e.seq) == (stream, seq)]


def test_new_consumer_leader_reports_its_pending_acks(go: Group) -> None:
    """Even if they are unchanged: it may not know of an ack that was sent to the old leader."""
    go.make("c")
    go.fill_with(3)
    go("con next {S} c --count 3 --hold")
    agrees(go.lab, go.stream, "c")
    led_by = go.step_down("c")

    def told() -> None:
        snaps = [e for e in events(go.lab) if isinstance(e, Snap) and e.what == "pending"]
        mine = [e for e in snaps if e.data["stream"] == go.stream]
        assert mine[-1].place == led_by
        assert [seq for seq, *_ in mine[-1].data["pending"]] == [1, 2, 3]

    soon(go.lab, told)


def test_views_recover_after_the_leader_is_killed(go: Group) -> None:
    go.make("c")
    go.fill_with(5)
    answer_some(go)
    agrees(go.lab, go.stream, "c")
    gone = led(go.lab, go.stream)
    go.lab.server(gone).kill()
    assert mentions(go.lab.view("stream", go.stream).describe(), gone, "down")
    go.lab.run_coroutine(go.lab.reconnected())
    assert led(go.lab, go.stream) != gone != led(go.lab, go.stream, "c")
    go.fill_with(5)
    answer_some(go)
    agrees(go.lab, go.stream, "c")
    assert not mentions(go.lab.view("stream", go.stream).describe(), "down")
    go.lab.server(gone).start()
    go.fill_with(2)
    agrees(go.lab, go.stream, "c")
    told_once(go.lab, go.stream)


def test_both_sides_of_a_partition_are_observed(go: Group) -> None:
    """The majority continues, and traffic on the isolated server is still traced there."""
    go.make("c")
    go.fill_with(3)
    leads = led(go.lab, go.stream)
    alone = other(go.lab, leads, led(go.lab, go.stream, "c"))
    attach(go.lab, leads, "tester", "you", "hold")

    async def here() -> Any:
        client = await go.lab.hub.connect("alone", go.lab.fleet.login(name=alone), allow_reconnect=False)
        await client.subscribe("both.>")
        await client.sync()
        return client

    client = run(here())
    try:
        go.lab.isolate(alone)

        async def say() -> str:
            await client.publish("both.sides", b"hello")
            await client.sync()
            return str(client.label)

        label = run(say())
        go.fill_with(3)
        go("con next {S} c --count 2 --ack")
        agrees(go.lab, go.stream, "c")
        (pub,) = [e for e in events(go.lab) if isinstance(e, Pub) and e.client == label]
        way = [(h.place, h.step, h.client) for h in events(go.lab) if isinstance(h, Hop) and h.id == pub.id]
        assert way == [(alone, "in", label), (alone, "egress", label)]
        assert [e.outcome for e in events(go.lab) if isinstance(e, End) and e.id == pub.id] == ["delivered"]
    finally:
        run(client.close())
    go.lab.heal()
    go.fill_with(1)
    agrees(go.lab, go.stream, "c")
    told_once(go.lab, go.stream)


def test_last_per_subject_consumer_keeps_its_pending_ack(go: Group) -> None:
    """With replicas, such a consumer's state file omits the pending acks of its initial messages."""
    go.make()
    go.fill_with(1)
    go.fill_with(1, "b")
    config = {"durable_name": "new", "deliver_policy": "last_per_subject", "ack_policy": "explicit",
              "filter_subject": f"{go.subject}.a"}  # fmt: skip
    ask(go.lab, f"CONSUMER.CREATE.{go.stream}.new", {"stream_name": go.stream, "config": config})
    led(go.lab, go.stream, "new")
    go("con next {S} new --hold")
    agrees(go.lab, go.stream, "new")
    end = time.monotonic() + 0.5  # a file is written within 100 ms
    while time.monotonic() < end:
        assert go.lab.view("acks", go.stream).state.totals(go.stream, "new").flight == 1
        time.sleep(0.05)


@pytest.mark.soak
def test_isolated_leader_is_shown_as_stood_down(go: Group) -> None:
    """It reports a lost quorum after about 20 s (measured), long after the others elected a new leader."""
    go.make()
    go.fill_with(3)
    old = led(go.lab, go.stream)
    attach(go.lab, other(go.lab, old), "tester")
    go.lab.isolate(old)
    new = led(go.lab, go.stream)
    assert new != old

    def lost() -> Snap:
        said = [e for e in events(go.lab) if isinstance(e, Snap) and e.what == "advisory"]
        found = [e for e in said if str(e.data["type"]).endswith("stream_quorum_lost")]
        assert found
        return found[-1]

    assert soon(go.lab, lost, 40).place == old
    (told,) = [e for e in go.lab.view("events").state.entries if e.verb in ("quorum lost", "stood down")]
    assert (told.verb, told.places, told.about) == ("stood down", [old], new)


def test_r1_stream_is_shown_as_down_with_its_server(go: Group, wait_for: WaitFor) -> None:
    go.make("c", replicas=1)
    go.fill_with(4)
    answer_some(go)
    agrees(go.lab, go.stream, "c")
    home = led(go.lab, go.stream)
    go.lab.server(home).kill()
    go.lab.settle(600)  # no server can report this stream, so it is not waited for
    for view in ("stream", "acks"):
        shown = go.lab.view(view, go.stream)
        assert mentions(shown.describe(), home, "down"), view
        assert shown.state.streams[go.stream].messages == 4
    go.lab.server(home).start()
    go.lab.run_coroutine(go.lab.reconnected())
    led(go.lab, go.stream, "c")
    go.fill_with(2)
    go("con next {S} c --count 1 --ack")
    agrees(go.lab, go.stream, "c")
    assert not mentions(go.lab.view("stream", go.stream).describe(), "down")
    gone = [e for e in events(go.lab) if isinstance(e, Snap) and e.data.get("gone")]
    assert [e for e in gone if go.stream in (e.data.get("name"), e.data.get("stream"))] == []
    told_once(go.lab, go.stream)


def test_stream_and_acks_views_report_a_missing_leader(snapshot) -> None:
    """Both views report it until a new leader is elected. The events are synthetic."""
    one = {"name": "S", "config": {"name": "S", "num_replicas": 3}, "state": {"messages": 2, "last_seq": 2}}
    said = [
        *(Server(name=name, state="up") for name in ("n1", "n2", "n3")),
        Snap(what="group", data={"group": "S-R3F-x", "type": "stream", "stream": "S", "consumer": ""}),
        Leader(group="S-R3F-x", leader="n1", term=1),
        Snap(what="stream", place="n1", data=one),
        Snap(what="consumer", place="n1", data={"stream": "S", "name": "c", "config": {}, "num_pending": 2}),
    ]
    views = {name: (load_view(name), load_view(name).start(("S",))) for name in ("stream", "acks")}

    def words(*more: Event) -> list[str]:
        for view, state in views.values():
            for event in more:
                view.fold(state, event)
        return [" ".join(view.describe(state)) for view, state in views.values()]

    assert words(*said) == snapshot(name="led")
    assert words(Leader(group="S-R3F-x", leader="", term=1)) == snapshot(name="without a leader")
    down = words(Leader(group="S-R3F-x", leader="n1", term=1), Server(name="n1", state="down"))
    assert all(mentions(text, "n1", "down") for text in down)
    # Once a new leader reports, the state of the old one no longer matters.
    now = words(Leader(group="S-R3F-x", leader="n2", term=2), *(e for e in moved(said, "n2")))
    assert not any(mentions(text, "down") for text in now)
    assert now == snapshot(name="new leader")


def moved(said: list[Any], place: str) -> list[Any]:
    return [msgspec.structs.replace(e, place=place) for e in said if e.place]


def test_each_removed_message_is_recorded_once(go: Group) -> None:
    """Messages are acked out of a work queue, deleted and purged, before and after a leader change."""
    go.make("c", retention="workqueue")
    go.fill_with(8)
    agrees(go.lab, go.stream, "c")
    go("con next {S} c --count 2 --ack")
    ask(go.lab, f"STREAM.MSG.DELETE.{go.stream}", {"seq": 5})
    agrees(go.lab, go.stream, "c")
    go.step_down()
    go("con next {S} c --count 2 --ack")
    go.fill_with(3, "b")
    ask(go.lab, f"STREAM.PURGE.{go.stream}", {"filter": f"{go.subject}.b", "keep": 1})
    agrees(go.lab, go.stream, "c")

    async def stranger() -> None:
        client = await nats.connect(**go.lab.fleet.login(), name="stranger")
        await client.jetstream(timeout=TIMEOUT).delete_msg(go.stream, 7)
        await client.close()

    run(stranger())  # in a cluster, the audit omits the request's body
    agrees(go.lab, go.stream, "c")
    told_once(go.lab, go.stream)
    gone = [e for e in events(go.lab) if isinstance(e, Drop) and e.stream == go.stream]
    told = [(seq, e.why) for e in gone for seq in range(e.seq, max(e.seq, e.last) + 1)]
    acked = [(seq, "acked") for seq in (1, 2, 3, 4)]
    assert sorted(told) == [*acked, (5, "deleted"), (7, "deleted"), (9, "purged"), (10, "purged")]
    assert [e.how for e in gone if e.why != "acked"] == ["observed", "observed", "inferred"]
    audits = [e.data for e in events(go.lab) if isinstance(e, Snap) and "request" in e.data]
    said = [a for a in audits if a["subject"].endswith(go.stream) and ".MSG.DELETE." in a["subject"]]
    assert [(a["client"], a["request"]) for a in said] == [("tester", {"seq": 5}), ("stranger", None)]


def test_views_of_a_memory_stream_survive_step_downs(go: Group) -> None:
    """It has no files, so its state comes from clients, acks and counters."""
    go.make("c", storage="memory")
    go.fill_with(4)
    go("con next {S} c --count 2 --ack")
    agrees(go.lab, go.stream, "c")
    go.step_down()
    go.step_down("c")
    go.fill_with(4)
    go("con next {S} c --count 3 --ack")
    agrees(go.lab, go.stream, "c")
    stored = [e.seq for e in events(go.lab) if isinstance(e, Store) and e.stream == go.stream and e.client]
    assert stored == list(range(1, 9))


def test_trace_follows_a_message_across_a_route(go: Group) -> None:
    lab = go.lab

    async def send() -> None:
        a = await lab.hub.connect("away", lab.fleet.login(name="n1"))
        b = await lab.hub.connect("back", lab.fleet.login(name="n3"))
        await b.subscribe("way.*")
        await until_interest(lab.fleet, "n1", "way.*")
        await a.publish("way.1")
        await until(lambda: any(isinstance(e, End) and e.client == "away" for e in events(lab)))
        await a.close()
        await b.close()

    run(send())
    id = [e.id for e in events(lab) if isinstance(e, Pub) and e.client == "away"][-1]
    steps = [(h.place, h.step, h.via, h.client) for h in events(lab) if isinstance(h, Hop) and h.id == id]
    assert steps == [
        ("n1", "in", "client", "away"),
        ("n1", "egress", "route", "n3"),
        ("n3", "in", "route", "n1"),
        ("n3", "egress", "client", "back"),
    ]
    assert [e.count for e in events(lab) if isinstance(e, End) and e.id == id] == [1]


def test_queue_view_shows_members_on_every_server(go: Group) -> None:
    lab = go.lab

    async def share() -> int:
        got = 0
        members = []

        async def take(_: Any) -> None:
            nonlocal got
            got += 1

        for name in lab.servers:
            member = await lab.hub.connect(f"{go.subject}-{name}", lab.fleet.login(name=name))
            await member.subscribe(f"{go.subject}.job", queue=go.subject, cb=take)
            members.append(member)
        sender = await lab.hub.connect("sender", lab.fleet.login(name="n1"))
        await members[0].sync()
        await until_interest(lab.fleet, "n1", f"{go.subject}.job", links=2)
        for _ in range(60):
            await sender.publish(f"{go.subject}.job")
        await until(lambda: got >= 60)
        for one in (*members, sender):
            await one.close()
        return got

    assert run(share()) == 60
    group = soon(lab, lambda: lab.view("queue", go.subject).state.groups[go.subject])
    served = {lane.client: lane.count for lane in group.lanes.values()}
    assert set(served) == {f"{go.subject}-{name}" for name in lab.servers}
    assert sum(served.values()) >= 60 and all(served.values())


def test_deletion_report_names_the_raft_group(go: Group) -> None:
    def reports() -> list[dict[str, Any]]:
        snaps = [e for e in events(go.lab) if isinstance(e, Snap) and e.what == "stream"]
        return [e.data for e in snaps if e.data["name"] == go.stream]

    go.make()
    group = ask(go.lab, f"STREAM.INFO.{go.stream}")["cluster"]["raft_group"]
    wait_until(reports)
    remove(go.lab, go.stream)
    assert wait_until(lambda: [data["raft_group"] for data in reports() if data.get("gone")])[0] == group


def test_kv_and_mirror_views_survive_step_downs(go: Group) -> None:
    go.make()
    copy = f"{go.stream}COPY"
    ask(go.lab, f"STREAM.CREATE.{copy}", {"name": copy, "num_replicas": 3, "mirror": {"name": go.stream}})
    go("kv add {S} --replicas 3 --history 3")
    go.fill_with(5)
    go("kv put {S} color blue")
    go("kv put {S} color red")
    go.step_down()
    Group(go.lab, copy).step_down()
    Group(go.lab, f"KV_{go.stream}").step_down()
    go.fill_with(5)
    go("kv put {S} color green")
    go("kv put {S} size 9")

    def check() -> None:
        link = next(li for li in go.lab.view("mirrors", copy).state.links if li.copy == copy)
        state = go.lab.view("mirrors", copy).state
        assert (state.streams[copy].messages, state.streams[copy].last, link.lag) == (10, 10, 0)
        bucket = go.lab.view("kv", go.stream).state.buckets[go.stream]
        assert {k: [e.value for e in key.entries] for k, key in bucket.keys.items()} == {
            "color": ["blue", "red", "green"],
            "size": ["9"],
        }
        assert (bucket.messages, bucket.rev, bucket.count_keys()) == (4, 4, (2, True))

    soon(go.lab, check)
    told_once(go.lab, f"KV_{go.stream}")
    told_once(go.lab, copy)
    for name in (copy, f"KV_{go.stream}"):
        remove(go.lab, name)


def test_routez_snapshots_follow_cut_and_heal(lab: Lab, wait_for: WaitFor) -> None:
    def newest(server: str) -> list[str]:
        said = [e for e in events(lab) if isinstance(e, Snap) and (e.what, e.place) == ("routez", server)]
        links = said[-1].data["links"] if said else []
        assert all(link["type"] == "route" and link["in_msgs"] >= 0 <= link["rtt"] < 5 for link in links)
        return [link["to"] for link in links]

    wait_for(lambda: newest("n1") == ["n2", "n3"])
    began = lab.tape.now()
    try:
        lab.cut("n1", "n2")
        wait_for(lambda: newest("n1") == ["n3"] and newest("n2") == ["n3"])
        assert newest("n3") == ["n1", "n2"]
    finally:
        lab.heal()
    wait_for(lambda: newest("n1") == ["n2", "n3"])
    told = [e for e in events(lab) if isinstance(e, Snap) and e.what == "routez" and e.t >= began]
    assert len(told) <= 3 * 2 * (2 + lab.tape.now() - began)  # one a second at most, plus changes


def test_a_poll_does_not_wait_for_a_silent_server(lab: Lab, monkeypatch, wait_for: WaitFor) -> None:
    ask_it, polled = lab.fleet.query, threading.Event()
    monkeypatch.setattr("natslab.sources.monitor.TIMEOUT", 600)

    async def slow(server: str, what: str, **body: Any) -> dict[str, Any]:
        while server == "n2" and not polled.is_set():
            await asyncio.sleep(0.01)
        return await ask_it(server, what, **body)

    monkeypatch.setattr(lab.fleet, "query", slow)
    reports: list[Any] = []
    stop = lab._monitor.add_listener(reports.append)
    try:
        run(lab._monitor.poll())
        wait_for(lambda: reports)
    finally:
        polled.set()
        stop()


def test_delivery_is_placed_at_the_clients_server(go: Group) -> None:
    go.make("c")
    go.fill_with(1)
    got = go("con next {S} c --ack")
    assert got.seqs == [1]
    agrees(go.lab, go.stream, "c")
    (told,) = [e for e in events(go.lab) if isinstance(e, Deliver) and e.stream == go.stream]
    assert told.place == go.lab.hub.clients[told.client].server


def test_views_follow_added_and_removed_servers(go: Group) -> None:
    """Keep this test last: it changes the shared lab's servers."""
    go.make("c")
    go.fill_with(3)
    agrees(go.lab, go.stream, "c")
    came = go.lab.add().name
    gone = led(go.lab, go.stream)
    attach(go.lab, came, "tester", "you", "hold")
    go.lab.remove(gone, force=True)
    led(go.lab, go.stream, "c")
    go.fill_with(3)
    go("con next {S} c --count 4 --ack")
    agrees(go.lab, go.stream, "c", timeout=30)
    told_once(go.lab, go.stream)
    assert gone not in go.lab.view("stream", go.stream).state.servers
    assert not mentions(go.lab.view("stream", go.stream).describe(), "down")
    heard = {e.place for e in events(go.lab) if isinstance(e, Snap) and e.what == "jsz"}
    assert came in heard
