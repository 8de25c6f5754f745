"""The flow view, fed with events."""

from itertools import islice

import msgspec
import pytest

from natslab.drawing.scene import NARROW, WIDTH
from natslab.drawing.svg import to_svg
from natslab.playback.player import Player
from natslab.playback.steps import find_steps
from natslab.playback.timeline import Timeline
from natslab.tape.event import Conn, End, Pub, Recv, Sub
from natslab.tape.observations.faults import SEVERED
from natslab.tape.tape import Tape
from natslab.views import flow
from natslab.views.raft.state import leader_of
from tests.kit.replicas import TAPE
from tests.kit.wording import mentions
from tests.views.flows import EMBEDDED, System, assert_apart, grow_system
from tests.views.pictures import keyed


def test_legs_follow_each_other_and_the_dot_waits_for_the_last():
    system = System().connect("billing", "orders.*")
    assert "client/billing" in system.check()
    id = system.publish("orders.eu", "billing")
    dot = system.check("shop", "billing")["msg/client/billing/latest"]
    first, second = system.scene.flights
    assert (second.after, dot.after, dot.message) == (first.key, second.key, id)
    assert first.key not in to_svg(system.scene)
    assert not system.draw(now=system.t + 5).flights


def test_headline_holds_a_drop_and_then_stays_steady():
    system = System().connect("billing", "orders.eu").connect("returns", "returns.*")
    system.publish("orders.us")
    system.publish("other")
    headlines = []
    for _ in range(60):
        system.publish("orders.eu", "billing")
        headlines.append(" ".join(flow.describe(system.state)))
    assert len(set(headlines)) == 2
    assert mentions(headlines[20], "orders.us") and mentions(headlines[-1], "billing")
    assert system.dots("msg/dropped", EMBEDDED) == [(1, "dead"), (2, "dead")]


def test_absent_subscriber_misses_messages():
    system = System().connect("billing", "a").connect("audit", ">")
    system.publish("a", "billing", "audit")
    system.add(Conn(client="billing", state="closed"))
    system.publish("a", "audit")
    system.publish("b", "audit")
    system.connect("billing", "a").publish("a", "billing", "audit")
    assert system.state.clients["billing"].missed == 1


def test_buffer_is_lost_in_a_crash_and_the_restart_keeps_the_box():
    system = System().connect("w1", "jobs", "q", works=True).connect("w2", "jobs", "q", works=True)
    system.work("w1", "started", id=system.publish("jobs", "w1"), seconds=9)
    for _ in range(3):
        system.publish("jobs", "w1")
    system.check("w1", "w2")
    assert system.dots("msg/client/w1", EMBEDDED) == [
        (4, "stored"),
        (3, "stored"),
        (2, "stored"),
        (1, "flight"),
    ]
    before = keyed(system.draw(EMBEDDED))
    system.kill("w1").check("w1", 4)
    assert system.dots("msg/client/w1", EMBEDDED) == [(n, "dead") for n in (4, 3, 2, 1)]
    after = keyed(system.connect("w3", "jobs", "q").connect("w1", "jobs", "q").draw(EMBEDDED))
    assert all(after[key] == mark for key, mark in before.items() if key.endswith("/box"))
    assert not system.dots("msg/client/w1")


def test_message_of_a_crashed_worker_counts_down_in_the_stream():
    system = System().create().store().store().store().store()
    system.deliver("w1", 1).work("w1", "finished", stream="S", seq=1).ack("w1", 1)
    system.deliver("w1", 2).deliver("w2", 3).kill("w1")
    start, end = system.check("w1", 2)["msg/consumer/S/c/2/timer"].span
    assert end - start == pytest.approx(5)
    assert system.dots("msg/consumer/") == [(1, "done"), (2, "retry"), (3, "flight"), (4, "stored")]
    assert system.dots("msg/S/") == [(seq, "stored") for seq in (1, 2, 3, 4)]
    assert system.dots("msg/client/w1") == [(2, "retry")]
    system.deliver("w3", 2, attempt=2).check("w3", 2)
    assert not system.dots("msg/client/w1")


def test_message_that_was_acked_before_a_crash_is_lost():
    system = System().connect("w", works=True).create().store().deliver("w", 1).ack("w", 1).kill("w")
    system.check("w", 1)
    assert (system.dots("msg/consumer/"), system.dots("msg/client/w")) == ([(1, "done")], [(1, "dead")])


