"""The ledger of a stream: which messages left it and why, from events and the server's counters."""

from __future__ import annotations

import time

import pytest

from natslab.sources import stream_ledger
from natslab.sources.stream_ledger import (
    MessageInfo,
    Purge,
    Removal,
    StreamLedger,
    exclude_sequences,
)
from natslab.tape.reports import ConsumerConfig, ConsumerReport, Sequences

NS = 1_000_000_000
HOUR = 3600.0


@pytest.fixture(autouse=True)
def _requests_stay_recent(monkeypatch):
    monkeypatch.setattr(stream_ledger, "RECENT", 60.0)


def ledger(subjects="aaa", *, blind=False, age=10.0, **config):
    """A stream with one message of 10 bytes for each letter in `subjects`, stored `age` seconds ago."""
    book = StreamLedger({"discard": "old", **config}, counters_only=blind)
    for seq, subject in enumerate(subjects, 1):
        book.add_message(seq, MessageInfo(subject, time.time() - age, 10))
    return book


def note_consumer(book, name, config, since, at=0.0, delivered=0):
    position = Sequences(delivered, delivered)
    book.note_consumer(ConsumerReport("S", name, False, ConsumerConfig(**config), position), since, at=at)


def report(messages, first, last):
    return {"messages": messages, "first_seq": first, "last_seq": last}


def reasons(gone):
    return {seq: entry.why for entry in gone for seq in range(entry.seq, entry.last + 1)}


def why_erased(book, *seqs):
    for seq in seqs:
        book.note_erased(seq)
    return reasons(book.settle())


def test_deletion_is_reported_even_without_a_file_record() -> None:
    book = ledger(retention="workqueue")
    book.note_delete(2)
    assert book.reconcile(report(2, 1, 3)) == []  # the file may still record it
    assert book.reconcile(report(2, 1, 3)) == [Removal(2, 2, 1, "deleted", "observed")]
    assert book.reconcile(report(2, 1, 3)) == []
    assert book.is_settled(2, 3)


@pytest.mark.parametrize(
    ("config", "expected"),
    [
        ({"max_msgs": 3}, {1: "max_msgs"}),
        ({"max_bytes": 35}, {1: "max_bytes"}),
        ({"max_msgs_per_subject": 2}, {2: "max_msgs_per_subject"}),
        ({"max_msgs_per_subject": 2, "discard": "new"}, {2: "max_msgs_per_subject"}),
        ({"max_msgs_per_subject": 2, "discard": "new", "discard_new_per_subject": True}, {}),
        ({"max_msgs": 3, "discard": "new"}, {}),
    ],
)
def test_new_message_evicts_according_to_the_limits(config, expected):
    book = ledger("baa", **config)
    new = MessageInfo("a", time.time(), 10)
    assert reasons(book.add_message(4, new)) == expected
    assert book.add_message(4, new) == []
    assert (book.messages, book.bytes) == (4 - len(expected), 40 - 10 * len(expected))


def test_per_subject_limit_evicts_the_oldest_remaining():
    book = ledger("aaa", max_msgs_per_subject=3)
    for seq in (1, 3):
        assert why_erased(book, seq) == {seq: ""}
        assert reasons(book.add_message(seq + 10, MessageInfo("a", time.time()))) == {}
    assert reasons(book.add_message(20, MessageInfo("a", time.time()))) == {2: "max_msgs_per_subject"}


def test_old_messages_are_only_counted(monkeypatch):
    monkeypatch.setattr(stream_ledger, "MAX_TRACKED", 2)
    book = ledger("abc")
    assert (list(book.tracked), book.messages, book.bytes) == ([2, 3], 3, 20)


@pytest.mark.parametrize("limit", ["max_msgs", "max_bytes", "max_msgs_per_subject"])
def test_lowered_limit_has_its_own_removal_reason(limit):
    book = ledger()
    book.configure({"discard": "old", limit: 2})
    assert reasons(book.reconcile(report(2, 2, 3))) == {1: f"new {limit}"}


