"""A run of its own: the lines that answer a question, in a process and a lab that end with them."""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import signal
import sys
from concurrent.futures import Future
from pathlib import Path
from typing import Any

import natslab
from natslab.errors import LabError
from natslab.lab import Lab
from natslab.loop import loop
from natslab.servers.process import disk
from natslab.servers.process.supervisor import supervisor
from natslab.session import current_lab

_LONGEST = 20  # seconds that a run may take
_CHILD = """\
import sys
sys.path.append(sys.argv[1])
from natslab.commands.learning import own_run
own_run.main(sys.argv[2])
"""


def begin(cell: str) -> Future[list[str]]:
    """Start the run of a cell and wait for nothing; gives what its last line is, each value by itself.

    Whatever ends this kernel ends the run. Who does not want the answer any more cancels it.
    """
    return loop().submit(_run(cell))


async def _run(cell: str) -> list[str]:
    looks_after = supervisor()
    ended = asyncio.Event()

    def heard(what: str, code: int) -> None:
        if what in ("exited", "lost"):
            ended.set()

    folder = await looks_after.make_folder()
    try:
        disk.write(folder / "cell", cell)
        root = str(Path(natslab.__file__).parents[1])
        # -P: a file json.py beside the lesson is not meant
        argv = [sys.executable, "-P", "-c", _CHILD, root, str(folder)]
        pid = await looks_after.start(argv, folder / "output", None, heard)
        try:
            await ended.wait()
        finally:  # it is not wanted any more
            await looks_after.signal(pid, signal.SIGKILL)
        seen: list[str] = json.loads((folder / "seen").read_bytes())
        return seen
    finally:
        await looks_after.remove_folder(folder)


def main(folder: str) -> None:
    """Run the cell in that folder, and write its answer beside it."""
    from IPython.core.interactiveshell import InteractiveShell
    from traitlets.config import Config

    signal.alarm(_LONGEST)
    os.environ.pop("JPY_SESSION_NAME", None)  # no lesson runs here
    shell = InteractiveShell.instance(config=Config({"HistoryManager": {"enabled": False}}))
    seen = answer(shell, Path(folder, "cell").read_text(encoding="utf-8"))
    disk.write(Path(folder, "seen"), json.dumps(seen))


def answer(shell: Any, cell: str) -> list[str]:
    """What the last line of the cell is, in this IPython and a new lab of one server.

    Raises what the cell raises.
    """
    shell.reset()
    shell.run_line_magic("load_ext", "natslab")
    shell.push({"natslab": natslab, "lab": Lab.up()})
    try:
        done = shell.run_cell(cell, store_history=False)
        done.raise_error()
    finally:
        with contextlib.suppress(LabError):  # the cell has ended it
            current_lab().down()
    values = done.result if isinstance(done.result, (list, tuple)) else [done.result]
    return [str(value) for value in values]
