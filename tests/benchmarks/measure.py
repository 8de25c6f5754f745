"""Shared benchmark helpers: result rows, medians of interleaved repeats, and fresh subprocesses."""

from __future__ import annotations

import atexit
import json
import os
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable
from functools import cache
from pathlib import Path
from typing import Any

import msgspec

ROOT = Path(__file__).parents[2]


class Row(msgspec.Struct):
    """One result and its target (`aim`). `value` is the measurement, a ratio if there is a baseline."""

    what: str
    value: float | None  # None: could not be measured, `note` says why
    aim: str
    met: bool | None
    ours: str = ""
    bare: str = ""
    note: str = ""
    samples: dict[str, list[float]] = {}


def at_most(what: str, value: float, limit: float, unit: str = "x", **more: Any) -> Row:
    """Return a row whose target is a value of at most `limit`."""
    return Row(what, value, f"<= {limit:g} {unit}", value <= limit, **more)


def at_least(what: str, value: float, limit: float, unit: str = "x", **more: Any) -> Row:
    """Return a row whose target is a value of at least `limit`."""
    return Row(what, value, f">= {limit:g} {unit}", value >= limit, **more)


def interleaved(repeats: int, **measured: Callable[[], float]) -> dict[str, list[float]]:
    """Call each function `repeats` times and return the samples by name. The order is reversed on every other
    pass, so that no function is always first.
    """
    samples: dict[str, list[float]] = {name: [] for name in measured}
    for i in range(repeats):
        for name in list(measured)[:: -1 if i % 2 else 1]:
            samples[name].append(measured[name]())
    return samples


def middle(samples: list[float]) -> float:
    """Return the median."""
    return statistics.median(samples)


def ratio(ours: list[float], bare: list[float]) -> float:
    """Return the median of the pairwise ratios, which cancels out a slowdown that affects a whole pass."""
    return statistics.median(a / b for a, b in zip(ours, bare, strict=True))


@cache
def _bytecode() -> str:
    """Return a temporary directory for bytecode, which an installed package would have. It is removed at
    exit.
    """
    folder = tempfile.TemporaryDirectory(prefix="natslab-bench-")
    atexit.register(folder.cleanup)
    return folder.name


def environment() -> dict[str, str]:
    """Return the environment variables for a benchmark subprocess."""
    paths = [str(ROOT), *filter(None, [os.environ.get("PYTHONPATH")])]
    env = {**os.environ, "PYTHONPATH": os.pathsep.join(paths), "PYTHONPYCACHEPREFIX": _bytecode()}
    env.pop("PYTHONDONTWRITEBYTECODE", None)
    return env


def child(module: str, *arguments: str, timeout: float = 120) -> Any:
    """Run a module of this package in a new interpreter; return its last output line, parsed as JSON."""
    ran = subprocess.run(
        [sys.executable, "-m", f"tests.benchmarks.{module}", *arguments],
        cwd=ROOT,
        env=environment(),
        capture_output=True,
        text=True,
        timeout=timeout,
        check=False,
    )
    if ran.returncode:
        raise RuntimeError(
            f"{module} {' '.join(arguments)} failed:\n{ran.stdout[-2000:]}{ran.stderr[-4000:]}"
        )
    return json.loads(ran.stdout.strip().splitlines()[-1])
