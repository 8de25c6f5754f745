"""Predictions: parsing the cell, recording the learner's choice, and checking it against the result."""

from __future__ import annotations

import ast

import pytest

from natslab.course.authoring.masks import open_masks
from natslab.course.commands.prediction import AnswerCard, PredictionCard
from natslab.course.commands.task import TaskCard
from natslab.course.lessons import predictions
from natslab.course.lessons.tasks import Task, Verdict
from natslab.errors import CommandError
from tests.kit.wording import mentions

COPIES = (
    "Five clients listen. The publisher sends one message. How many copies leave the server?\n- 1\n- 5\n- 6"
)


def test_prediction_is_split_into_setting_question_and_options() -> None:
    prediction = predictions.parse_prediction("copies", COPIES)
    assert (prediction.kind, prediction.options) == ("one", ["1", "5", "6"])
    assert prediction.question == "How many copies leave the server?"  # not a message
    assert prediction.setting == "Five clients listen. The publisher sends one message."


@pytest.mark.parametrize(
    ("body", "kind"),
    [
        ("How many?", "number"),
        ("Who?\n- [ ] a\n- [ ] b", "several"),
        ("In which order?\n1. sent\n2. stored", "order"),
        ("Who?\r\n* a\r\n* b", "one"),
    ],
)
def test_list_syntax_determines_the_prediction_kind(body: str, kind: str) -> None:
    assert predictions.parse_prediction("x", body).kind == kind


@pytest.mark.parametrize(
    "body", ["", "\n", "- a\n- b", "Who?\n- a", "Who?\n- a\n- a", "Who?\n- a\n- [ ] b", "Who?\n- a\n- b\nwhy"]
)
def test_invalid_prediction_is_refused(body: str) -> None:
    with pytest.raises(CommandError) as e:
        predictions.parse_prediction("x", body)
    assert e.value.hint


def test_choice_can_be_changed_and_withdrawn() -> None:
    prediction = predictions.parse_prediction("copies", COPIES)
    for choice, expected in (("1", ["1"]), ("5", ["5"]), ("7", ["5"]), ("5", [])):
        prediction.choose(choice)
        assert prediction.guess == expected
    several = predictions.parse_prediction("who", "Who?\n- [ ] a\n- [ ] b")
    several.choose("b")
    several.choose("a")
    assert several.guess == ["b", "a"]


def test_verdict_shows_choice_result_and_reason(snapshot) -> None:
    prediction = predictions.parse_prediction("copies", COPIES)
    body = "The server sent {}.\n1: One copy leaves the publisher.\n5: One for each."
    alone = predictions.parse_answer(prediction, ["5"], body)
    assert (alone.verdict(), alone.explanations(), alone.right) == (
        "The server sent 5.",
        ["One for each."],
        False,
    )
    prediction.choose("1")
    wrong = predictions.parse_answer(prediction, ["5"], body)
    assert mentions(wrong.verdict(), 1, "The server sent 5.") and not wrong.right
    assert wrong.verdict() == snapshot
    assert wrong.explanations() == ["One copy leaves the publisher."]  # not a message
    prediction.choose("5")
    assert predictions.parse_answer(prediction, ["5"], body).right


def test_verdict_quotes_a_text_choice() -> None:
    prediction = predictions.parse_prediction("gone", "What becomes of it?\n- kept for later\n- gone")
    prediction.choose("kept for later")
    assert mentions(
        predictions.parse_answer(prediction, ["gone"], "It was {}.").verdict(),
        '"kept for later"',
        "It was gone.",
    )


def test_multiple_choice_explains_each_wrong_option() -> None:
    prediction = predictions.parse_prediction("who", "Who gets it?\n- [ ] stats\n- [ ] billing\n- [ ] audit")
    prediction.choose("stats")
    prediction.choose("audit")
    answer = predictions.parse_answer(
        prediction,
        ["billing", "audit"],
        "It went to {}.\nstats: one token.\nbilling: a * in the middle.\naudit: all.",
    )
    assert mentions(answer.verdict(), "stats and audit", "It went to billing and audit")
    assert answer.explanations() == ["stats: one token.", "billing: a * in the middle."]  # not a message
    prediction.guess = ["audit", "billing"]
    assert answer.explanations() == ["a * in the middle.", "all."]  # not a message


def test_random_result_is_checked_against_its_band() -> None:
    prediction = predictions.parse_prediction("share", "How many of 100 does one worker of two get?")
    prediction.choose("48")
    answer = predictions.parse_answer(prediction, ["53"], "It got {}.", "35-65")
    assert answer.right and answer.describe_result() == "It got 53."  # not a message
    prediction.choose("100")
    assert not answer.right
    with pytest.raises(CommandError):
        predictions.parse_answer(prediction, ["53"], "", "about 50")


def test_number_may_have_thousands_separators() -> None:
    prediction = predictions.parse_prediction("n", "How many?")
    prediction.choose("1,000")
    prediction.choose("1,000")  # an input field submits on Enter, and again on blur
    assert predictions.parse_answer(prediction, ["1000"], "").right


def test_sanitizer_masks_the_html_of_every_card() -> None:
    card = PredictionCard(predictions.parse_prediction("copies", COPIES))
    answered = AnswerCard(card, predictions.parse_answer(card.prediction, ["5"], "{} copies"))
    checked = TaskCard(Task("radio", ast.parse("")), Verdict("not yet", "the radio is silent"))
    for shown in (card, answered, checked):
        stored = f'<div class="natslab-result">{shown.html(False)}</div>'
        output = {"output_type": "display_data", "data": {"text/html": stored}}
        with open_masks() as masks:
            _, (masked,) = masks.mask_outputs({"metadata": {}}, [], [output])
        assert masked["data"] == {"text/html": "CARD"}, stored


def test_large_whole_numbers_stay_distinct():
    answers = ["1,000,001", "1000002", "1e3", "0.30000000000000004", "inf"]
    assert list(map(predictions.normalize_answer, answers)) == ["1000001", "1000002", "1000", "0.3", "inf"]
