"""No view states a number or claim that the servers or the clients contradict."""

import pytest

from tests.witness.scenarios import SOAK_SEEDS, generate
from tests.witness.trial import assert_true

pytestmark = pytest.mark.slow

#: seed -> the fewest numbers and claims to check in each view, so that no rewording can empty the test
GATE = {
    2027: {"stream": 25, "acks": 15, "flow": 10},
    2315: {"stream": 100, "acks": 50, "flow": 15, "why": 5},
    2038: {"routing": 12, "queue": 15, "flow": 12, "requests": 4},
    2344: {"kv": 30, "stream": 40},
    2256: {"mirrors": 9, "stream": 35},
    2180: {"raft": 40, "topology": 3, "stream": 40, "acks": 50},
}


@pytest.mark.parametrize("seed", GATE)
def test_views_are_true_and_the_witness_can_read_them(seed):
    steps = [step for step in generate(seed) if step.action != "step_down"]  # elections belong to the soak
    checked = assert_true(steps).checked
    assert {view: min(checked[view], minimum) for view, minimum in GATE[seed].items()} == GATE[seed]


@pytest.mark.soak
@pytest.mark.parametrize("seed", SOAK_SEEDS["plain"])
def test_views_are_true(seed):
    assert_true(generate(seed))
