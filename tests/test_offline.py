"""Offline installation, with the commands in docs/hosting.md."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[1]


@pytest.mark.soak
def test_offline_install_from_a_wheel_directory(tmp_path):
    page = (ROOT / "docs" / "hosting.md").read_text(encoding="utf-8")
    lines = page.partition("## Laptops")[2].split("```")[1].replace("'.[lab]'", f"'{ROOT}[lab]'")
    older = 'import natslab; print(natslab.Lab.up(version="2.14").server("n1").version)'
    lines += f"env/bin/python -c '{older}'"
    path = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
    env = os.environ | {"PATH": path, "XDG_CACHE_HOME": str(tmp_path / "cache")}
    done = subprocess.run(["bash", "-ec", lines], cwd=tmp_path, env=env, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert "\n2.14." in done.stdout
