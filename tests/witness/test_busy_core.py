"""The views stay true when natslab, the servers and the clients share one core with a busy process."""

import os
import shutil
import subprocess
import sys

import pytest

from tests.kit.checkout import ROOT
from tests.witness.scenarios import SOAK_SEEDS


@pytest.mark.soak
@pytest.mark.skipif(not shutil.which("taskset"), reason="needs taskset")
@pytest.mark.parametrize("seed", SOAK_SEEDS["busy"])
def test_views_are_true(seed):
    python = ["taskset", "-c", str(min(os.sched_getaffinity(0))), sys.executable]
    with subprocess.Popen([*python, "-c", "while True: pass"]) as load:
        try:
            command = [*python, "-m", "tests.witness", str(seed)]
            result = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
        finally:
            load.kill()
    assert result.returncode == 0, result.stdout + result.stderr
