"""Record finished benchmarks on the tape, where the `latency` view compares them."""

from __future__ import annotations

from collections import Counter

import msgspec

from natslab._util.text import format_ns
from natslab.commands.common.context import Context
from natslab.tape.event import Snap
from natslab.tape.measurements import BINS_PER_DECADE, Benchmark
from natslab.tools.bench.meter import BUCKETS_PER_DECADE, Meter

#: Flags that shape the load. Others, such as a header or an address, may hold a secret.
_LOAD_FLAGS = (
    "size", "clients", "batch", "replicas", "storage", "persistasync", "dedup", "multisubject", "acks",
    "doubleack", "max_outstanding_acks", "throughput", "rate", "sleep", "stream", "bucket",
)  # fmt: skip


def record(context: Context, label: str, meter: Meter, rate: float, loop: str) -> None:
    """Append a benchmark's result as a "bench" Snap to the tape of the measured NATS, if that has one.

    `label` identifies the run, `rate` is in messages a second, and `loop` names the method, such as "open
    loop".
    """
    if context.is_external and context.attached is None:
        return
    parts = [context.path.removeprefix("nats ").removeprefix("bench "), label, *_load_flags(context)]
    run = Benchmark(list(filter(None, parts)), meter.count, rate, loop)
    if meter.waits:
        run.percentiles = {f"p{p}": meter.percentile(p / 100) for p in (50, 90, 99)} | {"max": meter.longest}
        bins: Counter[int] = Counter()
        for bucket, count in meter.waits.items():
            bins[bucket * BINS_PER_DECADE // BUCKETS_PER_DECADE] += count
        run.histogram = sorted(bins.items())
    tape = (context.attached or context.lab).tape
    if not tape.over:
        tape.append(Snap(t=tape.now(), source="bench", what="bench", data=msgspec.to_builtins(run)))


def _load_flags(context: Context) -> list[str]:
    """Return the load-shaping flags that the user gave, as strings such as "--size 16".

    They are built from the values, because in a loop the command's text is the same for every run.
    """
    flags = []
    for name in _LOAD_FLAGS:
        if name in context.explicit and (value := context.values.get(name)):
            flag = f"--{name.replace('_', '-')}"
            text = format_ns(round(value * 1e9)) if name == "sleep" else value
            flags.append(flag if value is True else f"{flag} {text}")
    return flags
