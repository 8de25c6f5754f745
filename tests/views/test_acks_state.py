"""How the acks view reconciles deliveries, acks, counters and state files that arrive in any order."""

import pytest

from natslab.drawing.scene import NARROW, walk
from natslab.tape.event import Drop, Server, Snap
from natslab.tape.ledger import records as limits
from natslab.tape.ledger import settle
from natslab.views.acks import fold, start
from tests.views.acks_story import Story


@pytest.fixture
def four_cells(monkeypatch):
    """Let a consumer track four messages singly; the others become runs, and after two runs a count."""
    monkeypatch.setattr("natslab.views.acks.state.MAX_TRACKED", 4)
    for name, value in (("MIN_TRACKED", 4), ("MAX_RUNS", 2)):
        monkeypatch.setattr(settle, name, value)


def ends(story, seq):
    return [attempt.end for attempt in story.billing.cells[seq].attempts]


# --- streams ------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("of", "expected"), [((), ["ORDERS/a", "ORDERS/b"]), (("ORDERS", "b"), ["ORDERS/b"])]
)
def test_other_streams_and_consumers_are_filtered_out(of, expected):
    state = start(of)
    for stream, name in (("KV_CFG", "b"), ("ORDERS", "a"), ("ORDERS", "b")):
        data = {"stream": stream, "name": name, "consumer": name}
        fold(state, Snap(what="stream", data={"name": stream}))
        fold(state, Snap(what="consumer", data=data))
        fold(state, Snap(what="pending", data={**data, "floor": [0, 0], "delivered": [0, 0]}))
    assert (list(state.streams), list(state.consumers)) == (["ORDERS"], expected)


def test_duplicates_and_refused_publishes_add_no_message():
    story = Story(0)
    story.store("a", "b")
    story.store("duplicate", first=1, duplicate=True)
    story.store("refused", first=3, code=10077)
    stream = story.state.streams["ORDERS"]
    assert (stream.last, stream.subjects) == (2, {1: "a", 2: "b"})


def test_only_the_newest_subjects_are_remembered():
    story = Story(0)
    story.store(*["a"] * (limits.MAX_TRACKED + 1))
    subjects = story.state.streams["ORDERS"].subjects
    assert (min(subjects), len(subjects)) == (2, limits.MAX_TRACKED)
    story.deliver(limits.MAX_TRACKED + 2, subject="b")
    assert (min(subjects), subjects[limits.MAX_TRACKED + 2]) == (3, "b")


def test_gaps_merge_and_move_the_first_sequence():
    story = Story(20)
    stream = story.state.streams["ORDERS"]
    for first, last in ((5, 6), (7, 0), (10, 12)):
        story.drop("deleted", first, last)
    assert (stream.gaps, stream.messages) == ([[5, 7], [10, 12]], 14)
    story.stream(20, first=6, deleted=3)
    assert (stream.first, stream.gaps) == (8, [[10, 12]])
    story.drop("deleted", 2)
    assert (stream.first, stream.gaps, stream.within(9, 3)) == (8, [[10, 12]], 0)
    story.t += 1  # a report just after a removal may be older than it
    story.stream(20, first=8)
    assert stream.messages == 13


@pytest.mark.parametrize(
    ("why", "seq", "last", "expected"),
    [
        ("deleted", 2, 0, ["flight", "removed", "flight"]),
        ("max_age", 2, 9, ["flight", "removed", "removed"]),
        ("purged", 1, 2, ["removed", "removed", "flight"]),
        ("purged", 2, 0, ["flight"] * 3),  # the server keeps waiting for what a purge takes from the middle
        ("acked", 2, 0, ["flight"] * 3),  # by another consumer
        ("max_msgs", 0, 0, ["flight"] * 3),
    ],
)
def test_a_pending_message_leaves_the_stream(why, seq, last, expected):
    story = Story()
    story.deliver(1, 2, 3)
    story.drop(why, seq, last)
    assert story.statuses(1, 2, 3) == expected
    assert [ends(story, seq) for seq in (1, 2, 3)] == [[s if s == "removed" else ""] for s in expected]


