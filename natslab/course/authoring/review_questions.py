"""Test a lesson's `again` cells: each variant must run, and a learner must be able to answer it correctly."""

from __future__ import annotations

import tempfile
from collections.abc import Callable
from typing import Any

from natslab.course.lessons import again, editions, predictions
from natslab.errors import CommandError


def find_reviewed_predictions(notebook: Any) -> list[str]:
    """Return the names of the predictions that a lesson's `again` cells refer to, each once."""
    cells = (cell for cell in notebook["cells"] if editions.AGAIN in editions.tags_of(cell))
    return list(dict.fromkeys(editions.source_of(cell).partition(":")[0].strip() for cell in cells))


def _evaluate_as_recall(cell: str) -> list[str]:
    """Return a cell's values from a process and lab of its own, as `%natslab recall` gets them."""
    from natslab.course.commands import own_run

    try:
        with tempfile.TemporaryDirectory(prefix="natslab-") as folder:  # the code may write files
            return own_run.start_run(f"__import__('os').chdir({folder!r})\n{cell}").result()
    except OSError as e:
        raise CommandError(
            f"The code fails for {cell.splitlines()[0]}: {e}.",
            "Fix the code below ---. It runs in a new lab, with only `lab` and `natslab` defined.",
        ) from None


def check_variants(
    notebook: Any, name: str, evaluate: Callable[[str], list[str]] = _evaluate_as_recall
) -> list[str]:
    """Run each variant of the prediction `name` with `evaluate`, and return their answers.

    Raises CommandError if an `again` cell is malformed, its code fails, or no learner could give its answer.
    """
    if not editions.find_prediction(notebook, name)[0]:
        raise CommandError(
            f"The lesson has no prediction called {name!r}.",
            "Start the `again` cell with a prediction's name, as in `copies: for n in 3, 4, 7`.",
        )
    answers = []
    for question in again.questions(notebook, name)[1:]:
        prediction, values = question.prediction, evaluate(question.cell)
        answers.append(", ".join(values))
        if not _is_answerable(question, values):
            raise CommandError(
                f"The code returns {answers[-1] or 'nothing'} for {question.cell.splitlines()[0]}.",
                f"Its last line must give {' or '.join(prediction.options) or 'a number'}.",
            )
    return answers


def _is_answerable(question: again.Question, values: list[str]) -> bool:
    """Choose `values` in the question's prediction; return whether that is possible and counts as right."""
    prediction = question.prediction
    options = {predictions.normalize_answer(option): option for option in prediction.options}
    try:
        for value in dict.fromkeys(values):
            prediction.choose(options.get(predictions.normalize_answer(value), value))
        return bool(predictions.parse_answer(prediction, values, question.answer, question.band).right)
    except CommandError:
        return False
