"""Evaluate alerting rules as Prometheus does: each series is inactive, then pending, then firing."""

from __future__ import annotations

from collections import deque

from natslab.operations.metrics.scraping.promql import Aggregate, Vector, evaluate, leaves
from natslab.operations.metrics.scraping.rules import RULES, Rule
from natslab.operations.metrics.scraping.samples import Scrape
from natslab.tape.alerts import Evaluation, Reading

_LEAVES = {leaf for rule in RULES for leaf in leaves(rule.value)}
_MAX_OFFSET = max(leaf.offset for leaf in _LEAVES)


class Evaluator:
    """Evaluates the alerting rules over successive scrapes; all rule durations are divided by `speed`."""

    def __init__(self, speed: float) -> None:
        self.speed = speed
        self.rules = {rule.name: rule for rule in RULES}
        self._history: deque[tuple[float, dict[Aggregate, Vector]]] = deque()
        self._since: dict[str, Vector] = {}  # rule -> since when each series is above its threshold

    def evaluate(self, now: float, scrape: Scrape) -> Evaluation:
        """Add a scrape taken at `now` (seconds) to the history, and return the state of every rule.

        Updates the rules' pending timers, and drops history that no rule needs any more.
        """
        self._history.append((now, {leaf: leaf.evaluate(scrape) for leaf in _LEAVES}))
        while len(self._history) > 1 and self._history[1][0] <= now - _MAX_OFFSET / self.speed:
            self._history.popleft()
        return Evaluation(self.speed, [self._evaluate_rule(rule, now) for rule in self.rules.values()])

    def _lookup(self, leaf: Aggregate) -> Vector:
        """Return an aggregate's values at its offset before the latest scrape; {} if history is too short."""
        then = self._history[-1][0] - leaf.offset / self.speed
        return next((values[leaf] for t, values in reversed(self._history) if t <= then), {})

    def _evaluate_rule(self, rule: Rule, now: float) -> Reading:
        """Update a rule's pending timers, and return a Reading of it at `now`.

        That has its highest value (at least 0; ratios in percent) and the sorted names of the firing series.
        """
        values = {key: v * (100 if rule.unit else 1) for key, v in evaluate(rule.value, self._lookup).items()}
        before, hold = self._since.get(rule.name, {}), rule.hold / self.speed
        since = {key: before.get(key, now) for key, value in values.items() if value > rule.threshold}
        self._since[rule.name] = since
        firing = sorted("/".join(filter(None, key)) for key, t in since.items() if now - t >= hold)
        return Reading(rule.name, rule.threshold, rule.unit, hold, max([0, *values.values()]), firing)
