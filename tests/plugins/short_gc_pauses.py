"""Keep the garbage collector from stalling tests.

A worker holds every collected test and every imported module. A full collection over all that stops each
thread for about a second, which is enough to expire an ack wait or a request timeout.
"""

import gc

import pytest

gc.set_threshold(50_000)  # with the default of 700, it takes a tenth of the tests' time


@pytest.fixture(scope="module", autouse=True)
def frozen_heap():
    """Exempt the objects that exist before a file's first test from later collections."""
    gc.collect()
    gc.freeze()
