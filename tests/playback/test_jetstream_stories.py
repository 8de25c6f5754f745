"""The causes that the replays of streams, consumers and buckets take from around them."""

import pytest

from natslab.playback.player import Player
from natslab.playback.steps import find_steps
from natslab.tape.event import Deliver, Drop, End, Pub, Recv, Snap, Store, Sub
from natslab.tape.observations import merge_similar
from natslab.views import kv, stream
from tests.kit.wording import mentions
from tests.playback.test_stories import Run, caption
from tests.views.pictures import text_boxes


class StreamRun(Run):
    def create(self, name="S", **config):
        state = {"messages": 0, "last_seq": 0}
        self.emit(Snap(what="stream", data={"name": name, "config": config, "state": state}))

    def put(self, seq, payload=b"x", headers=(), name="S", subject="s", **fields):
        fields |= {"payload": payload, "size": len(payload), "headers": [*dict(headers).items()]}
        self.emit(Store(stream=name, seq=seq, subject=subject, **fields))

    def find(self, kind, view="stream", name="S"):
        story = Player(self.tape, view, (name,)).story(self.tape.head)
        return [each for each in story.observations if each.kind == kind]


@pytest.fixture
def run():
    run = StreamRun()
    yield run
    run.tape.close()


def test_a_backlog_is_not_hidden_by_its_acked_predecessors(run):
    run.deliver(1)
    run.answer("ack", 1)
    run.kill()
    run.store("a", "a", first=3)
    run.report(num_pending=3)
    run.store("a", first=5)
    assert [each.actors for each in run.find("unattended", "acks", "ORDERS")] == [{"w1": 1}]
    assert mentions(caption(run.player, run.tape.head), 4)


def test_only_core_traffic_near_the_streams_subjects_is_told(run):
    run.create(subjects=["bills.*"])
    for subject in ("bills.new", "other"):
        run.emit(Recv(id="", client="clerk", sid=1, subject=subject))
    for subject in ("bill.new", "refunds.new"):
        run.emit(Pub(id=subject, client="shop", subject=subject, reply="_INBOX.1"))
        run.emit(End(of="request", id=subject, client="shop", outcome="no responders"))
    assert [each.subjects for each in run.find("received")] == [("bills.new",)]
    assert [each.subjects for each in run.find("no responders")] == [("bill.new",)]


def test_a_workers_failures_are_told_while_it_holds_a_message(run):
    run.put(0, client="w1", code=1, error="before")
    run.deliver(1)
    run.put(0, client="w1", code=1, error="during")
    run.emit(Pub(id="1", client="w1", subject="stock", reply="_INBOX.1", timeout=-1))
    run.answer("nak", 1)
    assert [each.evidence for each in run.find("rejected", "acks", "ORDERS")] == ["during"]
    assert mentions(run.last.cause, "stock")


def test_a_lock_holders_death_is_told_although_its_job_is_in_another_stream(run):
    run.put(1, name="KV_B", subject="$KV.B.k")
    run.deliver(1)
    run.kill()
    assert run.find("killed", "kv", "B")


def test_a_plain_publish_is_mentioned_once_the_stream_is_full(run):
    run.create(subjects=["s"], max_msgs=1, discard="new")
    run.emit(Pub(id="1", client="fits", subject="s"))
    run.put(1)
    run.emit(Pub(id="2", client="late", subject="s"))
    assert [each.actors for each in run.find("unconfirmed")] == [{"late": 1}]


@pytest.mark.parametrize(("following", "reason"), [("purge", "fired"), ("2030-01-01T00:00:00Z", "deleted")])
def test_a_schedule_bypasses_subscribers_and_ends_itself(run, following, reason):
    run.create(subjects=["s", "t"])
    run.emit(Sub(client="phone", sid=1, subject="t"))
    run.put(1, headers={"Nats-Schedule": "@every 1s", "Nats-Schedule-Target": "t"})
    run.put(2, subject="t", headers={"Nats-Scheduler": "s", "Nats-Schedule-Next": following})
    run.emit(Drop(stream="S", seq=1, why="deleted"))
    assert mentions(run.find("stored")[-1].cause, "phone")
    assert run.find("removed")[0].reason == reason


