"""The flow view's rows for consumers, a bucket's keys, and copies of streams."""

import pytest

from natslab.drawing.scene import NARROW
from natslab.drawing.shapes import path_points
from natslab.playback.player import Player
from natslab.tape.event import Ack, Deliver, Store
from natslab.views import flow
from tests.kit.waiting import wait_until
from tests.kit.wording import mentions
from tests.views.flows import EMBEDDED, System, assert_apart
from tests.views.pictures import keyed
from tests.views.rafts import Rig


def list_lines(scene):
    """Return the receivers' lines, as the client's name and the key of the other end."""
    keys = (key for key in keyed(scene) if key.startswith("line/client/") and key.endswith("/way"))
    return sorted(tuple(key[len("line/client/") : -len("/way")].split("/", 1)) for key in keys)


def read(scene, prefix):
    return [m.runs[0][0] for key, m in keyed(scene).items() if key.startswith(prefix) and hasattr(m, "runs")]


@pytest.mark.parametrize("options", [None, EMBEDDED], ids=["plain", "embedded"])
@pytest.mark.parametrize("second", ["c", "d"])
def test_each_worker_is_connected_to_its_consumer(second, options):
    system = System().create().store().store()
    if second != "c":
        system.add_consumer(second)
    system.deliver("w1", 1).deliver("w2", 2 if second == "c" else 1, consumer=second)
    assert_apart(scene := system.draw(options))
    assert list_lines(scene) == [("w1", "consumer/S/c"), ("w2", f"consumer/S/{second}")]


def test_each_consumer_has_its_own_state_below_the_same_messages():
    system = System().create().add_consumer("audit").store().store().store()
    system.deliver("w", 1).ack("w", 1).deliver("w", 2).deliver("a", 1, consumer="audit")
    marks = system.add(Deliver(stream="S", consumer="JS_MIRROR_x", seq=1, cseq=1)).check()
    assert system.dots("msg/consumer/S/c/") == [(1, "done"), (2, "flight"), (3, "stored")]
    assert system.dots("msg/consumer/S/audit/") == [(1, "flight"), (2, "stored"), (3, "stored")]
    assert len({marks[f"msg/{row}/2"].x for row in ("S", "consumer/S/c", "consumer/S/audit")}) == 1
    assert marks["consumer/S/audit"].state == {"ack pending": "1", "pending": "2"}
    assert not any("JS_MIRROR" in key for key in marks)


def test_distant_consumers_both_show_their_position():
    system = System().create().add_consumer("late")
    for seq in range(1, 31):
        system.store().deliver("w", seq)
        if seq < 30:
            system.ack("w", seq)
    marks = system.deliver("slow", 1, consumer="late").check()
    assert (30, "flight") in system.dots("msg/consumer/S/c/")
    assert (1, "flight") in system.dots("msg/consumer/S/late/")
    assert sum(key.startswith("gap/stream/") for key in marks) == 1


def test_filtered_consumer_has_no_dot_for_other_subjects_and_shows_its_next_message():
    system = System().create().add_consumer("eu", filter_subject="S.eu")
    system.add(Store(stream="S", seq=1, subject="S.eu")).deliver("w", 1, consumer="eu")
    system.add(*(Store(stream="S", seq=n, subject="S.eu" if n == 15 else "S.us") for n in range(2, 40)))
    assert system.dots("msg/consumer/S/eu/") == [(1, "flight"), (15, "stored")]


def test_message_of_unknown_subject_is_not_drawn_as_excluded():
    system = System().create().add_consumer("eu", filter_subject="S.eu")
    marks = system.add(Store(stream="S", seq=1, subject="S.us"), Store(stream="S", seq=3, count=2)).check()
    assert {"msg/consumer/S/eu/1/none", "msg/consumer/S/eu/3/unknown"} <= marks.keys()


def test_recreated_consumer_does_not_inherit_the_workers():
    system = System().create().store().deliver("old", 1)
    system.snap("consumer", {"stream": "S", "name": "c", "gone": True}).add_consumer("c").deliver("new", 1)
    assert list_lines(system.draw()) == [("new", "consumer/S/c"), ("old", "consumer/S/c (earlier)")]


