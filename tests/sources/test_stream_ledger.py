"""The ledger of a stream accounts for each vacant sequence once, and names only a cause that is certain."""

from __future__ import annotations

from collections import Counter

import pytest

from natslab.sources import stream_contents
from natslab.sources.removal_causes import Purge
from natslab.sources.stream_contents import Run
from natslab.sources.stream_evidence import note_event
from natslab.sources.stream_ledger import Report, StreamLedger
from natslab.sources.stream_retention import Cause
from natslab.tape.event import Ack, Deliver, Snap

NS = 1_000_000_000


class Story:
    """A stream's ledger, with a clock that advances by a second with each step."""

    def __init__(self, subjects="", *, files=False, is_audited=True, **config):
        self.ledger = StreamLedger({"subjects": ["*"], **config}, is_audited=is_audited)
        self.ledger.list_removed = list if files else None
        self.now, self.removals = 100.0, []
        self.store(subjects)

    def tick(self):
        self.now += 1
        return self.now

    def store(self, subjects, length=10, ttl=0.0):
        for subject in subjects:
            seq, at = self.ledger.last + 1, self.tick()
            self.ledger.add(Run(seq, seq, at, at, subject, length, ttl))

    def assume(self, count, since=0.0):
        """Add sequences that only a report has shown."""
        last = self.ledger.last
        self.ledger.add(Run(last + 1, last + count, since or self.now, self.tick(), is_assumed=True))

    def note(self, event):
        note_event(self.ledger, event, self.tick())

    def consumer(self, name="c", subject="", delivered=(0, 0), **config):
        position = {"consumer_seq": delivered[0], "stream_seq": delivered[1]}
        data = {
            "stream": "S",
            "name": name,
            "config": {"filter_subject": subject, **config},
            "delivered": position,
        }
        self.note(Snap(what="consumer", data=data))

    def delete_consumer(self, name="c"):
        data = {"type": "consumer_action", "action": "delete", "stream": "S", "consumer": name}
        self.note(Snap(what="advisory", data=data))

    def ack(self, seq, name="c", verb="ack", **fields):
        self.note(Ack(stream="S", consumer=name, seq=seq, verb=verb, **fields))

    def purge(self, purged, **scope):
        self.ledger.note_purge(Purge(self.tick(), purged, **scope))

    def settle(self):
        """Return {sequence: (cause, what displaced it)} for what has left since the last call."""
        removals = self.ledger.settle(self.tick(), 0.3)
        self.removals += removals
        return {seq: (r.cause.why, r.cause.by) for r in removals for seq in range(r.seq, r.last + 1) if seq}

    def rest(self, first, messages):
        """Report these counters until the ledger has settled, and return the count of each cause so far."""
        for _ in range(3):
            self.ledger.reports.append(
                Report(first, self.ledger.last, messages, self.tick(), self.now + 0.01)
            )
            self.settle()
        causes = Counter()
        for removal in self.removals:
            causes[removal.cause.why] += removal.number
        assert self.ledger.is_settled and causes.total() + messages == self.ledger.last
        return causes


@pytest.mark.parametrize(
    ("config", "expected"),
    [
        ({"max_msgs": 3}, {1: ("max_msgs", 4)}),
        ({"max_bytes": 35}, {1: ("max_bytes", 4)}),
        ({"max_msgs": 3, "max_msgs_per_subject": 2}, {2: ("max_msgs_per_subject", 4)}),
        ({"max_msgs_per_subject": 2, "discard": "new"}, {2: ("max_msgs_per_subject", 4)}),
        ({"max_msgs_per_subject": 2, "discard": "new", "discard_new_per_subject": True}, {}),
        ({"max_msgs": 3, "discard": "new"}, {}),
        ({"max_msgs": 3, "max_age": 2 * NS}, {1: ("max_age", 0)}),
    ],
)
def test_new_message_displaces_without_a_report(config, expected):
    assert Story("baaa", **config).settle() == expected


@pytest.mark.parametrize("limit", ["max_msgs", "max_msgs_per_subject"])
def test_limit_that_is_lowered_and_raised_between_two_polls_is_named(limit):
    story = Story("aaa")
    story.ledger.note_config({limit: 1}, story.tick())
    story.ledger.note_config({}, story.tick())
    story.store("aa")
    assert story.rest(3, 3) == {f"new {limit}": 2}


def test_limit_is_not_blamed_when_there_was_room():
    story = Story("aaa", max_msgs=3, retention="workqueue")
    story.ledger.note_deletion(2, story.tick())
    story.store("a")
    story.ack(3)
    story.store("aa")
    assert story.settle() == {1: ("max_msgs", 6), 2: ("deleted", 0), 3: ("acked", 0)}


