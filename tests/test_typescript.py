"""Run the TypeScript unit tests, labextension/test, in Node, and check which files the linters skip."""

from __future__ import annotations

import hashlib
import subprocess
from pathlib import Path

import pytest

from tests.plugins.missing_programs import require

HOME = Path(__file__).parents[1] / "labextension"


@pytest.mark.slow
def test_typescript_unit_tests_pass() -> None:
    node = require("typescript")
    done = subprocess.run([node, "scripts/test.mjs"], cwd=HOME, capture_output=True, text=True, timeout=100)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "# fail 0" in done.stdout


def test_files_exempt_from_eslint_and_prettier_only_become_fewer() -> None:
    lines = (HOME / "lint" / "exempt.txt").read_text().splitlines()
    rule = "Add no line to lint/exempt.txt and delete none. To end an exemption, put # before the path."
    paths = " ".join(line.lstrip("# ") for line in lines)
    assert hashlib.sha256(paths.encode()).hexdigest()[:16] == "dda77f44d99ca913", rule
    assert [line for line in lines if not line.startswith("#") and not (HOME / line).is_file()] == [], rule
