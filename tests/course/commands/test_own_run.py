"""The background run that computes the answer to a recall question. Its process and lab end with it."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from natslab.course.commands import own_run

FOREVER = """\
import os, time
from pathlib import Path
noted = f"{{os.getpid()}} {{lab.server('n1').pid}} {{lab.fleet.folder}} end"
Path({told!r}).write_text(noted)
while True:
    time.sleep(1)
"""
OWNER = """\
import sys, time
from natslab.course.commands import own_run
own_run.start_run(sys.argv[1])
time.sleep(60)
"""


@pytest.mark.slow
@pytest.mark.parametrize("how", ["the kernel is killed", "nobody wants it"])
def test_run_leaves_no_process_or_folder(
    how: str, tmp_path: Path, wait_for: Callable[..., float], alive: Callable[[int], bool]
) -> None:
    told = tmp_path / "told"
    cell = FOREVER.format(told=str(told))
    if how == "nobody wants it":
        end = own_run.start_run(cell).cancel
    else:
        owner = subprocess.Popen([sys.executable, "-c", OWNER, cell])
        end = owner.kill
    wait_for(lambda: told.exists() and told.read_text().endswith("end"))
    run, server, folder, _ = told.read_text().split()
    assert alive(int(run)) and alive(int(server))
    end()
    wait_for(lambda: not alive(int(run)) and not alive(int(server)) and not Path(folder).exists())
    if how != "nobody wants it":
        owner.wait()


@pytest.mark.slow
def test_a_cell_that_fails_gives_no_answer() -> None:
    with pytest.raises(OSError, match="ZeroDivisionError"):
        own_run.start_run("1 / 0").result(30)