@pytest.mark.parametrize("report_first", [False, True])
def test_counters_show_that_a_purged_message_is_no_longer_pending(report_first):
    story = Story()
    story.deliver(1, 2, 3)
    steps = [lambda: story.drop("purged", 2), lambda: story.report(0, 3, 2)]
    for step in reversed(steps) if report_first else steps:
        step()
    assert story.statuses(1, 2, 3) == ["flight", "removed", "flight"]


def test_counters_from_before_a_delivery_do_not_end_it():
    story = Story()
    story.deliver(1)
    story.report(0, 1, 1)
    story.deliver(2)
    story.drop("purged", 2)
    assert story.cells == {1: "flight", 2: "flight"}


def test_a_late_removal_corrects_a_guessed_ack():
    story = Story()
    story.deliver(1, 2)
    story.report(1, 2, 1)
    assert (story.cells[1], story.billing.cells[1].guessed, ends(story, 1)) == ("acked", True, ["acked"])
    story.drop("max_age", 1)
    assert (story.cells[1], ends(story, 1)) == ("removed", ["removed"])


# --- deliveries and acks ------------------------------------------------------------------------


def test_a_redelivery_ends_the_unanswered_attempt():
    story = Story()
    story.deliver(1)
    story.wait(15)
    story.deliver(1)
    first, second = story.billing.cells[1].attempts
    assert (first.end, first.ended - first.t, second.end) == ("expired", pytest.approx(10), "")
    assert (story.billing.repeats, story.totals.redelivered) == (1, 1)


def test_an_observed_delivery_replaces_an_inferred_one():
    story = Story()
    story.deliver(1, how="inferred", client="")
    story.deliver(1, attempt=1, cseq=1, ago=0.002, held=True)
    (attempt,) = story.billing.cells[1].attempts
    assert (attempt.inferred, attempt.client, attempt.held) == (False, "w1", True)
    assert attempt.t == pytest.approx(story.t - 0.002)


def test_an_inferred_older_attempt_is_ignored():
    story = Story()
    story.deliver(1, attempt=2)
    story.deliver(1, attempt=1, how="inferred")
    assert [attempt.n for attempt in story.billing.cells[1].attempts] == [2]


def test_a_delivery_confirms_what_the_file_showed():
    story = Story()
    story.file(0, 1, [1])
    assert story.billing.cells[1].guessed
    story.deliver(1)
    assert (story.cells, story.billing.cells[1].guessed) == ({1: "flight"}, False)


def test_a_delivery_below_the_floor_is_already_acked():
    story = Story()
    story.report(1, 1)
    story.deliver(1)
    story.deliver(1)
    assert (story.cells, story.billing.pending) == ({1: "acked"}, 0)


def test_without_acks_a_delivery_settles_the_message():
    story = Story(ack_policy="none")
    story.deliver(1, 2)
    assert (story.cells, story.billing.floor) == ({1: "acked", 2: "acked"}, 2)


@pytest.mark.parametrize("verb", ["ack", "term"])
def test_ack_policy_all_settles_earlier_messages(verb):
    story = Story(ack_policy="all")
    story.deliver(1, 2, 3)
    story.answer(verb, 2)
    assert story.statuses(1, 3) == ["acked", "flight"]
    assert (story.billing.floor, story.billing.pending) == (2, 1)


@pytest.mark.parametrize(
    ("verbs", "expected", "end"),
    [
        ("ack nak", "acked", "acked"),
        ("term exhausted", "terminated", "terminated"),
        ("nak expired", "nak", "nak"),
        ("nak wpi", "nak", "nak"),
        ("expired wpi", "flight", ""),
        ("expired ack", "acked", "acked"),
        ("expired exhausted", "exhausted", "expired"),
    ],
)
def test_cell_state_after_two_acks_of_one_attempt(verbs, expected, end):
    story = Story()
    story.deliver(1)
    for verb in verbs.split():
        story.answer(verb, 1)
    assert (story.cells[1], ends(story, 1)) == (expected, [end])