@pytest.mark.parametrize(
    ("known", "config", "why"),
    [
        (MessageInfo("a", 0.0, marker=True), {}, "marker"),
        (MessageInfo("a", 0.0, ttl=1), {}, "ttl"),
        (MessageInfo("a", 0.0), {"max_age": NS}, "max_age"),
        (MessageInfo("a", 0.0), {"retention": "workqueue"}, ""),
        (MessageInfo("a", 0.0), {"retention": "interest"}, ""),
        (MessageInfo("a", 0.0), {}, ""),
    ],
)
def test_removal_reason_of_an_erased_message(known, config, why):
    book = StreamLedger(config)
    book.add_message(1, known)
    assert why_erased(book, 1, 9) == {1: why}


def test_a_rollup_removes_its_subject():
    book = ledger("aba")
    book.note_rollup(3, "a")
    book.note_rollup(4, "c")
    assert why_erased(book, 1, 2) == {1: "rollup", 2: ""}


def test_an_unexplained_removal_waits_for_its_request():
    book = ledger()
    book.note_erased(2)
    book.note_missed(5)
    assert book.settle(HOUR) == [] and not book.is_settled(2, 5)
    book.note_purge(Purge(time.time(), "", 0, 3))
    assert book.settle(HOUR) == [
        Removal(2, 2, 1, "purged", "observed"),
        Removal(4, 5, 2, "purged", "observed"),
    ]


def test_a_purge_explains_no_more_than_it_removed():
    book = ledger("abab")
    book.note_purge(Purge(time.time(), "b", 0, 1))
    assert why_erased(book, 1, 2, 4) == {1: "", 2: "purged", 4: ""}


def test_requests_whose_body_was_not_seen_explain_removals():
    book = ledger(retention="workqueue")
    book.note_delete(0)
    assert why_erased(book, 1, 2) == {1: "deleted", 2: ""}
    book.note_purge(Purge(time.time(), "", 0, 1, unknown_scope=True))
    book.note_erased(3)
    assert book.settle() == [Removal(3, 3, 1, "purged", "inferred")]


def test_acks_and_deleted_consumers_explain_removals():
    book = ledger("aaaa", retention="interest")
    book.note_ack(1, "a", time.time() - 5, term=True)
    assert why_erased(book, 1) == {1: "terminated"}
    book.note_ack(3, "b", time.time() - 5, below=True)
    book.note_consumer_deleted("b", time.time())
    assert why_erased(book, 2, 4) == {2: "acked", 4: "consumer deleted"}
    book.note_consumer_deleted("c", time.time())
    assert why_erased(book, 3) == {3: "consumer deleted"}
    book.note_missed(5)
    assert reasons(book.settle()) == {5: ""}, "it may have gone with a consumer"


def test_acks_remove_nothing_from_a_limits_stream():
    book = ledger()
    book.note_ack(1, "a", time.time())
    assert why_erased(book, 1) == {1: ""}


def test_the_first_sequence_shows_what_a_limit_removed():
    assert reasons(ledger(blind=True, max_bytes=1000).reconcile(report(2, 2, 3))) == {1: "max_bytes"}
    book = ledger(max_bytes=1000, max_msgs=10)
    assert book.reconcile(report(2, 2, 3)) == [], "a request may still explain it"
    assert reasons(book.settle()) == {1: ""}


def test_without_files_the_counters_confirm_an_ack_at_once():
    book = ledger(blind=True, retention="workqueue")
    book.note_ack(2, "a", time.time())
    assert reasons(book.reconcile(report(2, 1, 3), HOUR)) == {2: "acked"}


def test_removed_blocks_show_which_messages_left():
    book = ledger()
    assert book.reconcile(report(2, 1, 3), 0, lambda: [range(2, 3)]) == []
    assert reasons(book.reconcile(report(2, 1, 3), 0, lambda: [range(2, 3)])) == {2: ""}