@pytest.mark.parametrize("client", ["app", ""])
def test_a_cancelled_schedule_was_not_due(run, client):
    run.create(subjects=["s", "stop"])
    run.put(1, headers={"Nats-Schedule": "@every 1s", "Nats-Schedule-Target": "t"})
    headers = [("Nats-Scheduler", "s"), ("Nats-Schedule-Next", "purge")]
    run.emit(Pub(id="m", client="app", subject="stop", reply="_INBOX.a", headers=headers))
    run.emit(Store(stream="S", seq=2, subject="stop", client=client, headers=headers))
    run.emit(Drop(stream="S", seq=1, why="deleted"))
    assert run.find("stored")[-1].reason != "due"
    assert mentions(run.find("removed")[0].cause, "cancelled")


def test_a_mirror_removes_only_what_it_had(run):
    run.create(mirror={"name": "ORDERS"})
    run.put(1)
    run.put(3)
    for seq in (2, 3):
        run.emit(Drop(stream="S", seq=seq, why="deleted"))
    assert [each.seqs for kind in ("gap", "removed") for each in run.find(kind)] == [[(2, 2)], [(3, 3)]]
    assert len(run.find("gap")) == 1


@pytest.mark.parametrize(("payload", "reason"), [(b'{"id": 1}', "other id"), (b'{"euros": 1}', "")])
def test_an_identified_payload_under_another_id_is_a_repeat(run, payload, reason):
    for seq in (1, 2):
        run.put(seq, payload, {"Nats-Msg-Id": str(seq)})
    assert [each.reason for each in run.find("stored")] == ["", reason]


def test_a_long_burst_is_one_step(run):
    for seq in range(1, 200):
        run.put(seq, b"a payload that is rather long")
    assert len(find_steps(Player(run.tape, "stream", ("S",)), run.tape.head)) == 2


def test_values_are_quoted_and_drawn_with_the_part_that_changed(run):
    key = {"name": "KV_B", "subject": "$KV.B.k"}
    for seq in (1, 2):
        run.put(seq, b'{"customer": "ann", "product": "lamp", "n": 7%d}' % seq, **key)
    run.snap("kv read", stream="KV_B", client="c", subject=key["subject"], revision=1, waited=0)
    assert mentions(run.find("read", "kv", "B")[0].sentence, 71)
    assert mentions(merge_similar(run.find("written", "kv", "B"))[0].sentence, 72)
    scene = kv.draw(Player(run.tape, "kv").at(run.tape.head))
    assert mentions(" ".join(box.text for box in text_boxes(scene) if box.key.startswith("msg/")), 71, 72)


def test_only_copies_join_the_story_of_dead_letters(run):
    run.put(1, b"poison")
    run.put(1, b"other", name="DEAD")
    run.put(2, b"poison", name="DEAD")
    assert [each.payloads for each in run.find("stored", "deadletters")] == [("poison",)] * 2


def test_a_subject_is_not_called_empty_among_unidentified_messages(run):
    run.put(13, subject="", count=13)
    run.put(13, client="shop")
    table = stream.table(Player(run.tape, "stream", ("S",)).at(run.tape.head))
    assert "0" not in table.rows[table.keys.index("shelf/S/s")]


@pytest.mark.parametrize(("seen", "shown"), [("w1", True), ("", False)])
def test_a_workers_pace_is_told_only_if_every_delivery_was_seen(run, seen, shown):
    run.store(*"a" * 18, first=3)
    for seq in range(1, 21):
        run.deliver(seq, client=seen if seq == 1 else "w1")
        run.wait(2)
        run.answer("ack", seq, client="w1")
    (acks,) = merge_similar(run.find("acked", "acks", "ORDERS"))
    acks.kind = "handled"
    assert mentions(acks.sentence, 2) == shown


@pytest.mark.parametrize(
    ("consumers", "reason"),
    [(["JS_SRC_x"], "consumed by copy"), (["JS_SRC_x", "crew"], "workqueue"), ([], "workqueue")],
)
def test_a_source_empties_a_work_queue(run, consumers, reason):
    run.create(retention="workqueue")
    run.put(1)
    for name in consumers:
        run.add(name, "S")
    run.emit(Drop(stream="S", seq=1, why="acked"))
    assert run.find("removed")[0].reason == reason


