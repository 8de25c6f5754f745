"""Every lesson runs, and each output matches the stored one: `natslab test`, as users run it."""

import subprocess
import sys

import pytest

from natslab.learning.lessons import shipped


@pytest.mark.timeout(300)
@pytest.mark.parametrize("path", sorted(shipped().glob("*.ipynb")), ids=lambda path: path.stem)
def test_outputs_match(path):
    done = subprocess.run([sys.executable, "-m", "natslab", "test", path], capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
