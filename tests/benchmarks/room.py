"""Benchmark ten users starting three-server clusters at once on one host: longest wait, memory per user."""

from __future__ import annotations

import psutil

from tests.benchmarks.kernels import run_everywhere, running_kernels
from tests.benchmarks.measure import Row, at_most, middle

PEOPLE = 10
ROUNDS = 5


def _round(people: int) -> tuple[float, float]:
    """Start a lab in each of `people` new kernels; return the longest wait in seconds, and MB per person."""
    with running_kernels(people) as kernels:
        took = run_everywhere(kernels, "%load_ext natslab\n%natslab up --servers 3")
        run_everywhere(
            kernels, "%js stream add S --subjects s --replicas 3 --defaults\n%natslab picture raft"
        )
        # Proportional set size counts shared memory only once.
        memory = sum(child.memory_full_info().pss for child in psutil.Process().children(recursive=True))
    return took, memory / people / 1e6


def run() -> list[Row]:
    """Run the benchmark and return its result rows."""
    _round(1)  # compiles the modules, as installing them does
    waits, memory = map(list, zip(*(_round(PEOPLE) for _ in range(ROUNDS)), strict=True))
    return [
        at_most(
            "ten clusters at once, the last", middle(waits), 6, "s",
            note=f"median of {ROUNDS} rounds, from {min(waits):.1f} to {max(waits):.1f} s",
            samples={"seconds": waits},
        ),
        Row("kernel and cluster of one person, MB", middle(memory), "", None),
    ]  # fmt: skip
