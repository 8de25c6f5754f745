"""`--csv`: what each client measured, in the columns of the nats command line."""

from __future__ import annotations

import csv
import io
import math
import secrets
from pathlib import Path

from natslab._util.files import write_atomic
from natslab.bench.meter import DECADE, Meter
from natslab.commands.common import client_errors
from natslab.errors import ClientError

_COLUMNS = ["#RunID", "ClientID", "MsgCount", "MsgBytes", "MsgsPerSec", "BytesPerSec", "DurationSecs"]
_WAITS = ["Min", "Avg", "Max", "P50", "P90", "P99", "P99.9", "StdDev"]


def write(path: Path, meters: list[Meter]) -> None:
    """One line for each client. Raises ClientError."""
    waits = any(meter.waits for meter in meters)
    run = secrets.token_hex(11)
    table = io.StringIO()
    out = csv.writer(table)
    out.writerow([*_COLUMNS, *(f"{name}LatencyMicroSecs" for name in _WAITS if waits)])
    for number, one in enumerate(meters):
        rate = [round(one.rate), one.rate * one.bytes / max(1, one.count), one.seconds]
        out.writerow([run, number, one.count, one.bytes, *rate, *(_waits(one) if waits else ())])
    try:
        write_atomic(path, table.getvalue())
    except OSError as e:
        raise ClientError(
            f"{str(path)!r} cannot be written: {client_errors.said(e.strerror or e)}.", "Name another file."
        ) from None


def _waits(meter: Meter) -> list[float]:
    """Microseconds, in the order of the columns."""
    if not meter.waits:
        return [0.0] * len(_WAITS)
    count = sum(meter.waits.values())
    mean = meter.waited / count
    spread = sum(n * (10 ** ((at + 0.5) / DECADE) - mean) ** 2 for at, n in meter.waits.items())
    parts = [meter.percentile(part) for part in (0.5, 0.9, 0.99, 0.999)]
    least = 10 ** (min(meter.waits) / DECADE)
    return [round(ns / 1000, 3) for ns in (least, mean, meter.longest, *parts, math.sqrt(spread / count))]
