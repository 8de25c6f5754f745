"""What a benchmark shows: counts that agree, and below them what was measured."""

from __future__ import annotations

import os
from collections.abc import Callable
from typing import Any

from natslab._util.text import size, waited
from natslab.bench.meter import Meter, step
from natslab.commands.bench import csv_file, history, picture
from natslab.commands.bench.running import Job
from natslab.commands.common.results import Result
from natslab.drawing.svg import to_svg


class Measured(Result):
    """One run of a benchmark.

    Attributes: `count`, messages; `bytes`, of payload; `seconds`, from the first to the last; `rate`,
    messages a second; `meter`, everything that was measured.

    `did` says in words what a run did that got so many messages, `counts` how many were sent, acked, stored.
    """

    def __init__(
        self,
        job: Job,
        meters: list[Meter],
        did: Callable[[int], str],
        facts: dict[str, Any],
        counts: dict[str, int] | None = None,
        beside: dict[str, float] | None = None,
    ) -> None:
        super().__init__()
        meter = Meter()
        for one in meters:
            meter.merge(one.facts())
        self.line = job.context.text
        self.clients = job.clients
        self.meter = meter
        self.count = meter.count
        self.bytes = meter.bytes
        self.seconds = meter.seconds
        self.rate = meter.rate
        self.facts = facts
        self.heard: list[Result] = []  # who received it, in this notebook
        self.did = did(self.count)
        self.counts = counts or {}
        self.lab, self.servers = job.place.seen(job.context)
        self.loop = job.loop
        self.where = f"{size(len(job.payload))} each, {os.cpu_count()} processors"
        #: What others do with the same line, by name: messages a second.
        self.beside = beside or {}
        loop = "open loop" if job.open_loop else "closed loop"
        history.record(job.context, job.flags.get("subject", ""), meter, self.rate, loop)
        if job.flags.get("nats_py") and (job.spec["rate"] or job.flags.get("sleep")):
            self.warn("nats-py ran at full speed; --throughput and --sleep do not apply to it.")
        if job.flags["csv"] is not None:
            csv_file.write(job.flags["csv"], meters)
            self.notes.append(f"what each client measured is in {job.flags['csv']}.")

    def text(self) -> str:
        """What was done and checked, and below it what was measured."""
        return "\n".join([f"{self.did}\nmeasured: {self.measured()}", *(one.text() for one in self.heard)])

    @property
    def byte_rate(self) -> float:
        """Bytes of payload a second."""
        return self.rate * self.bytes / max(1, self.count)

    def slower_than(self, seconds: float) -> int:
        """How many answers took longer, to within 1.2 % of that time."""
        limit = step(round(seconds * 1e9))
        return sum(count for at, count in self.meter.waits.items() if at > limit)

    def measured(self) -> str:
        """How fast, in words."""
        if not self.rate:
            return "too few messages to tell how fast they were"
        said = f"{self.rate:,.0f} messages a second, {size(round(self.byte_rate))} a second"
        said += "".join(f"; {name} does {rate:,.0f}" for name, rate in self.beside.items())
        if self.meter.waits:
            within = ", ".join(
                f"{name} within {waited(self.meter.percentile(part))}" for name, part in picture.PARTS.items()
            )
            said += f"; answers: {within}, the last after {waited(self.meter.longest)}"
        return said

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> dict[str, str]:
        bundle = {"text/plain": repr(self)}
        return bundle if self.shown_as_json else {**bundle, "image/svg+xml": to_svg(picture.scene(self))}

    def json(self) -> Any:
        """All of it; times in seconds."""
        meter = self.meter
        waits = {
            name: meter.percentile(part) / 1e9
            for name, part in (("p50", 0.5), ("p90", 0.9), ("p99", 0.99), ("p999", 0.999))
        }
        waits |= {"mean": meter.waited / max(1, sum(meter.waits.values())) / 1e9, "max": meter.longest / 1e9}
        first = min(meter.series, default=0)
        return {
            **self.facts,
            "clients": self.clients,
            "messages": self.count,
            "bytes": self.bytes,
            "seconds": self.seconds,
            "messages_per_second": self.rate,
            "bytes_per_second": self.byte_rate,
            **({"answers": waits} if meter.waits else {}),
            **({"beside": self.beside} if self.beside else {}),
            "tenths": [meter.series.get(at, 0) for at in range(first, max(meter.series, default=-1) + 1)],
        }
