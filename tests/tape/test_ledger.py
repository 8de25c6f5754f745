"""The ledger and its readers, from hand-written events."""

import copy
import random
from contextlib import closing

import pytest

from natslab.playback.player import Player
from natslab.sources.consumer_file import decode
from natslab.tape.event import Server, Snap, Store
from natslab.tape.ledger.records import MIN_TRACKED
from natslab.tape.observations import observe
from natslab.tape.observations.context import Context
from natslab.tape.reports import decode_report
from natslab.tape.tape import Tape
from natslab.views import acks, deadletters, kv, queue, routing, stream
from natslab.views.stream.jobs import find_wait
from natslab.why.answers import ask
from natslab.why.history import History
from tests.views import acks_story


class Story(acks_story.Story):
    """A story that keeps its events for the other readers."""

    def __init__(self, *args, **options):
        self.events = []
        super().__init__(*args, **options)

    def emit(self, event, ago=0.0):
        self.events.append(event)
        event.n = len(self.events)
        super().emit(event, ago)

    def reset(self, seq):
        self.deliveries.clear()
        self.attempts.clear()
        self.emit(Snap(what="reset", data={"stream": "ORDERS", "consumer": "billing", "seq": seq}))

    def read(self, view):
        state = view.start(())
        for event in self.events:
            view.fold(state, event)
        return state

    @property
    def reader(self):
        return self.read(stream).streams["ORDERS"].readers["billing"]

    @property
    def letters(self):
        return [letter.seq for letter in self.read(deadletters).letters.values()]

    @property
    def observations(self):
        context = Context()
        return [each for event in self.events for each in observe(context, event)]

    @property
    def life(self):
        return self.read_tape(History).lives["ORDERS"]["billing"]

    def read_tape(self, reader, *args):
        with closing(Tape()) as tape:
            for event in self.events:
                tape.append(event)
            return reader(tape, *args)


@pytest.mark.parametrize(("has_crashed", "ago", "delivered"), [(True, 0, 3), (True, 0.1, 5), (False, 0, 5)])
def test_a_current_report_after_a_crash_rolls_a_busy_consumer_back(has_crashed, ago, delivered):
    story = Story()
    story.deliver(1, 2, 3, 4, 5)
    story.answer("ack", 1, 2, 3, 4, 5)
    for state in ("down", "up") if has_crashed else ():
        story.emit(Server(name="n1", state=state))
    story.wait(0.2)
    story.deliver(3, cseq=3, attempt=1)
    story.report(3, 3, ago=ago)
    assert (story.billing.delivered, story.reader.delivered) == (delivered, delivered)
    assert story.totals.stored == 9 - delivered


def test_resets_without_a_delivery_between_them():
    story = Story()
    story.deliver(1)
    story.reset(6)
    story.report(1, 1, dseq=0, dfloor=0)
    assert (story.billing.floor, story.reader.floor, story.totals.stored) == (1, 1, 8)


def test_a_reset_that_the_state_file_shows_first():
    story = Story()
    story.deliver(1)
    story.answer("term", 1)
    story.wait(1)
    story.file(0, 0)
    assert not story.letters
    story.reset(1)
    assert story.billing.resumes == 1


def test_a_reset_revives_only_stored_dead_letters_from_its_sequence_on():
    story = Story()
    story.deliver(1, 2, 3)
    story.answer("term", 1, 2, 3)
    story.drop("deleted", 3)
    assert story.life.list_seqs("term") == {1, 2, 3}
    story.reset(2)
    assert (story.letters, story.life.list_seqs("term")) == ([1, 3], set())


@pytest.mark.parametrize("actions", [["delete", "create"], ["create"]])
def test_a_recreated_consumer_has_no_acks(actions):
    story = Story()
    story.deliver(1)
    story.answer("ack", 1)
    story.report()
    for action in actions:
        story.advisory("consumer", action)
    story.deliver(1, cseq=1, attempt=1)
    assert not story.reader.settled(1)
    story.answer("term", 1, attempt=1)
    assert (story.letters, story.life.list_seqs("ack")) == ([1], set())


def test_a_cumulative_ack_covers_earlier_messages_for_every_reader():
    story = Story(ack_policy="all")
    story.deliver(1, 2, 3)
    story.answer("ack", 2)
    story.answer("term", 1)
    assert [story.reader.settled(seq) for seq in (1, 2, 3)] == [True, True, False]
    assert (story.letters, story.life.list_seqs("ack", "covered")) == ([], {1, 2})


