"""The roster: who is in the class and how they voted, folded from their reports. Only in memory."""

from __future__ import annotations

import time
from collections import Counter
from dataclasses import dataclass, field

from natslab.classroom import protocol
from natslab.classroom.protocol import Outcome, Report, Vote
from natslab.learning.bets import Bet, plain

_BARS = 8  # of answers that are typed or put in order


@dataclass
class Person:
    """One learner, with however many kernels."""

    name: str
    joined: float
    kernels: dict[str, tuple[float, Outcome | None]] = field(default_factory=dict)  # when each was heard
    votes: dict[tuple[str, str], Vote] = field(default_factory=dict)

    def outcomes(self) -> list[Outcome | None]:
        """The newest outcome of each kernel that is there."""
        since = time.monotonic() - protocol.SILENCE
        return [outcome for heard, outcome in list(self.kernels.values()) if heard > since]

    @property
    def here(self) -> bool:
        """Whether one of the kernels was heard lately."""
        return bool(self.outcomes())


@dataclass
class Tally:
    """The votes of one bet: so many of so many people have voted, and the count of each answer."""

    voted: int
    of: int
    counts: dict[str, int]


class Roster:
    """Written on natslab's loop, read from any thread."""

    def __init__(self) -> None:
        self._people: dict[str, Person] = {}

    def fold(self, report: Report) -> None:
        """Take in a report. Who leaves takes name and votes along, and so cannot vote twice by returning."""
        if report.left:
            self._people.pop(report.learner, None)
            return
        person = self._people.setdefault(report.learner, Person(report.name, report.joined))
        person.name = report.name
        person.kernels[report.kernel] = time.monotonic(), report.outcome
        for vote in report.votes:
            key = vote.bet, vote.question
            if vote.at >= person.votes.get(key, vote).at:
                person.votes[key] = vote

    def people(self) -> dict[str, Person]:
        """By name, in the order of joining; the second of one name is "NAME (2)"."""
        named: dict[str, Person] = {}
        for person in sorted(self._people.values(), key=lambda one: one.joined):
            name, number = person.name, 1
            while name in named:
                number += 1
                name = f"{person.name} ({number})"
            named[name] = person
        return named

    def tally(self, bet: Bet) -> Tally:
        """Count the votes; those of who is away still count."""
        counts: Counter[str] = Counter()
        voted = undecided = 0
        for person in list(self._people.values()):
            vote = person.votes.get((bet.id, bet.text))
            if answers := _answers(bet, vote.said if vote else []):
                counts.update(answers)
                voted += 1
            elif person.here:
                undecided += 1
        if bet.kind in ("one", "several"):
            return Tally(voted, voted + undecided, {option: counts[option] for option in bet.options})
        most = dict(counts.most_common(_BARS))
        if rest := voted - sum(most.values()):
            most["something else"] = rest
        return Tally(voted, voted + undecided, most)


def _answers(bet: Bet, said: list[str]) -> set[str]:
    """The bars that a vote adds to. These go to a projector: only options and numbers get there."""
    if bet.kind == "number":
        return {plain(one) if _is_number(plain(one)) else "not a number" for one in said[:1]}
    if bet.kind == "order":
        return {" → ".join(said)} if sorted(said) == sorted(bet.options) else set()
    return set(said if bet.kind == "several" else said[:1]) & set(bet.options)


def _is_number(text: str) -> bool:
    try:
        float(text)
    except ValueError:
        return False
    return True
