"""Run the benchmarks, print a table of results, and write bench.json in the current directory.

`python -m tests.benchmarks` runs all of them; pass names to run only those.
"""

from __future__ import annotations

import importlib
import os
import platform
import subprocess
import sys
import time
from pathlib import Path

import msgspec

from tests.benchmarks.measure import Row, child

TIMEOUT = 2400  # seconds for one benchmark; `rewind` takes about a quarter of an hour
NAMES = [
    "startup",
    "load_ext",
    "terminal",
    "publish",
    "read_stream",
    "nats_bench",
    "views_open",
    "jetstream",
    "cluster",
    "raft",
    "failures",
    "attached",
    "burst",
    "scrub",
    "first_table",
    "long_session",
    "rewind",
    "paint",
    "renderer",
    "workbench",
    "playground",
    "site",
    "room",
    "idle",
    "classroom",
    "programs",
    "snippet",
    "languages",
    "explain",
]


def _cells(row: Row) -> list[str]:
    value = "-" if row.value is None else f"{row.value:,.2f}"
    met = {True: "yes", False: "NO", None: "-"}[row.met]
    return [row.what, value, row.aim, met, row.ours, row.bare, row.note]


def _table(rows: list[Row]) -> str:
    lines = [["benchmark", "value", "aim", "met", "natslab", "bare", "note"], *map(_cells, rows)]
    widths = [max(len(line[i]) for line in lines) for i in range(7)]
    out = []
    for line in lines:
        cells = zip(line, widths, strict=True)
        out.append("  ".join(c.rjust(w) if i == 1 else c.ljust(w) for i, (c, w) in enumerate(cells)).rstrip())
    return "\n".join(out)


def _run(name: str) -> list[Row]:
    """Run a benchmark in its own process. A failure becomes a missed row, so that the others still run."""
    try:
        return msgspec.convert(child("__main__", "--rows", name, timeout=TIMEOUT), list[Row])
    except (RuntimeError, subprocess.TimeoutExpired) as error:
        print(error, file=sys.stderr, flush=True)
        return [Row(name, None, "", False, note="it failed; see the error above")]


def _write_report(results: dict[str, list[Row]]) -> None:
    report = {
        "at": time.strftime("%Y-%m-%dT%H:%M:%S%z"),
        "python": platform.python_version(),
        "cores": os.cpu_count(),
        "load": os.getloadavg(),
        "benchmarks": results,
    }
    Path("bench.json").write_bytes(msgspec.json.format(msgspec.json.encode(report), indent=1) + b"\n")


def main(names: list[str]) -> int:
    """Run the named benchmarks, or all. Return the exit code: 1 if a target was missed, 2 for an unknown
    name.
    """
    if unknown := [n for n in names if n not in NAMES]:
        print(f"There is no benchmark {unknown[0]!r}. There are: {', '.join(NAMES)}.", file=sys.stderr)
        return 2
    results: dict[str, list[Row]] = {}
    for name in names or NAMES:
        print(f"{name} ...", file=sys.stderr, flush=True)
        results[name] = _run(name)
        _write_report(results)  # an interrupted run keeps what it has measured
    rows = [row for found in results.values() for row in found]
    print(_table(rows))
    missed = sum(row.met is False for row in rows)
    print(f"\n{missed} of {len(rows)} aims missed; bench.json has every sample.")
    return 1 if missed else 0


if __name__ == "__main__":
    if sys.argv[1:2] == ["--rows"]:
        print(msgspec.json.encode(importlib.import_module(f"tests.benchmarks.{sys.argv[2]}").run()).decode())
    else:
        sys.exit(main(sys.argv[1:]))
