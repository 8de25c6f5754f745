"""The result of a benchmark: its verified counts, and its measurements."""

from __future__ import annotations

import os
from collections.abc import Callable
from typing import Any

from natslab._util.text import format_size, format_wait
from natslab._util.varying import mark_varying
from natslab.commands.bench import csv_file, history, picture
from natslab.commands.bench.running import BenchJob
from natslab.commands.common.results import Result
from natslab.drawing.svg import to_svg
from natslab.tools.bench.meter import Meter, bucket_of


class Measured(Result):
    """The result of one benchmark run. Creating it records the run on the tape and writes any --csv file.

    Attributes
    ----------
    count: the number of messages.
    bytes: the sum of their payload sizes.
    seconds: the time from the first message to the last.
    rate: messages a second.
    meter: the merged measurements of all clients.
    did: the summary of what was done; the constructor takes a function from `count` to it.
    counts: how many messages were sent, acked and stored.
    """

    def __init__(
        self,
        job: BenchJob,
        meters: list[Meter],
        did: Callable[[int], str],
        facts: dict[str, Any],
        counts: dict[str, int] | None = None,
        beside: dict[str, float] | None = None,
    ) -> None:
        super().__init__()
        meter = Meter()
        for client_meter in meters:
            meter.merge(client_meter.to_dict())
        self.line = job.context.text
        self.clients = job.clients
        self.meter = meter
        self.count = meter.count
        self.bytes = meter.bytes
        self.seconds = meter.seconds
        self.rate = meter.rate
        self.facts = facts
        self.receivers: list[Result] = []  # the session's `bench sub` jobs that received it
        self.did = did(self.count)
        self.counts = counts or {}
        self.lab, self.servers = job.server.describe_lab(job.context)
        self.loop = job.loop_description
        self.where = f"{format_size(len(job.payload))} per message, {os.cpu_count()} processors"
        #: The rates of other clients on the same benchmark, by name, in messages a second.
        self.beside = beside or {}
        loop = "open loop" if job.open_loop else "closed loop"
        history.record(job.context, job.flags.get("subject", ""), meter, self.rate, loop)
        if job.flags.get("nats_py") and (job.spec["rate"] or job.flags.get("sleep")):
            self.warn("nats-py ran at full speed; --throughput and --sleep do not apply to it.")
        if job.flags["csv"] is not None:
            csv_file.write_csv(job.flags["csv"], meters)
            self.notes.append(f"the measurements for each client are in {job.flags['csv']}.")

    def text(self) -> str:
        """Return the summary, a "measured:" line with the rates, and the results of any receivers."""
        return "\n".join(
            [
                mark_varying("measured", f"{self.did}\nmeasured: {self.measured()}"),
                *(receiver.text() for receiver in self.receivers),
            ]
        )

    @property
    def byte_rate(self) -> float:
        """The payload throughput, in bytes a second."""
        return self.rate * self.bytes / max(1, self.count)

    def slower_than(self, seconds: float) -> int:
        """Return how many replies took longer than `seconds`; that threshold is accurate to 1.2 %."""
        limit = bucket_of(round(seconds * 1e9))
        return sum(count for bucket, count in self.meter.waits.items() if bucket > limit)

    def measured(self) -> str:
        """Return the message and byte rates, and any comparison and latency percentiles, as one line."""
        if not self.rate:
            return "too few messages to measure a rate"
        text = f"{self.rate:,.0f} messages a second, {format_size(round(self.byte_rate))} a second"
        text += "".join(f"; {name} reaches {rate:,.0f}" for name, rate in self.beside.items())
        if self.meter.waits:
            percentiles = ", ".join(
                f"{name} within {format_wait(self.meter.percentile(fraction))}"
                for name, fraction in picture.PERCENTILES.items()
            )
            text += f"; reply latency: {percentiles}, maximum {format_wait(self.meter.longest)}"
        return text

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> dict[str, str]:
        """Return Jupyter's MIME bundle: the text and, unless --json was given, the chart as SVG."""
        bundle = {"text/plain": repr(self)}
        return (
            bundle
            if self.shown_as_json
            else {**bundle, "image/svg+xml": to_svg(picture.draw_benchmark(self))}
        )

    def json(self) -> Any:
        """Return a dict of the counts, rates, latencies (in seconds) and messages per tenth of a second."""
        meter = self.meter
        latencies = {
            name: meter.percentile(fraction) / 1e9
            for name, fraction in (("p50", 0.5), ("p90", 0.9), ("p99", 0.99), ("p999", 0.999))
        }
        latencies |= {
            "mean": meter.waited / max(1, sum(meter.waits.values())) / 1e9,
            "max": meter.longest / 1e9,
        }
        first = min(meter.series, default=0)
        return {
            **self.facts,
            "clients": self.clients,
            "messages": self.count,
            "bytes": self.bytes,
            "seconds": self.seconds,
            "messages_per_second": self.rate,
            "bytes_per_second": self.byte_rate,
            **({"answers": latencies} if meter.waits else {}),
            **({"beside": self.beside} if self.beside else {}),
            "tenths": [
                meter.series.get(window, 0) for window in range(first, max(meter.series, default=-1) + 1)
            ],
        }