def test_counted_messages_are_removed_once_two_reports_agree():
    book = StreamLedger({"max_age": NS})
    book.add_count(100, 100)
    assert book.reconcile(report(60, 1, 100)) == []
    assert book.reconcile(report(60, 1, 100), HOUR) == []
    assert book.reconcile(report(60, 41, 100)) == [Removal(1, 40, 40, "max_age", "inferred")]
    assert book.reconcile(report(50, 41, 100)) == []
    assert book.reconcile(report(50, 41, 100)) == [Removal(0, 0, 10, "max_age", "inferred")]


def test_ledger_accepts_a_higher_count_from_the_server():
    book = ledger()
    for _ in range(2):
        assert book.reconcile(report(5, 1, 3)) == []
    assert book.is_settled(5, 3)


def test_a_message_that_was_gone_before_it_was_read_waits_for_its_ack():
    book = ledger("", retention="interest")
    book.note_missed(2)
    assert book.settle(HOUR) == []
    book.note_ack(1, "billing", time.time())
    assert reasons(book.settle()) == {1: "acked", 2: "no interest"}


def add(book, seq, subject="a"):
    """Store a message now, and return {removed sequence: (reason, cause)}."""
    removals = book.add_message(seq, MessageInfo(subject, time.time(), 10))
    return {removal.seq: (removal.why, cause) for removal, cause in book.split_by_cause(removals)}


def test_limit_is_not_blamed_when_there_was_room():
    book, earlier = ledger(max_msgs=3, retention="workqueue"), time.time() - 1
    book.note_delete(2, earlier)
    assert add(book, 4) == {2: ("deleted", (earlier, 0))}
    book.note_ack(3, "c", earlier)
    assert add(book, 5) == {3: ("acked", (earlier, 0))}
    book.note_ack(4, "c", earlier + HOUR)
    assert add(book, 6) == {1: ("max_msgs", (0, 6))}
    book.note_delete(4, earlier + HOUR)  # a late audit
    assert add(book, 7) == {4: ("deleted", (0, 7))}


def test_interest_stream_keeps_only_what_a_consumer_needs():
    book = ledger("aa", blind=True, max_msgs=2, retention="interest")
    for name in "cd":
        note_consumer(book, name, {"filter_subject": "a"}, 0)
    book.note_ack(2, "c", time.time() - 1)
    assert add(book, 3, "b") == {3: ("no interest", (0, 3))}
    assert add(book, 4) == {1: ("max_msgs", (0, 4))}


def test_unread_message_is_dated_by_the_purge_after_it():
    book, now = ledger("a"), time.time()
    for at in (now - 3, now - 1):
        book.note_purge(Purge(at, "", 0, 1))
    book.note_pub_ack(2, MessageInfo("a", now - 2))
    book.note_missed(3)
    assert [cause.at for _, cause in book.split_by_cause(book.settle())] == [now - 1, 0]


@pytest.mark.parametrize("limit", ["max_msgs", "max_msgs_per_subject"])
@pytest.mark.parametrize(("acked_at", "is_displaced"), [(0.25, False), (0.5, True)])
def test_messages_that_were_never_read_can_displace_an_older_one(limit, acked_at, is_displaced):
    book, start = ledger("a", retention="workqueue", **{limit: 2}), time.time() - 1
    book.note_delivery(1)
    for seq in 2, 3:
        book.note_pub_ack(seq, MessageInfo("a", start + seq / 10))
    book.note_ack(2, "c", start + acked_at)
    book.note_ack(3, "c", start + 0.6)
    book.note_missed(3)
    assert reasons(book.settle()) == {2: "acked", 3: "acked"}  # nothing shows yet that 1 has gone

    book.note_erased(1)
    [(removal, cause)] = book.split_by_cause(book.settle())
    assert (removal.why, cause.by) == ((limit, 3) if is_displaced else ("acked", 0))


