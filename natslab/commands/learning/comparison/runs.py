"""Everything that is known about one run of an experiment, and its differences from another run."""

from __future__ import annotations

import dataclasses
from dataclasses import dataclass, field

from natslab._util.text import format_int
from natslab.commands.learning.comparison.difference import ABSENT, Difference
from natslab.commands.learning.comparison.outcome import Outcome
from natslab.commands.learning.comparison.outcome_diff import (
    compare_counts,
    compare_durations,
    compare_incidents,
    find_mention,
)
from natslab.commands.learning.comparison.output import CellOutput
from natslab.commands.learning.comparison.output_diff import (
    compare_errors,
    compare_lines,
    compare_values,
)
from natslab.playback.picture_facts import PictureFacts

ENOUGH_ROWS = 4  # counts and commands' reports only fill a comparison up to this length


@dataclass(frozen=True)
class MeasuredAnswer:
    """A run's answer to the question of its prediction."""

    question: str
    value: str
    usual: str = ""  # for a random value, how it relates to the original's range

    @property
    def sentence(self) -> str:
        """The question, followed by the value."""
        return f"{self.question} In your run: {self.value}{self.usual and ', '}{self.usual}."


@dataclass
class RunRecord:
    """One run of an experiment. A part is None if it is unknown, or if the experiment has none."""

    outcome: Outcome = field(default_factory=Outcome)
    output: CellOutput | None = None
    picture: PictureFacts | None = None
    answer: MeasuredAnswer | None = None
    proofs: dict[str, bool] = field(default_factory=dict)  # whether each passes, by its claim
    typed: frozenset[str] = frozenset()  # the words that the learner's edits have added
    is_random: bool = False  # its code draws random values


def list_differences(
    original: RunRecord, yours: RunRecord, *, output_varies: bool = False
) -> list[Difference]:
    """Return the differences between two runs, those that say most about the experiment first."""
    rows = _rank_differences(original, yours, output_varies)
    if yours.is_random:
        return [dataclasses.replace(row, varies=row.label != "error") for row in rows]
    return rows


def _rank_differences(original: RunRecord, yours: RunRecord, output_varies: bool) -> list[Difference]:
    errors, values, reports = [], [], []
    if original.output and yours.output:
        errors = compare_errors(original.output, yours.output)
        values = compare_values(original.output, yours.output)
        reports = compare_lines(original.output.reported, yours.output.reported)
    if output_varies:
        values, reports = ([dataclasses.replace(d, varies=True) for d in part] for part in (values, reports))
    picture = _compare_pictures(original.picture, yours.picture)
    answer = _compare_answers(original.answer, yours.answer)
    figures = [d for d in picture if not d.varies and not any(_is_same_fact(each, d) for each in values)]
    specific = [*values, *figures]
    named = [d for d in specific for each in answer if _is_same_fact(d, each)]  # these read better
    repeated = [d for d in values for each in answer if d.values == each.values]
    unstated = [d for d in specific if d not in named and d not in repeated]
    ranked = [*errors, *(named[:1] or answer), *unstated]
    if errors and errors[0].original == ABSENT:  # the rest would only show that the cell stopped early
        return [each for each in ranked if each.yours != ABSENT]
    ranked += compare_incidents(original.outcome, yours.outcome)
    if not ranked:
        ranked, reports = reports, []
    stated = {each.values for each in ranked} - {("0", "1"), ("1", "0")}  # often a coincidence
    counts = [d for d in compare_counts(original.outcome, yours.outcome) if d.values not in stated]
    counts = [d for d in counts if not (d.varies and ranked)]
    others = [*counts, *(each for each in picture if each.varies and not answer), *reports]
    ranked += others[: max(0, ENOUGH_ROWS - len(ranked))]
    outcomes = original.outcome, yours.outcome
    return ranked or [*find_mention(*outcomes, yours.typed), *compare_durations(*outcomes)]


def _is_same_fact(row: Difference, other: Difference) -> bool:
    """Return whether another difference has a row's values, and mentions its name."""
    return row.values == other.values and row.label.partition(" of ")[0] in other.label


def _compare_answers(original: MeasuredAnswer | None, yours: MeasuredAnswer | None) -> list[Difference]:
    if not (original and yours) or original.value == yours.value:
        return []
    return [Difference(yours.question, original.value, yours.value, yours.sentence, True, bool(yours.usual))]


def _compare_pictures(original: PictureFacts | None, yours: PictureFacts | None) -> list[Difference]:
    """Return the figures that differ, or else the headlines if they do."""
    if not (original and yours):
        return []
    figures = [
        Difference(name, format_int(before), format_int(now), f"The {name} is now {format_int(now)}.")
        for name, now in yours.figures.items()
        if (before := original.figures.get(name, now)) != now
    ]
    if figures or original.headline == yours.headline:
        return figures
    varies = original.gist == yours.gist
    sentence = "" if varies else yours.headline
    return [Difference("picture", original.headline, yours.headline, sentence, True, varies)]
