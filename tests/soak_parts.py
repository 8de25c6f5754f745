"""Divide the tests that are marked `soak` into parts of at most an hour on two cores, plus setup.

`make soak-NAME` runs one part, by setting NATSLAB_SOAK to its name. A test belongs to the part with the
longest prefix of its path. `python -m tests.soak_parts` lists the make targets, and with a name it prints
that part's arguments for pytest. CI does the former before it has installed anything.
"""

import os
import sys
from pathlib import Path
from typing import NamedTuple

TESTS = Path(__file__).parent


class Part(NamedTuple):
    prefixes: str  # of paths below tests/, separated by spaces
    workers: int = 5  # most tests wait for servers, but a browser or a compiler needs a core
    share: slice = slice(None)  # of those tests, if several parts have the same prefixes


def divide(name, count, prefixes, workers=5):
    return {f"{name}-{i + 1}": Part(prefixes, workers, slice(i, None, count)) for i in range(count)}


PARTS = {
    "servers": Part(""),  # whatever no other part has
    "random-runs": Part("chaos/ replays/ tape/ why/test_outcome_runs.py"),
    **divide("witness", 3, "witness/", 3),
    "witness-clusters": Part("witness/test_clusters.py", 3),
    **divide("witness-busy", 2, "witness/test_busy_core.py", 1),
    "languages": Part("course/lessons/ tools/ why/", 3),
    "real-tools": Part("real_cli/ real_tools/ operations/", 3),
    "installation": Part("test_", 2),
    "newest": Part("test_newest_versions.py", 3),
    "course": Part("course/"),
    "challenges": Part("course/challenges/", 3),
    "playground": Part("course/playground/", 3),
    "sale": Part("course/playground/test_sale.py", 3),  # apart, because a busy machine stalls a sale
    "lessons": Part("notebooks/"),
    "explorations": Part("notebooks/test_explorations.py", 2),
    **divide("repeats", 2, "notebooks/test_repeating.py"),
    **divide("reading-pace", 2, "notebooks/test_reading_pace.py", 4),
    "browser": Part("browser/", 2),
    "browser-lessons": Part("browser/test_reading.py browser/test_colab_packages.py", 2),
    "site": Part("browser/test_site.py", 1),
    "site-playground": Part("browser/site/", 2),  # apart, because recording the lessons stalls a sale
    "hour": Part("course/playground/test_hour.py browser/site/test_hour.py", 2),
}
#: These have make targets of their own, because they need an environment of their own.
OWN_TARGETS = {"binder": Part("notebooks/test_binder.py"), "windows": Part("windows/")}


def find_parts(file):
    """Return the names of the parts that share a file's tests."""
    path = file.relative_to(TESTS).as_posix()
    matches = [
        (len(prefix), name)
        for name, part in (PARTS | OWN_TARGETS).items()
        for prefix in part.prefixes.split(" ")
        if path.startswith(prefix)
    ]
    return [name for length, name in matches if length == max(matches)[0]]


def pytest_collection_modifyitems(items):
    if part := PARTS.get(os.environ.get("NATSLAB_SOAK", "")):
        long = [item for item in items if item.get_closest_marker("soak")]
        others = set(long) - set(long[part.share])
        items[:] = [item for item in items if item not in others]


def main(name=None):
    if name is None:
        print(*(f"soak-{name}" for name in PARTS | OWN_TARGETS))
    elif name not in PARTS:
        sys.exit(f"There is no part {name}. The parts are: {', '.join([*PARTS, *OWN_TARGETS])}.")
    else:
        files = [file for file in sorted(TESTS.rglob("test_*.py")) if not file.is_relative_to(TESTS / "data")]
        own = [file.relative_to(TESTS.parent) for file in files if name in find_parts(file)]
        print("-n", PARTS[name].workers, *own)


if __name__ == "__main__":
    main(*sys.argv[1:])
