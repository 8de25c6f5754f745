"""No view states a number or claim that the servers or the clients contradict."""

import pytest

from tests.witness.scenarios import SOAK_SEEDS, generate
from tests.witness.trial import assert_true

pytestmark = pytest.mark.slow

#: seed -> the fewest numbers and claims to check in each view, so that no rewording can empty the test
GATE = {}


@pytest.mark.parametrize("seed", GATE)
def test_views_are_true_and_the_witness_can_read_them(seed):
    checked = assert_true(generate(seed)).checked
    assert {view: min(checked[view], minimum) for view, minimum in GATE[seed].items()} == GATE[seed]


@pytest.mark.soak
@pytest.mark.parametrize("seed", SOAK_SEEDS["plain"])
def test_views_are_true(seed):
    assert_true(generate(seed))
