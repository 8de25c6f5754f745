"""The PromQL subset that the alerting rules need, as trees that can be printed or evaluated."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Literal

from natslab._util.text import format_ns
from natslab.operations.metrics.scraping.samples import Scrape

Vector = dict[tuple[str, ...], float]  # by the values of the labels that are kept


def format_scaled(seconds: float, speed: float) -> str:
    """Return `seconds / speed` as a Prometheus duration, in milliseconds if it is not whole seconds."""
    ms = round(1000 * seconds / speed)
    return f"{ms}ms" if ms % 1000 or not ms else format_ns(ms * 10**6)


@dataclass(frozen=True)
class Aggregate:
    """The PromQL expression `max by (...) (metric{...} offset ...)`, or its min or count.

    Dropping the other labels lets a series survive a leader election.
    """

    metric: str
    by: tuple[str, ...] = ()
    only: str = ""  # a label that has to be "true"
    function: Literal["max", "min", "count"] = "max"
    offset: float = 0
    having: str = ""  # a label that may not be empty

    def to_promql(self, speed: float) -> str:
        """Return this aggregate as PromQL, with its offset divided by `speed`."""
        by = f" by ({', '.join(self.by)}) " if self.by else ""
        matchers = [name + test for name, test in ((self.only, '="true"'), (self.having, '!=""')) if name]
        selector = f"{{{','.join(matchers)}}}" if matchers else ""
        offset = f" offset {format_scaled(self.offset, speed)}" if self.offset else ""
        return f"{self.function}{by}({self.metric}{selector}{offset})"

    def evaluate(self, scrape: Scrape) -> Vector:
        """Return this aggregate's value for each label group in one scrape, ignoring its offset."""
        groups: dict[tuple[str, ...], list[float]] = {}
        for _, labels, value, _ in scrape.get(self.metric, ()):
            if (not self.only or labels[self.only] == "true") and (not self.having or labels[self.having]):
                groups.setdefault(tuple(labels[name] for name in self.by), []).append(value)
        return {key: _AGGREGATIONS[self.function](values) for key, values in groups.items()}


@dataclass(frozen=True)
class Binary:
    """An operator between two vectors that have the same labels."""

    left: Expression
    operator: Literal["-", "/", "==", "and", "unless"]
    right: Expression

    def to_promql(self, speed: float) -> str:
        """Return this operation as parenthesised PromQL, with offsets divided by `speed`."""
        return f"({self.left.to_promql(speed)} {self.operator} {self.right.to_promql(speed)})"


Expression = Aggregate | Binary

_AGGREGATIONS: dict[str, Callable[[list[float]], float]] = {"max": max, "min": min, "count": len}
_OPERATORS: dict[str, Callable[[Vector, Vector], Vector]] = {
    "-": lambda a, b: {k: v - b[k] for k, v in a.items() if k in b},
    "/": lambda a, b: {k: v / b[k] for k, v in a.items() if b.get(k)},
    "==": lambda a, b: {k: v for k, v in a.items() if v == b.get(k)},
    "and": lambda a, b: {k: v for k, v in a.items() if k in b},
    "unless": lambda a, b: {k: v for k, v in a.items() if k not in b},
}


def leaves(expression: Expression) -> Iterator[Aggregate]:
    """Yield the aggregates in an expression tree, from left to right."""
    if isinstance(expression, Aggregate):
        yield expression
    else:
        yield from leaves(expression.left)
        yield from leaves(expression.right)


def evaluate(expression: Expression, read: Callable[[Aggregate], Vector]) -> Vector:
    """Return the vector that an expression evaluates to; `read` supplies each aggregate's values."""
    if isinstance(expression, Aggregate):
        return read(expression)
    return _OPERATORS[expression.operator](evaluate(expression.left, read), evaluate(expression.right, read))
