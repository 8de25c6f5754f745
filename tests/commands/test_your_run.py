"""The differences between two runs, and their card."""

import random
from collections import Counter

import pytest

from natslab.commands.common.results import Rows, Text
from natslab.commands.learning.comparison.difference import ABSENT
from natslab.commands.learning.comparison.outcome import Incident, Outcome
from natslab.commands.learning.comparison.outcome_diff import compare_counts
from natslab.commands.learning.comparison.output import read_output
from natslab.commands.learning.comparison.output_diff import compare_lines
from natslab.commands.learning.comparison.runs import MeasuredAnswer, RunRecord, list_differences
from natslab.commands.learning.your_run import YourRunCard
from natslab.learning.answer_validity import is_measurement
from natslab.learning.lesson_cells import LessonCell
from natslab.magics.rewind.notes import name_work
from natslab.playback.picture_facts import PictureFacts
from natslab.tape.observations import Significance


def record(printed="", value=None, error=None, **parts):
    return RunRecord(output=read_output("total", printed, [value], error, str), **parts)


def rows(original, yours):
    return [(each.label, each.original, each.yours) for each in list_differences(original, yours)]


@pytest.mark.parametrize(
    ("old", "new", "row"),
    [
        ("same\nacks: 1, balance: 75", "same\nacks: 1, balance: 4975", ("balance", "75", "4975")),
        ("measured: took 1.5 s", "measured: took 1.7 s", ("took … s", "1.5", "1.7")),
        ("# 1, Message hello", "# 1, Message hi", ("# 1, Message …", "hello", "hi")),
        ("balance: -10", "balance: -20", ("balance", "-10", "-20")),
        ("a: 1, acks: 3\nb: 1, acks: 3", "a: 1, acks: 3\nb: 1, acks: 4", ("b: 1, acks", "3", "4")),
        ("got: [1, 2]", "got: [1, 3]", ("got", "[1, 2]", "[1, 3]")),
        ("late\nlate\nlate", "late\nlate", ("late", "3 times", "2 times")),
        ("a\nb\nc", "a\nc\nb", ("from line 2", "b\nc", "c\nb")),
    ],
)
def test_a_printed_value_is_labelled_by_its_line(old, new, row):
    assert rows(record(old), record(new)) == [row]


def test_any_change_of_the_lines_shows_as_a_difference():
    r = random.Random(1)
    words = ["a", "1", "22", ": ", " ", "[", "é", "x " * 60]
    for _ in range(1000):
        old = ["".join(r.choices(words, k=r.randint(1, 5))) for _ in range(r.randint(1, 6))]
        new = [line + r.choice(words) * (r.random() < 0.2) for line in old if r.random() < 0.9]
        differences = compare_lines(old, new)
        assert bool(differences) == (old != new)
        assert all(each.original != each.yours for each in differences), (old, new)


def test_random_ids_are_no_difference_but_long_names_are():
    assert not rows(record("_INBOX.yYyS10slNbWCUMRmaXpb4o"), record("_INBOX.Wiebukqvtke6ppepGen5rr"))
    assert rows(record("FetchDisconnectedError"), record("ConnectionDrainingError"))


def test_a_value_in_a_table_keeps_its_heading():
    old, new = (record(value=Rows("", ["Name", "Instances"], [["tea", n]], [])) for n in "23")
    assert rows(old, new) == [("Name tea, Instances …", "2", "3")]


def test_a_dictionary_is_compared_by_key_unless_its_keys_differ():
    old = record(value={"new": [], "last": [8]})
    assert rows(old, record(value={"new": [], "last": [9]})) == [("total['last']", "[8]", "[9]")]
    for other in {"new": []}, {"last": [8], "new": []}, {"new": [], "last": range(2)}:
        assert rows(old, record(value=other)) == [("total", old.output.value, repr(other))]


def test_unchanged_output_admits_what_was_not_compared():
    plain, timed = (YourRunCard(record(text), record(text)).text() for text in ("at noon", "at 12:00:00"))
    assert timed.startswith(plain + "\n")


def test_reports_have_a_mask_of_their_own():
    output = read_output("", "a", [Text("b")], None, str.upper, str)
    assert (output.printed, output.reported) == (("A",), ("b",))


def test_one_change_is_stated_once():
    old, new = (
        record(value=n, answer=MeasuredAnswer("How many?", str(n)), outcome=Outcome(Counter(received=n)))
        for n in (3, 5)
    )
    assert rows(old, new) == [("How many?", "3", "5")]


def test_a_new_error_is_not_followed_by_the_steps_that_did_not_run():
    old = record("done", value=Text("Published"), outcome=Outcome(Counter(published=1)))
    assert rows(old, record(error=ValueError("no"))) == [("error", ABSENT, "ValueError: no")]


def test_a_lower_bound_differs_only_from_a_smaller_exact_count():
    bound = Outcome(Counter(acked=5), is_partial=True)
    assert compare_counts(Outcome(Counter(acked=4)), bound)
    assert not compare_counts(Outcome(Counter(acked=6)), bound)