def test_a_wider_filter_does_not_bring_skipped_messages_back():
    story = Story(4, filter_subject="a")
    story.store("b", "a", "b", "b")
    story.deliver(2)
    story.answer("ack", 2)
    story.configs["billing"] = {"filter_subject": "*"}
    story.report(2, 2, dseq=1, num_pending=1)
    assert story.statuses(1, 2, 3, 4) == ["", "acked", "", "stored"]
    assert (story.totals.acked, story.totals.stored) == (1, 1)
    story.report(2, 2, dseq=1, num_pending=2)  # the server's count has the last word
    assert story.totals.stored == 2
    story.reset(1)
    assert story.totals.stored == 4


def widen_filter():
    """Return a story whose consumer has acked message 1 and skipped 2, and now wants every subject."""
    story = Story(2, filter_subject="a")
    story.store("a", "b")
    story.deliver(1)
    story.answer("ack", 1)
    story.configs["billing"] = {"filter_subject": "*"}
    return story


def test_a_report_that_overtakes_a_stored_message_does_not_bring_a_skipped_one_back():
    story = widen_filter()
    story.report(1, 1, num_pending=0)
    story.report(1, 1, num_pending=1)
    story.store("a", first=3)
    assert story.statuses(2, 3) == ["", "stored"] and story.totals.stored == 1


def test_a_later_message_does_not_bring_back_the_estimate_of_an_outdated_report():
    story = widen_filter()
    story.store("a", first=3)
    story.report(1, 1, num_pending=0)
    story.wait(5)
    story.report(1, 1, num_pending=1)
    story.wait(5)
    story.store("a", first=4)
    assert story.statuses(2, 3, 4) == ["", "stored", "stored"] and story.totals.stored == 2


def test_an_evicted_message_that_the_server_lists_as_pending_for_a_while_is_never_shown_as_acked():
    story = Story(2, stream={"retention": "workqueue"})
    story.deliver(1)
    story.drop("max_msgs_per_subject", 1)
    story.wait(5)
    story.file(0, 1, [1])
    assert story.cells == {1: "flight"}
    story.wait(5)
    story.file(1, 1)
    assert story.cells == {1: "removed"}


def test_the_servers_counts_stand_in_for_events_that_were_not_seen():
    story = Story(stream={"storage": "memory"})
    story.report(0, 4, 2, num_pending=3)
    assert (story.reader.out, story.reader.due) == (2, 3)
    story.store("a", first=10)
    story.stream(10, deleted=3, storage="memory")
    assert story.reader.due == 3


def test_a_pending_delivery_below_the_state_files_floor():
    minus_two = bytes([0xFE, *[0xFF] * 8, 1])
    assert decode(bytes([22, 2, 3, 0, 3, 3, 1, 0, 1, *minus_two, 0, 0])).pending == {1: (1, 0)}


@pytest.mark.parametrize(
    ("what", "data"), [("advisory", {"stream": [1]}), ("reset", {}), ("advisory", {"\ud800": 1, "type": 1})]
)
def test_a_malformed_report_changes_nothing(what, data):
    story = Story()
    story.emit(Snap(what=what, data=data))
    assert decode_report(story.events[-1]) is None
    assert story.reader.due == 9


@pytest.mark.parametrize(("pending", "state"), [(1, "nak"), (0, "acked")])
def test_the_ack_floor_proves_no_ack_while_the_server_counts_it_as_pending(pending, state):
    story = Story(3, ack_policy="all")
    story.deliver(1, 2, 3)
    story.answer("nak", 1)
    story.drop("purged", 2, 3)
    story.report(3, 3, pending)
    assert story.cells == {1: state, 2: "removed", 3: "removed"}
    story.file(3, 3)
    story.answer("ack", 1)
    assert story.cells[1] == state


def test_an_older_report_does_not_take_back_an_ack_of_the_state_file():
    story = Story(3)
    story.drop("deleted", 3)
    story.deliver(1, 2)
    story.report(0, 2, 2)
    story.file(1, 2, [2])
    assert story.cells == {1: "acked", 2: "flight"}


@pytest.mark.parametrize(("subject", "state"), [("a", "removed"), ("b", "flight")])
def test_a_purge_spares_what_is_pending_outside_the_filter(subject, state):
    story = Story(0)
    story.store("a")
    story.deliver(1)
    story.configs["billing"]["filter_subject"] = subject
    story.report(0, 1, 1)
    story.drop("purged", 1)
    assert story.cells == {1: state}


