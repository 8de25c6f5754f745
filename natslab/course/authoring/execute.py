"""Run a notebook in a new kernel, and write it as one HTML page."""

from __future__ import annotations

import asyncio
import html
import re
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from natslab import frontend
from natslab._util.files import decode_text, explaining_read_errors, load_json, read_bytes
from natslab._util.generated import add_checksum, check_outputs, write_output
from natslab.course.authoring import kernels, nbval_marks, scenes
from natslab.course.authoring.boundaries import announce_experiments
from natslab.course.lessons import notebook_file
from natslab.errors import CommandError
from natslab.playback import html_page

# Static images fit the page and use its theme, whatever the reader's system prefers.
_IMAGE_CSS = ".jp-RenderedSVG svg, .jp-RenderedSVG img { max-width: 100%%; height: auto; color-scheme: %s }"
_SCRIPT = re.compile(r"<script\b[^>]*>.*?</script\s*>", re.DOTALL | re.IGNORECASE)
_REMOTE_SCRIPT = re.compile(r'<script[^>]*\bsrc="https?:[^"]*"[^>]*>\s*</script>')
_REMOTE_STYLE = re.compile(
    r'<link\b[^>]*\bhref="(?:https?:)?//[^"]*"[^>]*>|@import\s+url\([^)]*//[^)]*\)\s*;?'
)
_CARD_CELL = re.compile(r"%%natslab (predict|answer|check)\b")
_CONFLICT_MARKS = [re.compile(mark, re.MULTILINE) for mark in (r"^<{7} ", r"^={7}\r?$", r"^>{7} ")]
_CODE_OR_COMMENT = re.compile(r"^(```|~~~).*?^\1|<!--.*?-->", re.MULTILINE | re.DOTALL)
_HEADING = re.compile(r"^ {0,3}#{1,6} ", re.MULTILINE)
_PLACEHOLDER = re.compile(r'<div class="[^"]*"([^>]*)>\s*(<div class="natslab-place")')


@dataclass
class RunResult:
    """The result of a run: the number of cells, the duration, and the number of replayable pictures."""

    cells: int
    took: float  # seconds
    pictures: int = 0
    changes: int = 0  # recorded runs of what-if questions
    warnings: Sequence[str] = ()


@dataclass
class RecordedRun:
    """The result of running a notebook: the scenes of its pictures, and its error, if any."""

    scenes: scenes.Scenes
    error: CommandError | None


def read_notebook(path: Path) -> Any:
    """Return the notebook in a file as an nbformat node. Raises CommandError that explains what is wrong."""
    import nbformat

    with explaining_read_errors(
        path, "Specify an existing notebook.", limit_hint="Clear its outputs and save it again."
    ):
        text = decode_text(read_bytes(path))
    if not text.strip():
        raise CommandError(f"{path} is empty.", "Save the notebook again, or restore it from a backup.")
    if all(mark.search(text) for mark in _CONFLICT_MARKS):
        raise CommandError(
            f"{path} contains merge conflict markers (<<<<<<<).", "Resolve the conflicts, then try again."
        )
    try:
        load_json(text)
    except ValueError as e:
        raise CommandError(
            f"{path} is not a notebook: {e}.", "Specify a file whose name ends in .ipynb."
        ) from None
    try:
        notebook = nbformat.reads(text, as_version=4)  # type: ignore[no-untyped-call]
        notebook_file.check_shape(notebook)
    except Exception:
        raise CommandError(
            f"{path} is not a notebook.", "Specify a file whose name ends in .ipynb."
        ) from None
    return notebook


def run_to_html(
    path: Path, output: Path, timeout: int, *, scrub: bool = False, theme: str = "light", force: bool = False
) -> RunResult:
    """Run the notebook from top to bottom, write it with its outputs to `output`, and return statistics.

    Parameters
    ----------
    timeout: the seconds that a cell may take.
    scrub: whether its pictures get a timeline on which they can be replayed.
    theme: "light" or "dark".
    force: whether `output` may replace a file that natslab did not write.

    Raises CommandError if the file is not a notebook, or if a cell failed; then the page is still written.
    """
    notebook = read_notebook(path)
    check_outputs(output, force=force)
    started = time.monotonic()
    run = run_notebook(
        notebook, path, timeout, scrub=scrub, error_hint=f"The exported page shows the error: {output}"
    )
    write_page(
        output,
        replayable_page(notebook, path.stem, run.scenes.elements, theme, run.scenes.versions)
        if run.scenes.elements
        else static_page(notebook, path.stem, theme),
        force,
    )
    if run.error is not None:
        raise run.error
    return RunResult(len(notebook.cells), time.monotonic() - started, run.scenes.pictures)


def run_notebook(
    notebook: Any, path: Path, timeout: int, *, scrub: bool, error_hint: str, steps: bool = False
) -> RecordedRun:
    """Run `notebook` in a new kernel in the folder of `path`, storing the outputs in its cells.

    With `scrub`, each picture's output becomes a placeholder for the scenes in the result, which with
    `steps` include those of its replay. A failure ends the run and is returned, not raised; `error_hint` is
    the remedy given for a cell that raised an exception.
    """
    from nbclient.exceptions import CellExecutionError, CellTimeoutError, DeadKernelError

    failed: CommandError | None = None
    progress = _CellProgress(sum(cell.cell_type == "code" for cell in notebook.cells))
    with (
        scenes.collect(scrub, steps) as scenes_file,
        nbval_marks.for_nbclient(notebook, (nbval_marks.RAISES,)),
    ):
        try:
            progress.run(_execute(notebook, path.parent, timeout, progress, scrub))
        except CellExecutionError as e:
            reason = " ".join(f"{e.ename}: {e.evalue}".split())
            failed = CommandError(f"{path.name}: {progress} failed: {reason}", error_hint)
        except CellTimeoutError:
            failed = CommandError(
                f"{path.name}: {progress} took longer than {timeout} s.",
                "Increase the time limit, for example with --timeout 300.",
            )
        except DeadKernelError:
            failed = CommandError(
                f"The kernel died while running {path.name}.", "Run the notebook in JupyterLab to see why."
            )
        outputs = [output for cell in notebook.cells for output in cell.get("outputs", [])]
        return RecordedRun(scenes.take(scenes_file, outputs), failed)