@pytest.mark.parametrize(
    ("config", "why"),
    [
        ({"max_msgs": 60, "max_age": 9000 * NS}, "max_msgs"),
        ({"max_msgs": 500, "max_bytes": 600}, "max_bytes"),
        ({"max_age": NS}, "max_age"),
        ({"max_msgs": 60, "max_age": NS}, ""),
        ({"max_msgs": 60, "allow_rollup_hdrs": True}, ""),
        ({"max_msgs": 60, "is_audited": False}, ""),
        ({}, ""),
        ({"mirror": {"name": "O"}}, "skipped"),
        ({"mirror": {"name": "O"}, "max_msgs": 60}, "absent"),
    ],
)
def test_unseen_messages_get_a_cause_only_if_no_other_is_possible(config, why):
    story = Story(**config)
    story.assume(100)
    assert story.rest(41, 60) == {why: 40}


def test_mirror_confirms_only_the_sequences_that_it_must_hold():
    story = Story(mirror={"name": "O"})
    story.assume(6)
    story.ledger.unconfirmed += story.ledger.contents.runs
    story.ledger.reports += [Report(4, 6, 2, at, at) for at in (story.tick(), story.tick())]
    story.settle()
    assert [(run.first, run.last) for run in story.ledger.take_confirmed()] == [(4, 4)]
    assert story.rest(4, 2) == {"skipped": 4}
    story.purge(2)
    assert story.rest(7, 0) == {"skipped": 4, "purged": 2}


def test_removals_of_unknown_place_are_not_counted_again():
    story = Story(max_msgs_per_subject=1)
    story.assume(10)
    assert story.rest(1, 4) == {"max_msgs_per_subject": 6}
    story.purge(4)
    assert story.rest(11, 0) == {"max_msgs_per_subject": 6, "purged": 4}


@pytest.mark.parametrize(("limits", "rest"), [({}, "skipped"), ({"max_msgs": 3}, "absent")])
def test_purge_past_the_end_counts_what_its_reply_does(limits, rest):
    story = Story(**limits)
    story.purge(3, below=10**12)
    story.assume(10**12 - 1, since=100.0)
    story.ledger.reports += [Report(10**12, 10**12 - 1, 0, at, at) for at in (story.tick(), story.tick())]
    causes = Counter()
    for removal in story.ledger.settle(story.tick()):
        causes[removal.cause.why] += removal.number
    assert causes.pop("purged") == 3 and causes[rest] >= causes.total() - 3 == 10**12 - 7


@pytest.mark.parametrize(
    ("scope", "first", "purged"),
    [({"subject": "b"}, 1, [2, 4]), ({"keep": 2}, 3, [1, 2]), ({"below": 3}, 3, [1, 2])],
)
def test_purge_takes_the_messages_in_its_scope(scope, first, purged):
    story = Story("abab")
    story.purge(2, **scope)
    assert story.rest(first, 2) == {"purged": 2}
    assert [seq for each in story.removals for seq in range(each.seq, each.last + 1)] == purged


def test_purge_explains_no_more_than_its_reply_counts():
    story = Story(max_msgs=3)
    story.assume(10)
    story.purge(3)
    assert story.rest(11, 0) == {"purged": 3, "max_msgs": 7}


def test_tombstone_waits_for_the_purge_that_made_room():
    story = Story("aaa", files=True, max_msgs=3)
    purged_at = story.tick()
    story.ledger.vacate(3, 3, story.tick())
    story.store("aa")
    assert story.settle() == {}
    story.ledger.note_purge(Purge(purged_at, 3))
    assert story.rest(4, 2) == {"purged": 3}


def test_requests_whose_body_was_not_seen_explain_removals():
    story = Story("aaa")
    story.ledger.note_deletion(0, story.tick())
    assert story.rest(2, 2) == {"deleted": 1}
    story.purge(1, is_known=False)
    assert story.rest(3, 1) == {"deleted": 1, "purged": 1}


def test_rollup_removes_its_subject():
    story = Story("aba", allow_rollup_hdrs=True)
    story.ledger.roll_up("a", Cause("rollup", story.now, 3))
    assert story.settle() == {1: ("rollup", 3)}


def test_expired_message_is_found_among_the_others():
    story = Story("a", allow_msg_ttl=True)
    story.store("b", ttl=1.0)
    story.store("c", ttl=1000.0)
    assert story.rest(1, 2) == {"ttl": 1} and story.removals[0].seq == 2


def test_old_messages_lose_their_details_but_not_their_count(monkeypatch):
    monkeypatch.setattr(stream_contents, "MAX_RUNS", 10)
    story = Story("abbcdefghijklmnopqrstuvwxyzac", max_msgs_per_subject=1)
    assert len(story.ledger.contents.runs) <= 10
    assert story.rest(3, 26) == {"max_msgs_per_subject": 3}


def test_crash_takes_back_only_the_messages_that_were_held():
    story = Story("aaaa")
    story.purge(3, keep=1)
    story.rest(4, 1)
    assert story.ledger.truncate(1, story.tick())[:3] == (1, 4, 1)


def test_ledger_that_has_removed_too_much_notices_it():
    story = Story("aaa", max_msgs=2)
    story.ledger.reports.append(Report(1, 3, 3, story.tick(), story.now))
    assert story.ledger.surplus == -1