def test_backlog_keeps_the_oldest_unacked_message_in_sight():
    system = System().create().store().deliver("w", 1)
    for _ in range(19):
        system.store()
    more = int(system.check("S")["msg/stream/S/more"].runs[0][0])
    assert [number for number, _ in system.dots("msg/S/")] == list(range(1, 21 - more))


def test_retried_message_keeps_its_number_in_both_copies():
    system = System().create().store(number=41, confirmed=False).work("shop", "retrying", number=41)
    assert system.dots("msg/sender") == [(41, "retry")]
    system.store(number=41).work("shop", "sent", number=41).check(41)
    assert system.dots("msg/S") == [(41, "stored")] * 2


def test_exited_program_still_shows_its_request_and_no_plumbing():
    system = System().connect("app", "time")
    system.publish("$JS.API.INFO", by="app")
    system.publish("time", "app", by="app", reply="_INBOX.1")
    system.publish("_INBOX.1", "app", by="app")
    system.add(Conn(client="app", state="closed")).snap("program", {"client": "app", "state": "exited"})
    marks = system.check("app")
    assert list(system.state.channels) == ["subject/time"]
    assert all(f"line/{side}/app/subject/time/back" in marks for side in ("sender", "client"))
    legs = system.scene.flights
    assert len(legs) == 4 and [leg.after for leg in legs[1:]] == [leg.key for leg in legs[:-1]]


@pytest.mark.parametrize(("senders", "known"), [("a", ["a"]), ("ab", [])])
def test_untraced_receipt_gets_a_sender_only_if_it_is_certain(senders, known):
    system = System().create().connect("audit", "S.>")
    for name in senders:
        system.store(by=name)
    system.add(Recv(id="", client="audit", sid=1, subject="S.new"))
    assert list(system.state.channels["subject/S.new"].senders) == known


def test_fast_line_shows_a_rate_instead_of_dots():
    system = System()
    for _ in range(150):
        system.publish("ticks", "w", after=0.018)
    assert mentions(system.check()["subject/ticks/rate"].runs[0][0], 50)
    assert "subject/ticks/chart" in system.check()
    assert not system.scene.flights


def test_client_that_leaves_its_queue_group_leaves_the_outline():
    system = System().connect("w1", "jobs", "q").connect("w2", "jobs", "q", works=True)
    assert "queue/w1" in keyed(system.draw())
    assert "queue/w1" not in keyed(system.add(Sub(client="w2", sid=2, subject="jobs")).draw())
    system.publish("jobs", "w1", "w2")
    assert (system.state.notice.kind, system.state.notice.client) == ("outsider", "w2")


def test_every_drop_of_a_burst_is_counted():
    system, ids = System(), [f"c/1/{i}" for i in range(500)]
    system.add(*(Pub(id=id, client="shop", subject="a", traced=True) for id in ids))
    system.add(*(End(of="trace", id=id, outcome="nobody") for id in ids))
    assert system.state.channels["subject/a"].dropped == 500


@pytest.mark.parametrize(
    ("is_busy", "pause", "quiet", "is_kept"),
    [(True, 1, 0.1, True), (True, 1, 10, False), (False, 1, 0, False), (False, 0.1, 10, True)],
)
def test_quiet_lab_has_the_latest_message_in_its_headline(is_busy, pause, quiet, is_kept):
    system = System().connect("billing", "orders.*")
    if is_busy:
        system.publish("orders.eu", "billing")
    system.publish("orders.eu.paris")
    system.publish("orders.eu", "billing", after=pause)
    system.state.now += quiet
    assert ("paris" in flow.describe(system.state)[0]) == is_kept
    if not is_kept:  # further traffic does not bring it back
        system.publish("orders.eu", "billing", after=3)
        assert "paris" not in flow.describe(system.state)[0]


def test_headline_does_not_invent_the_sender_of_a_receipt():
    system = System()
    system.publish("a", "office")
    system.add(Recv(id="", client="field", sid=1, subject="b")).check("shop", "office")
    assert "field" not in flow.describe(system.state)[0]


