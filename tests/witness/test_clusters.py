"""The views stay true while servers fail, and while a stream's replicas change."""

import pytest

from tests.witness.scenarios import SOAK_SEEDS, generate
from tests.witness.trial import assert_true


@pytest.mark.soak
@pytest.mark.parametrize("seed", SOAK_SEEDS["cluster"])
def test_views_are_true(seed):
    assert_true(generate(seed), may_stall=True)  # as when the leader dies just after a scale-up
