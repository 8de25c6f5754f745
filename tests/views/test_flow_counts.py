"""The flow view's counts, checked against a direct count of the events, and its remarks on what they omit."""

import re
from collections import Counter

import pytest

from natslab._util.jetstream_protocol import strip_domain
from natslab._util.subjects import covers
from natslab._util.text import format_int
from natslab.drawing.scene import NARROW
from natslab.tape.event import Ack, Conn, Deliver, Drop, Leader, Link, Many, Pub, Recv, Store, Sub
from natslab.views import flow
from natslab.views.flow.channels import OTHERS, is_plumbing, merge_channels
from natslab.views.flow.clients import SLOW_HANDLER
from natslab.views.flow.state import MAX_INTERESTS, Channel
from tests.kit.replicas import TAPE
from tests.kit.wording import mentions
from tests.views.flows import EMBEDDED, System, assert_apart, grow_system
from tests.views.pictures import keyed, text_boxes
from tests.views.rafts import Rig
from tests.views.test_along_tapes import LIVES, recorded


def assert_counts(events):
    """Fold the events, and assert that the lanes account for each publish and core receipt exactly once."""
    state, sent, received, messages, acks = flow.start(), Counter(), Counter(), {}, {}
    for event in events:
        flow.fold(state, event)
        match event:
            case Pub() | Many() | Recv() if is_plumbing(state, strip_domain(event.subject)):
                pass
            case Pub(dry=False):
                sent[event.client, strip_domain(event.subject)] += 1
                messages[event.id] = state.messages[event.id]
            case Many(way="pub"):
                sent[event.client, event.subject] += event.count
            case Many(way="recv") if not state.consumers.find(event.client, event.sid):
                received[event.client] += event.count
            case Recv() if not (event.status or event.reply.startswith("$JS.ACK.")):
                received[event.client] += not event.pattern.startswith("_INBOX")
            case Store() if event.client and event.seq and event.id in messages:
                acks.setdefault(event.id, event.stream)
    assert sum(c.sent + c.earlier - c.shared for c in state.channels.values()) == sent.total()
    assert sum(c.shared for c in state.channels.values()) == sum(
        bool(m.stream and m.is_received) for m in messages.values()
    )
    assert {id: messages[id].stream for id in acks} == acks
    sent -= Counter((m.client, m.subject) for m in messages.values() if m.stream and not m.is_received)
    for key, channel in state.channels.items():
        is_core = channel.kind == "subject"
        for name, edge in channel.receivers.items():
            assert sum(edge.labels.values()) == edge.count or len(edge.labels) == MAX_INTERESTS, (key, name)
            received[name] -= edge.count * (is_core and not state.clients[name].is_external)
        for name, edge in channel.senders.items():
            if not is_core:
                assert sum(edge.subjects.values()) == edge.count or len(edge.subjects) == MAX_INTERESTS
            elif key != OTHERS:
                count = sum(
                    n for (by, subject), n in sent.items() if by == name and covers(channel.name, subject)
                )
                assert edge.count == count or (edge.is_partial and edge.count < count), (
                    key,
                    name,
                    edge.count,
                    count,
                )
    assert not {name: n for name, n in received.items() if n}


def read(system, prefix, **settings):
    """Return the texts of the marks whose keys begin with `prefix`, in a still picture."""
    assert_apart(scene := system.draw(mode="paused", **settings))
    return " ".join(box.text for box in text_boxes(scene) if box.key.startswith(prefix))


def test_counts_equal_those_of_the_events():
    for life in LIVES.values():
        assert_counts(life())
    for path in [*TAPE.parent.glob("released/*/tape-lab"), *TAPE.parent.glob("released/*/explored/run.tape")]:
        assert_counts(recorded(path))
    for seed in range(12):
        *_, system = grow_system(seed)
        assert_counts(system.events)


@pytest.mark.parametrize("subject", ["S.old", "unknown"])
def test_puback_moves_a_publish_to_the_stream_that_took_it(subject):
    system = System().create().store().add(Pub(id="c/2/1", client="shop", subject=subject, reply="_INBOX.x"))
    system.add(Store(id="c/2/1", client="shop", stream="T", seq=1))
    assert_counts(system.events)
    assert {c.name: c.sent for c in system.state.channels.values()} == {"S": 1, "T": 1}


def test_stored_and_delivered_publish_is_listed_once_in_one_box():
    system = System().connect("w", "S.>")
    system.publish("S.eu", "w")
    system.create().publish("S.us", "w")
    assert_counts(system.events)
    assert sorted(read(system, "sender/shop/").split()) == ["1", "1", "S.eu", "S.us", "msg", "msg", "shop"]
    assert sum(key.startswith("line/sender") and key.endswith("/way") for key in keyed(system.draw())) == 3
    assert sum(key.endswith("/box") for key in keyed(system.draw())) == 3
    assert mentions(keyed(system.draw())["sender/shop"].title, 2)
    assert mentions(flow.describe(system.create("T").store("T").state)[0], "T")