def test_reused_number_is_no_duplicate():
    system = System().create().store(number=1).work("shop", "sent", number=1)
    assert not system.store(number=1).store(by="other", number=1).state.channels["stream/S"].copies


def test_buffer_has_only_messages_that_await_work():
    system = System().connect("w", "jobs", works=True)
    system.publish("jobs", "w")  # its handler returns early
    system.work("w", "started", id=system.publish("jobs", "w"))
    system.add(
        Sub(client="w", sid=2, subject="config"), Recv(id="c/2/1", client="w", sid=2, subject="config")
    )
    assert system.dots("msg/client/w", EMBEDDED) == [(2, "flight")]


def test_received_message_keeps_its_number_when_the_stream_is_recreated():
    system = System().create().store(number=5).deliver("w", 1)
    system.snap("stream", {"name": "S", "gone": True}).create().store(number=77)
    assert system.dots("msg/client/w", EMBEDDED) == [(5, "flight")]


def test_filter_selects_channels_and_their_clients():
    system = System("a.*")
    system.publish("a.x", "one")
    system.publish("b.x", "two")
    assert system.column(0)[:-1] == ["shop", "a.x", "one"]


def test_state_and_picture_are_bounded_and_keep_their_totals(monkeypatch):
    monkeypatch.setattr("natslab.views.flow.state.MAX_CLIENTS", 200)
    system, sizes = System(), []
    for i in range(1000, 3400):
        system.publish(f"s{i}", f"w{i}")
        if i % 800 == 199:
            sizes.append(len(msgspec.msgpack.encode(system.state)))
    assert sizes[-1] < 1.05 * sizes[0]
    assert len(system.rows) < 40 and {"w*", "s3399"} <= set(system.column(0))
    assert sum(int(row[3]) for row in system.rows if row[1] == "subject") == 2400


@pytest.mark.parametrize("seeds", [range(12), pytest.param(range(12, 200), marks=pytest.mark.soak)])
def test_no_marks_overlap_in_seeded_systems(seeds):
    for seed in seeds:
        for system in islice(grow_system(seed), 9, None, 110):
            for options in (None, EMBEDDED):
                assert_apart(system.draw(options))
                assert_apart(system.draw(options, width=NARROW, detail=bool(seed % 2)))


def test_recorded_election_has_timers_while_there_is_no_leader():
    player, timers = Player(Tape.open(TAPE), "flow"), 0
    options = flow.Options(height=448, server_slot=(76, 54), merge_receivers=True)
    for n in range(player.tape.head, 30, -player.tape.head // 40):
        state = player.at(n)
        for state.width in (NARROW, WIDTH):
            assert_apart(flow.draw(state))
            assert_apart(scene := flow.draw(state, options))
        marks = keyed(scene)
        if "ORDERS" in state.raft_of and state.channels:
            leader = leader_of(state.raft, state.raft.group("ORDERS"))
            assert [name for name in state.servers if f"srv/{name}/badge" in marks] == (
                [leader.name] if leader else []
            )
            timers += any(key.endswith("/timer") for key in marks)
    assert timers


def test_replay_names_each_exchange_and_the_timeline_has_the_crash():
    tape = Tape()
    for i, name in enumerate(("stock", "payment"), 1):
        tape.append(Pub(id=f"c/1/{i}", client="shop", subject=f"do.{name}", t=i))
        tape.append(Recv(id=f"c/1/{i}", client=name, sid=1, subject=f"do.{name}", t=i + 0.1))
    tape.append(Conn(client="stock", state="closed", why=SEVERED, t=3))
    player = Player(tape, "flow")
    _, first, second, _ = (player.headline(step.n) for step in find_steps(player, tape.head))
    assert mentions(first, "do.stock") and mentions(second, "do.payment")
    assert [sign["name"] for sign in Timeline(tape).update()["signs"]] == ["stock"]
    tape.close()


def test_counts_on_a_real_server(lab):
    lab.run("nats reply flow.price 12 --as pricing")
    lab.run("nats request flow.price tea --count 2 --as till")
    lab.settle()
    channel = Player(lab.tape, "flow").at().channels["subject/flow.price"]
    assert [(e.count, e.replies) for e in (channel.senders["till"], channel.receivers["pricing"])] == [
        (2, 2)
    ] * 2
