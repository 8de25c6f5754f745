"""A consumer's counts of outcomes do not depend on how many messages the ledger tracks, and guess no ack."""

import itertools
import random
from collections import Counter

import pytest

from natslab.playback.player import Player
from natslab.sources.announcements import Announcements
from natslab.tape.event import Server, Snap
from natslab.tape.ledger.outcomes import count_outcomes
from natslab.tape.ledger.records import MAX_CLIENTS
from natslab.tape.observations.story import merge_similar
from natslab.views import acks, flow, queue
from tests.tape.test_ledger import Story


def count(story, view=acks):
    ledger = story.read(view).ledger
    return count_outcomes(ledger, ledger.find("ORDERS", "billing"))


def announce(story, *terms, may_redeliver=False):
    data = {"terms": [[seq, 1, "bad"] for seq in terms], "may_redeliver": may_redeliver}
    story.emit(Snap(what="announced", data={"stream": "ORDERS", "consumer": "billing", **data}))


@pytest.mark.parametrize("batch", [10, 400])
def test_counts_survive_eviction_and_ranges(batch, monkeypatch):
    monkeypatch.setattr("natslab.views.acks.state.MAX_TRACKED", 60)
    story, dice, expected = Story(800, max_deliver=2), random.Random(batch), Counter()
    for first in range(1, 801, batch):
        story.deliver(*(seqs := range(first, first + batch)))
        for seq in dice.sample(seqs, batch):
            verb = dice.choice(["ack", "ack", "term", "exhausted"])
            if verb == "exhausted" or dice.random() < 0.2:
                story.answer("nak", seq)
                story.deliver(seq)
                expected["again"] += 1
            story.answer(verb, seq)
            expected[verb] += 1
    story.emit(Server(name="n1", state="down"))
    again, outcomes = expected["again"], (expected[verb] for verb in ("ack", "term", "exhausted"))
    assert {count(story, view) for view in (acks, flow, queue)} == {
        (800 + again, again, *outcomes, 0, 0, True)
    }


def test_cumulative_acks_count_messages_without_cells(monkeypatch):
    monkeypatch.setattr("natslab.views.acks.state.MAX_TRACKED", 60)
    story = Story(300, ack_policy="all")
    story.emit(Server(name="n1", state="up"))  # so that only observed acks count
    story.deliver(*range(1, 301))
    story.answer("ack", 200)
    story.answer("term", 290)
    totals = story.totals
    assert (totals.acked, totals.terminated, totals.ack_pending, totals.unknown) == (289, 1, 10, 0)


def test_messages_discarded_before_their_delivery_have_no_outcome():
    story = Story(8, stream={"retention": "workqueue"})
    story.drop("max_msgs", 1, 6)
    story.deliver(7, 8)
    story.answer("ack", 7, 8)
    story.report(8, 8, dseq=2, dfloor=2)
    assert (story.totals.acked, story.totals.unknown, story.statuses(6, 7)) == (2, 0, ["", "acked"])


def test_acks_of_a_fast_consumer_are_what_its_terms_leave():
    story = Story(9_000)
    announce(story, 5, 8_000)
    story.file(8_990, 9_000, range(8_991, 9_001), singly=False)
    assert count(story) == count(story, queue) == (9_000, 0, 8_988, 2, 0, 0, 0, True)
    assert story.letters == [5, 8_000]


def test_the_story_gives_no_total_of_what_a_fast_consumer_was_seen_to_do():
    story = Story(9_000)
    story.deliver(*range(1, 21))
    story.answer("term", *range(1, 21, 2))
    story.file(20, 20, singly=False)
    announce(story, 100)
    assert "at least" in story.read_tape(lambda tape: Player(tape, "acks").describe()[0])


def test_repeated_redeliveries_are_not_counted_as_messages():
    story = Story(999)
    for _ in range(3):
        story.deliver(*range(1, 999, 2))
    (again,) = (each for each in merge_similar(story.observations) if each.kind == "redelivered")
    assert "up to 998 messages" in again.sentence