def test_an_earlier_attempt_does_not_expire_the_current_one():
    story = Story()
    story.deliver(1, 1)
    story.answer("expired", 1, attempt=1)
    assert story.cells == {1: "flight"}


@pytest.mark.parametrize(
    ("verb", "seq", "expected"),
    [("term", 2, {2: "terminated"}), ("exhausted", 2, {2: "exhausted"}), ("ack", 2, {})],
)
def test_ack_without_a_known_delivery(verb, seq, expected):
    story = Story()
    story.report(3, 3)
    story.answer(verb, seq)
    assert (story.cells, story.billing.pending) == (expected, 0)


def test_the_floor_moves_up_to_the_first_open_message():
    story = Story()
    story.deliver(1, 2, 3, 4, 5)
    story.answer("ack", 2, 1)
    assert story.billing.floor == 2
    story.answer("exhausted", 3)
    story.answer("ack", 4)
    assert story.billing.floor == 2
    story.answer("ack", 5)
    assert story.billing.floor == 5


def test_the_floor_waits_for_deliveries_that_only_the_server_counted():
    story = Story()
    story.deliver(1)
    story.report(0, 3, 2)
    story.answer("ack", 1)
    assert story.billing.floor == 0


def test_the_floor_crosses_a_billion_filtered_messages():
    story = Story(10**9 + 1, filter_subject="orders.rare")
    story.deliver(1, 10**9, 10**9 + 1)
    story.answer("ack", 1)
    assert story.billing.floor == 10**9 - 1


def test_exhausted_message_follows_num_redelivered():
    story = Story(max_deliver=2)
    story.deliver(1, 1)
    story.answer("exhausted", 1)
    assert story.totals.redelivered == 1
    for counted in (1, 0):
        story.report(0, 1, dseq=2, num_redelivered=counted)
        assert story.totals.redelivered == counted


# --- more pending messages than cells -----------------------------------------------------------


def test_pending_messages_beyond_the_cells_become_runs_and_then_a_count(four_cells):
    story = Story(30)
    story.deliver(1, 2, 3, 4, 5, 6, 7, 10, 20)
    billing = story.billing
    assert (list(billing.cells), billing.runs, billing.unlisted) == ([1, 2, 3, 4], [[5, 7], [10, 10]], 1)
    story.deliver(6)
    assert (billing.pending, billing.seen_repeats, story.statuses(6)) == (9, 1, ["flight"])
    story.answer("ack", 6, 1)
    assert (billing.runs, billing.pending, billing.floor) == ([[5, 5], [7, 7], [10, 10]], 7, 0)
    story.deliver(7)
    assert 7 not in billing.cells
    story.deliver(21)
    assert list(billing.cells) == [2, 3, 4, 21]


def test_the_floor_stops_at_the_first_run(four_cells):
    story = Story()
    story.deliver(*range(1, 9))
    story.answer("ack", 1, 2, 3, 4)
    assert story.billing.floor == 4
    story.answer("ack", 5)
    assert (story.billing.floor, story.billing.runs) == (5, [[6, 8]])
    story.report(6, 8, 2)
    assert story.billing.runs == [[7, 8]]


def test_ack_all_shortens_runs(four_cells):
    story = Story(ack_policy="all")
    story.deliver(*range(1, 9))
    story.answer("ack", 6)
    assert (story.billing.runs, story.billing.floor, story.billing.pending) == ([[7, 8]], 6, 2)


def test_term_is_ignored_when_no_cell_is_free(four_cells):
    story = Story()
    story.deliver(2, 3, 4, 5)
    story.answer("term", 1)
    assert story.cells == dict.fromkeys([2, 3, 4, 5], "flight")


def test_a_file_with_more_pending_messages_than_cells(four_cells):
    story = Story(20)
    story.file(0, 12, [1, 2, 3, 4, 5, 6, 9], {6: 1})
    assert (story.billing.runs, story.totals.ack_pending, story.totals.redelivered) == (
        [[5, 6], [9, 9]],
        7,
        1,
    )


