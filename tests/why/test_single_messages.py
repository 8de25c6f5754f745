"""What `why` says about one message: a marker, one that waits, and one that is delivered many times."""

import pytest

from natslab.tape.event import Ack, Deliver, Store
from natslab.tape.observations import Observation
from natslab.why.answers import ask
from natslab.why.repeats import unite_repeats
from tests.kit.wording import mentions
from tests.why.test_outcomes import consumer, find_answers, list_outcomes, read, record, store, stream

MARKER = {"Nats-Marker-Reason": "MaxAge"}


def deliver(seq, attempt=1, **fields):
    return Deliver(stream="S", consumer="c", seq=seq, cseq=seq + attempt - 1, attempt=attempt, **fields)


def test_counted_revision_is_no_put_and_becomes_a_marker_once():
    markers = (store("KV_B", 3, "$KV.B.k", MARKER) for _ in range(2))
    first = store("KV_B", 1, "$KV.B.k")
    counted = (Store(stream="KV_B", seq=seq) for seq in (2, 3))
    history = record(stream("KV_B", max_age=1), first, *counted, *markers, read(3))
    assert [o.kind for o in history.observations][1:] == ["written", "stored", "stored", "marker", "read"]
    assert list_outcomes(history, "read") == ["marker"]


def test_counted_revisions_are_not_taken_for_one_key():
    counted = (Store(stream="KV_B", seq=seq) for seq in (1, 2))
    assert not find_answers("key ttl", stream("KV_B", max_age=1), *counted)


@pytest.mark.parametrize(("seq", "is_held_back"), [(1, False), (2, True), (3, False)])
def test_message_that_max_ack_pending_holds_back(seq, is_held_back):
    events = [
        stream("S"),
        consumer(durable_name="c", max_ack_pending=1, ack_policy="explicit", filter_subject="s"),
    ]
    events += store("S", 1), store("S", 2), store("S", 3, "other"), deliver(1, client="w", pending=1)
    steps = record(*events, reader=lambda tape: ask(tape, "S", seq)).items
    assert any(step.topic == "max_ack_pending" for step in steps) == is_held_back


@pytest.mark.parametrize(("policy", "topics"), [("all", ["pending"]), ("last_per_subject", [])])
def test_message_that_a_consumer_may_skip_is_not_said_to_wait(policy, topics):
    report = consumer(durable_name="c", deliver_policy=policy, filter_subject="s")
    report.data["num_pending"] = 1
    steps = record(stream("S"), store("S", 1), store("S", 2), report, reader=lambda t: ask(t, "S", 1)).items
    assert [step.topic for step in steps[1:]] == topics


def test_message_is_found_by_its_id():
    events = (
        stream("S"),
        store("S", 1, headers={"Nats-Msg-Id": "x"}),
        store("S", 2, headers={"Nats-Msg-Id": "y"}),
    )
    (answer,) = record(*events, reader=lambda tape: ask(tape, "y")).items
    assert mentions(answer.sentence, 2)


def test_repeats_of_one_message_have_one_count_and_no_redundant_cause():
    causes = [(1, "expired"), (1, ""), (1, "ack too late"), (1, "nak"), (2, ""), (3, "ack too late")]
    repeats = [
        Observation("redelivered", "S", "c", seqs=[(seq, seq)], reason=reason, attempt=attempt)
        for attempt, (seq, reason) in enumerate(causes, 2)
    ]
    repeats.append(Observation("acked again", "S", "c", seqs=[(1, 1)], attempt=2))
    expected = [("expired", 5), ("nak", 5), ("", 6), ("ack too late", 7), ("", 5)]
    assert [(each.reason, each.attempt) for each in unite_repeats(repeats)] == expected


@pytest.mark.parametrize(("how", "reason"), [("observed", "ack lost"), ("inferred", "")])
def test_only_an_observed_delivery_shows_that_an_ack_was_lost(how, reason):
    ack = Ack(stream="S", consumer="c", seq=1, cseq=1, verb="ack")
    history = record(
        stream("S"), consumer(ack_policy="explicit"), store("S", 1), deliver(1), ack, deliver(1, 2, how=how)
    )
    assert [o.reason for o in history.observations if o.kind == "redelivered"] == [reason]


def test_earlier_attempt_that_is_inferred_late_is_not_unexplained():
    attempts = [deliver(1, attempt, how="inferred") for attempt in (1, 3, 2)]
    attempts[-1].cseq = 4  # so that the ledger takes it for a new delivery
    history = record(stream("S"), consumer(ack_policy="explicit"), store("S", 1), *attempts)
    assert list_outcomes(history, "delivery")[1:] == ["pending", "redelivered"]
