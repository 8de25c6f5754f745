"""The differences between two runs, and their card."""

import random
from collections import Counter

import pytest

from natslab.commands.common.results import Rows, Text
from natslab.course.commands.comparison.outcome import Incident, Outcome
from natslab.course.commands.comparison.outcome_diff import compare_counts
from natslab.course.commands.comparison.output import read_output
from natslab.course.commands.comparison.output_diff import compare_lines
from natslab.course.commands.comparison.runs import MeasuredAnswer, RunRecord, list_differences
from natslab.course.commands.your_run import YourRunCard
from natslab.course.lessons.answer_validity import fill_sentence, fits_edits
from natslab.course.lessons.lesson_cells import LessonCell
from natslab.course.rewind.notes import name_work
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
        ("a\nb\nc", "a\nc\nb", ("order from line 2", "b\nc", "c\nb")),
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


def test_reports_have_a_mask_of_their_own():
    output = read_output("", "a", [Text("b")], None, str.upper, str)
    assert (output.printed, output.reported) == (("A",), ("b",))


def answer(value, is_usual=None):
    return MeasuredAnswer(str(value), f"It got {value}.", is_usual)


def picture(summary, gist=None, **facts):
    return PictureFacts(**{"headline": summary, "summary": summary, "gist": gist or summary} | facts)


@pytest.mark.parametrize(
    ("template", "sentence"),
    [
        ("It was charged {} times.", "It was charged 1 time."),
        ("It gets {} replies.", "It gets 1 reply."),
        ("{} acknowledged messages are missing.", "1 acknowledged message is missing."),
        ("{} were stored.", "1 was stored."),
        ("It holds {} of the jobs.", "It holds 1 of the jobs."),
        ("Message {} is next.", "Message 1 is next."),
        ("{} servers report that they lead.", ""),
    ],
)
def test_an_answer_of_one_is_singular_or_left_out(template, sentence):
    assert fill_sentence(template, "1") == sentence
    assert fill_sentence(template, "21") == template.format(21)


def test_figures_that_a_background_publisher_moves_are_not_compared():
    def compare(*paced):
        old, new = (
            record(picture=picture("Stored.", figures={"count": n}), outcome=Outcome(is_paced=is_paced))
            for n, is_paced in zip((31, 32), paced, strict=True)
        )
        return rows(old, new)

    assert compare(False, False) == [("count", "31", "32")]
    assert compare(True, False) == compare(False, True) == []


def test_one_change_is_stated_once():
    old, new = (record(value=n, answer=answer(n), outcome=Outcome(Counter(received=n))) for n in (3, 5))
    card = YourRunCard(new, old)
    assert card.headline == "It got 5." and card.text().count("5") == card.text().count("3") == 1


def test_a_report_does_not_repeat_a_count():
    old, new = (record(value=Text(f"Sent {n}"), outcome=Outcome(Counter(published=n))) for n in (3, 5))
    assert rows(old, new) == [("messages published", "3", "5")]


def test_the_headline_is_the_answer_or_the_pane_or_an_event_but_never_the_output():
    outcome = Outcome(incidents=(Incident("published", Significance.ROUTINE, "Sent."),))
    parts = {"answer": answer(5), "picture": picture("Drawn."), "outcome": outcome}
    headlines = []
    for name in [*parts, ""]:
        card = YourRunCard(record("n: 71", **parts), record("n: 70"))
        assert "70" in card.text()
        headlines.append(card.headline)
        parts.pop(name, None)
    assert headlines == ["It got 5.", "Drawn.", "Sent.", ""]


def test_a_random_answer_within_its_range_is_not_set_against_the_original():
    old = record(answer=answer(260, True))
    assert "260" not in YourRunCard(record(answer=answer(270, True)), old).text()
    assert "260" in YourRunCard(record(answer=answer(27, False)), old).text()


def test_the_originals_picture_is_quoted_only_beside_a_comparable_sentence():
    def read(now):
        return YourRunCard(record(picture=now), record(picture=picture("n1 leads.", "n leads"))).text()

    assert "n1" in read(picture("Nobody leads."))
    assert "n1" not in read(picture("n2 leads.", "n leads"))
    assert "n1" not in read(picture("Nobody leads.", headline="A publish failed.", is_about_event=True))


def test_a_new_error_is_not_followed_by_the_steps_that_did_not_run():
    sent = Outcome(Counter(published=1), (Incident("published", Significance.ROUTINE, "Sent."),))
    old = record("done", value=Text("Published"), outcome=Outcome(Counter(published=2)))
    new = record(error=ValueError("no"), outcome=sent)
    assert not rows(old, new) and not YourRunCard(new, old).headline


def test_a_lower_bound_differs_only_from_a_smaller_exact_count():
    bound = Outcome(Counter(acked=5), is_partial=True)
    assert compare_counts(Outcome(Counter(acked=4)), bound)
    assert not compare_counts(Outcome(Counter(acked=6)), bound)


def test_counts_that_differ_by_chance_are_left_out():
    old, new = (Outcome(Counter(published=30 + n, nak=n), is_paced=True) for n in (0, 1))
    assert [d.label for d in compare_counts(old, new)] == ["naks"]
    timeout = (Incident("timeout", Significance.SURPRISE, "Timed out."),)
    assert not compare_counts(*(Outcome(Counter({"late reply": n}), timeout) for n in (1, 2)))
    idle = (Incident("empty fetch", Significance.ROUTINE, "Got nothing."),)
    assert not compare_counts(Outcome(), Outcome(Counter({"empty fetch": 1}), idle))
    old, new = (record(outcome=Outcome(Counter(published=n)), is_random=True) for n in (1, 2))
    assert not rows(old, new)