def test_truncated_state_file_keeps_exact_totals():
    story = Story(20)
    story.deliver(1, 2, 8, 9, 9)
    story.file(0, 10, [1, 2], {1: 1}, left_out=8, left_out_again=3, dseq=14)
    assert (list(story.cells), story.totals.ack_pending, story.totals.redelivered) == ([1, 2], 10, 4)
    story.deliver(7)
    assert story.totals.ack_pending == 10


# --- the server's counters ----------------------------------------------------------------------


def test_a_report_without_a_configuration_keeps_the_known_one():
    story = Story(max_deliver=3)
    story.configs["billing"] = {}
    story.report()
    assert (story.billing.max_deliver, story.billing.ack_wait) == (3, 10)


@pytest.mark.parametrize("change", ["time passes", "restart", "new leader"])
def test_deliveries_lost_by_the_server_are_removed(change):
    story = Story()
    story.deliver(1, 2, 3, 3)
    story.report(0, 1, 1)
    assert len(story.cells) == 3, "this report may be older than the deliveries"
    if change == "time passes":
        story.wait(1)
    elif change == "restart":
        story.emit(Server(name="n1", state="up"))
    story.report(0, 1, 1, place="n2" if change == "new leader" else "n1")
    billing = story.billing
    assert (story.cells, billing.delivered, billing.pending, billing.repeats) == ({1: "flight"}, 1, 1, 0)


def test_counters_alone_show_what_is_pending_and_when_it_ends():
    story = Story()
    story.report(1, 4, 2)
    assert story.cells == {}, "which two of the three is not known"
    story.report(1, 4, 3)
    assert story.cells == dict.fromkeys([2, 3, 4], "flight")
    story.report(1, 4, 0)
    assert story.cells == dict.fromkeys([2, 3, 4], "acked")


@pytest.mark.parametrize(
    "evidence",
    [
        lambda story: story.report(0, 5, dseq=0),
        lambda story: story.report(5, 7, 2, dseq=2, dfloor=0),
        lambda story: story.deliver(6),
        lambda story: story.add("billing", deliver_policy="by_start_sequence", opt_start_seq=6),
    ],
    ids=["nothing delivered", "nothing acked", "first delivery", "configuration"],
)
def test_start_sequence_is_inferred(evidence):
    story = Story(consumer="")
    story.configs["billing"] = {"deliver_policy": "new"}
    evidence(story)
    assert (story.billing.first, story.statuses(5)) == (6, [""])


def test_deliver_all_starts_at_1():
    story = Story(consumer="")
    story.configs["billing"] = {"deliver_policy": "all"}
    story.report(7, 7)
    assert story.statuses(1, 8) == ["settled", "stored"]


def test_a_consumer_whose_past_is_unknown_counts_no_acks():
    story = Story(consumer="")
    story.configs["billing"] = {"deliver_policy": "new"}
    story.report(7, 7, dseq=2, dfloor=2)
    assert (story.statuses(6, 7, 8), story.totals.acked, story.totals.unknown) == (["", "", "stored"], 0, 2)


@pytest.mark.parametrize(("retention", "status"), [("limits", ""), ("workqueue", "settled")])
def test_settled_messages_that_left_the_stream(retention, status):
    story = Story(stream={"retention": retention})
    story.report(4, 4)
    story.drop("acked", 2)
    assert (story.statuses(1, 2), story.totals.acked) == (["settled", status], 4)


def test_a_filter_counts_by_subject_where_subjects_are_known():
    story = Story(0, filter_subject="a")
    story.store(*"ababab")
    story.report(3, 3, dseq=7, num_pending=99)
    assert story.statuses(1, 2, 5, 6) == ["settled", "", "stored", ""]
    assert (story.totals.acked, story.totals.stored) == (2, 1)
    story.stream(9)
    assert story.totals.stored == 99


@pytest.mark.parametrize(("retention", "subjects"), [("limits", ""), ("interest", "abab")])
def test_a_filter_counts_deliveries_where_subjects_may_be_missing(retention, subjects):
    story = Story(4, stream={"retention": retention}, filter_subject="a")
    story.store(*subjects)
    story.report(4, 4, dseq=3)
    assert (story.totals.acked, story.totals.unknown) == ((2, 0) if subjects else (0, 3))


