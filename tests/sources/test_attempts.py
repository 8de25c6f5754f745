"""When a delivery's ack wait expires, and reading the consumer state file that lists pending acks."""

import os

import pytest

from natslab.sources.attempts import AttemptTracker
from natslab.sources.consumer_file import ConsumerState, StateFile

NS = 1_000_000_000


def delivered(*seqs, **config):
    """First deliveries at time 0, by a consumer that waits 10 s."""
    attempts = AttemptTracker()
    for seq in seqs:
        attempts.add_delivery(seq, seq, 1, 0.0, "w1")
    attempts.configure({"ack_wait": 10 * NS, **config})
    return attempts


def due(attempts, now):
    return [attempt.seq for attempt in attempts.pop_due(now)]


def test_each_attempt_is_due_once_after_its_backoff():
    attempts = delivered(1, backoff=[NS, 5 * NS])
    assert [due(attempts, now) for now in (0.9, 1, 1)] == [[], [1], []]
    attempts.add_delivery(1, 2, 2, 2.0, "w1")
    attempts.add_delivery(1, 2, 2, 4.0, "")  # reported again by another source
    assert [due(attempts, now) for now in (6.9, 7)] == [[], [1]]


def test_without_acks_nothing_is_due():
    assert due(delivered(1, ack_policy="none"), 1000) == []


@pytest.mark.parametrize(
    ("verbs", "still_open", "due_at_15"),
    [
        ("ack", [1, 3], []),
        ("nak", [1, 2, 3], []),
        ("expired", [1, 2, 3], []),
        ("expired wpi", [1, 2, 3], [2]),
    ],
)
def test_ack_verbs_end_or_restart_the_wait(verbs, still_open, due_at_15):
    attempts = delivered(1, 2, 3)
    for verb in verbs.split():
        attempts.apply_ack(2, verb, 5.0)
        attempts.apply_ack(9, verb, 5.0)  # never delivered
    assert (list(attempts.open), due(attempts, 10), due(attempts, 15)) == (still_open, [1, 3], due_at_15)


@pytest.mark.parametrize(("verb", "still_open"), [("ack", [3]), ("term", [3]), ("nak", [1, 2, 3])])
def test_with_ack_policy_all_earlier_attempts_end_too(verb, still_open):
    attempts = delivered(1, 2, 3)
    attempts.apply_ack(2, verb, 5.0, below=True)
    assert list(attempts.open) == still_open


def test_lost_ack_reopens_only_a_remembered_attempt(monkeypatch):
    monkeypatch.setattr("natslab.sources.attempts.MAX_REMEMBERED", 2)
    attempts = delivered(1, 2, 3)
    attempts.apply_ack(3, "ack", 1.0, below=True)
    assert [attempts.has_seen(cseq) for cseq in range(5)] == [False, True, True, True, False]
    assert (attempts.reopen_lost([1, 3]), due(attempts, 10)) == ([3], [3])


def test_deliveries_after_a_gap_are_remembered_up_to_a_limit(monkeypatch):
    monkeypatch.setattr("natslab.sources.attempts.MAX_REMEMBERED", 2)
    attempts = delivered(2, 1, 4, 5, 6)
    assert [cseq for cseq in range(8) if attempts.has_seen(cseq)] == [1, 2, 5, 6]


def test_a_restarted_server_counts_from_when_the_message_was_stored():
    attempts = delivered(1, 2)
    attempts.reschedule_after_restart(2.0, {1: -20.0})
    assert [due(attempts, now) for now in (1.9, 2, 10)] == [[], [1], [2]]


def test_state_file_is_read_only_when_complete(tmp_path):
    file, whole = StateFile(tmp_path), bytes([22, 2, 0, 0, 3, 3, 0, 0])
    assert file.read_if_changed() is None
    for content in (whole[:-1], whole + b"\0"):
        file.path.write_bytes(content)
        assert file.read_if_changed() is None
    file.path.write_bytes(whole)
    os.utime(file.path, (1, 1))  # Windows reads a very recent file again
    assert [file.read_if_changed(), file.read_if_changed()] == [ConsumerState((0, 0), (3, 3), {}, {}), None]
    file.invalidate()
    assert file.read_if_changed() is not None
    file.path.write_bytes(b"\x16\x03")
    with pytest.raises(ValueError, match="format"):
        file.read_if_changed()


@pytest.mark.parametrize(("policy", "expired"), [("all", [4]), ("explicit", [1, 2, 4])])
def test_ack_before_the_first_consumer_report_is_applied(policy, expired) -> None:
    attempts = AttemptTracker()
    for seq in (1, 2, 3, 4):
        attempts.add_delivery(seq, seq, 1, 0.0, "a")
    attempts.apply_ack(3, "ack", 0.1)
    attempts.configure({"ack_policy": policy, "ack_wait": 10**9})
    assert [attempt.seq for attempt in attempts.pop_due(2.0)] == expired


def test_a_new_leaders_redelivery_keeps_its_deadline():
    attempts = AttemptTracker()
    attempts.configure({"ack_wait": 5e9})
    attempts.add_delivery(1, 2, 2, 10.1, "w")
    attempts.reschedule_after_restart(10.0, {1: 0.0})
    assert not attempts.pop_due(15) and attempts.pop_due(16)