def test_chance_is_marked_and_gives_way_to_a_certain_difference():
    old, new = (
        record(
            outcome=Outcome(Counter(published=30 + n, nak=n), is_paced=True),
            picture=PictureFacts(f"n{n} leads.", {}, "n leads"),
        )
        for n in (0, 1)
    )
    assert [(d.yours, d.varies) for d in list_differences(old, new)] == [
        ("1", False),
        ("31", True),
        ("n1 leads.", True),
    ]


def test_another_elected_leader_is_no_headline():
    old, new = (record(picture=PictureFacts(f"n{n} leads.", {}, "n leads")) for n in (1, 2))
    assert "n2" not in YourRunCard(new, old).headline


def test_without_a_difference_the_card_names_a_proof_and_prefers_a_false_one():
    assert "Kept" in YourRunCard(record("a", proofs={"Kept.": True}), record("a")).reason
    assert "Sent" in YourRunCard(record("a", proofs={"Kept.": True, "Sent.": False}), record("a")).reason
    assert not YourRunCard(record("b", proofs={"Sent.": False}), record("a")).reason


def test_only_a_new_kind_of_surprise_is_given_as_the_reason():
    refused = Outcome(incidents=(Incident("rejected", Significance.SURPRISE, "Refused.", "It is full."),))
    yours = record(value=2, outcome=refused)
    assert YourRunCard(yours, record(value=3)).text().count("Refused. It is full.") == 1
    assert "Refused" not in YourRunCard(yours, record(value=3, outcome=refused)).text()


def test_equal_runs_have_a_card_only_if_something_was_compared():
    assert YourRunCard(record(), record()).is_empty
    card = YourRunCard(record("a"), record("a"))
    assert card.headline and "<table" not in card.html(True)


def test_nothing_is_claimed_about_output_that_was_not_compared():
    assert YourRunCard(record("a\n" * 300 + "1"), record("a\n" * 300 + "2")).is_empty
    counted = Outcome(Counter(published=1))
    assert YourRunCard(record(error=ValueError(), outcome=counted), RunRecord(counted)).is_empty


@pytest.mark.parametrize(
    ("expression", "hidden", "applies"),
    [
        ("len(got)", "got = sub.messages\nother = 1 + 1", True),
        ("'lost' if n == 3 else 'kept'", "", False),
        ("{'delivered': 'stored'}[outcome]", "", False),
        ("n", "missing = 100 - sent\nn = missing", False),
        ("fate", "if n:\n    fate = word", False),
        ("server.report('jsz')", "", False),
    ],
)
def test_only_a_plain_measurement_answers_for_an_edited_run(expression, hidden, applies):
    assert is_measurement([expression], hidden) == applies


def test_an_unchanged_answer_is_stated_beside_a_side_effect():
    old, new = (
        record(answer=MeasuredAnswer("How many?", "47"), outcome=Outcome(Counter(nak=n))) for n in (1, 2)
    )
    assert "47" in YourRunCard(new, old).text()


def test_with_equal_counts_only_a_sentence_about_the_edit_is_a_difference():
    old, new = (Outcome(incidents=(Incident("subscribed", 1, f"It took {s}."),)) for s in ("a.b", "a.*"))
    assert rows(record(outcome=old), record(outcome=new, typed=frozenset(["a.*"])))
    assert not rows(record(outcome=old), record(outcome=new, typed=frozenset(["a"])))


def test_lines_of_one_shape_are_not_paired_by_guessing():
    assert rows(record("a 1\na 2"), record("a 3")) == [("output", "a 1\na 2", "a 3")]


def test_another_split_of_the_same_total_may_be_chance():
    def compare(ann, bob, is_group=True):
        shares = Counter(ann=5, bob=5), Counter(ann=ann, bob=bob)
        outcomes = (Outcome(receivers=each, has_queue_group=is_group) for each in shares)
        return [(d.yours, d.varies) for d in compare_counts(*outcomes)]

    assert compare(4, 6) == [("4", True), ("6", True)] and compare(5, 9) == [("9", False)]
    assert compare(4, 6, False) == [("4", False), ("6", False)]


def test_a_much_longer_wait_is_a_difference():
    quick, similar, slow = (record(outcome=Outcome(seconds=n)) for n in (0.2, 0.9, 5))
    assert rows(quick, slow) and not rows(quick, similar)


def test_printed_markup_stays_text():
    card = YourRunCard(record("<img>: <img>\nx", "<img>"), record("<img>: <img 1>\n<img>", 1))
    assert "<img" not in card.html(True) and "&lt;img" in card.html(True)


def test_an_edit_that_only_removes_a_line_is_named_by_that_line():
    original = "%nats pub a b\n%natslab kill n1"
    cell = LessonCell("70-a", 0, 0, "experiment", original, original, may_fail=False)
    assert "kill n1" in name_work(cell, original.replace("\n", "\n# "))