def test_last_per_subject_skips_older_messages():
    story = Story(6, consumer="")
    story.store("c")
    story.store("a", "b", "a", first=4)  # the subjects of 2 and 3 are unknown, so 1 may have a successor
    story.add("billing", deliver_policy="last_per_subject")
    story.report(num_pending=3)
    assert (story.statuses(1, 4, 5, 6), story.totals.stored) == (["", "", "stored", "stored"], 3)
    story.deliver(5, pending=1)
    assert story.totals.stored == 1


# --- the state file -----------------------------------------------------------------------------


def test_ack_rate_notice_is_not_a_state_file():
    story = Story(mem_storage=True)
    story.emit(Snap(what="pending", data={"stream": "ORDERS", "consumer": "billing", "singly": False}))
    assert story.billing.reconstructed


@pytest.mark.parametrize("witness", ["counters", "time"])
def test_lost_ack_makes_the_message_pending_again(witness):
    story = Story()
    story.deliver(1, 2)
    story.answer("ack", 2)
    story.file(0, 2, [1, 2])
    assert story.cells[2] == "acked", "the file may be older than the ack"
    if witness == "counters":
        story.report(0, 2, 1)
        assert story.cells[2] == "acked"
        story.report(0, 2, 2)
    else:
        story.wait(1)
        story.file(0, 2, [1, 2])
    assert (story.cells[2], ends(story, 2), story.billing.pending) == ("flight", [""], 2)


def test_ack_is_inferred_from_file_and_counters():
    story = Story()
    story.deliver(1, 2, how="inferred")
    story.file(0, 2, [1])
    assert story.cells[2] == "flight", "the file may be older than the delivery"
    story.report(0, 2, 1)
    assert (story.cells[2], story.billing.cells[2].guessed) == ("acked", True)


def test_redelivery_is_inferred_from_state_file():
    story = Story(max_deliver=3)
    story.deliver(1)
    story.answer("nak", 1)
    story.file(0, 1, [1], {1: 5}, dseq=3)
    assert (story.cells, story.billing.cells[1].attempt) == ({1: "flight"}, 3)


def test_outcome_is_inferred_when_message_leaves_file():
    story = Story(max_deliver=1)
    story.deliver(1, 2, 3, 4)
    story.answer("nak", 2)
    story.drop("", 3)
    story.file(0, 4, [1], {2: 1})
    assert story.cells == {1: "flight", 2: "exhausted", 3: "removed", 4: "acked"}
    story.file(0, 4, [1])
    assert story.cells[2] == "exhausted"
    story.wait(1)
    story.file(0, 4, [1])
    assert story.cells[2] == "acked"


def test_nak_of_last_attempt_becomes_exhausted():
    story = Story(max_deliver=1)
    story.deliver(1)
    story.answer("nak", 1)
    story.file(0, 1)
    assert story.cells == {1: "exhausted"}


@pytest.mark.parametrize(("max_deliver", "expected"), [(2, "exhausted"), (-1, "acked")])
def test_redelivered_but_not_pending_means_exhausted(max_deliver, expected):
    story = Story(max_deliver=max_deliver)
    story.deliver(1, 1)
    story.file(0, 2, [], {1: 2, 2: 2}, dseq=4)
    assert story.cells == ({1: expected, 2: expected} if max_deliver > 0 else {1: expected})


# --- deletion -----------------------------------------------------------------------------------


@pytest.mark.parametrize("ago", [0, 1], ids=["current", "late"])
@pytest.mark.parametrize("news", ["report", "delete", "create", "delete stream"])
def test_deletion_event_only_removes_older_state(news, ago):
    story = Story()
    story.wait(2)
    story.deliver(1)
    if news == "report":
        story.emit(Snap(what="consumer", data={"stream": "ORDERS", "name": "billing", "gone": True}), ago)
    else:
        if news == "create":
            story.report(ago=ago)
        story.advisory("stream" if news == "delete stream" else "consumer", news.split()[0], ago)
    pending = [consumer.pending for consumer in story.state.consumers.values()]
    assert pending == ([1] if ago else [0] if news == "create" else [])
    assert story.state.deleted == (
        {} if ago or news in ("create", "delete stream") else {"ORDERS": "billing"}
    )


