"""Subject mappings: their weights as configured, and the shares that the traces show."""

from __future__ import annotations

import math
from dataclasses import dataclass

from natslab._util.text import amount, listed
from natslab.drawing.text import short_name
from natslab.tape.event import Hop
from natslab.views.routing.state import Message, State, branch_of, with_rest

RULES = 4  # that are shown


@dataclass
class Branch:
    """One destination of a mapping."""

    to: str  # "" for the rest that is lost
    weight: int  # percent
    seen: int


@dataclass
class Rule:
    """The mapping of one source."""

    source: str
    branches: list[Branch]
    last: Hop | None  # what it did to the shown message, or else to the newest
    met: bool  # it met the shown message

    @property
    def key(self) -> str:
        """The key of its mark."""
        return f"rule/{self.source}"

    @property
    def total(self) -> int:
        """Traced messages since it is as it is."""
        return sum(branch.seen for branch in self.branches)

    @property
    def weighted(self) -> bool:
        """Whether the server draws lots."""
        return len(self.branches) > 1

    def expected(self, branch: Branch) -> tuple[float, float]:
        """Mean and two sigma of the binomial distribution: 19 of 20 fair draws end within them."""
        p = branch.weight / 100
        return self.total * p, 2 * math.sqrt(max(0.0, self.total * p * (1 - p)))

    def share(self, branch: Branch) -> str:
        """A destination's weight beside what it got."""
        seen = f"seen {round(100 * branch.seen / self.total)} %" if self.total else "not seen yet"
        return f"configured {branch.weight} %, {seen}"

    @property
    def words(self) -> str:
        """Where its messages went, as a sentence."""
        parts = [
            f"{amount(b.seen)} {f'to {short_name(b.to, 24)}' if b.to else 'lost'}" for b in self.branches
        ]
        return f"Of {amount(self.total)} traced: {listed(parts)}."


def configured(state: State) -> dict[str, list[tuple[str, int]]]:
    """The mappings that take from the subjects of this view, or lead to them."""
    return {
        source: destinations
        for rules in state.rules.values()
        for source, destinations in rules.items()
        if state.concerns(source) or any(state.concerns(to) for to, _ in destinations)
    }


def rules_of(state: State, shown: Message | None) -> list[Rule]:
    """The mappings that are shown, by source: that of the message, and those that are used most."""
    step = shown.mapping if shown is not None else None
    taken = branch_of(state, step) if step is not None else None
    rules = []
    for source, destinations in sorted(configured(state).items()):
        seen = state.branches.get(source, {})
        branches = [Branch(to, weight, seen.get(to, 0)) for to, weight in with_rest(destinations)]
        met = any((source, branch.to) == taken for branch in branches)
        rules.append(Rule(source, branches, step if met and seen else state.mapped.get(source), met))
    return sorted(sorted(rules, key=lambda r: (not r.met, -r.total))[:RULES], key=lambda r: r.source)
