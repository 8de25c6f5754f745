"""A cell, the panel and the background warm-up can import natslab concurrently, each in its own thread."""

from __future__ import annotations

import subprocess
import sys

import pytest

pytestmark = pytest.mark.slow

AT_ONCE = """
import sys, threading, time
from unittest.mock import MagicMock
from natslab.magics.panel.comm_targets import CommTargets
from natslab.magics.register import Loaded
wrong = []
def warm():
    Loaded(MagicMock()).connect()
def panel():
    CommTargets(MagicMock(), print).panel_session()
def cell():
    from natslab.commands import parse
def begin(i, what):
    time.sleep(i * float(sys.argv[1]))
    try:
        what()
    except Exception as e:
        wrong.append(f"{what.__name__}: {e}")
threads = [threading.Thread(target=begin, args=each) for each in enumerate((warm, panel, cell))]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
print(wrong)
"""


@pytest.mark.parametrize("apart", ["0.003", "0.02"])
def test_concurrent_imports_see_no_partial_module(apart: str) -> None:
    done = subprocess.run([sys.executable, "-c", AT_ONCE, apart], capture_output=True, text=True, timeout=60)
    assert done.stdout == "[]\n", done.stdout + done.stderr


CELLS = """
import sys
from IPython.core.interactiveshell import InteractiveShell
from traitlets.config import Config
shell = InteractiveShell.instance(config=Config({"HistoryManager": {"enabled": False}}))
for cell in sys.argv[1:]:
    shell.run_cell(cell).raise_error()
"""
LOAD = "%load_ext natslab"
IMPORT = "import sys; assert sys.modules['natslab.course.commands.attendance'].resume"  # the last to load


@pytest.mark.parametrize("cells", [[f"{LOAD}\n{IMPORT}"], [LOAD, IMPORT]], ids=["same cell", "next cell"])
def test_cell_with_an_import_runs_after_the_background_imports(cells: list[str]) -> None:
    done = subprocess.run([sys.executable, "-c", CELLS, *cells], capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, done.stdout + done.stderr
