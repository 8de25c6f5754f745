"""The fixture that explores a small program."""

import textwrap

import pytest

import natslab
from tests.kit.sample_programs import REPEATS_WORK, SCENARIO, source


@pytest.fixture
def explore(tmp_path, monkeypatch):
    """`explore(program, more_scenario, **options)` writes both files into the working directory first."""
    monkeypatch.chdir(tmp_path)

    def run(program=REPEATS_WORK, more="", **options):
        (tmp_path / "worker.py").write_text(source(program))
        (tmp_path / "scenario.py").write_text(SCENARIO + textwrap.dedent(more))
        if options.pop("write_only", False):
            return None
        return natslab.explore("scenario.py", "python worker.py", **options)

    return run
