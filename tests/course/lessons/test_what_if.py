"""The format of what-if questions."""

import contextlib
import random

import pytest
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook

from natslab.course.lessons import editions, what_if
from natslab.course.lessons.sections import sections
from natslab.errors import CommandError

CHECK = "\n<!--\nassert sub.count == 2\n# result: Two arrive.\n-->\n"
QUESTION = f"**What if** it is sent twice?\n\n```diff\n- --count 1\n+ --count 2\n+ print(1)\n```\n{CHECK}"
STEPPER = "**What if** the count is `1`, `2` or `9`?\n\n```diff\n- --count 1\n+ --count ___\n```\n"
FIELD = "**What if** the filter is `a`, `*` or any other?\n\n```diff\n- sub a\n+ sub ___\n```\n"
ORIGINALS = {"sub": "sub = %nats sub a", "pub": "%nats pub a --count 1"}


def lesson(text):
    cells = [
        new_code_cell("earlier = 1", id="earlier"),
        new_markdown_cell("## Section"),
        *(new_code_cell(source, id=name) for name, source in ORIGINALS.items()),
        new_code_cell("%natslab picture routing", id="picture"),
        new_markdown_cell(text, metadata={"tags": [what_if.TAG]}),
    ]
    return new_notebook(cells=cells)


def test_a_question_a_stepper_and_a_field():
    question, stepper, field = what_if.find_questions(lesson("\n".join([QUESTION, STEPPER, FIELD])))
    assert question.apply(ORIGINALS) == {"pub": "%nats pub a --count 2\nprint(1)"}
    assert (question.result, question.expects_error) == ("Two arrive.", False)
    assert (stepper.label, stepper.values, stepper.is_field) == ("the count", ("1", "2", "9"), False)
    assert (field.values, field.is_field, field.experiment) == (("a", "*"), True, "pub")
    assert field.apply(ORIGINALS, ">") == {"sub": "sub = %nats sub >"}


@pytest.mark.parametrize(
    ("text", "label", "title"),
    [
        ("`--count` becomes `1`, `2`, or `9`?", "`--count` becomes", "`--count` becomes 2"),
        ("Ann sends `1`, `2` or `9` to `a`?", "Ann sends … to `a`", "Ann sends 2 to `a`"),
        ("`1`, `2` or `9` are sent?", "… are sent", "2 are sent"),
    ],
)
def test_a_stepper_takes_any_sentence(text, label, title):
    (stepper,) = what_if.find_questions(lesson(STEPPER.replace("the count is `1`, `2` or `9`?", text)))
    assert (stepper.label, stepper.values, stepper.describe("2")) == (label, ("1", "2", "9"), title)


def test_a_copy_has_the_controls_and_takes_no_longer():
    notebook = lesson(QUESTION)
    (control,) = editions.learner_edition(notebook)["cells"][-1]["metadata"]["natslab"][what_if.CONTROLS_KEY]
    assert control["changes"] == [{"cell": "pub", "old": "--count 1", "new": "--count 2\nprint(1)"}]
    assert sections(notebook) == sections({"cells": notebook["cells"][:-1]})


@pytest.mark.parametrize(
    "text",
    [
        "",
        f"{QUESTION}\nMore text.",
        QUESTION.replace(CHECK, ""),
        QUESTION.replace("assert", "print"),
        QUESTION.replace("+ print", "print"),
        QUESTION.replace("- --count 1", "- earlier"),
        QUESTION.replace("- --count 1", "- a"),
        STEPPER.replace("`1`, ", ""),
        STEPPER.replace(" or ", " and "),
        STEPPER.replace("___\n", "___\n- sub a\n+ sub b\n"),
    ],
)
def test_malformed_questions_are_refused(text):
    with pytest.raises(CommandError):
        what_if.find_questions(lesson(text))


def test_damaged_text_is_parsed_or_refused():
    r, text = random.Random(1), "\n".join([QUESTION, STEPPER, FIELD])
    for _ in range(300):
        start = r.randrange(len(text))
        damaged = text[:start] + r.choice(["", "`", "\n", "___", "- "]) + text[start + r.randrange(9) :]
        with contextlib.suppress(CommandError):
            assert all(question.apply(ORIGINALS, "x") for question in what_if.find_questions(lesson(damaged)))
