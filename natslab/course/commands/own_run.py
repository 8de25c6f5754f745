"""Run the cell that answers a recall question, in a separate process with a temporary lab."""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import sys
from concurrent.futures import Future
from pathlib import Path
from typing import Any

import natslab
from natslab._system.signals import Signal
from natslab._util.redaction import redact
from natslab.errors import LabError
from natslab.loop import loop
from natslab.runtime.lab import Lab
from natslab.runtime.session import current_lab
from natslab.servers.process import disk
from natslab.servers.process.supervisor import supervisor

_TIMEOUT = 30  # seconds
_CHILD = """\
import sys
sys.path.append(sys.argv[1])
from natslab.course.commands import own_run
own_run.main(sys.argv[2])
"""


def start_run(cell: str) -> Future[list[str]]:
    """Start running a cell in a separate process, and return a future of its last line's values as strings.

    Cancelling the future kills the process, as does the end of this kernel.
    """
    return loop().submit(_run_in_child(cell))


async def _run_in_child(cell: str) -> list[str]:
    """Run a cell in a supervised child process and return its values; remove its temporary folder after.

    The values are those of its last line, as strings. Cancellation kills the child. Raises OSError if the
    cell failed or timed out, and so wrote none.
    """
    manager = supervisor()
    ended = asyncio.Event()

    def on_exit(event: str, code: int) -> None:
        """Set `ended` if the supervisor reports that the child has exited or was lost."""
        if event in ("exited", "lost"):
            ended.set()

    folder = await manager.make_folder()
    try:
        disk.write(folder / "cell", cell)
        root = str(Path(natslab.__file__).parents[1])
        # -P: do not import a json.py that happens to be beside the lesson
        argv = [sys.executable, "-P", "-c", _CHILD, root, str(folder)]
        pid = await manager.start(argv, folder / "output", None, on_exit)
        try:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(_TIMEOUT):
                    await ended.wait()
        finally:  # the caller may have cancelled
            await manager.signal(pid, Signal.SIGKILL)
        if (folder / "error").exists():
            raise OSError((folder / "error").read_text(encoding="utf-8"))
        if not (folder / "seen").exists():
            raise OSError(f"it exited, or took longer than {_TIMEOUT} s")
        values: list[str] = json.loads((folder / "seen").read_bytes())
        return values
    finally:
        await manager.remove_folder(folder)


def main(folder: str) -> None:
    """Run the file "cell" in `folder`, and write its values to "seen" as JSON; the child's entry point.

    An exception is written to "error" instead.
    """
    from IPython.core.interactiveshell import InteractiveShell
    from traitlets.config import Config

    os.environ.pop("JPY_SESSION_NAME", None)  # no lesson runs here
    shell = InteractiveShell.instance(config=Config({"HistoryManager": {"enabled": False}}))
    try:
        values = evaluate_cell(shell, Path(folder, "cell").read_text(encoding="utf-8"))
    except Exception as e:
        disk.write(Path(folder, "error"), redact(" ".join(f"{type(e).__name__}: {e}".split()).rstrip(".")))
        raise
    disk.write(Path(folder, "seen"), json.dumps(values))


def evaluate_cell(shell: Any, cell: str) -> list[str]:
    """Reset the IPython shell, run a cell with a new one-server lab, and return its last line's values.

    A list or tuple gives one string per item. The lab is stopped afterwards. Raises what the cell raises.
    """
    shell.reset()
    shell.run_line_magic("load_ext", "natslab")
    shell.push({"natslab": natslab, "lab": Lab.up()})
    try:
        outcome = shell.run_cell(cell, store_history=False)
        outcome.raise_error()
    finally:
        with contextlib.suppress(LabError):  # the cell may have stopped the lab
            current_lab().down()
    values = outcome.result if isinstance(outcome.result, (list, tuple)) else [outcome.result]
    return [str(value) for value in values]
