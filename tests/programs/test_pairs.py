"""The explorer finds the bug in each sample program, and raises no alarm on its correct twin."""

import sys

import pytest

import natslab
from tests.programs.samples import PAIRS

pytestmark = pytest.mark.timeout(600)

NAMES = sorted(path.name for path in PAIRS.iterdir() if path.is_dir())


@pytest.fixture
def explore(tmp_path):
    # Without aiohttp, which nats-py would import, each of several hundred starts takes a third of the time.
    (tmp_path / "aiohttp.py").write_text("raise ImportError")

    def run(pair, twin, jobs):
        command, env = [sys.executable, PAIRS / pair / f"{twin}.py"], {"PYTHONPATH": str(tmp_path)}
        return natslab.explore(PAIRS / pair / "scenario.py", command, env=env, jobs=jobs, timeout=60)

    return run


@pytest.mark.parametrize("pair", NAMES)
def test_bug_is_found(explore, pair):
    result = explore(pair, "buggy", 1 if pair == "two-local-writes" else 3)
    assert result.verdict == "broken", result.report()
    assert result.failures[0].timed == (pair == "two-local-writes")


@pytest.mark.parametrize("pair", NAMES)
def test_correct_twin_raises_no_alarm(explore, pair):
    explore(pair, "correct", 4).check()
