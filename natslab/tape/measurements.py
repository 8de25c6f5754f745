"""The data of the "load" and "bench" `Snap` events: a server's resource use, and a benchmark's results."""

from __future__ import annotations

import msgspec

MIN_INTERVAL = 0.9  # seconds between two readings of a time series
MAX_READINGS = 120  # per server
BINS_PER_DECADE = 10  # histogram bins per power of ten


class Reading(msgspec.Struct):
    """The gauges and counters of one VARZ report, under VARZ's field names."""

    t: float = 0.0  # tape seconds
    server_id: str = ""  # changes with each restart, which resets the counters
    cpu: float = 0.0  # percent of one core
    mem: int = 0
    connections: int = 0
    in_msgs: int = 0
    out_msgs: int = 0
    slow_consumers: int = 0


def append_reading(series: list[Reading], reading: Reading) -> None:
    """Append a reading to `series`, keeping the last MAX_READINGS.

    It replaces the previous reading if that came less than MIN_INTERVAL after its predecessor.
    """
    if len(series) > 1 and series[-1].t - series[-2].t < MIN_INTERVAL:
        series.pop()
    series.append(reading)
    del series[:-MAX_READINGS]


class Benchmark(msgspec.Struct):
    """The results of one benchmark run. Latencies are nanoseconds; a run that awaits no replies has none."""

    words: list[str]  # the command, its subject, and each flag that shapes the load
    count: int
    rate: float  # messages per second; 0 if not measured
    loop: str  # "open loop", "closed loop" or "one way"
    percentiles: dict[str, int] = {}  # p50, p90, p99, max
    histogram: list[tuple[int, int]] = []  # (bin, count); a bin starts at 10 ** (bin / BINS_PER_DECADE)
