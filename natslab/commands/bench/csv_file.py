"""`--csv`: write each client's measurements in the nats CLI's columns."""

from __future__ import annotations

import csv
import io
import math
import secrets
from pathlib import Path

from natslab._util.files import write_atomic
from natslab.commands.common import client_errors
from natslab.errors import ClientError
from natslab.tools.bench.meter import BUCKETS_PER_DECADE, Meter

_COLUMNS = ["#RunID", "ClientID", "MsgCount", "MsgBytes", "MsgsPerSec", "BytesPerSec", "DurationSecs"]
_LATENCY_COLUMNS = ["Min", "Avg", "Max", "P50", "P90", "P99", "P99.9", "StdDev"]


def write_csv(path: Path, meters: list[Meter]) -> None:
    """Write a CSV file with one row per client's meter. Raises ClientError if it cannot be written."""
    has_latencies = any(meter.waits for meter in meters)
    run_id = secrets.token_hex(11)
    table = io.StringIO()
    writer = csv.writer(table)
    writer.writerow([*_COLUMNS, *(f"{name}LatencyMicroSecs" for name in _LATENCY_COLUMNS if has_latencies)])
    for number, meter in enumerate(meters):
        rates = [round(meter.rate), meter.rate * meter.bytes / max(1, meter.count), meter.seconds]
        writer.writerow(
            [
                run_id,
                number,
                meter.count,
                meter.bytes,
                *rates,
                *(_latency_stats(meter) if has_latencies else ()),
            ]
        )
    try:
        write_atomic(path, table.getvalue())
    except OSError as e:
        raise ClientError(
            f"{str(path)!r} cannot be written: {client_errors.error_text(e.strerror or e)}.",
            "Specify a different file.",
        ) from None


def _latency_stats(meter: Meter) -> list[float]:
    """Return [min, mean, max, p50, p90, p99, p99.9, standard deviation] of a meter's latencies.

    They are in microseconds; all zero if the meter has none.
    """
    if not meter.waits:
        return [0.0] * len(_LATENCY_COLUMNS)
    count = sum(meter.waits.values())
    mean = meter.waited / count
    squares = sum(
        n * (10 ** ((bucket + 0.5) / BUCKETS_PER_DECADE) - mean) ** 2 for bucket, n in meter.waits.items()
    )
    percentiles = [meter.percentile(fraction) for fraction in (0.5, 0.9, 0.99, 0.999)]
    minimum = 10 ** (min(meter.waits) / BUCKETS_PER_DECADE)
    return [
        round(ns / 1000, 3) for ns in (minimum, mean, meter.longest, *percentiles, math.sqrt(squares / count))
    ]
