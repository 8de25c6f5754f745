"""Stored outputs: a lesson runs in a fresh kernel, and keeps what later runs are compared with."""

from __future__ import annotations

import tempfile
from pathlib import Path
from typing import Any

from natslab._util.files import rewriting
from natslab.authoring import kernels, nbval_marks, rules
from natslab.errors import CommandError
from natslab.learning import editions, marks
from natslab.playback import card, view

KERNEL = {
    "kernelspec": {"display_name": "Python 3", "language": "python", "name": "python3"},
    "language_info": {"name": "python"},
}
_LIVE = ("application/vnd.jupyter.widget-view+json", view.MIME, card.MIME)


def execute(name: str, book: Any, timeout: int) -> None:
    """Run the cells in an empty folder, as a test does. Raises CommandError with the cell that failed."""
    from nbclient import NotebookClient
    from nbclient.exceptions import CellExecutionError, CellTimeoutError, DeadKernelError

    at = name

    def begins(cell: Any, cell_index: int) -> None:
        nonlocal at
        lines = [
            line
            for line in cell.source.splitlines()
            if line.strip() and not marks.has_region(line, marks.SOLUTION)
        ]
        at = f"{name}: the cell `{''.join(lines[:1])}`"

    hint = "Run it in JupyterLab, from a restarted kernel, to see why."
    with tempfile.TemporaryDirectory(prefix="natslab-") as folder, nbval_marks.for_nbclient(book):
        try:
            NotebookClient(
                book, timeout=timeout, kernel_name="python3", store_widget_state=False,
                resources={"metadata": {"path": folder}}, on_cell_execute=begins,
                extra_arguments=["--IPKernelApp.log_level=40"], config=kernels.kernel_config(),
            ).execute()  # fmt: skip
        except CellExecutionError as e:
            raise CommandError(f"{at} failed: {e.ename}: {' '.join(e.evalue.split())}", hint) from None
        except CellTimeoutError:
            raise CommandError(f"{at} took longer than {timeout} s.", "Give it more: --timeout 300") from None
        except DeadKernelError:
            raise CommandError(f"{at} ended with its kernel.", hint) from None


def executed(path: Path, timeout: int = 60) -> Any:
    """The lesson with the outputs of a run in a fresh kernel, without what differs from run to run."""
    book = rules.read(path)
    execute(path.name, book, timeout)
    book.metadata.update(KERNEL)
    book.metadata.pop("widgets", None)
    for of_a_learner in ("ran", "lesson"):
        book.metadata.get("natslab", {}).pop(of_a_learner, None)
    editions.mark_for_others(book)
    for cell in book.cells:
        cell.metadata.pop("execution", None)
        for output in cell.get("outputs", []):
            for kind in _LIVE:
                output.get("data", {}).pop(kind, None)
            if output.output_type == "error":
                # What a notebook shows of our errors; without the colours of a traceback.
                plain = [line for line in output.traceback if "\x1b" not in line]
                output.traceback = plain or output.traceback
    return book


def store(path: Path, timeout: int) -> None:
    """Write the lesson back with its outputs. After a CommandError the file is as it was."""
    before = path.stat().st_mtime_ns if path.is_file() else None
    book = executed(path, timeout)
    if not path.is_file() or path.stat().st_mtime_ns != before:
        raise CommandError(f"{path} was changed while it ran, and stays so.", "Store it again.")
    write(path, book)


def write(path: Path, book: Any) -> None:
    """Write a notebook whole or not at all. Raises CommandError."""
    import nbformat

    try:
        with rewriting(path) as out:
            out.write(f"{nbformat.writes(book)}\n".encode())  # type: ignore[no-untyped-call]
    except OSError as e:
        raise CommandError(
            f"{path} cannot be written: {e.strerror}.", "Name a folder that is there, and yours."
        ) from None