@pytest.mark.parametrize(("may_redeliver", "expected"), [(False, (70, 0, True)), (True, (0, 70, False))])
def test_unseen_deliveries_through_a_filter_may_be_redeliveries(may_redeliver, expected):
    story = Story(100, filter_subject="a")
    announce(story, may_redeliver=may_redeliver)
    story.report(100, 100, dseq=70, dfloor=70)
    assert (story.totals.acked, story.totals.unknown, story.totals.is_exact) == expected


@pytest.mark.parametrize("is_report_first", [False, True])
def test_a_floor_that_a_purge_has_moved_is_no_ack(is_report_first):
    story = Story(100, max_deliver=1)
    story.file(0, 100, range(1, 101), singly=False)
    steps = [lambda: story.drop("purged", 1, 100), lambda: story.file(100, 100, singly=False)]
    for step in steps[:: -1 if is_report_first else 1]:
        step()
    assert (story.totals.acked, story.totals.removed, story.totals.unknown) == (0, 0, 100)
    assert story.statuses(1) == ["settled"]
    assert "no longer pending" in acks.describe(story.state)[0]


@pytest.mark.parametrize("fault", ["purge", "restart"])
def test_inferred_acks_stay_when_later_ones_cannot_be_inferred(fault):
    story = Story(100, max_deliver=1)
    story.report(60, 60)
    if fault == "purge":
        story.drop("purged", 1, 100)
    else:
        story.emit(Server(name="n1", state="up"))
    story.report(100, 100, dseq=70, dfloor=70)
    assert (story.totals.acked, story.totals.unknown) == (60, 10)


def test_counts_start_again_at_a_reset():
    story = Story()
    story.deliver(1, 2, 3)
    story.answer("ack", 1)
    story.reset(6)
    story.deliver(6)
    story.answer("term", 6)
    assert count(story) == (1, 0, 0, 1, 0, 0, 0, True)
    assert story.statuses(1, 2, 5) == ["acked", "", ""]


def test_pending_acks_of_an_unobserved_client_in_memory_are_the_servers():
    story = Story(9_000, stream={"storage": "memory"})
    story.report(0, 8_000, 7_000)
    story.deliver(10, cseq=10)
    story.answer("ack", 10)
    assert story.totals.ack_pending == 6_999
    story.report(0, 8_000, 6_999)
    assert (story.totals.ack_pending, story.totals.acked) == (6_999, 1_001)


def test_the_backlog_is_the_servers_if_it_is_unknown_which_messages_have_left():
    story = Story(9, stream={"storage": "memory"})
    story.stream(9, deleted=4, storage="memory")
    story.report(3, 3, num_pending=3)
    assert story.totals.stored == 3


def test_the_simple_picture_begins_at_the_streams_first_sequence():
    story = Story(0, stream={"first_seq": 100})
    story.stream(101, first=100, first_seq=100)
    story.state.detail = False
    keys = [mark.key for mark in acks.draw(story.state).marks if mark.key.startswith("col/")]
    assert keys == ["col/ORDERS/100", "col/ORDERS/101"]


def test_more_clients_than_are_listed():
    story = Story(MAX_CLIENTS + 1)
    for seq in range(1, MAX_CLIENTS + 2):
        story.deliver(seq, client=f"w{seq}")
    assert len(story.billing.clients) == MAX_CLIENTS
    assert "at least 450 more" in acks.table(story.state).rows[0][4]


def test_expired_messages_are_not_blamed_on_the_start_position():
    story = Story(3)
    story.drop("max_age", 1, 3)
    story.report(3, 3, dseq=0, dfloor=0)
    assert "start position" not in " ".join(acks.describe(story.state))


@pytest.mark.parametrize(("seconds", "may_redeliver"), [(29, False), (31, True)])
def test_a_redelivery_is_possible_once_an_ack_wait_can_have_ended(seconds, may_redeliver):
    announcements, info = Announcements(), {"config": {"ack_wait": 30 * 10**9}}
    announcements.apply_report(info, 1_000, 1_000)
    announcements.apply_report(info | {"delivered": {"consumer_seq": 5}}, 1_000 + seconds, 1_000 + seconds)
    assert announcements.take_news(are_acks_missed=True) == {"terms": [], "may_redeliver": may_redeliver}
    assert announcements.take_news(are_acks_missed=True) is None