@pytest.mark.parametrize(("storage", "reason"), [("file", "lost"), ("memory", "memory")])
def test_a_loss_is_blamed_on_the_disk_sync_only_for_a_file(run, storage, reason):
    run.create(storage=storage)
    run.put(1)
    run.emit(Drop(stream="S", seq=1, why="lost"))
    assert run.find("lost")[0].reason == reason


def test_a_push_consumers_second_subscriber_is_explained(run):
    run.add("feed", deliver_subject="feed")
    for client in ("f1", "f2"):
        run.emit(Sub(client=client, sid=1, subject="feed"))
        run.emit(Deliver(stream="ORDERS", consumer="feed", seq=1, cseq=1, client=client))
    assert [each.reason for each in run.find("delivered", "acks", "ORDERS")] == ["", "no deliver group"]


def test_only_mappings_of_the_streams_subjects_are_told(run):
    run.create(subjects=["door.*"])
    mappings = {"door.front": [{"subject": "door.main"}], "a": [{"subject": "b"}]}
    run.emit(Snap(what="accountz", data={"mappings": mappings}))
    assert [each.subjects for each in run.find("mapped")] == [("door.front",)]


@pytest.mark.parametrize(("delay", "reason"), [(0, "plain nak"), (1, "nak")])
def test_a_nak_bypasses_the_backoff_and_makes_no_room(run, delay, reason):
    run.add("picky", backoff=[10**12], max_ack_pending=1)
    run.deliver(1, name="picky", pending=1)
    run.answer("nak", 1, name="picky", delay=delay)
    run.fetch_nothing(consumer="picky")
    assert run.last.reason == "full with naks"
    run.deliver(1, name="picky")
    assert run.last.reason == reason


@pytest.mark.parametrize(
    ("config", "word", "count"),
    [
        ({"num_replicas": 3}, "majority", 1),
        ({"subjects": ["num_replicas", "placement"]}, "decides", 0),
        ({"mirror": {"name": "A", "external": {"api": "$JS.edge.API"}}}, "domain", 1),
        ({"mirror": {"name": "A", "external": {"api": "shop.API"}}}, "account", 1),
    ],
)
def test_a_setting_is_explained_once(run, config, word, count):
    for name in "ST":
        run.create(name, **config)
    steps = find_steps(Player(run.tape, "stream", ("S", "T")), run.tape.head)
    assert sum(word in " ".join(step.n.sentences) for step in steps) == count


def test_mirrors_show_a_deletion_and_its_gap_before_any_report(run):
    run.create()
    run.create("M", mirror={"name": "S"})
    for seq in (1, 2, 3):
        run.put(seq)
    run.emit(Drop(stream="S", seq=2, why="deleted"))
    for seq in (1, 3):
        run.put(seq, name="M")
    streams = Player(run.tape, "mirrors").at().streams
    assert streams["S"].messages == 2 and not streams["M"].has(2)


@pytest.mark.parametrize(("name", "is_included"), [("S", True), ("T", False)])
def test_the_step_of_a_creation_includes_its_advisory(run, name, is_included):
    run.create()
    run.emit(Snap(what="advisory", data={"type": "stream_action", "stream": name, "action": "create"}))
    run.put(1)
    _, created, stored = find_steps(Player(run.tape, "stream", ("S",)), run.tape.head)
    assert (created.n + 1 == stored.n) == is_included


def test_an_exhausted_message_is_named_as_what_holds_the_floor_back(run):
    run.add("billing", max_deliver=1)
    run.deliver(1, 2)
    run.answer("exhausted", 1)
    run.tape.pictures.append(run.tape.head)
    run.store("a", first=3)
    scene = run.player.scene(run.tape.head, mode="live", detail=False)
    assert mentions("".join(text for text, _ in scene.note), 0, 1)


@pytest.mark.parametrize(("subject", "count"), [("labels", 1), ("other", 0)])
def test_a_filtered_sequence_has_the_stream_that_a_request_lacked(run, subject, count):
    run.emit(Pub(id="1", client="shop", subject="labels", reply="_INBOX.1", timeout=1))
    run.emit(End(of="request", id="1", client="shop", outcome="no responders"))
    run.emit(Snap(what="advisory", data={"type": "stream_action", "action": "create", "stream": "S"}))
    run.create(subjects=[subject])
    assert len(run.find("created", "sequence", "shop")) == count
