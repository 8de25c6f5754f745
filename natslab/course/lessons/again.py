"""Variants of a prediction for later recall: its question with other numbers, and the code that answers it.

The author writes a raw cell with the tag `again`, which only `%natslab recall` and natslab's tests run:

    copies: for n in 3, 4, 7
    {n} clients listen to news. You publish one message. How many copies leave the server?
    - 1
    - {n}
    - {n + 1}
    ---
    for i in range(n):
        %nats sub news --as '{=f"c{i}"}'
    %nats pub news hello
    len(lab.view("routing").state.last.receivers)

The last line computes the answer. The lesson's explanations are reused, matched to the options by position.
If they do not fit, add a second `---` and the body of an `answer` cell.
"""

from __future__ import annotations

import ast
import re
from dataclasses import dataclass
from typing import Any

from natslab.course.lessons import predictions
from natslab.course.lessons.editions import AGAIN, find_prediction, source_of, tags_of
from natslab.course.lessons.predictions import Prediction
from natslab.errors import CommandError

_HEADER = re.compile(r"([\w-]+):\s+(for\s.+)")
_SEPARATOR = re.compile(r"^---[ \t]*(?:\n|\Z)", re.MULTILINE)
_PLACEHOLDER = re.compile(r"\{([^{}]+)\}")


@dataclass(frozen=True)
class Question:
    """One variant of a prediction, with its answer text, accepted range (`band`) and deciding code."""

    prediction: Prediction
    answer: str  # the body of an `answer` cell: a sentence and explanations
    band: str = ""
    cell: str = ""  # code whose last line computes the answer; "" for the lesson's own question


def questions(notebook: dict[str, Any], name: str) -> list[Question]:
    """Return the prediction `name` as its lesson asks it, followed by the variants from its `again` cells.

    Raises CommandError if the lesson has no such prediction, or if one of those cells is malformed.
    """
    body, answer, band = find_prediction(notebook, name)
    original = Question(predictions.parse_prediction(name, body), answer, band)
    variants = [original]
    for cell in notebook["cells"]:
        if AGAIN in tags_of(cell) and source_of(cell).partition(":")[0].strip() == name:
            variants += [_inherit_reasons(variant, original) for variant in parse_variants(source_of(cell))]
    return variants


def stored_result(notebook: dict[str, Any], question: Question) -> list[str]:
    """Return the options of a lesson's own `question` that its stored answer names; [] if there is none."""
    prediction = question.prediction
    result = _stored_line(notebook, prediction.id)
    named = sorted((option for option in prediction.options if option in result), key=result.index)
    for values in [*([option] for option in named), named]:
        if predictions.parse_answer(prediction, values, question.answer).describe_result() == result:
            return values
    return []


def stored_verdict(notebook: dict[str, Any], answer: predictions.Answer) -> str:
    """Return the verdict that a lesson has stored for the prediction of `answer`.

    Returns "" if it has none, or if it words the question or the result differently, as another edition may.
    """
    body, text, _ = find_prediction(notebook, answer.prediction.id)
    try:
        prediction = predictions.parse_prediction(answer.prediction.id, body)
    except CommandError:
        return ""
    wording = (
        prediction.text,
        prediction.options,
        predictions.parse_answer(prediction, answer.seen, text).sentence,
    )
    is_same = wording == (answer.prediction.text, answer.prediction.options, answer.sentence)
    return _stored_line(notebook, prediction.id) if is_same else ""


def _stored_line(notebook: dict[str, Any], name: str) -> str:
    """Return the first line of the stored output of a prediction's `answer` cell; "" if there is none."""
    for cell in notebook["cells"]:
        if re.match(rf"%%natslab answer\s+(--\S+[ =]\S+\s+)*{re.escape(name)}(?!\S)", source_of(cell)):
            texts = [
                "".join(output.get("data", {}).get("text/plain", "")) for output in cell.get("outputs", [])
            ]
            return "".join(texts[-1:]).partition("\n")[0]
    return ""


def parse_variants(source: str) -> list[Question]:
    """Return the questions of an `again` cell, one for each of its values. Raises CommandError."""
    head, _, rest = source.partition("\n")
    match, parts = _HEADER.fullmatch(head.strip()), _SEPARATOR.split(rest)
    if match is None:
        raise CommandError(
            "The first line of a review question must contain a prediction's name followed by a for loop, "
            f"but this one reads {head!r}.",
            "Start the cell with a line such as `copies: for n in 3, 4, 7`.",
        )
    name = match[1]
    if len(parts) not in (2, 3) or not parts[1].strip():
        raise CommandError(
            f"The review question {name} is missing the code that computes its answer.",
            "Add a --- line below the options, followed by the code.",
        )
    question, code, answer = [*parts, ""][:3]
    variants = []
    for assignment, names in _loop_bindings(name, match[2]):
        prediction = predictions.parse_prediction(name, _interpolate(name, question, names))
        variants.append(Question(prediction, _interpolate(name, answer, names), cell=f"{assignment}\n{code}"))
    return variants


def _loop_bindings(name: str, loop: str) -> list[tuple[str, dict[str, Any]]]:
    """Return (assignment as code, dict of variables) for each round of a header like `for n in 3, 4`.

    Raises CommandError unless it loops over a literal tuple.
    """
    try:
        node = ast.parse(f"{loop}: pass").body[0]
        values = ast.literal_eval(node.iter) if isinstance(node, ast.For) else None
        if not isinstance(node, ast.For) or not isinstance(values, tuple):
            raise TypeError
        bindings = []
        for value in values:
            assignment, names = f"{ast.unparse(node.target)} = {value!r}", dict[str, Any]()
            exec(assignment, names)
            bindings.append((assignment, names))
    except (SyntaxError, ValueError, TypeError):
        raise CommandError(
            f"The loop in the review question {name} must list literal values separated by commas: {loop}",
            "Write the loop like this: for n in 3, 4, 7",
        ) from None
    return bindings


def _interpolate(name: str, text: str, names: dict[str, Any]) -> str:
    """Return `text` with each {expression} evaluated in `names`. A CommandError names the prediction."""

    def evaluate(match: re.Match[str]) -> str:
        """Return the value of the matched {expression} as text. Raises CommandError."""
        try:
            return str(eval(match[1].strip(), names))
        except Exception as e:
            raise CommandError(
                f"The expression {match[0]} in the review question {name} cannot be evaluated: {e}.",
                "Use only the variables that the cell's first line defines.",
            ) from None

    return _PLACEHOLDER.sub(evaluate, text)


def _inherit_reasons(variant: Question, original: Question) -> Question:
    """Return a copy of `variant` with the original's band and explanations, matched by position.

    A variant with an answer of its own is returned unchanged. Raises CommandError if the number of options
    differs.
    """
    if variant.answer.strip():
        return variant
    old, new = original.prediction.options, variant.prediction.options
    if len(old) != len(new):
        raise CommandError(
            f"The review question {variant.prediction.id} has {len(new)} options, but the prediction "
            f"it is based on has {len(old)}.",
            "Use the same number of options in the same order, or add new explanations after a second --- "
            "line.",
        )
    lines = []
    for line in original.answer.splitlines():
        option, colon, reason = line.strip().partition(": ")
        lines.append(f"{new[old.index(option)]}: {reason}" if colon and option in old else line)
    return Question(variant.prediction, "\n".join(lines), original.band, variant.cell)
