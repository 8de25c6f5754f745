"""The class roster: the learners, their votes and their progress, built from their reports."""

from __future__ import annotations

import time
from collections import Counter
from dataclasses import dataclass, field

from natslab.course.classroom import protocol
from natslab.course.classroom.protocol import Outcome, Progress, Report, Vote
from natslab.course.lessons.predictions import Prediction, normalize_answer

_MAX_BARS = 8  # for answers that are typed or put in order


@dataclass
class Person:
    """One learner, who may have several kernels."""

    name: str
    joined: float
    # by kernel id: the time of its last report, and its outcome
    kernels: dict[str, tuple[float, Outcome | None]] = field(default_factory=dict)
    votes: dict[tuple[str, str], Vote] = field(default_factory=dict)
    progress: Progress | None = None  # None if it is unknown
    clock_lag: float = 0.0  # seconds by which the times in `progress` are behind the teacher's clock

    def outcomes(self) -> list[Outcome | None]:
        """Return the latest fault outcome, or None, of each kernel that has reported recently."""
        since = time.monotonic() - protocol.SILENCE
        return [outcome for reported_at, outcome in list(self.kernels.values()) if reported_at > since]

    @property
    def is_present(self) -> bool:
        """Whether any of the learner's kernels has reported recently."""
        return bool(self.outcomes())


@dataclass
class Tally:
    """The votes on one prediction: `voted` of `total` learners have voted, with `counts` for each answer."""

    voted: int
    total: int
    counts: dict[str, int]


class Roster:
    """The learners of a class. It is written on natslab's loop, and may be read from any thread."""

    def __init__(self) -> None:
        self._people: dict[str, Person] = {}
        self.revision = 0  # increases whenever a name, a vote or a learner's progress changes

    def add_report(self, report: Report) -> None:
        """Add or update a learner from a report: name, time, fault outcome, progress and any newer votes.

        One who leaves is removed with all votes, so cannot vote twice.
        """
        if report.left:
            self.revision += self._people.pop(report.learner, None) is not None
            return
        person = self._people.get(report.learner)
        if person is None or person.name != report.name:
            # They go to the end, so that a name stays with the learner who had it first.
            person = self._people.pop(report.learner, Person(report.name, report.joined))
            person.name, self._people[report.learner] = report.name, person
            self.revision += 1
        person.kernels[report.kernel] = time.monotonic(), report.outcome
        if report.clock and report.progress != person.progress:
            person.progress, person.clock_lag = report.progress, time.time() - report.clock
            self.revision += 1
        for vote in report.votes:
            key = vote.prediction, vote.question
            earlier = person.votes.get(key)
            if earlier is None or (vote != earlier and vote.at >= earlier.at):
                person.votes[key] = vote
                self.revision += 1

    def to_reports(self) -> list[Report]:
        """Return one report for each learner, with the name, all votes, and the progress by this clock."""
        return [
            Report(
                learner,
                "",
                person.name,
                person.joined,
                list(person.votes.values()),
                progress=person.progress and person.progress.shift(person.clock_lag),
            )
            for learner, person in self._people.items()
        ]

    def restore(self, reports: list[Report]) -> None:
        """Replace all learners with the result of `to_reports`. Learners who are present stay so."""
        self._people = {
            report.learner: Person(
                report.name,
                report.joined,
                known.kernels if (known := self._people.get(report.learner)) else {},
                {(vote.prediction, vote.question): vote for vote in report.votes},
                report.progress,
            )
            for report in reports
        }

    def people(self) -> dict[str, Person]:
        """Return the learners by name; a duplicate name becomes "NAME (2)"."""
        named: dict[str, Person] = {}
        for person in list(self._people.values()):
            name, number = person.name, 1
            while name in named:
                number += 1
                name = f"{person.name} ({number})"
            named[name] = person
        return named

    def tally(self, prediction: Prediction) -> Tally:
        """Return the tally of a prediction. An absent learner counts only if they have voted.

        Typed and ordered answers beyond the _MAX_BARS most common are counted as "something else".
        """
        counts: Counter[str] = Counter()
        voted = undecided = 0
        for person in list(self._people.values()):
            vote = person.votes.get((prediction.id, prediction.text))
            if answers := _answers(prediction, vote.choices if vote else []):
                counts.update(answers)
                voted += 1
            elif person.is_present:
                undecided += 1
        if prediction.kind in ("one", "several"):
            return Tally(voted, voted + undecided, {option: counts[option] for option in prediction.options})
        top = dict(counts.most_common(_MAX_BARS))
        if rest := voted - sum(top.values()):
            top["something else"] = rest
        return Tally(voted, voted + undecided, top)


def _answers(prediction: Prediction, guess: list[str]) -> set[str]:
    """Return the labels of the bars that a guess adds to; only options and numbers reach the projector."""
    if prediction.kind == "number":
        return {
            normalize_answer(value) if _is_number(normalize_answer(value)) else "not a number"
            for value in guess[:1]
        }
    if prediction.kind == "order":
        return {" → ".join(guess)} if sorted(guess) == sorted(prediction.options) else set()
    return set(guess if prediction.kind == "several" else guess[:1]) & set(prediction.options)


def _is_number(text: str) -> bool:
    """Return whether `text` parses as a float."""
    try:
        float(text)
    except ValueError:
        return False
    return True