def test_subscription_that_got_nothing_outlasts_its_program():
    system = System().connect("app", "a").add(Sub(client="app", sid=2, subject="typo"))
    system.publish("a", "app")
    system.add(Conn(client="app", state="closed")).snap("program", {"client": "app", "state": "exited"})
    assert mentions(read(system, "client/"), "typo")


def test_purge_brings_an_earlier_stream_into_the_period():
    system = System("since=1m").create().store().add(Drop(stream="S", seq=1, why="purged"), after=100)
    assert "S" in system.column(0)


def test_full_buffer_holds_the_headline_and_its_drops_are_counted():
    system = System().connect("w", "jobs", works=True)
    system.work("w", "started", id=system.publish("jobs", "w"), seconds=99)
    for _ in range(9):
        system.add(Drop(client="w", why=SLOW_HANDLER))
        system.publish("jobs", "w", after=1)
        assert system.state.notice.kind == "overflow"
    assert "9" in system.column(4)


def test_throttled_gets_are_a_lower_bound():
    system, data = System().create("KV_A"), {"client": "w", "stream": "KV_A", "revision": 1}
    assert read(system.snap("kv read", data), "client/w/count").split()[0] == "1"
    assert (
        read(system.snap("kv read", data | {"revision": 0, "last": True}), "client/w/count").split()[0]
        == "1+"
    )
    assert system.column(3)[:2] == ["1+", "1+"]


def test_lane_admits_messages_without_a_receipt_despite_fan_out():
    system = System()
    system.publish("a", "w1", "w2", "w3")
    assert not read(system, "subject/a/line")
    system.add(*(Pub(id=f"c/2/{i}", client="shop", subject="a") for i in range(2)))
    assert mentions(read(system, "subject/a/line"), 2)
    assert "subject/a/line/0" not in keyed(system.draw(mode="live"))


def test_stream_remarks_on_unknown_senders_removals_and_its_predecessor():
    system = System().create().store().store()
    assert read(system, "stream/S/line") == "S.>"
    assert read(system.add(Store(stream="S", seq=3)), "stream/S/line/1")
    system.add(Drop(stream="S", seq=1, why="max_age"), Drop(stream="S", seq=2, why="purged"))
    assert mentions(read(system, "stream/S/line"), "max_age", "purged")
    assert mentions(read(system.snap("stream", {"name": "S", "gone": True}).create(), "stream/S/line"), 2)


def test_note_counts_the_unacked_messages_of_all_consumers():
    system = System().create()
    for seq in (1, 2, 3):
        system.store().deliver("w", seq)
    system.add(
        Deliver(stream="S", consumer="new", seq=1, cseq=1, client="w"), Conn(client="w", state="closed")
    )
    assert mentions(flow.describe(system.state)[1], 4)


def test_filter_ignores_merged_lanes_without_a_match_and_unrelated_clients():
    system = System("*.new").add(Conn(client="stranger"))
    for subject in ("orders.new", *(f"till.{i}" for i in range(12))):
        system.publish(subject, "w")
    assert system.column(0)[:-1] == ["shop", "orders.new", "w"]
    assert not flow.describe(system.state)[1]


def test_receivers_show_a_second_subscription_and_an_idle_queue():
    system = System().connect("w", "a").add(Sub(client="w", sid=2, subject="a")).connect("idle", "a", "pool")
    system.publish("a", "w", "w")
    assert mentions(read(system, "client/w/line"), 2) and mentions(read(system, "client/idle"), "pool")


def test_narrow_subject_keeps_the_beginning_of_its_last_token():
    system = System().create().store().add(Pub(id="c/2/1", client="shop", subject="S.events.mouse_clicked"))
    assert "mouse" in read(system, "sender/", width=NARROW)


@pytest.mark.parametrize("account", ["A", "B"])
def test_only_a_queue_group_of_the_same_account_makes_an_outsider(account):
    system = System().connect("w", "jobs", works=True).add(Conn(client="member", no=2, account=account))
    system.add(Sub(client="member", sid=1, subject="jobs", queue="q")).publish("jobs", "w")
    assert (system.state.notice.kind == "outsider") == (account == "A")


def test_client_in_another_cluster_is_stranded_only_without_any_gateway():
    rig = Rig(4, peers=["n1", "n2", "n3"])
    rig.elect("n1", 1)
    system = System().add(*rig.events, Conn(client="far", no=2, place="n4"))
    system.add(Pub(id="c/2/1", client="far", subject="orders.new"), after=20)
    for server in rig.peers:
        assert not mentions(flow.describe(system.state)[0], "n4")
        system.add(Link(a=server, b="n4", type="gateway", state="cut"))
    assert mentions(flow.describe(system.state)[0], "far", "n4", "n1")


