"""Everything that is known about one run of an experiment, and its differences from another run."""

from __future__ import annotations

import dataclasses
from dataclasses import dataclass, field

from natslab._util.text import format_int
from natslab.course.commands.comparison.difference import ABSENT, Difference
from natslab.course.commands.comparison.outcome import Outcome
from natslab.course.commands.comparison.outcome_diff import compare_counts
from natslab.course.commands.comparison.output import CellOutput
from natslab.course.commands.comparison.output_diff import (
    compare_errors,
    compare_lines,
    compare_values,
)
from natslab.playback.picture_facts import ACK_FLOOR, PictureFacts

ENOUGH_ROWS = 4  # counts and commands' reports only fill a comparison up to this length


@dataclass(frozen=True)
class MeasuredAnswer:
    """A run's answer to the question of its prediction: the `value`, and the lesson's `sentence` with it."""

    value: str
    sentence: str
    is_usual: bool | None = None  # for a random value, whether it is within the original's range


@dataclass
class RunRecord:
    """One run of an experiment. A part is None if it is unknown, or if the experiment has none."""

    outcome: Outcome = field(default_factory=Outcome)
    output: CellOutput | None = None
    picture: PictureFacts | None = None
    answer: MeasuredAnswer | None = None
    is_random: bool = False  # its code draws random values
    faults: str = ""  # sentences on those of the lab, if the cell has waited in vain

    @property
    def has_failed(self) -> bool:
        """Whether its cell has ended with an error."""
        return bool(self.output and self.output.error)


def list_differences(
    original: RunRecord, yours: RunRecord, *, output_varies: bool = False
) -> list[Difference]:
    """Return the values that differ between two runs, those that say most about the experiment first.

    The answers and the pictures' headlines are not among them, nor a value that only repeats the answers.
    """
    errors, values, reports = [], [], []
    if original.output and yours.output:
        errors = compare_errors(original.output, yours.output)
        values = compare_values(original.output, yours.output)
        reports = compare_lines(original.output.reported, yours.output.reported)
    if output_varies or yours.is_random:
        values, reports = ([dataclasses.replace(d, varies=True) for d in part] for part in (values, reports))
    if yours.has_failed and not original.has_failed:  # the rest would only show that the cell stopped early
        return [each for each in values if each.yours != ABSENT]
    answers = {(original.answer.value, yours.answer.value)} if original.answer and yours.answer else set()
    is_chance = yours.is_random or original.outcome.is_paced or yours.outcome.is_paced
    figures = [] if is_chance else _compare_figures(original.picture, yours.picture)
    figures = [d for d in figures if not any(_is_same_fact(each, d) for each in values)]
    unstated = [d for d in values if (d.original.strip("'"), d.yours.strip("'")) not in answers]
    rows = [*errors, *unstated, *figures]
    amounts = {each.values for each in rows if not each.noun}
    stated = (amounts | answers) - {("0", "1"), ("1", "0")}  # often a coincidence
    counts = [] if yours.is_random else compare_counts(original.outcome, yours.outcome)
    if rows or any(before != now for before, now in answers):
        reports = []  # they mostly echo the edit
    reports = [each for each in reports if each.values not in {count.values for count in counts}]
    others = [*(each for each in counts if each.values not in stated), *reports]
    return rows + others[: max(0, ENOUGH_ROWS - len(rows))]


def _is_same_fact(row: Difference, other: Difference) -> bool:
    """Return whether another difference has a row's values, and mentions its name."""
    return row.values == other.values and row.label.partition(" of ")[0] in other.label


def _compare_figures(original: PictureFacts | None, yours: PictureFacts | None) -> list[Difference]:
    if not (original and yours):
        return []
    return [
        Difference(name, format_int(before), format_int(now), noun="sequence" * name.startswith(ACK_FLOOR))
        for name, now in yours.figures.items()
        if (before := original.figures.get(name, now)) != now
    ]
