"""The data of the Snaps "load" and "bench": what a server uses, and what a benchmark measured."""

from __future__ import annotations

import msgspec

STEP = 0.9  # seconds between two readings of a time series, at least
KEPT = 120  # readings of one server
BINS = 10  # of a histogram, for each power of ten


class Reading(msgspec.Struct):
    """Gauges and counters of one VARZ, under its names."""

    t: float = 0.0  # tape seconds
    server_id: str = ""  # new with each start, when the counters begin at 0
    cpu: float = 0.0  # percent of one core
    mem: int = 0
    connections: int = 0
    in_msgs: int = 0
    out_msgs: int = 0
    slow_consumers: int = 0


def keep(series: list[Reading], new: Reading) -> None:
    """Downsampling: the newest reading is always there, and those before it are a STEP apart."""
    if len(series) > 1 and series[-1].t - series[-2].t < STEP:
        series.pop()
    series.append(new)
    del series[:-KEPT]


class Benchmark(msgspec.Struct):
    """One run. Times are nanoseconds; a run that waits for no answers has none."""

    words: list[str]  # the verb, its subject, and each flag that shapes the load
    count: int
    rate: float  # messages a second; 0 where that was not measured
    loop: str  # "open loop", "closed loop" or "one way"
    percentiles: dict[str, int] = {}  # p50, p90, p99, max
    histogram: list[tuple[int, int]] = []  # bin, count; a bin begins at 10 ** (bin / BINS)
