"""Helpers for the tests that open what earlier releases stored."""

import json
import subprocess
import sys
from pathlib import Path

RELEASED = Path(__file__).parents[1] / "data" / "released"


def key_paths(data, prefix=""):
    """The dotted keys of nested JSON, such as problems.entries.name."""
    if isinstance(data, list):
        for item in data:
            yield from key_paths(item, prefix)
    elif isinstance(data, dict):
        for key, value in data.items():
            yield prefix + key
            yield from key_paths(value, f"{prefix}{key}.")


def read_json(path):
    return json.loads(Path(path).read_text(encoding="utf-8"))


def terminal(*arguments, status=0, cwd=None):
    done = subprocess.run(
        [sys.executable, "-m", "natslab", *arguments], cwd=cwd, capture_output=True, text=True
    )
    assert done.returncode == status, done.stdout + done.stderr
    return done.stdout


def restricted_to(current, stored):
    """`current` without the keys that `stored` lacks, at every depth: later releases may add fields."""
    if isinstance(current, dict) and isinstance(stored, dict):
        return {key: restricted_to(value, stored[key]) for key, value in current.items() if key in stored}
    return current