@pytest.mark.parametrize(("discard", "displaced"), [("old", [1, 2]), ("new", [])])
def test_one_large_unread_message_can_displace_several(discard, displaced):
    book = ledger("aaa", retention="workqueue", max_bytes=30, discard=discard)
    book.note_pub_ack(4, MessageInfo("a", time.time() - 1, 20))
    book.note_missed(4)
    for seq in 1, 2, 3, 4:
        book.note_delivery(seq)
        book.note_erased(seq)
    assert [seq for seq, why in reasons(book.settle()).items() if why == "max_bytes"] == displaced


def test_limit_that_is_lowered_and_raised_between_two_polls_is_named():
    book, now = ledger(), time.time()
    book.note_update({"discard": "old", "max_msgs": 1}, now - 2)
    book.note_update({"discard": "old"}, now - 1)
    assert add(book, 4) == {1: ("new max_msgs", (now - 2, 0))}
    book.note_reported_config({"discard": "old", "max_msgs": 1}, now - 1.5)
    assert add(book, 5) == {} and list(book.tracked) == [3, 4, 5]


def test_unread_message_that_a_consumer_wanted_goes_with_that_consumer():
    book, now = ledger("", retention="interest"), time.time()
    note_consumer(book, "c", {"filter_subject": "a"}, 0)
    for seq, subject in enumerate("ab", 1):
        book.note_pub_ack(seq, MessageInfo(subject, now - 2))
    book.note_consumer_deleted("c", now - 1)
    book.note_missed(2)
    assert reasons(book.settle()) == {1: "consumer deleted", 2: "no interest"}


def test_sequences_that_were_reported_early_leave_a_range():
    whole, with_gaps = Removal(1, 5, 5, "acked", "inferred"), Removal(1, 9, 2, "purged", "observed")
    assert [each[:3] for each in exclude_sequences([whole, with_gaps], {1, 4})] == [
        (2, 3, 2),
        (5, 5, 1),
        (1, 9, 2),
    ]


def test_reports_that_lag_behind_a_draining_queue_invent_no_message():
    ledger = StreamLedger({"retention": "workqueue"})
    for seq in range(1, 4):
        ledger.add_message(seq, MessageInfo("jobs", 1.0))
    for seq in range(1, 4):
        ledger.note_erased(seq)
        ledger.settle()
        assert ledger.reconcile({"first_seq": seq, "last_seq": 3, "messages": 4 - seq}) == []
    assert ledger.messages == 0


@pytest.mark.parametrize(
    ("ttl", "after", "why"),
    [(0, 0.9, "max_msgs"), (0, 1.1, "max_age"), (0.5, 0.9, "ttl"), (-1, 2, "max_msgs")],
)
def test_no_limit_is_blamed_for_a_message_that_had_expired(ttl, after, why):
    book = StreamLedger({"discard": "old", "max_msgs": 1, "max_age": 10**9})
    book.add_message(1, MessageInfo("lock", 100, ttl=ttl))
    ((removal, cause),) = book.split_by_cause(book.add_message(2, MessageInfo("lock", 100 + after)))
    assert removal.why == why
    assert cause.by == 2 if why == "max_msgs" else 100 < cause.at < 100 + after


@pytest.mark.parametrize(("subject", "by"), [("key", 2), ("other", 0)])
def test_an_expired_message_leaves_together_with_its_marker(subject, by):
    book = StreamLedger({"discard": "old"})
    book.add_message(1, MessageInfo("key", 100, ttl=1))
    book.note_rollup(2, subject)
    book.add_message(2, MessageInfo(subject, 101, marker=True))
    book.note_erased(1)
    assert [(removal.why, cause.by) for removal, cause in book.split_by_cause(book.settle())] == [("ttl", by)]