def test_replicas_have_the_consumer_beside_them_only_if_all_receivers_are_its_workers():
    rig = Rig(3)
    rig.elect("n1", 1)
    system = System().add(*rig.events).add_consumer("c", "ORDERS").deliver("w", 1, "ORDERS")
    assert {"srv/n1", "card", "consumer/ORDERS/c"} <= keyed(system.draw()).keys()
    assert "card" not in keyed(system.connect("listener", "news").draw())


def test_dots_travel_between_a_worker_and_its_consumers_row():
    system = System().create().add_consumer("d").store().deliver("w", 1, consumer="d")
    marks = keyed(scene := system.draw(mode="live"))
    send, delivery = scene.flights
    assert send.y == marks["msg/S/1"].y
    assert path_points(delivery.d)[0][1] == marks["msg/consumer/S/d/1"].y


def test_counts_change_when_the_travelling_dot_arrives():
    system = System().create().store().deliver("w", 1)
    marks = keyed(scene := system.draw(mode="live"))
    assert marks["stream/S/count"].after == marks["consumer/S/c/key/1"].after == scene.flights[0].key
    marks = keyed(scene := system.ack("w", 1).draw(mode="live"))
    assert marks["consumer/S/c/key/1"].after == scene.flights[-1].key != marks["stream/S/count"].after


def test_client_of_two_consumers_has_one_box_with_a_count_for_each():
    system = System().create().add_consumer("d").store().store()
    system.deliver("w", 1).deliver("w", 2).deliver("w", 1, consumer="d").check()
    assert list_lines(system.scene) == [("w", "consumer/S/c"), ("w", "consumer/S/d")]
    assert read(system.scene, "client/w/count") == ["2", "1"]


def test_deleted_consumer_keeps_its_workers_but_not_one_that_only_waited():
    system = System().create().add_consumer("idle").store().deliver("w", 1)
    system.snap("first pull", {"client": "x", "stream": "S", "consumer": "idle"})
    assert len(list_lines(system.draw())) == 2
    for name in ("c", "idle"):
        system.snap("consumer", {"stream": "S", "name": name, "gone": True})
    system.check()
    assert list_lines(system.scene) == [("w", "consumer/S/c")]
    assert not system.dots("msg/consumer/")


@pytest.mark.parametrize("of", [(), ("c7",)])
def test_fifty_consumers_are_grouped_with_their_totals(of):
    system = System(*of).create().store().store()
    for i in range(49):
        system.add_consumer(f"c{i}").deliver(f"w{i}", 1, consumer=f"c{i}")
    assert_apart(scene := system.draw(width=NARROW, detail=False))
    rows = {key: m.state for key, m in keyed(scene).items() if key.startswith("consumer") and m.state}
    assert len(rows) == 2 + len(of) and scene.height < 640 and ("consumer/S/c7" in rows) == bool(of)
    assert sum(int(each["ack pending"]) for each in rows.values()) == 49
    assert sum(int(each["pending"]) for each in rows.values()) == 51


def test_consumer_that_redelivers_keeps_its_row_in_a_crowd():
    system = System().create().store().deliver("w", 1).deliver("w", 1, attempt=2)
    for i in range(9):
        system.add_consumer(f"c{i}").deliver(f"w{i}", 1, consumer=f"c{i}")
    assert {"consumer/S/c", "consumers/S/c*"} <= keyed(system.draw()).keys()


def test_consumer_without_acks_calls_no_message_acked():
    system = System().create().add_consumer("n", ack_policy="none").store().deliver("w", 1, consumer="n")
    title = keyed(system.draw())["msg/consumer/S/n/1"].title
    assert mentions(title, "delivered") and not mentions(title, "acked")


def test_last_attempt_is_not_drawn_as_due_again():
    system = System().create().add_consumer("once", max_deliver=1).store().deliver("w", 1, consumer="once")
    system.add(Ack(stream="S", consumer="once", seq=1, verb="nak", client="w"))
    assert system.dots("msg/consumer/S/once/") == [(1, "dead")]