@pytest.mark.parametrize("retention", ["workqueue", "interest"])
def test_position_that_has_moved_is_no_ack(retention):
    story = Story(retention=retention, max_msgs=2)
    story.consumer()
    story.assume(10)
    for cseq, seq in enumerate((9, 10), 1):
        story.note(Deliver(stream="S", consumer="c", seq=seq, cseq=cseq))
        story.ack(seq)
    story.consumer(delivered=(2, 10))
    assert story.rest(11, 0) == {"max_msgs": 8, "acked": 2}


@pytest.mark.parametrize(("limits", "causes"), [({}, {"acked": 10}), ({"max_msgs": 4}, {"": 6, "acked": 4})])
def test_unobserved_acks_count_only_where_nothing_else_is_possible(limits, causes):
    story = Story(retention="workqueue", **limits)
    story.consumer()
    story.assume(10)
    story.consumer(delivered=(10, 10))
    assert story.rest(11, 0) == causes


def test_servers_own_term_is_not_a_clients():
    story = Story(retention="workqueue", max_msgs=2)
    story.consumer()
    story.assume(3)
    story.ack(1, verb="term", reason="Unacknowledged message was deleted")
    story.ack(1)
    story.ack(2, verb="term")
    assert story.rest(3, 1) == {"max_msgs": 1, "terminated": 1}


def test_acks_remove_nothing_from_a_limits_stream():
    story = Story("a")
    story.ack(1)
    assert story.rest(2, 0) == {"": 1}


def test_interest_stream_names_what_the_last_consumer_did():
    story = Story(retention="interest")
    story.consumer("c", "a")
    story.consumer("d", "a")
    story.consumer("e", "b")
    story.store("xaab")
    story.ack(2, "c")
    story.ack(3, "d")
    story.ack(2, "d")
    story.delete_consumer("c")
    story.consumer("e", "z")
    story.rest(5, 0)
    causes = [each.cause.why for each in sorted(story.removals)]
    assert causes == ["no interest", "acked", "consumer deleted", "filter changed"]


@pytest.mark.parametrize(("subject", "why"), [("", "consumer deleted"), ("a", "")])
def test_unseen_message_went_with_a_consumer_only_if_that_wanted_it(subject, why):
    story = Story(retention="interest")
    story.consumer(subject=subject)
    story.assume(2)
    story.delete_consumer()
    assert story.rest(3, 0) == {why: 2}


def test_purge_that_moves_a_consumer_does_not_make_another_ones_ack_the_last():
    story = Story(retention="interest")
    for name in "cd":
        story.consumer(name)
    story.store("aaa")
    story.ack(1, "c")
    story.purge(2, keep=1)
    story.consumer("d", delivered=(0, 2))
    assert story.rest(3, 1) == {"purged": 2}


def test_ttl_that_the_server_raises_for_its_markers_does_not_run_out_early():
    story = Story(allow_msg_ttl=True, subject_delete_marker_ttl=60 * NS, max_msgs_per_subject=2)
    story.store("a", ttl=1.0)
    story.store("bcd")
    assert story.rest(1, 4) == {}


def test_purge_that_keeps_the_newest_does_not_explain_their_later_expiry():
    story = Story("ab", files=True, allow_msg_ttl=True)
    story.store("c", ttl=3)
    story.purge(1, keep=2)
    story.now += 5
    story.ledger.vacate(3, 3, story.now)
    assert story.settle() == {}
    assert story.rest(2, 1) == {"purged": 1, "ttl": 1}


def test_message_that_never_expires_is_not_blamed_on_max_age():
    story = Story(max_age=NS, allow_msg_ttl=True)
    story.store("a", ttl=-1)
    assert story.rest(2, 0) == {"": 1}


def test_limit_stays_possible_when_an_ack_and_a_new_message_have_crossed():
    story = Story("aa", max_msgs=2, retention="workqueue")
    story.ack(2)
    story.ledger.add(Run(3, 3, story.now + 0.001, story.now + 0.001, "a", 10, 0.0))
    assert story.rest(3, 1) == {"acked": 1, "max_msgs": 1}


def test_forgotten_terms_are_not_taken_for_acks(monkeypatch):
    monkeypatch.setattr("natslab.sources.stream_retention.MAX_SEQUENCES", 2)
    story = Story("aaa", retention="workqueue")
    story.consumer(delivered=(3, 3))
    for seq in 1, 2, 3:
        story.ack(seq, verb="term")
    assert story.rest(4, 0) == {"": 3}


def test_gap_among_merged_messages_is_not_removed_again(monkeypatch):
    monkeypatch.setattr(stream_contents, "MAX_RUNS", 10)
    story = Story("aaaa")
    story.ledger.note_deletion(2, story.tick())
    story.settle()
    story.store("a" * 10)
    assert story.rest(15, 0) == {"deleted": 1, "": 13}


def test_update_that_changes_nothing_splits_no_run():
    contents = stream_contents.Contents()
    contents.append(Run(1, 100, 0.0, 0.0, "a"))
    contents.update(50, 50, is_doubtful=False)
    assert len(contents.runs) == 1
