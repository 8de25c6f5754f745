"""Samples, and Prometheus's text format for them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from natslab.sources.metrics.reports import at

Labels = dict[str, str]

_ESCAPED = str.maketrans({"\\": r"\\", '"': r"\"", "\n": r"\n"})


class Sample(NamedTuple):
    """The value of one time series now."""

    name: str
    labels: Labels
    value: float
    type: str = "gauge"

    def __repr__(self) -> str:
        labels = ",".join(f'{k}="{v.translate(_ESCAPED)}"' for k, v in sorted(self.labels.items()))
        value = repr(float(self.value)).removesuffix(".0")
        return f"{self.name}{{{labels}}} {value}" if labels else f"{self.name} {value}"


Scrape = dict[str, list[Sample]]  # by the name of the metric


def read(
    prefix: str, paths: Mapping[str, str], said: Any, labels: Labels, type: str = "gauge"
) -> Iterator[Sample]:
    """A sample for each name in `paths`, from its place in a report."""
    for name, path in paths.items():
        yield Sample(f"{prefix}_{name}", labels, at(said, path), type)


def grouped(samples: Iterable[Sample]) -> Scrape:
    """By name, as the text format wants them."""
    scrape: Scrape = {}
    for sample in samples:
        scrape.setdefault(sample.name, []).append(sample)
    return scrape


def exposition(scrape: Scrape) -> str:
    """What Prometheus reads at /metrics."""
    lines = []
    for name, samples in sorted(scrape.items()):
        lines += [f"# TYPE {name} {samples[0].type}", *map(repr, samples)]
    return "\n".join([*lines, ""])
