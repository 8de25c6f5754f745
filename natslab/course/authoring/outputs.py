"""`natslab store`: run a lesson in a new kernel, and save the outputs that later runs are compared with."""

from __future__ import annotations

import os
import re
import tempfile
from pathlib import Path
from typing import Any

from natslab._util.files import rewriting
from natslab._util.varying import FILE_VARIABLE
from natslab.course.authoring import kernels, nbval_marks, rules
from natslab.course.authoring.boundaries import announce_experiments
from natslab.course.lessons import editions, marks
from natslab.course.lessons.notebook_file import tags_of
from natslab.errors import CommandError
from natslab.playback import card, view

KERNEL_METADATA = {
    "kernelspec": {"display_name": "Python 3", "language": "python", "name": "python3"},
    "language_info": {"name": "python"},
}
_LIVE_MIME_TYPES = ("application/vnd.jupyter.widget-view+json", view.MIME, card.MIME)
_HINT = "To see why, restart the kernel in JupyterLab and run the notebook there."


def run_cells(
    name: str, notebook: Any, timeout: int, hint: str = _HINT, env: dict[str, str] | None = None
) -> None:
    """Run the notebook in a new kernel and an empty folder, storing the outputs in its cells.

    `env` adds to the kernel's environment. Raises CommandError that names the notebook `name` and the cell
    that failed, with the remedy `hint`.
    """
    from nbclient import NotebookClient
    from nbclient.exceptions import CellExecutionError, CellTimeoutError, DeadKernelError

    location = name

    def on_cell_start(cell: Any, cell_index: int) -> None:
        """Remember the cell's first line, for error messages."""
        nonlocal location
        lines = [
            line
            for line in cell.source.splitlines()
            if line.strip() and not marks.has_region(line, marks.SOLUTION)
        ]
        location = f"{name}: the cell `{''.join(lines[:1])}`"

    with tempfile.TemporaryDirectory(prefix="natslab-") as folder, nbval_marks.for_nbclient(notebook):
        try:
            client = NotebookClient(
                notebook, timeout=timeout, kernel_name="python3", store_widget_state=False,
                resources={"metadata": {"path": folder}}, on_cell_execute=on_cell_start,
                extra_arguments=["--IPKernelApp.log_level=40"], config=kernels.kernel_config(),
            )  # fmt: skip
            announce_experiments(client)
            client.execute(env=os.environ | (env or {}))
        except CellExecutionError as e:
            raise CommandError(f"{location} failed: {e.ename}: {' '.join(e.evalue.split())}", hint) from None
        except CellTimeoutError:
            raise CommandError(
                f"{location} took longer than {timeout} s.",
                "Increase the time limit, for example with --timeout 300.",
            ) from None
        except DeadKernelError:
            raise CommandError(f"{location} caused the kernel to exit.", hint) from None


def run_lesson(path: Path, timeout: int = 60, env: dict[str, str] | None = None) -> Any:
    """Run the lesson in a new kernel, and return it with its outputs but without what varies between runs.

    It adds the kernel's and nbgrader's metadata. The file is not changed. Raises CommandError if a cell
    fails. `env` adds to the kernel's environment.
    """
    notebook = rules.read_lesson(path)
    # Only a front end reads a cell's tags, so the kernel gets this one as a flag.
    detailed = [(cell, cell.source) for cell in notebook.cells if "more-detail" in tags_of(cell)]
    for cell, source in detailed:
        cell.source = re.sub(r"(?m)^%natslab picture (?!.*--film)", r"\g<0>--detail ", source)
    run_cells(path.name, notebook, timeout, env={FILE_VARIABLE: ""} | (env or {}))
    for cell, source in detailed:
        cell.source = source
    notebook.metadata.update(KERNEL_METADATA)
    notebook.metadata.pop("widgets", None)
    for key in ("ran", "lesson"):
        notebook.metadata.get("natslab", {}).pop(key, None)
    editions.add_tool_metadata(notebook)
    for cell in notebook.cells:
        cell.metadata.pop("execution", None)
        for output in cell.get("outputs", []):
            for kind in _LIVE_MIME_TYPES:
                output.get("data", {}).pop(kind, None)
            if output.output_type == "error":
                # Keep natslab's two-line message, without the coloured traceback lines.
                plain = [line for line in output.traceback if "\x1b" not in line]
                output.traceback = plain or output.traceback
    return notebook


def store(path: Path, timeout: int) -> None:
    """Run the lesson and write it back with its outputs.

    Raises CommandError, and writes nothing, if the run fails or the file was changed during it.
    """
    mtime = path.stat().st_mtime_ns if path.is_file() else None
    notebook = run_lesson(path, timeout)
    if not path.is_file() or path.stat().st_mtime_ns != mtime:
        raise CommandError(
            f"{path} changed during the run, so its outputs were not saved.", "Run `natslab store` again."
        )
    write_notebook(path, notebook)


def write_notebook(path: Path, notebook: Any) -> None:
    """Write a notebook to `path` atomically. Raises CommandError."""
    import nbformat

    try:
        with rewriting(path) as out:
            out.write(f"{nbformat.writes(notebook)}\n".encode())  # type: ignore[no-untyped-call]
    except OSError as e:
        raise CommandError(
            f"{path} cannot be written: {e.strerror}.", "Choose an existing folder that you can write to."
        ) from None
