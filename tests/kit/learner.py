"""A simulated learner: runs a copy of a lesson in a real kernel, predicts, solves tasks, and saves."""

from __future__ import annotations

import os
import sys
from collections.abc import Collection
from dataclasses import dataclass
from pathlib import Path

import nbformat
from jupyter_client import KernelManager
from nbclient import NotebookClient

from natslab.course.authoring import nbval_marks
from natslab.course.lessons import editions, lessons, predictions
from natslab.course.lessons.sections import sections

WIDGET = "application/vnd.jupyter.widget-view+json"


@dataclass
class Learner:
    """Plays lessons. Whatever it chooses, each proof must pass and each prediction get its stored answer."""

    folder: Path
    tries: tuple[str, ...] = ("right",)  # at each task, in order: "wrong" or "right"
    option: int = 0  # the option to choose in each prediction
    python: Path = Path(sys.executable)

    def play(self, name: str, skip: Collection[str]) -> None:
        """Run and save a lesson, except for the sections whose titles are in `skip`."""
        path = self.folder / name
        book = nbformat.read(path, as_version=4)
        authors = nbformat.read(lessons.shipped() / name, as_version=4).cells
        places = {cell.id: number for number, cell in enumerate(authors)}
        client = NotebookClient(book, timeout=120, startup_timeout=120, store_widget_state=False)
        manager: KernelManager = client.create_kernel_manager()
        assert manager.kernel_spec is not None
        manager.kernel_spec.argv[0] = str(self.python)
        env = {**os.environ, "JPY_SESSION_NAME": str(path)}
        with client.setup_kernel(cwd=str(self.folder), env=env):
            gap = 0
            for number in (n for one in sections(book) if one.title not in skip for n in one.code):
                cell = book.cells[number]
                if editions.GAP in cell.source:
                    gap = number
                elif editions.source_of(cell).startswith("%%natslab check"):
                    self._solve(client, gap, number, authors[places[book.cells[gap].id] : places[cell.id]])
                    gap = 0
                elif not gap and not nbval_marks.is_skipped(cell):  # `_solve` runs those after a gap
                    _run(client, number)
                    if editions.source_of(cell).startswith("%%natslab predict"):
                        self._prediction(client, cell)
                    elif cell.id in places:
                        _as_stored(cell, authors[places[cell.id]])
        nbformat.write(book, path)

    def _solve(self, client: NotebookClient, gap: int, check: int, task: list[nbformat.NotebookNode]) -> None:
        wrong = next(cell for cell in task if editions.WRONG in editions.tags_of(cell))
        for attempt in self.tries:
            written, sign = (task[0], "[x]") if attempt == "right" else (wrong, "[/]")
            lines = written.source.splitlines()
            marks = editions.BEGIN, editions.END
            client.nb.cells[gap].source = "\n".join(line for line in lines if line.strip() not in marks)
            for number in range(gap, check + 1):
                if client.nb.cells[number].cell_type == "code":
                    _run(client, number)
            verdict = _text(client.nb.cells[check])
            assert verdict.startswith(sign), f"{written.id}: {verdict}"

    def _prediction(self, client: NotebookClient, cell: nbformat.NotebookNode) -> None:
        """Send the comm message that a click on the prediction's card sends."""
        options = predictions.parse_prediction(
            "bet", editions.source_of(cell).partition("\n")[2]
        ).options or ["0", "1"]
        data = {"method": "custom", "content": {"say": options[self.option % len(options)]}}
        content = {"comm_id": cell.outputs[-1].data[WIDGET]["model_id"], "data": data}
        assert client.kc is not None
        client.kc.shell_channel.send(client.kc.session.msg("comm_msg", content))


def _run(client: NotebookClient, number: int) -> None:
    cell = client.nb.cells[number]
    client.execute_cell(cell, number)
    ran = client.nb.metadata.setdefault("natslab", {}).setdefault("ran", [])  # as the panel records it
    if cell.id not in ran:
        ran.append(cell.id)


def _text(cell: nbformat.NotebookNode) -> str:
    return str(cell.outputs[-1].data["text/plain"])


def _as_stored(cell: nbformat.NotebookNode, stored: nbformat.NotebookNode) -> None:
    now, then = ([out.ename for out in one.outputs if "ename" in out] for one in (cell, stored))
    assert now == then, f"{cell.id} is there to fail with {then}"
    if editions.source_of(cell).startswith("%%natslab answer") and "--band" not in cell.source:
        assert _text(stored).splitlines()[0] in _text(cell), f"{cell.id}: {_text(cell)}"
