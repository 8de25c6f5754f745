"""A notebook from outside: run it in a kernel of its own, and write it as one HTML page."""

from __future__ import annotations

import asyncio
import json
import os
import re
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from natslab import frontend
from natslab._util.files import LimitError, decoded, load_json, read_bytes, rewriting
from natslab.authoring import kernels, nbval_marks
from natslab.errors import CommandError
from natslab.learning import notebook_file
from natslab.playback import html_page as pages

# Stills fit the page, and have its theme whatever the reader's system prefers.
_STILLS = ".jp-RenderedSVG svg, .jp-RenderedSVG img { max-width: 100%%; height: auto; color-scheme: %s }"
_SCRIPT = re.compile(r"<script\b[^>]*>.*?</script\s*>", re.DOTALL | re.IGNORECASE)
_FOREIGN = re.compile(r'<script[^>]*\bsrc="https?:[^"]*"[^>]*>\s*</script>')
_ELSEWHERE = re.compile(r'<link\b[^>]*\bhref="(?:https?:)?//[^"]*"[^>]*>|@import\s+url\([^)]*//[^)]*\)\s*;?')
_CARD = re.compile(r"%%natslab (predict|answer|check)\b")
_MERGE = [re.compile(mark, re.MULTILINE) for mark in (r"^<{7} ", r"^={7}\r?$", r"^>{7} ")]
_HEADING = re.compile(r"^ {0,3}#{1,6} ", re.MULTILINE)
_PLACE = re.compile(r'<div class="[^"]*"([^>]*)>\s*(<div class="natslab-place")')


@dataclass
class Done:
    """What came of running a notebook."""

    cells: int
    took: float  # seconds
    pictures: int = 0


def read(path: Path) -> Any:
    """The notebook in a file. Raises CommandError that says why it is none."""
    import nbformat

    try:
        text = decoded(read_bytes(path))
    except OSError as e:
        raise CommandError(f"{path} cannot be read: {e.strerror}.", "Name a notebook.") from None
    except LimitError as e:
        raise CommandError(f"{path} cannot be read: {e}.", "Clear its outputs and save it again.") from None
    except ValueError:
        raise CommandError(
            f"{path} is no notebook: it is no text.", "Name a file that ends in .ipynb."
        ) from None
    if not text.strip():
        raise CommandError(f"{path} is empty.", "Save the notebook again, or take it from a copy.")
    if all(mark.search(text) for mark in _MERGE):
        raise CommandError(
            f"{path} has the marks of a merge conflict (<<<<<<<).",
            "Choose one side of each of them.",
        )
    try:
        load_json(text)
    except ValueError as e:
        raise CommandError(f"{path} is not a notebook: {e}.", "Name a file that ends in .ipynb.") from None
    try:
        book = nbformat.reads(text, as_version=4)  # type: ignore[no-untyped-call]
        notebook_file.check_shape(book)
    except Exception:
        raise CommandError(f"{path} is not a notebook.", "Name a file that ends in .ipynb.") from None
    return book


def run(path: Path, output: Path, timeout: int, *, scrub: bool = False, theme: str = "light") -> Done:
    """Run the notebook from top to bottom and write it with its outputs to `output`.

    Parameters
    ----------
    timeout: seconds that a cell may take.
    scrub: whether its pictures become stages that can be scrubbed.

    Raises CommandError when it is no notebook, or when a cell failed; the page is written all the same.
    """
    from nbclient.exceptions import CellExecutionError, CellTimeoutError, DeadKernelError

    book = read(path)
    begun = time.monotonic()
    failed: CommandError | None = None
    at = _Place(sum(cell.cell_type == "code" for cell in book.cells))
    with _noting(scrub) as note, nbval_marks.for_nbclient(book, (nbval_marks.RAISES,)):
        try:
            at.run(_execute(book, path.parent, timeout, at, scrub))
        except CellExecutionError as e:
            said = " ".join(f"{e.ename}: {e.evalue}".split())
            failed = CommandError(f"{path.name}: {at} failed: {said}", f"The page has it: {output}")
        except CellTimeoutError:
            failed = CommandError(
                f"{path.name}: {at} took longer than {timeout} s.", "Give it more: --timeout 300"
            )
        except DeadKernelError:
            failed = CommandError(f"{path.name}: the kernel died.", "Run it in JupyterLab to see why.")
        told = json.loads(note.read_bytes() or b'{"carried": {}}')
    carried: dict[str, Any] = told["carried"]
    if carried:
        _end(book, told["ends"])
    pictures = _place(book, carried)
    _write(output, scrubbed(book, path.stem, carried, theme) if carried else page(book, path.stem, theme))
    if failed is not None:
        raise failed
    return Done(len(book.cells), time.monotonic() - begun, pictures)


class _Place(frontend.Progress):
    """The code cell that runs, told to a person who waits for it."""

    def __init__(self, of: int) -> None:
        super().__init__()
        self._of = of
        self._number = 0

    def __str__(self) -> str:
        return f"code cell {self._number}"

    def next(self) -> None:
        """One further."""
        self._number += 1
        self.update(f"for {self} of {self._of}")


