"""Observations, and the replays and headlines made of them, from events that are fed to a tape."""

import pytest

from natslab.playback.narration import narrate
from natslab.playback.player import Player
from natslab.playback.steps import MAX_STEPS, find_steps
from natslab.tape.event import Conn, Deliver, Drop, End, Pub, Recv, Server, Snap, Store, Sub
from natslab.tape.observations import Observation, merge_similar
from natslab.tape.observations.faults import SEVERED
from natslab.tape.observations.story import HEADLINE_AGE, MAX_OBSERVATIONS
from natslab.tape.observations.texts import CAUSES, KINDS
from natslab.tape.tape import Tape
from tests.kit.wording import mentions
from tests.views import acks_story
from tests.views.pictures import assert_legible, keyed, text_boxes


class Run(acks_story.Story):
    """Puts the events of ORDERS and its consumer billing, whose ack wait is 10 s, on a tape."""

    def __init__(self):
        self.tape = Tape()
        self.player = Player(self.tape, "acks")
        super().__init__(0, durable_name="billing")
        self.store("a", "a")

    def emit(self, event, ago=0.0):
        super().emit(event, ago)
        self.tape.append(event)

    def snap(self, what, **data):
        self.emit(Snap(what=what, data={"stream": "ORDERS", "consumer": "billing", **data}))

    def kill(self):
        self.emit(Conn(client="w1", state="closed", why=SEVERED))

    def fetch_nothing(self, client="w2", **fields):
        self.snap("empty fetch", **{"client": client, "code": 408, "error": "", "waited": 0, **fields})

    def work(self, seqs):
        for seq in seqs:
            self.store("a", first=seq)
            self.deliver(seq, client="w2")
            self.answer("ack", seq, client="w2")

    def story(self, view="acks"):
        return Player(self.tape, view).story(self.tape.head)

    @property
    def last(self):
        return self.story().observations[-1]


@pytest.fixture
def run():
    run = Run()
    yield run
    run.tape.close()


def caption(player, n):
    """Return the text that is really drawn above the simple picture."""
    scene = player.scene(n, mode="paused", detail=False)
    assert_legible(scene)
    return " ".join(box.text.strip() for box in text_boxes(scene) if box.key.startswith(("sentence", "note")))


def test_every_text_can_be_filled_and_names_are_no_templates():
    name = "{who}[x|y]"
    for kind in KINDS:
        assert "{" not in Observation(kind).sentence
    for reason in CAUSES:
        assert "{" not in Observation("acked", reason=reason).cause
    assert name in Observation("killed", actors={name: 1}).sentence


@pytest.mark.parametrize(
    ("between", "seconds", "reason"),
    [
        (lambda run: None, 10, "expired"),
        (lambda run: None, 1, ""),
        (lambda run: (run.wait(9), run.answer("wpi", 1)), 2, ""),
        (lambda run: run.answer("nak", 1), 10, "nak"),
        (lambda run: (run.answer("expired", 1), run.answer("ack", 1)), 0, "ack too late"),
        (Run.kill, 10, "holder gone"),
        (lambda run: run.snap("program", client="w1", state="frozen"), 10, "holder frozen"),
    ],
)
def test_redelivery_has_a_cause_only_if_the_tape_shows_it(run, between, seconds, reason):
    run.deliver(1)
    between(run)
    run.wait(seconds)
    run.deliver(1, client="w2")
    assert (run.last.kind, run.last.reason, run.last.others) == ("redelivered", reason, ("w1",))


@pytest.mark.parametrize(
    ("before", "reason"),
    [
        (lambda run: None, ""),
        (lambda run: run.report(paused=True), "paused"),
        (lambda run: (run.add("billing", max_ack_pending=1), run.deliver(1, pending=1)), "max_ack_pending"),
        (
            lambda run: (run.snap("advisory", type="consumer_group_pinned"), run.deliver(1, pending=1)),
            "pinned",
        ),
        (lambda run: run.deliver(1, 2), "all held"),
        (lambda run: (run.deliver(1, 2), run.kill()), "abandoned"),
        (lambda run: (run.deliver(1, 2), run.answer("ack", 1, 2)), "nothing pending"),
    ],
)
def test_why_a_fetch_is_empty(run, before, reason):
    before(run)
    run.fetch_nothing()
    assert (run.last.kind, run.last.reason) == ("empty fetch", reason)


def test_end_of_a_partial_batch_is_no_empty_fetch(run):
    run.deliver(1, 2)
    run.fetch_nothing("w1", waited=1)
    assert run.last.kind == "delivered"


def test_duplicate_work_is_the_headline_until_it_is_old(run):
    run.deliver(1)
    run.wait(10)
    run.deliver(1, client="w2")
    marks = keyed(run.player.scene(detail=False))
    assert all(f"worker/ORDERS/billing/{name}/holding/1" in marks for name in ("w1", "w2"))
    run.answer("ack", 1, attempt=1)
    assert run.last.kind == "late ack"
    run.answer("ack", 1, client="w2")
    twice = run.last
    run.work([3])
    assert twice.kind == "acked again" and run.player.describe()[0] == twice.sentence
    run.wait(HEADLINE_AGE)
    run.work([4])
    assert run.story().find_headline() is None


