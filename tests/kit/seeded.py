"""Settings for Hypothesis tests that must give the same result on every run."""

import os

import pytest
from hypothesis import HealthCheck, settings


def seeded(examples):
    """Run a Hypothesis test on the same `examples` inputs every time.

    `make soak` runs it too, on twenty times as many random inputs.
    """
    soak = bool(os.environ.get("NATSLAB_SOAK"))
    configure = settings(
        max_examples=examples * (20 if soak else 1),
        derandomize=not soak,
        database=None,
        deadline=None,
        suppress_health_check=[HealthCheck.too_slow],
    )
    return lambda test: pytest.mark.soak(configure(test)) if soak else configure(test)