def test_deleting_a_stream_removes_its_consumers():
    story = Story()
    story.emit(Snap(what="stream", data={"name": "ORDERS", "gone": True}))
    assert not story.state.streams and not story.state.consumers


def test_a_report_from_before_a_purge_does_not_restore_its_messages():
    def report(t, messages, deleted):
        counters = {"first_seq": 1, "last_seq": 6, "messages": messages, "num_deleted": deleted}
        return Snap(t=t, what="stream", data={"name": "S", "state": counters})

    state = start(())
    purge = Drop(t=5.0, stream="S", seq=4, last=5, count=2, why="purged")
    for event in (report(1.0, 6, 0), purge, report(5.001, 6, 0), report(5.3, 4, 2)):
        fold(state, event)
    assert [seq for seq in range(1, 7) if state.streams["S"].holds(seq)] == [1, 2, 3, 6]
    fold(state, report(60.0, 6, 0))  # restored from a backup
    assert state.streams["S"].messages == 6


@pytest.mark.parametrize("end", ["removed", "terminated"])
def test_stale_counters_and_file_do_not_imply_an_ack(end):
    story = Story()
    story.deliver(1)
    if end == "removed":
        story.drop("max_msgs", 1)
    else:
        story.answer("term", 1, wire="+TERM")
    story.report(0, 1, 1)
    story.file(0, 1, [1])
    story.report(1, 1, 0)
    story.file(1, 1)
    assert story.cells == {1: end} and ends(story, 1) == [end]


def test_ack_that_stale_reports_doubted_survives_a_purge():
    story = Story()
    story.deliver(1, 2)
    story.answer("ack", 2)
    story.report(0, 2, 2)
    story.file(0, 2, [1, 2])
    story.file(0, 2, [1])
    story.drop("purged", 1, 9)
    assert story.cells == {1: "removed", 2: "acked"}


@pytest.mark.parametrize("seq", [3, 4])
def test_a_reset_past_held_messages_acks_none_of_them(seq):
    story = Story()
    story.deliver(1, 2, 3)
    story.wait(1)
    story.file(seq - 1, seq - 1, dseq=0)
    story.emit(Snap(what="reset", data={"stream": "ORDERS", "consumer": "billing", "seq": seq}))
    assert story.statuses(1, 2) == ["", ""] and not story.totals.acked


def test_a_reset_turns_no_unknown_outcome_into_an_ack():
    story = Story(stream={"retention": "workqueue"})
    story.deliver(1)
    story.drop("", 1)
    story.report(1, 1)
    assert story.statuses(1) == ["settled"]
    story.emit(Snap(what="reset", data={"stream": "ORDERS", "consumer": "billing", "seq": 2}))
    assert story.statuses(1) != ["acked"]


def test_nothing_is_called_acked_without_an_ack_policy():
    story = Story(ack_policy="none")
    story.deliver(1, 2)
    scene = story.draw()
    assert "acked" not in [entry.word for entry in scene.legend]
    assert [mark.title for mark in walk(scene.marks) if " acked" in mark.title and "msg/" in mark.key] == []


def test_hidden_pending_messages_are_not_put_below_the_ack_floor():
    story = Story(0)
    story.stream(20_000, first=10_001)
    marks = {mark.key: mark for mark in walk(story.draw().marks)}
    assert story.billing.floor == 0 and marks["floor/ORDERS/billing/line"].x < marks["gap/ORDERS/1"].x


def test_a_purge_does_not_move_the_start_of_a_consumer():
    story = Story(0, filter_subject="b")
    story.store("a", "b")
    story.drop("purged", 2)
    story.report(2, 2, dseq=0, dfloor=0)
    story.state.detail, story.state.width = False, NARROW
    assert "start" not in str([mark.runs for mark in walk(story.draw().marks) if hasattr(mark, "runs")])