def test_first_round_of_a_repeating_problem_is_told_in_order(run):
    for seq in range(3, 13):
        run.store("a", first=seq)
        run.deliver(seq)
        run.wait(10)
        run.deliver(seq, client="w2")
        run.answer("ack", seq, attempt=1)
        run.answer("ack", seq, client="w2")
    first = [each.sentence for each in run.story().observations if each.consumer and each.seqs == [(3, 3)]]
    captions = [text for step in find_steps(run.player, run.tape.head) for text in step.n.sentences]
    assert [text for text in captions if text in first] == first != []


def test_repeated_ack_of_one_delivery_is_no_duplicate_work(run):
    run.deliver(1)
    run.answer("ack", 1, 1)
    assert [each.kind for each in run.story().observations[-2:]] == ["delivered", "acked"]


def test_new_consumer_repeats_acked_messages(run):
    for name in ("first", "second"):
        run.add(name)
        run.deliver(1, name=name)
        run.answer("ack", 1, name=name)
    assert run.story().find_headline().reason == "ephemeral"
    run.deliver(1, client="another application")
    assert run.last.kind == "delivered"


def test_crash_survives_a_long_run_with_its_cause(run):
    run.deliver(1, 2)
    run.answer("ack", 1)
    run.kill()
    crash = run.last
    assert crash.seqs == [(2, 2)]
    assert keyed(run.player.scene(detail=False))["worker/ORDERS/billing/w1"].state["state"] == "killed"
    run.work(range(3, 203))
    observations = run.story().observations
    assert len(observations) <= MAX_OBSERVATIONS
    assert [o.actors for o in merge_similar(observations) if o.kind == "acked"] == [{"w1": 1, "w2": 200}]
    for i in range(40):
        run.add(f"reader{i}")
    crash.qualified = 1
    before, *steps = find_steps(run.player, run.tape.head)
    assert len(steps) <= MAX_STEPS and before.n.remark
    assert any(f"{crash.sentence} {crash.cause}" in caption(run.player, step.n) for step in steps)


def test_picture_begins_a_new_experiment(run):
    run.deliver(1)
    run.kill()
    run.tape.pictures.append(run.tape.head)
    run.deliver(2, client="w2")
    before, delivery = find_steps(run.player, run.tape.head)
    assert "w1" in run.player.headline(run.tape.pictures[0])
    assert "w1" not in caption(run.player, before.n) + run.player.headline(run.tape.head)
    assert "w2" in caption(run.player, delivery.n)


def test_fault_that_has_ended_is_no_headline(run):
    run.emit(Server(name="n1", state="frozen"))
    assert run.story().find_headline().kind == "server frozen"
    run.emit(Server(name="n1", state="up"))
    assert run.story().find_headline() is None


def test_removal_is_blamed_on_the_limit_that_was_lowered_for_a_moment(run):
    for limit in (1, 5):
        run.stream(2, max_msgs=limit)
    assert mentions(run.last.sentence, "max_msgs", 1, 5)
    run.emit(Drop(stream="ORDERS", seq=1, why="max_msgs"))
    assert mentions(run.last.cause, 1) and not mentions(run.last.cause, 5)


@pytest.mark.parametrize("is_announced", [True, False])
def test_restore_names_the_messages_that_the_backup_lacks(run, is_announced):
    if is_announced:
        run.snap("advisory", type="stream_action", action="delete", consumer="")
    run.snap("advisory", type="restore_create", consumer="")
    run.stream(1)
    assert (run.last.kind, run.last.seqs) == ("restored", [(2, 2)])


def test_message_after_a_restore_is_no_part_of_the_backup(run):
    run.snap("advisory", type="restore_create", consumer="")
    run.emit(Store(stream="ORDERS", seq=2, client="shop"))
    run.stream(2)
    assert (run.last.kind, run.last.seqs) == ("restored", [(2, 2)])


def test_stale_read_and_lost_update(run):
    key = {"stream": "KV_B", "subject": "$KV.B.k"}
    for seq in (1, 2):
        run.emit(Store(seq=seq, client="ann", **key))
        run.wait(1)
        run.snap("kv read", client="bob", revision=1, waited=0, **key)
    run.emit(Store(seq=3, client="bob", **key))
    kinds = [each.kind for each in run.story("kv").observations if each.kind != "written"]
    assert kinds == ["read", "stale read", "overwritten"]


@pytest.mark.parametrize(("key", "count"), [("k", "60 more times"), ("other", "60 times")])
def test_count_that_continues_an_earlier_step_is_not_given_as_a_total(key, count):
    parts = [("written", "k", 40, 1), ("overwritten", "k", 1, 6), ("written", key, 60, 1)]
    common = {"stream": "KV_B", "payloads": ("1",), "final": "9"}
    story = [
        Observation(kind, subjects=(subject,), count=times, significance=rank, first=n, n=n, **common)
        for n, (kind, subject, times, rank) in enumerate(parts, 1)
    ]
    (first, _, last), _ = narrate(story, [], MAX_STEPS, lambda n: n)
    assert "40 times" in first.sentences[0]
    assert count in last.sentences[0]


