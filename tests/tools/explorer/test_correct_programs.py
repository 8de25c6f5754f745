"""The explorer raises no alarm on the correct twin of a sample program."""

import pytest

from tests.kit.sample_programs import PAIR_NAMES, explore_pair


@pytest.mark.slow
@pytest.mark.timeout(600)
@pytest.mark.parametrize("pair", PAIR_NAMES)
def test_every_schedule_holds(pair):
    explore_pair(pair, "correct", 6).check()
