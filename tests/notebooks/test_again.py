"""Every variant of a bet runs on a real server, and its result is one of its options."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path

import pytest
from IPython.core.interactiveshell import InteractiveShell
from IPython.utils.capture import capture_output

from natslab.commands.learning import own_run
from natslab.learning import again, bets, editions
from natslab.learning.lessons import shipped
from tests.kit.shell import ipython


def bets_with_variants(path: Path) -> list[str]:
    """Return the name of the bet that each variant cell of the lesson refers to."""
    cells = json.loads(path.read_bytes())["cells"]
    return [editions.source_of(cell).partition(":")[0] for cell in cells if "again" in editions.tags_of(cell)]


LESSONS = [path for path in sorted(shipped().glob("*.ipynb")) if bets_with_variants(path)]


@pytest.fixture(scope="module")
def shell() -> Iterator[InteractiveShell]:
    shell = ipython()
    yield shell
    shell.run_line_magic("unload_ext", "natslab")
    InteractiveShell.clear_instance()


@pytest.mark.parametrize("path", LESSONS, ids=lambda p: p.stem)
def test_every_bet_variant_has_a_valid_answer(path: Path, shell: InteractiveShell) -> None:
    for name in dict.fromkeys(bets_with_variants(path)):
        questions = again.questions(json.loads(path.read_bytes()), name)
        assert len({one.bet.text for one in questions}) == len(questions), f"{name} is asked twice alike"
        for one in questions[1:]:
            with capture_output() as said:
                seen = own_run.evaluate_cell(shell, one.cell)
            answer = bets.parse_answer(one.bet, seen, one.answer, one.band)
            assert not one.bet.options or {*seen} <= {*one.bet.options}, (
                f"{one.bet.text} {seen} {said.stdout}"
            )
            one.bet.choose(seen[0]) if one.bet.kind in ("one", "number") else one.bet.guess.extend(seen)
            assert answer.right, f"{one.bet.text} {seen}"
