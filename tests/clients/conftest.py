import contextlib

import pytest

from tests.clients.probing import Probe


@pytest.fixture
def probe(lab, library):
    """The Probe of the test's parameter `library`. It needs a fresh lab, whose end stops the program."""
    with contextlib.closing((created := Probe(lab, library)).relay):
        yield created
