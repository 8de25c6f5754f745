"""Benchmark the rewind to each experiment of the course, from the request until the cell could begin."""

from __future__ import annotations

import statistics
import time
from concurrent.futures import ThreadPoolExecutor

from natslab.course.lessons import lessons
from natslab.course.lessons.rewinding import ONLY_STOPS
from tests.benchmarks.measure import Row, at_most
from tests.kit.front_end import open_lesson

FIRST_HOUR = ("00", "01", "03")
LESSONS_AT_ONCE = 2  # one for each core


def _time_rewinds(name: str) -> list[float]:
    """Return the seconds of a rewind to each experiment but those that only start or stop the lab."""
    seconds = []
    with open_lesson(name) as front_end:
        experiments = (cell for cell in front_end.lesson.cells.values() if cell.role == "experiment")
        first, *others = (cell for cell in experiments if not ONLY_STOPS.fullmatch(cell.source))
        front_end.run(first.id)
        for cell in others:
            started = time.perf_counter()
            reply = front_end.run(
                "", f"await __import__('natslab').magics.register.resume({cell.id!r}, {{}})"
            )
            assert not reply.error, (cell.id, reply.error)
            seconds.append(time.perf_counter() - started)
    return seconds


def run() -> list[Row]:
    """Run the benchmark and return its result rows."""
    names = sorted(path.name for path in lessons.shipped().glob("*.ipynb"))
    samples = {name: _time_rewinds(name) for name in names if name.startswith(FIRST_HOUR)}
    slowest = max(map(max, samples.values()))
    rest = [name for name in names if name not in samples]
    with ThreadPoolExecutor(LESSONS_AT_ONCE) as pool:
        samples |= zip(rest, pool.map(_time_rewinds, rest), strict=True)
    seconds = [each for lesson in samples.values() for each in lesson]
    note = f"{len(seconds)} experiments, the slowest {max(seconds):.0f} s"
    return [
        at_most("a rewind, median", statistics.median(seconds), 1, "s", note=note, samples=samples),
        at_most("a rewind, p90", statistics.quantiles(seconds, n=10)[-1], 5, "s"),
        at_most("the slowest rewind in the first hour", slowest, 2, "s"),
    ]