def test_filtered_sequence_marks_a_revoked_token(run):
    run.emit(Snap(what="token revoked"))
    run.emit(Sub(client="bank", sid=1, subject="pay"))
    run.emit(Pub(id="c/1/1", client="shop", subject="pay"))
    scene = Player(run.tape, "sequence", ("pay",)).scene(run.tape.head, detail=False)
    assert "token revoked" in str(keyed(scene))


def test_sequence_marks_a_timeout_that_later_traffic_would_hide(run):
    run.emit(Sub(client="bank", sid=1, subject="pay"))
    run.emit(Pub(id="c/1/1", client="shop", subject="pay", reply="_INBOX.1", timeout=1))
    run.emit(Recv(id="c/1/1", client="bank", sid=1, subject="pay"))
    run.emit(timeout := End(id="c/1/1", of="request", outcome="timeout"))
    player = Player(run.tape, "sequence")
    assert f"step/{timeout.n - 3}/note" in player.table().keys
    run.work(range(3, 30))
    assert {"difference/stripe", f"step/{timeout.n}/note"} <= keyed(player.scene(detail=False)).keys()
    assert mentions(caption(player, None), "shop", "pay", "bank")


def test_size_is_unknown_until_it_is_reported(run):
    player = Player(run.tape, "stream")
    assert not player.at().streams["ORDERS"].record.is_report_current
    run.stream(2)
    assert player.at().streams["ORDERS"].record.is_report_current


def test_damaged_reports_are_ignored(run):
    before = run.story().observations
    for what in ("empty fetch", "api error", "kv read", "program"):
        run.emit(Snap(what=what, data={"client": 1}))
    assert run.story().observations == before


def test_overlapping_events_share_a_step_with_the_cause_first():
    ack = Observation("acked", "S", "c", {"w": 1}, [(1, 1)], significance=1, first=2, n=2)
    deliveries = Observation("delivered", "S", "c", {"w": 2}, [(1, 2)], 2, significance=1, first=1, n=3)
    (step,), _ = narrate([ack, deliveries], [], MAX_STEPS, lambda n: n)
    assert (step.first, step.n, step.sentences) == (1, 3, (deliveries.sentence, ack.sentence))


def test_push_consumer_delivers_to_each_of_its_subscribers(run):
    for client in ("a", "a", "b"):
        run.emit(Deliver(stream="ORDERS", consumer="billing", seq=1, cseq=1, client=client))
    assert [each.actors for each in run.story().observations if each.kind == "delivered"] == [
        {"a": 1},
        {"b": 1},
    ]


@pytest.mark.parametrize(("why", "reason"), [("no servers available for connection", "gave up"), ("", "")])
def test_client_that_stops_reconnecting_has_a_cause_only_if_it_ran_out_of_attempts(run, why, reason):
    run.emit(Conn(client="till", state="lost"))
    run.emit(Conn(client="till", state="closed", why=why))
    last = run.story("events").observations[-1]
    assert (last.kind, last.reason) == ("stayed away", reason)


def told(kind, last, position, span, **fields):
    """Return an observation of messages 1 to `last` that ends at `position`, and overlaps `span` events."""
    consumer = "c" * (kind in ("delivered", "acked"))
    fields |= {"significance": 1, "first": position - span, "n": position}
    return Observation(kind, "S", consumer, {"w": last}, [(1, last)], last, **fields)


def test_acks_between_deliveries_are_not_told_as_if_they_followed_them():
    deliveries, acks = told("delivered", 6, 10, 9), told("acked", 5, 12, 9)
    (step,), _ = narrate([deliveries, acks], [], MAX_STEPS, lambda n: n)
    assert step.sentences[0] == deliveries.sentence
    assert step.sentences[1] != acks.sentence and step.sentences[1].endswith(acks.sentence)


def test_a_busy_queue_tells_no_removal_before_its_message_is_stored(run):
    run.tape = tape = Tape()
    run.emit(Snap(what="stream", data={"name": "ORDERS", "config": {"retention": "workqueue"}, "state": {}}))
    run.add("billing")
    for seq in range(3, 60):
        run.store("a", first=seq)
        if seq == 40:
            run.emit(Store(stream="ORDERS", seq=0, subject="a", client="shop", code=10077, error="full"))
        run.deliver(seq - 1, client=f"w{seq % 3}")
        if seq > 3:
            run.answer("ack", seq - 2, client=f"w{(seq - 1) % 3}")
            run.emit(Drop(stream="ORDERS", seq=seq - 2, why="acked"))
    text = " ".join(
        line for step in find_steps(Player(tape, "stream"), tape.head) for line in step.n.sentences
    )
    assert text.index(" stored ") < text.index(" removed ")


def test_routing_does_not_deny_a_subscription_that_it_hides(run):
    run.emit(Sub(client="audit", sid=1, subject="$JS.EVENT.>"))
    assert "$JS.EVENT.>" in Player(run.tape, "routing").describe()[0]