def test_only_a_new_kind_of_surprise_is_given_as_the_reason():
    refused = Outcome(incidents=(Incident("rejected", Significance.SURPRISE, "Refused.", "It is full."),))
    yours = record(value=2, outcome=refused, answer=answer(2))
    assert YourRunCard(yours, record(value=3)).text().count("Refused. It is full.") == 1
    assert "Refused" not in YourRunCard(yours, record(value=3, outcome=refused)).text()


def test_equal_output_alone_makes_no_card():
    assert YourRunCard(record("a"), record("a")).is_empty


def test_nothing_is_claimed_about_output_that_was_not_compared():
    assert YourRunCard(record("a\n" * 300 + "1"), record("a\n" * 300 + "2")).is_empty
    counted = Outcome(Counter(published=1))
    assert YourRunCard(record(error=ValueError(), outcome=counted), RunRecord(counted)).is_empty


@pytest.mark.parametrize(
    ("expression", "hidden", "applies"),
    [
        ("len(got)", "got = sub.messages\nother = 1 + 1", True),
        ("crossed(view('routing'))", "", True),
        ("[name for name in got if got[name]]", "", True),
        ("'lost' if n == 3 else 'kept'", "", False),
        ("{'delivered': 'stored'}[outcome]", "", False),
        ("['none', 'some'][n]", "", False),
        ("sum(m.seq < 4 for m in got)", "", False),
        ("n", "missing = 100 - sent\nn = missing", False),
        ("fate", "if n:\n    fate = word", False),
        ("fate", "fate = 'lost'", False),
    ],
)
def test_only_a_plain_measurement_answers_for_an_edited_run(expression, hidden, applies):
    assert fits_edits([expression], "", hidden, []) == applies


@pytest.mark.parametrize(
    ("old", "new", "applies"),
    [
        ("--count 3", "--count 5", True),
        ("%natslab kill ann\n", "", True),
        ("ann", "worker", False),
        ("%natslab kill", "# my note\n%natslab kill", True),
        ("%natslab kill", "%nats pub b x\n%natslab kill", False),
        ("hello", "hi", False),
        ("80ms", "20ms", False),
        ("got = ", "", False),
    ],
)
def test_an_answer_is_withheld_after_an_edit_of_what_it_relies_on(old, new, applies):
    source = "got = %nats sub a\n%natslab kill ann\n%nats pub a hello --count 3 --sleep 80ms"
    changes = [(source, source.replace(old, new))]
    sentence = "In 80 ms, the worker got {}."
    assert fits_edits(["got.count('hello')"], sentence, "", changes) == applies


def test_an_unchanged_answer_is_stated_beside_a_side_effect():
    old, new = (record(answer=answer(47), outcome=Outcome(Counter(nak=n))) for n in (1, 2))
    assert YourRunCard(new, old).text().count("47") == 1 and rows(old, new) == [("naks", "1", "2")]


def test_lines_of_one_shape_are_not_paired_by_guessing():
    assert rows(record("a 1\na 2"), record("a 3")) == [("output", "a 1\na 2", "a 3")]


def test_only_a_receiver_that_one_run_lacks_is_compared_and_not_in_a_queue_group():
    def compare(is_group):
        shares = Counter(ann=5, bob=5), Counter(ann=4, bob=6, cem=9)
        return [
            d.yours for d in compare_counts(*(Outcome(receivers=s, has_queue_group=is_group) for s in shares))
        ]

    assert compare(True) == [] and compare(False) == ["9"]


def test_printed_markup_stays_text():
    card = YourRunCard(record("<img>: <img>\nx", "<img>"), record("<img>: <img 1>\n<img>", 1))
    assert "<img" not in card.html(True) and "&lt;img" in card.html(True)


def test_markup_in_an_answer_or_the_pane_stays_text():
    for parts in {"answer": answer("<img> *a*")}, {"picture": picture("<img> *a*", note="<img>")}:
        assert (
            "&lt;img&gt; *a*" in (page := YourRunCard(record(**parts), None).html(True))
            and "<img" not in page
        )


def test_an_edit_that_only_removes_a_line_is_named_by_that_line():
    original = "%nats pub a b\n%natslab kill n1"
    cell = LessonCell("70-a", 0, 0, "experiment", original, original, may_fail=False)
    assert "kill n1" in name_work(cell, original.replace("\n", "\n# "))


def test_a_sequence_number_is_shown_as_one_and_does_not_stand_for_a_count():
    old, new = (record(f"stored with sequence {n}", outcome=Outcome(Counter(stored=n))) for n in (1, 4))
    assert YourRunCard(new, old).text().splitlines()[1:] == [
        "  stored with …: sequence 4 (original: sequence 1)",
        "  messages stored: 4 (original: 1)",
    ]
    old, new = (record(f"ORDERS {n} of billing: acknowledged") for n in (1, 4))
    assert "message 4 (original: message 1)" in YourRunCard(new, old).text()


@pytest.mark.parametrize("headline", ["n3 is down.", "ben got 4."])
def test_beside_a_picture_of_the_servers_the_headline_is_about_the_messages(headline):
    outcome = Outcome(incidents=(Incident("received", 1, "ben got 4."),))
    card = YourRunCard(record(outcome=outcome, picture=picture(headline, shows_messages=False)), None)
    assert card.headline == "ben got 4." and card.text().count(headline) == 1
    assert YourRunCard(record(outcome=outcome, picture=picture(headline)), None).headline == headline
