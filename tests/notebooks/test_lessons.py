"""Every lesson runs, and each output matches the stored one, under nbval as in `natslab test`."""

import pytest

from natslab.authoring.nbval_runner import run_notebook_tests
from natslab.learning.lessons import shipped


@pytest.mark.parametrize("path", sorted(shipped().glob("*.ipynb")), ids=lambda path: path.stem)
def test_outputs_match(path):
    assert run_notebook_tests((path,), timeout=60, jobs=1, junit=None, verbose=False) == 0
