"""Subject mappings: their configured weights, and the shares seen in traces."""

from __future__ import annotations

import math
from dataclasses import dataclass

from natslab._util.text import format_int, join_names, pluralize
from natslab.drawing.text import short_name
from natslab.tape.event import Hop
from natslab.views.routing.state import Message, State, find_branch, with_remainder

MAX_RULES = 4  # mappings shown


@dataclass
class Branch:
    """One destination of a mapping."""

    to: str  # "" for the unassigned weight, whose messages are dropped
    weight: int  # percent
    seen: int


@dataclass
class Rule:
    """The subject mapping of one source pattern, with counts per destination."""

    source: str
    branches: list[Branch]
    last: Hop | None  # its trace step for the shown message, or else for the newest
    applied: bool  # it applied to the shown message

    @property
    def key(self) -> str:
        """The key of its mark, e.g. "rule/orders.*"."""
        return f"rule/{self.source}"

    @property
    def total(self) -> int:
        """The number of traced messages that it mapped since its configuration last changed."""
        return sum(branch.seen for branch in self.branches)

    @property
    def weighted(self) -> bool:
        """Whether it has several branches, between which the server chooses at random."""
        return len(self.branches) > 1

    def expected(self, branch: Branch) -> tuple[float, float]:
        """Return (mean, two sigma) of a branch's binomial message count; 95 % of draws lie within it."""
        p = branch.weight / 100
        return self.total * p, 2 * math.sqrt(max(0.0, self.total * p * (1 - p)))

    def format_share(self, branch: Branch) -> str:
        """Return a branch's weight and observed share, e.g. "configured 80 %, observed 78 %"."""
        seen = f"observed {round(100 * branch.seen / self.total)} %" if self.total else "none traced yet"
        return f"configured {branch.weight} %, {seen}"

    @property
    def summary(self) -> str:
        """A sentence with each destination's count, e.g. "Of 10 traced messages: 8 to a and 2 dropped." """
        parts = [
            f"{format_int(b.seen)} {f'to {short_name(b.to)}' if b.to else 'dropped'}" for b in self.branches
        ]
        return f"Of {pluralize(self.total, 'traced message')}: {join_names(parts)}."


def relevant_mappings(state: State) -> dict[str, list[tuple[str, int]]]:
    """Return {source: [(destination, percent)]} for mappings from or to the view's subjects."""
    return {
        source: destinations
        for rules in state.rules.values()
        for source, destinations in rules.items()
        if state.concerns(source) or any(state.concerns(to) for to, _ in destinations)
    }


def shown_rules(state: State, message: Message | None) -> list[Rule]:
    """Return up to MAX_RULES mappings, sorted by source: the one applied to `message`, and the busiest."""
    step = message.mapping if message is not None else None
    taken = find_branch(state, step) if step is not None else None
    rules = []
    for source, destinations in sorted(relevant_mappings(state).items()):
        seen = state.branches.get(source, {})
        branches = [Branch(to, weight, seen.get(to, 0)) for to, weight in with_remainder(destinations)]
        applied = any((source, branch.to) == taken for branch in branches)
        rules.append(Rule(source, branches, step if applied and seen else state.mapped.get(source), applied))
    return sorted(sorted(rules, key=lambda r: (not r.applied, -r.total))[:MAX_RULES], key=lambda r: r.source)