@pytest.mark.parametrize("order", itertools.permutations(range(3)))
def test_a_burst_in_memory_ends_with_the_servers_count_in_any_order(order):
    story = Story(900, stream={"storage": "memory"})
    story.deliver(*range(1, 201))
    story.report(0, 900, 900)
    names = {"stream": "ORDERS", "consumer": "billing"}
    steps = [
        lambda: announce(story, *range(1, 901, 3)),
        lambda: story.report(2, 900, 300),
        lambda: [story.emit(Snap(what="pending", data=names | {"singly": each})) for each in (False, True)],
    ]
    for i in order:
        steps[i]()
    assert (story.totals.ack_pending, story.totals.terminated, story.totals.acked) == (300, 300, 300)


@pytest.mark.parametrize("max_deliver", [-1, 1])
def test_a_delivery_to_a_client_that_had_just_left_is_no_further_message(max_deliver):
    story = Story(100, max_deliver=max_deliver)
    announce(story, may_redeliver=False)
    story.report(100, 100, dseq=103, dfloor=103)
    assert story.totals.acked == 100


def test_no_ack_is_inferred_in_an_account_whose_terms_are_not_observed():
    story = Story(5)
    data = {"stream": "ORDERS", "name": "billing", "watched": False}
    story.emit(Snap(what="consumer", place="n1", data=data))
    story.report(5, 5)
    assert (story.totals.acked, story.totals.unknown) == (0, 5)


def test_a_cumulative_ack_does_not_hide_a_message_that_the_state_file_shows_as_exhausted():
    story = Story(5, ack_policy="all", max_deliver=2)
    story.deliver(1)
    story.answer("ack", 1)
    story.file(1, 3, [3], {2: 2}, dseq=4)
    assert story.totals.exhausted == 1


def test_an_exhausted_message_is_not_said_to_remain_if_it_is_unknown_which_have_left():
    story = Story(5, max_deliver=1, stream={"storage": "memory"})
    story.deliver(1, 2, 3)
    story.answer("ack", 1, 3)
    story.answer("exhausted", 2)
    story.rest(3)
    assert "remains" in acks.describe(story.state)[0]
    story.stream(5, deleted=1, storage="memory")
    assert "remains" not in acks.describe(story.state)[0]


def test_a_gap_before_the_consumers_creation_is_no_acked_message():
    story = Story(10, consumer="", stream={"deleted": 2})
    story.add("billing")
    story.report(10, 10, dseq=11, dfloor=11)
    assert (story.totals.acked, story.totals.is_exact) == (0, False)


def test_a_delivery_that_two_sources_report_counts_once():
    story = Story(3)
    story.deliver(1, 2)
    story.deliver(2, cseq=2, attempt=1)
    story.report(2, 2, dseq=3, dfloor=3)
    assert (count(story).acked, count(story).redeliveries) == (2, 1)


def test_no_ack_is_inferred_from_before_the_first_report():
    story = Story(5, consumer="")
    story.configs["billing"] = {"max_deliver": 1}
    story.report(5, 5)
    assert (story.totals.acked, story.totals.unknown) == (0, 5)


def test_a_late_term_of_a_message_that_is_counted_already_changes_nothing(monkeypatch):
    monkeypatch.setattr("natslab.views.acks.state.MAX_TRACKED", 60)
    story = Story(200)
    for seq in range(1, 201):
        story.deliver(seq)
        story.answer("ack", seq)
    story.answer("term", 1)
    assert (story.totals.acked, story.totals.terminated) == (200, 0)


def test_a_push_consumer_can_always_have_redelivered():
    announcements = Announcements()
    announcements.apply_report({"config": {"ack_wait": 30 * 10**9, "deliver_subject": "push"}}, 1_000, 1_000)
    assert announcements.may_redeliver