def test_messages_that_a_filter_edit_removes_are_not_acked():
    book, edited = ledger("aa", retention="interest"), time.time() - 1
    note_consumer(book, "c", {}, 0)
    book.note_delivery(1)
    note_consumer(book, "c", {"filter_subject": "b"}, edited)
    note_consumer(book, "c", {}, 0, at=edited - 1, delivered=1)  # an outdated report
    book.note_erased(1)
    book.note_erased(2)
    ((removal, cause),) = book.split_by_cause(book.settle())
    assert (removal.number, removal.why, cause) == (2, "filter changed", (edited, 0))


@pytest.mark.parametrize("retention", ["workqueue", "interest"])
def test_unobserved_ack_needs_a_delivery(retention, monkeypatch):
    monkeypatch.setattr(stream_ledger, "REPORT_WAIT", HOUR)
    book = ledger("abaaa", retention=retention)
    book.note_reported_config(book.config, time.time() - 1)
    book.note_delivery(1)
    assert why_erased(book, 1, 2, 3, 4) == {1: "acked"}
    book.note_reported_config(book.config, time.time() + 1)
    note_consumer(book, "c", {"filter_subject": "a"}, 0, delivered=3)
    assert reasons(book.settle()) == {2: "", 3: "acked", 4: ""}


def test_deleted_consumer_explains_only_its_own_subjects():
    book = ledger("ab", retention="interest")
    note_consumer(book, "c", {"filter_subject": "a"}, 0)
    book.note_consumer_deleted("c", time.time())
    assert why_erased(book, 1, 2) == {1: "consumer deleted", 2: ""}


@pytest.mark.parametrize(
    ("limits", "why"),
    [
        ({"max_age": NS, "max_msgs": 60}, "max_msgs"),
        ({"max_msgs": 500, "max_bytes": 600}, "max_bytes"),
        ({"max_age": 9000 * NS, "max_bytes": 600}, "max_bytes"),
        ({"max_age": NS, "max_bytes": 600}, ""),
    ],
)
def test_counted_messages_are_attributed_only_to_a_limit_that_applies(limits, why):
    book = ledger("", **limits)
    book.created = time.time() - 10
    book.add_count(100, 100)
    book.reconcile(report(60, 41, 100))
    assert book.reconcile(report(60, 41, 100)) == [Removal(0, 0, 40, why, "inferred")]


def test_only_a_schedule_that_has_ended_counts_as_deleted():
    book = ledger("ab")
    book.note_schedule_end("a")
    assert why_erased(book, 1, 2) == {1: "deleted", 2: ""}


@pytest.mark.parametrize(("others", "undated"), [({}, "max_age"), ({"retention": "workqueue"}, "")])
def test_unread_message_has_expired_only_if_it_was_old_enough(others, undated):
    book = ledger("", max_age=50 * NS, **others)
    for seq, age in (1, 51), (2, 0):
        book.note_pub_ack(seq, MessageInfo("a", time.time() - age))
    book.note_missed(3)
    assert reasons(book.settle()) == {1: "max_age", 2: "", 3: undated}


@pytest.mark.parametrize(("acks", "why"), [((), ""), ((2, 3), "no interest")])
def test_unread_message_had_no_consumer_only_if_all_acks_were_observed(acks, why):
    book = ledger("", retention="interest")
    note_consumer(book, "c", {"filter_subject": "a"}, 0, delivered=2)
    for seq in acks:
        book.note_ack(seq, "c", time.time())
    book.note_missed(1)
    assert reasons(book.settle()) == {1: why}


@pytest.mark.parametrize(("limits", "why"), [({}, "skipped"), ({"max_msgs": 1}, ""), ({"max_age": NS}, "")])
def test_a_mirrors_gap_is_no_deletion(limits, why):
    book = ledger("", mirror={"name": "ORDERS"}, **limits)
    book.note_missed(1)
    assert reasons(book.settle()) == {1: why}