class _CellProgress(frontend.Progress):
    """Counts the code cells as they run, and shows the current one as progress."""

    def __init__(self, total: int) -> None:
        super().__init__()
        self._total = total
        self._number = 0

    def __str__(self) -> str:
        return f"code cell {self._number}"

    def advance(self) -> None:
        """Count the next code cell, and update the progress message."""
        self._number += 1
        self.update(f"for {self} of {self._total}")


async def _execute(notebook: Any, folder: Path, timeout: int, progress: _CellProgress, scrub: bool) -> None:
    """Run the notebook's cells in a new kernel, storing their outputs; with `scrub`, it writes its scenes.

    It advances `progress` for each code cell. The scenes are written even after a cell has failed.
    """
    import nbformat
    from nbclient import NotebookClient

    client = NotebookClient(
        notebook, timeout=timeout, kernel_name="python3", store_widget_state=False,
        config=kernels.kernel_config(),
        resources={"metadata": {"path": str(folder)}}, extra_arguments=["--IPKernelApp.log_level=40"],
    )  # fmt: skip
    announce_experiments(client)

    async def call_in_kernel(function: Callable[[], None]) -> None:
        """Call a function of `html_page` in the kernel, leaving no cell behind."""
        code = f"__import__('importlib').import_module({function.__module__!r}).{function.__name__}()"
        notebook.cells.append(nbformat.v4.new_code_cell(code))  # type: ignore[no-untyped-call]
        try:
            await client.async_execute_cell(notebook.cells[-1], len(notebook.cells) - 1, store_history=False)
        finally:
            del notebook.cells[-1]

    async with client.async_setup_kernel():
        try:
            for i, cell in enumerate(list(notebook.cells)):
                if cell.cell_type == "code":
                    progress.advance()
                elif scrub and starts_section(cell):
                    await call_in_kernel(html_page.end_live_views)
                await client.async_execute_cell(cell, i)
        finally:
            task = asyncio.current_task()
            if task is not None and task.cancelling():
                client.shutdown_kernel = "immediate"
                raise asyncio.CancelledError  # nbclient would report a dead kernel
            if scrub:
                progress.update("for the pictures")
                client.timeout = max(timeout, 300)
                await call_in_kernel(html_page.write)


def starts_section(cell: dict[str, Any]) -> bool:
    """Return whether a cell is text with a heading, at which the recordings of live views end."""
    text = _CODE_OR_COMMENT.sub("", notebook_file.source_of(cell))
    return cell["cell_type"] == "markdown" and bool(_HEADING.search(text))


def static_page(notebook: Any, title: str, theme: str = "light") -> str:
    """Return the notebook as a self-contained HTML page, with static images instead of widgets.

    Cells with a card are marked in `notebook` to hide their source.
    """
    return _REMOTE_SCRIPT.sub("", _to_html(notebook, title, theme))


def replayable_page(
    notebook: Any, title: str, elements: dict[str, Any], theme: str = "light", footer: str = ""
) -> str:
    """Return the notebook as an HTML page that replays the scenes in `elements`, and runs nothing else.

    Cells with a card are marked in `notebook` to hide their source.
    """
    body = _SCRIPT.sub("", _to_html(notebook, title, theme))
    body = _PLACEHOLDER.sub(r'<div class="jp-OutputArea-output"\1>\2', body)
    head = f"{html_page.security_policy()}<style>{html_page.stylesheet()}</style>"
    body = re.sub(r"<head[^>]*>", lambda match: f"{match[0]}{head}", body, count=1)
    before, _, after = body.rpartition("</body>")
    if footer:
        before += (
            f'<footer class="jp-RenderedHTMLCommon" style="text-align:center">{html.escape(footer)}</footer>'
        )
    script = f"<script>{html_page.renderer_script()}</script>"
    return f"{before}{html_page.data_elements(elements)}\n{script}\n</body>{after}"


def _to_html(notebook: Any, title: str, theme: str) -> str:
    """Return the notebook as HTML without remote styles; mark cells with a card to hide their source."""
    from nbconvert import HTMLExporter
    from traitlets.config import Config

    for cell in notebook.cells:
        # the card shows the text, and hides the answer
        if cell.get("outputs") and _CARD_CELL.match(notebook_file.source_of(cell)):
            cell.metadata["transient"] = {"remove_source": True}
    priority = ["image/svg+xml", "image/png", "text/html", "text/markdown", "image/jpeg", "text/plain"]
    config = Config({"NbConvertBase": {"display_data_priority": priority}})
    exporter = HTMLExporter(config=config, theme=theme)  # type: ignore[no-untyped-call]
    body, _ = exporter.from_notebook_node(notebook, resources={"metadata": {"name": title}})
    return _REMOTE_STYLE.sub("", body).replace("</head>", f"<style>{_IMAGE_CSS % theme}</style></head>", 1)


def write_page(path: Path, text: str, force: bool) -> None:
    """Write an HTML page to `path` atomically. Raises CommandError."""
    try:
        write_output(path, add_checksum(text.encode(errors="replace")), force=force)
    except OSError as e:
        raise CommandError(
            f"{path} cannot be written: {e.strerror}.",
            "Choose another output file, for example with -o page.html.",
        ) from None