def test_a_view_that_draws_no_history_keeps_little_of_it():
    story = Story(400)
    story.deliver(*range(1, 301))
    story.answer("ack", *range(101, 301))
    story.deliver(301)
    record = story.read(routing).ledger.find("ORDERS", "billing")
    assert (record.waiting, len(story.cells)) == (101, 301)
    assert len(record.cells) <= record.waiting + MIN_TRACKED


def test_after_a_reset_earlier_receipts_do_not_hide_an_unseen_client():
    story = Story()
    story.deliver(1, 2, 3)
    story.reset(1)
    story.report(0, 2, 2)
    assert story.read(queue).consumers.by_key["ORDERS/billing"].unattributed == 2


@pytest.mark.parametrize(("is_reset_first", "reason"), [(False, "reset"), (True, "")])
def test_only_a_reset_after_its_ack_explains_a_repeat(is_reset_first, reason):
    story = Story()
    story.deliver(1)
    if is_reset_first:
        story.reset(1)
        story.deliver(1)
    story.answer("ack", 1)
    if not is_reset_first:
        story.reset(1)
    story.deliver(1, attempt=1)
    assert (story.observations[-1].seqs, story.observations[-1].reason) == ([(1, 1)], reason)


def test_a_cumulative_term_leaves_nothing_to_expire():
    story = Story(ack_policy="all")
    story.deliver(1, 2)
    story.answer("term", 2)
    story.answer("expired", 1)
    assert story.observations[-1].kind == "terminated"


def test_a_backlog_is_unknown_while_a_filter_meets_unknown_subjects():
    story = Story(0, filter_subject="a")
    story.store("a", "b")
    assert story.state.ledger.find_undelivered(story.billing) == 1
    story.store("", first=5, count=3)
    assert story.state.ledger.find_undelivered(story.billing) is None


def test_a_copied_stream_state_keeps_its_consumers():
    with closing(Tape()) as tape:
        for event in Story().events:
            tape.append(event)
        state = Player(tape, "stream").at()
    assert state.streams["ORDERS"].readers["billing"].due == 9
    stream.fold(state, Store(stream="ORDERS", seq=10, t=1))
    assert state.streams["ORDERS"].readers["billing"].due == 10


def test_forged_reports_break_no_reader():
    limits = {"max_msgs": 5, "max_age": 10**9, "max_msg_size": 9, "duplicate_window": 1, "discard": "new"}
    origin = {"name": "A", "opt_start_seq": 2, "filter_subject": "a"}
    settings = {"backoff": [10**9], "filter_subject": "a", "max_ack_pending": 1, "inactive_threshold": 1}
    story = Story(0, stream={"subjects": ["a"], "mirror": origin, **limits}, **settings)
    story.store("a", "a")
    story.deliver(1, 1)
    story.drop("deleted", 2)
    story.stream(2, max_msgs=1)
    story.advisory("consumer", "delete")
    audit = {"type": "api_audit", "subject": "$JS.API.STREAM.MSG.DELETE.ORDERS", "request": {"seq": 1}}
    story.emit(Snap(what="advisory", data=audit))
    dice, original = random.Random(0), story.events
    for _ in range(1000):
        story.events = copy.deepcopy(original)
        data = dice.choice([event.data for event in story.events if isinstance(event, Snap)])
        while isinstance(
            data[key := dice.choice([*data, *(["config"] * 5 if "config" in data else [])])], dict
        ):
            data = data[key]
        data[key] = dice.choice([None, -1, 2**63, 1.5, "", "x", [], [None], {"name": 1}, True])
        assert all(each.sentence for each in story.observations if each.kind != "actor")
        for view in (stream, deadletters, queue, kv):
            story.read(view)


def test_a_stream_ignores_the_consumers_of_another():
    story = Story(1)
    story.deliver(1)
    story.stream(0, name="JOBS", retention="workqueue")
    story.emit(Store(stream="JOBS", seq=1, subject="job"))
    jobs = story.read(stream).streams["JOBS"]
    assert (jobs.readers, find_wait(jobs, jobs.slots[1])) == ({}, "consumer")


def test_a_removal_without_sequences_explains_what_a_report_showed_first():
    story = Story(0, consumer="")
    story.store("a")
    story.stream(1, first=2)
    story.drop("no interest", 0)
    assert story.read(stream).streams["ORDERS"].removed == {1: "no interest"}


