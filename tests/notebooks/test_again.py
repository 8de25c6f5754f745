"""Every variant of a prediction runs on a real server, and its result is one of its options."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path

import pytest
from IPython.core.interactiveshell import InteractiveShell

from natslab.course.authoring.review_questions import check_variants, find_reviewed_predictions
from natslab.course.commands import own_run
from natslab.course.lessons import again
from natslab.course.lessons.lessons import shipped
from tests.kit.shell import ipython

LESSONS = [
    path
    for path in sorted(shipped().glob("*.ipynb"))
    if find_reviewed_predictions(json.loads(path.read_bytes()))
]


@pytest.fixture(scope="module")
def shell() -> Iterator[InteractiveShell]:
    shell = ipython()
    yield shell
    shell.run_line_magic("unload_ext", "natslab")
    InteractiveShell.clear_instance()


@pytest.mark.slow
@pytest.mark.parametrize("path", LESSONS, ids=lambda p: p.stem)
def test_every_prediction_variant_has_a_valid_answer(path: Path, shell: InteractiveShell) -> None:
    notebook = json.loads(path.read_bytes())
    for name in find_reviewed_predictions(notebook):
        questions = again.questions(notebook, name)
        assert len({question.prediction.text for question in questions}) == len(questions), (
            f"{name} is asked twice alike"
        )
        # What the child process of `natslab test` calls, without starting Python for each variant.
        assert check_variants(notebook, name, lambda cell: own_run.evaluate_cell(shell, cell))
