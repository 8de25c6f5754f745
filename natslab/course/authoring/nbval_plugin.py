"""The part of natslab's pytest plugin that adapts nbval to notebooks that use natslab.

nbval has no hooks or options for any of this, so it is patched, but only while such a notebook runs.
"""

from __future__ import annotations

import json
import os
import shutil
import tempfile
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from natslab.course.authoring import kernels, nbval_marks
from natslab.course.authoring.masks import open_masks
from natslab.course.lessons import book_mark
from natslab.course.lessons.lessons import shipped
from natslab.course.lessons.notebook_file import source_of

#: They accompany the widget of a view or card, which nbval ignores too.
_LIVE_MIME_TYPES = ("application/vnd.natslab.view+json", "application/vnd.natslab.card+json")


def is_lesson_folder(path: Path) -> bool:
    """Return whether a path is the folder lesson-NN beside a shipped lesson; it may contain tests."""
    number = path.name.removeprefix("lesson-")
    lessons = shipped().glob(f"{number}-*.ipynb") if number.isdigit() else ()
    return any(path.with_name(lesson.name).exists() for lesson in lessons)


def adapt_cell(item: Any) -> None:
    """Adapt one of nbval's cells, and its notebook, if the notebook uses natslab."""
    if _uses_natslab(item.parent):
        item.options["skip"] = nbval_marks.is_skipped(item.cell)
        stack = ExitStack()
        item.parent.setup = partial(_set_up_notebook, item.parent, stack)
        item.parent.teardown = partial(_tear_down_notebook, item.parent, stack)


def _uses_natslab(collector: Any) -> bool:
    """Return whether a notebook's code mentions natslab, or the run names natslab's sanitize.cfg."""
    if any("natslab" in source for source in _code_of(collector.nb)):
        return True
    return any(
        path.is_file() and path.read_bytes() == (shipped() / "sanitize.cfg").read_bytes()
        for path in map(Path, collector.get_sanitize_files())
    )


def _code_of(notebook: Any) -> list[str]:
    """Return the sources of a notebook's code cells."""
    return [source_of(cell) for cell in notebook["cells"] if cell["cell_type"] == "code"]


def _is_shipped_lesson(collector: Any) -> bool:
    """Return whether a notebook has the name and code of a shipped lesson, and so needs no file beside it."""
    original = shipped() / collector.path.name
    return original.is_file() and _code_of(json.loads(original.read_bytes())) == _code_of(collector.nb)


def _set_up_notebook(collector: Any, stack: ExitStack) -> None:
    """Patch nbval until `stack` is closed, and let it start the kernel."""
    from nbval import kernel
    from nbval.plugin import IPyNbCell

    masks = stack.enter_context(open_masks())
    patch = stack.enter_context(pytest.MonkeyPatch.context())
    start, compare = kernel.start_new_kernel, IPyNbCell.compare_outputs

    def start_kernel(**options: Any) -> tuple[Any, Any]:
        """Start a kernel that keeps a history in memory; return its manager and client."""
        is_chapter = book_mark.is_chapter(collector.nb)
        if is_chapter or _is_shipped_lesson(collector):  # it writes files, which a second run must not find
            folder = tempfile.TemporaryDirectory(prefix="natslab-", ignore_cleanup_errors=True)
            options["cwd"] = stack.enter_context(folder)
            if is_chapter and (support := collector.path.with_name(book_mark.SUPPORT)).is_dir():
                shutil.copytree(support, Path(folder.name, support.name))
        stack.enter_context(options["stderr"])  # nbval never closes it
        manager, client = start(
            extra_arguments=["--HistoryManager.hist_file=:memory:"],
            env=os.environ | masks.environment,
            **options,
        )
        # Proofs and checks read the history, and IPython looks there for a trailing `;`.
        execute = client.execute
        client.execute = lambda code, **flags: execute(code, **(flags | {"store_history": True}))
        return manager, client

    def compare_masked(item: Any, fresh: list[Any], stored: list[Any]) -> Any:
        """Return whether a cell's masked outputs are equal for nbval, which applies the user's own rules."""
        if sentence := masks.find_skip(fresh):
            pytest.skip(sentence)
        skipped = (*collector.skip_compare, *_LIVE_MIME_TYPES)
        return compare(item, *masks.mask_outputs(item.cell, fresh, stored), skipped)

    patch.setattr(kernel, "start_new_kernel", start_kernel)
    patch.setattr(kernel, "KernelManager", partial(kernel.KernelManager, config=kernels.kernel_config()))
    patch.setattr(kernel, "pformat", lambda message: message)  # every picture, for an unused debug log
    patch.setattr(IPyNbCell, "compare_outputs", compare_masked)
    type(collector).setup(collector)


def _tear_down_notebook(collector: Any, stack: ExitStack) -> None:
    """Let nbval stop the kernel, then delete its temporary files and undo the patches."""
    with stack:
        type(collector).teardown(collector)