def test_messages_before_a_consumers_start_are_excluded():
    system = System().create().store().store()
    marks = keyed(system.add_consumer("late", deliver_policy="by_start_sequence", opt_start_seq=2).draw())
    assert {"msg/consumer/S/late/1/none", "msg/consumer/S/late/2"} <= marks.keys()


def test_paused_consumer_says_so():
    system = System().create().snap("consumer", {"stream": "S", "name": "c", "config": {}, "paused": True})
    assert mentions(read(system.draw(), "consumer/S/c/line")[0], "paused")


@pytest.mark.parametrize("policy", ["none", "explicit"])
def test_only_a_consumer_without_acks_is_called_a_watch(policy):
    system = System().create("KV_cfg").add_consumer("sync", "KV_cfg", ack_policy=policy)
    put(system, 1, "color", b"red").deliver("w", 1, "KV_cfg", consumer="sync")
    assert ("watch" in read(system.draw(), "client/w/line")) == (policy == "none")


def test_numbers_that_are_no_sequences_are_labelled():
    system = System().create().store(number=1)
    assert not read(system.draw(EMBEDDED), "stream/S/line")
    assert mentions(read(system.store(number=7).draw(EMBEDDED), "stream/S/line")[0], "order")


def put(system, seq, key, value, **fields):
    fields = {"subject": f"$KV.cfg.{key}", "payload": value, "size": len(value), **fields}
    return system.add(Store(stream="KV_cfg", seq=seq, **fields))


def test_bucket_shows_the_latest_value_of_each_key_as_long_as_that_is_known():
    system = System().create("KV_cfg")
    for seq, (key, value) in enumerate([("color", b"blue"), ("size", b"3"), ("color", b"red")], 1):
        put(system, seq, key, value)
    assert read(system.draw(), "stream/KV_cfg/line")[:2] == ["color = red", "size = 3"]
    put(system, 4, "size", b"", headers=[("KV-Operation", "DEL")])
    assert "3" not in read(system.draw(), "stream/KV_cfg/line")[0]
    system.add(Store(stream="KV_cfg", seq=900, count=896))
    assert not any("red" in line for line in read(system.draw(), "stream/KV_cfg/line"))


def test_bucket_masks_a_value_that_looks_like_a_secret():
    system = put(System().create("KV_cfg"), 1, "db.password", b"hunter2secret")
    put(system, 2, "db", b'{"token": "hunter2secret"}')
    assert "hunter2" not in " ".join(read(system.draw(), "stream/KV_cfg/line"))


def test_each_copy_has_its_own_arrows_from_its_local_origins():
    system = System().create("A").create("B").create("M", mirror={"name": "A"})
    system.create("ALL", sources=[{"name": "B"}, {"name": "A", "external": {"api": "$JS.hub.API"}}])
    ways = {key: m for key, m in system.check().items() if key.startswith("copy/") and key.endswith("/way")}
    assert list(ways) == ["copy/stream/A/stream/M/way", "copy/stream/B/stream/ALL/way"]
    assert len({min(x for x, _ in path_points(way.d)) for way in ways.values()}) == 2


def test_worker_is_drawn_before_its_first_message(lab):
    lab.run("js stream add WAIT --subjects wait --defaults")
    lab.run("js consumer add WAIT crew --pull --defaults")

    async def pull():
        client = await lab.client("early")
        await client.subscribe(inbox := client.new_inbox())
        await client.publish("$JS.API.CONSUMER.MSG.NEXT.WAIT.crew", b"1", reply=inbox)

    def is_drawn():
        lab.run_coroutine(pull())
        return list_lines(flow.draw(Player(lab.tape, "flow").at())) == [("early", "consumer/WAIT/crew")]

    wait_until(is_drawn)
    lab.run("js stream rm WAIT -f")
    lab.run("js stream add WAIT --subjects wait --defaults")
    lab.run("js consumer add WAIT crew --pull --defaults")
    lab.settle()
    wait_until(is_drawn)
