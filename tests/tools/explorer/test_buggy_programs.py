"""The explorer finds the bug in each sample program."""

import pytest

from tests.kit.sample_programs import PAIR_NAMES, explore_pair


@pytest.mark.slow
@pytest.mark.timeout(600)
@pytest.mark.parametrize("pair", PAIR_NAMES)
def test_bug_is_found(pair):
    timed = pair == "two-local-writes"
    result = explore_pair(pair, "buggy", 1 if timed else 4)
    assert result.verdict == "broken", result.report()
    assert result.failures[0].timed == timed
