"""Run the workbench's TypeScript unit tests, labextension/test, in Node."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from tests.plugins.missing_programs import require

HOME = Path(__file__).parents[1] / "labextension"


@pytest.mark.live
def test_typescript_unit_tests_pass() -> None:
    node = require("typescript")
    done = subprocess.run([node, "scripts/test.mjs"], cwd=HOME, capture_output=True, text=True, timeout=100)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "# fail 0" in done.stdout
