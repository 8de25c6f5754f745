"""Variants of a prediction with other values: how their cell is parsed, and which cells are refused."""

from __future__ import annotations

from typing import Any

import pytest

from natslab.course.lessons import again
from natslab.errors import CommandError
from tests.kit.wording import stable

CELL = (
    "copies: for n in 3, 4\n{n} listen. How many copies?\n- 1\n- {n}\n---\n%nats pub a b\nn"  # not a message
)
PREDICT = "%%natslab predict copies\nFive listen. How many copies?\n- 1\n- 5"
ANSWER = "%%natslab answer copies {=n}\nThe server sent {}.\n1: The server makes them.\n5: One for each."


def lesson(*cells: str) -> dict[str, Any]:
    asked = [{"cell_type": "code", "source": source, "metadata": {}} for source in (PREDICT, ANSWER)]
    more = [{"cell_type": "raw", "source": source, "metadata": {"tags": ["again"]}} for source in cells]
    return {"cells": [*asked, *more]}


def test_each_value_produces_a_question_and_its_code() -> None:
    own, three, four = again.questions(lesson(CELL, CELL.replace("copies", "other", 1)), "copies")
    assert (own.prediction.options, own.cell) == (["1", "5"], "")
    assert (three.prediction.text, three.prediction.options) == ("3 listen. How many copies?", ["1", "3"])
    assert four.cell == "n = 4\n%nats pub a b\nn"


def test_variant_reuses_the_reasons_by_option_position() -> None:
    three = again.questions(lesson(CELL), "copies")[1]
    assert three.answer == "The server sent {}.\n1: The server makes them.\n3: One for each."  # not a message
    own = again.questions(lesson(f"{CELL}\n---\nThere were {{}} for {{n}}."), "copies")[1]
    assert own.answer == "There were {} for 3."  # not a message


def test_variant_values_may_be_strings_and_tuples() -> None:
    cell = "x: for who, n in ('ann', 1), ('ben', 2)\nHow often does {who} get it?\n---\nn"
    assert [variant.prediction.text for variant in again.parse_variants(cell)] == [
        "How often does ann get it?",  # not a message
        "How often does ben get it?",  # not a message
    ]


@pytest.mark.parametrize(
    ("was", "now"),
    [
        pytest.param("for n in 3, 4", "for n in 3", id="one value"),
        pytest.param("for n in 3, 4", "for n in n, 4", id="variable as value"),
        pytest.param("for n in 3, 4", "for n, m in 3, 4", id="missing pairs"),
        pytest.param("{n} listen", "{m} listen", id="unknown variable"),
        pytest.param("---", "", id="missing code"),
        pytest.param("- 1\n- {n}", "- 1\n- {n - n + 1}", id="equal options"),
        pytest.param("- 1\n", "- 1\n- 2\n", id="extra option"),
    ],
)
def test_invalid_variant_is_refused(was: str, now: str, snapshot) -> None:
    with pytest.raises(CommandError) as e:
        again.questions(lesson(CELL.replace(was, now, 1)), "copies")
    assert stable(e.value) == snapshot
    assert e.value.hint


def test_a_cell_that_names_no_prediction_is_refused() -> None:
    with pytest.raises(CommandError, match="How many"):
        again.parse_variants("How many?\n- 1\n- 2\n---\n1")