def test_the_answer_to_a_redelivery_that_crossed_a_term_is_observed():
    story = Story()
    story.deliver(1)
    story.answer("expired", 1)
    story.answer("term", 1, 1)
    story.deliver(1)
    story.answer("nak", 1)
    assert [each.kind for each in story.observations[-4:]] == [
        "ack wait expired",
        "terminated",
        "redelivered",
        "nak",
    ]
    assert story.cells == {1: "terminated"}


@pytest.mark.parametrize(("error", "kind"), [("", "read"), ("no responders", "created")])
def test_a_failed_read_is_no_missing_value(error, kind):
    story = Story()
    read = {"client": "app", "stream": "KV_B", "subject": "$KV.B.k", "revision": 0, "error": error}
    story.emit(Snap(what="kv read", data=read))
    assert story.observations[-1].kind == kind


@pytest.mark.parametrize("others", [(), ("audit",)])
def test_a_term_and_a_crash_name_their_consumer_if_there_are_several(others):
    story = Story()
    for name in others:
        story.add(name)
        story.deliver(1, name=name)
    story.deliver(1, 2)
    story.answer("term", 1)
    story.emit(Snap(what="program", data={"client": "w1", "state": "exited", "code": 1}))
    term, crash = [each for each in story.observations if each.consumer == "billing"][-2:]
    assert ("billing" in term.cause) == ("billing" in crash.sentence) == bool(others)


@pytest.mark.parametrize("is_reported", [False, True])
def test_an_update_that_is_announced_as_a_creation_keeps_the_history(is_reported):
    story = Story()
    story.deliver(1)
    story.answer("term", 1)
    if is_reported:
        story.report(1, 1)
    story.advisory("consumer", "create")
    assert (story.letters, story.reader.delivered) == ([1], 1)


@pytest.mark.parametrize(
    ("config", "letters"),
    [
        ({}, []),
        ({"deliver_policy": "by_start_sequence", "opt_start_seq": 2}, [1]),
        ({"filter_subject": "b"}, [1]),
    ],
)
def test_a_dead_letter_stays_if_the_next_consumer_skips_it(config, letters):
    story = Story()
    story.deliver(1, subject="a")
    story.advisory("consumer", "delete")
    story.answer("term", 1, source="acks")
    story.add("billing", **config)
    assert story.letters == letters
    story.deliver(1, attempt=1)
    assert not story.letters


def test_forgotten_acks_above_the_floor_stay_settled():
    story = Story(700)
    story.deliver(1)
    for seq in range(2, 600):
        story.deliver(seq)
        story.answer("ack", seq)
    reader = story.reader
    assert (2 in reader.hands, [reader.settled(seq) for seq in (1, 2, 600)]) == (False, [False, True, False])


def test_idle_consumers_take_no_room_from_a_busy_one():
    story = Story(100)
    for i in range(100):
        story.add(f"idle{i}")
    story.deliver(*range(1, 101))
    assert story.billing.waiting == 100


def test_a_nak_of_a_counted_message_leaves_it_pending():
    story = Story(60)
    story.state.ledger.capacity = 0
    story.deliver(*range(1, 61))
    story.answer("nak", 60)
    assert (story.billing.waiting, story.billing.pending) == (MIN_TRACKED, 60)


def test_a_purge_after_a_restart_and_before_any_report():
    story = Story(consumer="")
    story.deliver(1, 2)
    story.emit(Server(name="n1", state="up"))
    story.drop("purged", 2)
    assert story.billing.pending == 2


@pytest.mark.parametrize(("limit", "topic"), [(1, "max_deliver"), (2, "nak")])
def test_a_nak_of_the_last_delivery_promises_no_other(limit, topic):
    story = Story(0, max_deliver=limit)
    story.add("audit")
    story.store("a")
    story.deliver(1)
    story.answer("nak", 1, delay=5)
    assert [each.topic for each in story.read_tape(ask, "billing").items if each.topic] == [topic]
    assert ("redeliver" in f"{acks.table(story.state)} {acks.describe(story.state)}") == (topic == "nak")


def test_why_names_what_a_wider_filter_has_left_behind():
    story = Story(0, filter_subject="b")
    story.store("a", "b")
    story.deliver(2)
    story.configs["billing"] = {"filter_subject": "*"}
    story.report(2, 2, dseq=1)
    assert "filter" in [each.topic for each in story.read_tape(ask, "billing").items]
