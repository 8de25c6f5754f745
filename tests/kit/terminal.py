"""The fixture `typed`, which runs the `natslab` program in this process."""

from __future__ import annotations

import shlex
from collections.abc import Callable
from pathlib import Path

import pytest
from click.testing import CliRunner

from natslab import cli

Typed = Callable[..., str]


@pytest.fixture
def typed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Typed:
    """`typed("natslab new 60-a")` runs a command in an empty folder, checks its exit code and returns its
    output.
    """
    monkeypatch.chdir(tmp_path)

    def run(line: str, code: int = 0) -> str:
        done = CliRunner().invoke(cli.main, shlex.split(line, comments=True)[1:], catch_exceptions=False)
        assert done.exit_code == code, done.output
        return done.output

    return run