@pytest.mark.parametrize(("leader", "colour"), [("n2", "done"), ("", "flight")])
def test_receivers_dot_turns_green_only_if_its_ack_can_arrive(leader, colour):
    system = System().add(Link(a="n1", b="n2")).connect("w").create().store()
    system.snap("group", {"group": "C-x", "type": "consumer", "stream": "S", "consumer": "c"})
    system.add(
        Deliver(stream="S", consumer="c", seq=1, cseq=1, client="w"), Leader(group="C-x", leader=leader)
    )
    system.add(Ack(stream="S", consumer="c", seq=1, attempt=1, verb="ack", client="w"))
    assert system.dots("msg/client/w", EMBEDDED) == [(1, colour)]


def test_pattern_becomes_a_lower_bound_when_a_subject_below_it_is_retired():
    system = System()
    system.publish("home.orders", "w")
    system.add(Many(way="pub", client="shop", subject="home.*", count=2))
    for subject in "abcdefghi":
        system.publish(subject, "w")
    assert_counts(system.events)


@pytest.mark.parametrize(("reply", "is_counted"), [("_INBOX.x", True), ("done.monday", False)])
def test_replies_are_counted_only_where_they_have_no_lane_of_their_own(reply, is_counted):
    system = System()
    system.publish("job", "w", reply=reply)
    assert bool(read(system, "subject/job/line")) == is_counted


def test_lane_admits_that_a_matching_subscriber_got_nothing():
    system = System().connect("w", "a").add(Pub(id="c/2/1", client="shop", subject="a"))
    assert mentions(read(system, "subject/a/line"), 1)


def test_large_count_is_exact_in_a_narrow_box():
    system = System().add(Many(client="shop", way="pub", subject="a", count=1_732_000))
    assert read(system, "sender/shop/count", width=NARROW).startswith(format_int(1_732_000))


@pytest.mark.parametrize(("delivered", "kind"), [(1, "full"), (10, "backlog")])
def test_backlog_that_fills_a_limited_stream_has_its_own_headline(delivered, kind):
    system = System().create()
    for seq in range(1, 25):
        system.store()
        if seq <= delivered:
            system.deliver("w", seq)
    assert system.state.notice.kind == "backlog"
    assert system.add(Drop(stream="S", seq=1, why="max_msgs")).store().state.notice.kind == kind


def test_lower_bound_stays_one_when_its_lane_is_merged():
    system = System().connect("w", ">")
    for subject in ("a.0", "b"):
        system.publish(subject, "w")
    system.add(Many(way="recv", client="w", sid=1, subject=">", count=500))
    merged = merge_channels(Channel("subject", "a.*"), [system.state.channels["subject/a.0"]])
    assert merged.receivers["w"].is_partial


@pytest.mark.parametrize(("limit", "is_exact"), [(2_000, True), (50, False)])
def test_headline_counts_every_sender_of_a_fleet_or_none(monkeypatch, limit, is_exact):
    monkeypatch.setattr("natslab.views.flow.state.MAX_CLIENTS", limit)
    system = System().connect("dashboard", "fleet.>")
    for n in range(250):
        system.connect(f"robot-{chr(97 + n % 26) * (1 + n // 26)}")
        system.publish("fleet.pose", "dashboard", by=list(system.state.clients)[-1], after=0.001)
    assert re.findall(r"\d+", flow.describe(system.state)[0]) == ["249"] * is_exact
    assert system.state.channels["subject/fleet.pose"].sent == 250


def test_a_forgotten_requester_keeps_its_reply(monkeypatch):
    monkeypatch.setattr("natslab.views.flow.state.MAX_CLIENTS", 2)
    system = System().connect("dispatcher").connect("robot", "stop")
    system.publish("stop", "robot", by="dispatcher", reply="_INBOX.x")
    system.add(Pub(id="c/9/1", client="robot", subject="_INBOX.x"))
    system.add(Recv(id="c/9/1", client="dispatcher", sid=2, subject="_INBOX.x"))
    system.kill("dispatcher").connect("another")
    assert sum(edge.replies for edge in system.state.channels["subject/stop"].senders.values()) == 1


@pytest.mark.parametrize(("code", "status"), [(0, "exited"), (1, "crashed"), (-9, "killed")])
def test_a_kill_is_not_called_a_crash(code, status):
    system = System().connect("worker", "jobs").connect("porter", "jobs").kill("porter")
    system.snap("program", {"client": "worker", "state": "exited", "code": code})
    assert [system.state.clients[name].status for name in ("porter", "worker")] == ["killed", status]


def test_no_dot_stands_for_a_message_that_may_be_gone():
    system = System().create().store().store().add(Drop(stream="S", why="purged", count=1)).store()
    assert system.dots("msg/S/") == [(3, "stored")]
    assert mentions(keyed(system.draw())["older/stream/S"].title, 1)
