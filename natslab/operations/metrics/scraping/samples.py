"""Samples, and Prometheus's text format for them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from natslab._util.escaping import prometheus_label
from natslab.operations.metrics.scraping.reports import get_path

Labels = dict[str, str]


class Sample(NamedTuple):
    """The current value of one time series."""

    name: str
    labels: Labels
    value: float
    type: str = "gauge"

    def __repr__(self) -> str:
        labels = ",".join(f'{k}="{prometheus_label(v)}"' for k, v in sorted(self.labels.items()))
        value = repr(float(self.value)).removesuffix(".0")
        return f"{self.name}{{{labels}}} {value}" if labels else f"{self.name} {value}"


Scrape = dict[str, list[Sample]]  # by the name of the metric


def extract_samples(
    prefix: str, paths: Mapping[str, str], report: Any, labels: Labels, type: str = "gauge"
) -> Iterator[Sample]:
    """Yield a sample `<prefix>_<name>` for each name -> dotted path in `paths`; 0 if the path is missing."""
    for name, path in paths.items():
        yield Sample(f"{prefix}_{name}", labels, get_path(report, path), type)


def group_samples(samples: Iterable[Sample]) -> Scrape:
    """Return the samples grouped by metric name; of a repeated series only the first sample is kept."""
    series: dict[str, dict[frozenset[tuple[str, str]], Sample]] = {}
    labels, identity = None, frozenset[tuple[str, str]]()
    for sample in samples:
        if sample.labels is not labels:  # consecutive samples mostly share theirs
            labels = sample.labels
            # Prometheus takes an empty label for a missing one.
            identity = frozenset((key, prometheus_label(value)) for key, value in labels.items() if value)
        series.setdefault(sample.name, {}).setdefault(identity, sample)
    return {name: list(distinct.values()) for name, distinct in series.items()}


def format_exposition(scrape: Scrape) -> str:
    """Return a scrape in Prometheus's text format, as served at /metrics."""
    lines = []
    for name, samples in sorted(scrape.items()):
        lines += [f"# TYPE {name} {samples[0].type}", *map(repr, samples)]
    return "\n".join([*lines, ""])