async def _execute(book: Any, folder: Path, timeout: int, at: _Place, scrub: bool) -> None:
    """Run the cells in a kernel of their own, which at the end draws what can be scrubbed."""
    import nbformat
    from nbclient import NotebookClient

    client = NotebookClient(
        book, timeout=timeout, kernel_name="python3", store_widget_state=False,
        config=kernels.kernel_config(),
        resources={"metadata": {"path": str(folder)}}, extra_arguments=["--IPKernelApp.log_level=40"],
    )  # fmt: skip

    async def aside(call: str) -> None:
        code = f"__import__('natslab.playback.html_page', fromlist=['{call}']).{call}()"
        book.cells.append(nbformat.v4.new_code_cell(code))  # type: ignore[no-untyped-call]
        try:
            await client.async_execute_cell(book.cells[-1], len(book.cells) - 1, store_history=False)
        finally:
            del book.cells[-1]

    async with client.async_setup_kernel():
        try:
            for i, cell in enumerate(list(book.cells)):
                if cell.cell_type == "code":
                    at.next()
                elif scrub and cell.cell_type == "markdown" and _HEADING.search(cell.source):
                    await aside("turn")
                await client.async_execute_cell(cell, i)
        finally:
            task = asyncio.current_task()
            if task is not None and task.cancelling():
                client.shutdown_kernel = "immediate"
                raise asyncio.CancelledError  # nbclient says that the kernel died
            if scrub:
                at.update("for the pictures")
                client.timeout = max(timeout, 300)
                await aside("write")


def _end(book: Any, ends: list[int]) -> None:
    """A live view shows what it had shown when the next section began, or its lab went down."""
    for cell in book.cells:
        for out in cell.get("outputs", []):
            wanted = out.get("data", {}).get(pages.PLACE, {})
            if "live" in wanted:
                wanted["to"] = ends[wanted.pop("live")]


@contextmanager
def _noting(scenes: bool) -> Iterator[Path]:
    """A file into which a kernel that starts now writes the scenes of what it shows, if they are wanted."""
    before = os.environ.get(pages.NOTE)
    with tempfile.TemporaryDirectory(prefix="natslab-") as folder:
        note = Path(folder) / "scenes.json"
        note.touch()
        os.environ[pages.NOTE] = str(note) if scenes else ""
        try:
            yield note
        finally:
            os.environ.pop(pages.NOTE)
            if before is not None:
                os.environ[pages.NOTE] = before


def _place(book: Any, carried: dict[str, Any]) -> int:
    """Put a stage where a picture was; without its scenes it stays what it was. Returns how many."""
    count = 0
    for cell in book.cells:
        for out in cell.get("outputs", []):
            wanted = out.get("data", {}).pop(pages.PLACE, None)
            if wanted and wanted["reel"] in carried:
                out.data = {"text/html": pages.place(**wanted)}
                count += 1
    return count


def page(book: Any, title: str, theme: str = "light") -> str:
    """The notebook as one HTML page that needs nothing from elsewhere: stills instead of widgets."""
    return _FOREIGN.sub("", _html(book, title, theme))


def scrubbed(book: Any, title: str, carried: dict[str, Any], theme: str = "light") -> str:
    """The same with stages that can be scrubbed; no script but theirs may run."""
    body = _SCRIPT.sub("", _html(book, title, theme))
    body = _PLACE.sub(r'<div class="jp-OutputArea-output"\1>\2', body)
    head = f"{pages.policy()}<style>{pages.stylesheet()}</style>"
    body = re.sub(r"<head[^>]*>", lambda found: f"{found[0]}{head}", body, count=1)
    before, _, after = body.rpartition("</body>")
    return f"{before}{pages.data(carried)}\n<script>{pages.script()}</script>\n</body>{after}"


def _html(book: Any, title: str, theme: str) -> str:
    from nbconvert import HTMLExporter
    from traitlets.config import Config

    for cell in book.cells:
        if cell.get("outputs") and _CARD.match(cell.source):  # the card says it, and folds the answer
            cell.metadata["transient"] = {"remove_source": True}
    priority = ["image/svg+xml", "image/png", "text/html", "text/markdown", "image/jpeg", "text/plain"]
    config = Config({"NbConvertBase": {"display_data_priority": priority}})
    exporter = HTMLExporter(config=config, theme=theme)  # type: ignore[no-untyped-call]
    body, _ = exporter.from_notebook_node(book, resources={"metadata": {"name": title}})
    return _ELSEWHERE.sub("", body).replace("</head>", f"<style>{_STILLS % theme}</style></head>", 1)


def _write(path: Path, text: str) -> None:
    try:
        with rewriting(path) as out:
            out.write(text.encode(errors="replace"))
    except OSError as e:
        raise CommandError(
            f"{path} cannot be written: {e.strerror}.", "Name another file: -o page.html"
        ) from None
